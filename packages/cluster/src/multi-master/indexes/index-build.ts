import { invariant } from '@caskade/engine/internal'
import { entriesPartition, newSkipBudget, type RecordVisitor } from '../../store/replica-store.js'
import { StoreError } from '../../store/store-error.js'
import { treatmentOf } from '../../store/store-error-policy.js'
import { encodeExpiry, entriesOf } from '../replication/index-entry-format.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { coversKey, type LocalIndex } from '../replication/replica-indexes.js'
import { clientKeyOf, keyPrefix } from '../replication/stored-key.js'

/** Limits of one step, which runs in a single event loop turn. The bytes are those of records and entries. */
const stepRecordsMax = 256
const stepBytesMax = 256 << 10
const stepPartitionsMax = 32
/** A restart repeats at most this many steps. */
const stepsPerSave = 64

/**
 * Adds the entries of the records that this node had before an index, or whose entries it has lost. The server calls
 * `step` from a throttled task.
 */
export class IndexBuild {
  /** By the number of an index, the error of its last step, if that failed. */
  readonly errors = new Map<number, Error>()
  readonly #deps: MultiMasterDeps
  #unsavedSteps = 0

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
  }

  get hasWork(): boolean {
    const { indexes } = this.#deps.local
    return !indexes.isSettled || indexes.all.some(({ unbuilt }) => unbuilt.size > 0) || this.#unsavedSteps > 0
  }

  /**
   * Scans a bounded number of records, and returns how many of them the index covers, or `undefined` if the store needs
   * a pause.
   *
   * @throws the store's errors, unless another index can go on. A later step tries again.
   */
  step(): number | undefined {
    const { store, local, sink } = this.#deps
    const { indexes } = local
    indexes.settle()
    if (indexes.isLosingWrites || store.isThrottled() || store.prepareScan?.() === false) return undefined
    // The builds take turns, so that a large one does not delay the others. A failed one gets a turn after each save.
    const building = indexes.all.filter(({ unbuilt }) => unbuilt.size > 0)
    const working = building.filter(({ number }) => !this.errors.has(number))
    const [failed] = [...this.errors.keys()].flatMap((number) => building.filter((each) => each.number === number))
    const turn = this.#unsavedSteps++
    const index = (turn === 0 ? failed : undefined) ?? working[turn % working.length] ?? failed
    let count = 0
    try {
      if (index !== undefined) {
        this.errors.delete(index.number)
        count = this.#scan(index)
      }
    } catch (error) {
      this.errors.set(index!.number, error as Error)
      if (working.every((each) => each === index) || treatmentOf(error) === 'stop') throw error
    }
    if (index?.unbuilt.size === 0) sink.event('index-built', { index: index.shape.name, records: index.scanned })
    if (index?.unbuilt.size && this.#unsavedSteps < stepsPerSave) return count
    // The store keeps writes in order, so a state that survives a crash has its entries.
    if (indexes.all.length > 0) indexes.saveStates()
    this.#unsavedSteps = 0
    return count
  }

  #scan(index: LocalIndex): number {
    const { store, config } = this.#deps
    const { shape, unbuilt, scanned } = index
    const skips = newSkipBudget()
    let recordsLeft = Math.min(stepRecordsMax, config.pageRecordsMax)
    let bytesLeft = stepBytesMax
    for (let left = stepPartitionsMax; left > 0 && unbuilt.size > 0; left--) {
      const partition = unbuilt.values().next().value!
      const entries: [key: Uint8Array, expiresAt: number][] = []
      let count = 0
      const visitor: RecordVisitor = (key, record) => {
        bytesLeft -= record.length
        if (coversKey(index, key)) {
          count++
          for (const [values, expiresAt] of entriesOf(shape, key, record)) {
            entries.push([Buffer.from(shape.entryKey(values, clientKeyOf(key))), expiresAt])
            bytesLeft -= values.length + key.length
          }
        }
        return --recordsLeft > 0 && bytesLeft > 0
      }
      const last = this.#orSkip(index, partition, () =>
        store.visit(partition, index.after, keyPrefix(index.bucket), visitor, skips),
      )
      if (entries.length > 0 && store.refusesValues)
        throw new StoreError(
          'CASKADE_DISK_FULL',
          'the disk is too full for index entries: free space, or drop the index',
        )
      invariant(this.#deps.local.indexes.isSettled, 'an entry must not be written before the state of its index')
      for (const [key, expiresAt] of entries) store.put(entriesPartition, key, encodeExpiry(expiresAt))
      index.scanned += count
      index.after = last
      if (last !== undefined) break
      unbuilt.delete(partition)
      // The next scan would have to sort these entries first.
      if (entries.length > 0) break
    }
    return index.scanned - scanned
  }

  /** Runs a scan. If the partition is corrupt, it goes to the end of the build. */
  #orSkip(index: LocalIndex, partition: number, scan: () => Uint8Array | undefined): Uint8Array | undefined {
    const { routes, self } = this.#deps
    try {
      return readRecords(this.#deps, partition, scan)
    } catch (error) {
      if (treatmentOf(error) !== 'heal') throw error
      // A corrupt block may span a partition of other nodes. If this node gets it, the block's removal restarts the build.
      if (!routes.route(partition, routes.bucketByNumber(index.bucket)!.n).members.includes(self)) return undefined
      index.unbuilt.delete(partition)
      if (index.unbuilt.size > 0) index.after = undefined
      index.unbuilt.add(partition)
      throw error
    }
  }
}

/** Runs a read of a partition's records, and reports them for repair if they are corrupt. */
export function readRecords<T>({ local }: MultiMasterDeps, partition: number, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (treatmentOf(error) === 'heal') local.observer?.damaged(partition)
    throw error
  }
}
