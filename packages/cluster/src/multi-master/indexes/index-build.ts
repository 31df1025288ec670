import { bufferOf, bytesOf, invariant } from '@caskade/engine/internal'
import { entriesPartition, newSkipBudget, type RecordVisitor } from '../../store/replica-store.js'
import { StoreError } from '../../store/store-error.js'
import { treatmentOf } from '../../store/store-error-policy.js'
import { encodeExpiry, entriesOf } from '../replication/index-entry-format.js'
import { isKeyIndex } from '../replication/key-index-format.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { coversKey, type LocalIndex } from '../replication/replica-indexes.js'
import { clientKeyOf, keyPrefix, partitionOf, storedKey } from '../replication/stored-key.js'
import { nextEntries } from './replica-entries.js'

type NewEntries = [key: Uint8Array, expiresAt: number][]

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
  /** By the entry prefix of an index, the error of its last step, if that failed. */
  readonly errors = new Map<string, Error>()
  readonly #deps: MultiMasterDeps
  /** The entry prefixes of the indexes whose builds have met a corrupt record. Only a scan by partition can pass it. */
  readonly #damaged = new Set<string>()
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
    const working = building.filter(({ shape }) => !this.errors.has(shape.entryPrefix))
    const [failed] = [...this.errors.keys()].flatMap((id) => building.filter(({ shape }) => shape.entryPrefix === id))
    const turn = this.#unsavedSteps++
    const index = (turn === 0 ? failed : undefined) ?? working[turn % working.length] ?? failed
    let count = 0
    try {
      if (index !== undefined) {
        this.errors.delete(index.shape.entryPrefix)
        const keyIndex = this.#keyIndexFor(index)
        count = keyIndex === undefined ? this.#scan(index) : this.#follow(index, keyIndex)
      }
    } catch (error) {
      this.errors.set(index!.shape.entryPrefix, error as Error)
      if (working.every((each) => each === index) || treatmentOf(error) === 'stop') throw error
    }
    // Every new bucket builds its key index, which is not worth an event.
    if (index?.unbuilt.size === 0 && (index.scanned > 0 || !isKeyIndex(index)))
      sink.event('index-built', { index: index.shape.name, records: index.scanned })
    if (index?.unbuilt.size && this.#unsavedSteps < stepsPerSave) return count
    // The store keeps writes in order, so a state that survives a crash has its entries.
    if (indexes.all.length > 0) indexes.saveStates()
    this.#unsavedSteps = 0
    return count
  }

  /** Returns the key index through which an index of a part of its bucket finds its records. */
  #keyIndexFor({ bucket, shape }: LocalIndex): LocalIndex | undefined {
    const { routes, local } = this.#deps
    const { name } = routes.bucketByNumber(bucket)!
    const prefix = routes.topology.prefixes?.find(({ multiMaster }) => multiMaster === name)?.prefix ?? ''
    const isPart = shape.keys.gte.length > Buffer.byteLength(prefix)
    return isPart && !this.#damaged.has(shape.entryPrefix) ? local.indexes.builtKeyIndex(bucket) : undefined
  }

  /** Indexes the next records under the index's prefix, in key order. */
  #follow(index: LocalIndex, keyIndex: LocalIndex): number {
    const { store, routes } = this.#deps
    const { shape } = index
    const textOf = (key: Uint8Array): string => bufferOf(key).toString('latin1')
    const range = { gte: textOf(shape.keys.gte), lt: shape.keys.lt && textOf(shape.keys.lt), after: index.afterKey }
    const page = nextEntries(this.#deps, keyIndex, { ...range, reverse: false, limit: stepRecordsMax, wallMs: 0 })
    const found = page.entries.toSorted().map((text) => {
      const key = storedKey(index.bucket, bytesOf(text))
      const partition = partitionOf(key, routes.topology.partitions)
      return { text, key, partition, isLoading: store.load(partition, key) !== undefined }
    })
    const entries: NewEntries = []
    let [count, bytes] = [0, 0]
    for (const { key, partition, isLoading } of found) {
      // The first read may block, so that each step makes progress.
      if (count > 0 && (isLoading || bytes >= stepBytesMax)) break
      try {
        const record = readRecords(this.#deps, partition, () => store.borrow(partition, key))
        if (record !== undefined && coversKey(index, key))
          bytes += record.length + addEntries(entries, index, key, record)
      } catch (error) {
        if (treatmentOf(error) !== 'heal') throw error
        this.#damaged.add(shape.entryPrefix)
        return 0
      }
      count++
    }
    this.#write(index, entries)
    index.scanned += count
    index.sweptMs = Math.max(index.sweptMs, keyIndex.sweptMs)
    index.afterKey = count < found.length ? found[count - 1]!.text : page.last
    if (index.afterKey === undefined) index.unbuilt.clear()
    return count
  }

  #write(index: LocalIndex, entries: NewEntries): void {
    const { store, local } = this.#deps
    if (entries.length > 0 && store.refusesValues)
      throw new StoreError(
        'CASKADE_DISK_FULL',
        `the disk is too full for index entries: free space${isKeyIndex(index) ? '' : ', or drop the index'}`,
      )
    invariant(local.indexes.isSettled, 'an entry must not be written before the state of its index')
    for (const [key, expiresAt] of entries) store.put(entriesPartition, key, encodeExpiry(expiresAt))
  }

  #scan(index: LocalIndex): number {
    const { store, config } = this.#deps
    const { unbuilt, scanned } = index
    const skips = newSkipBudget()
    let recordsLeft = Math.min(stepRecordsMax, config.pageRecordsMax)
    let bytesLeft = stepBytesMax
    for (let left = stepPartitionsMax; left > 0 && unbuilt.size > 0; left--) {
      const partition = unbuilt.values().next().value!
      const entries: NewEntries = []
      let count = 0
      const visitor: RecordVisitor = (key, record) => {
        bytesLeft -= record.length
        if (coversKey(index, key)) {
          count++
          bytesLeft -= addEntries(entries, index, key, record)
        }
        return --recordsLeft > 0 && bytesLeft > 0
      }
      const last = this.#orSkip(index, partition, () =>
        store.visit(partition, index.after, keyPrefix(index.bucket), visitor, skips),
      )
      this.#write(index, entries)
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

/** Appends the entries of a record, and returns their size. */
function addEntries(entries: NewEntries, { shape }: LocalIndex, key: Uint8Array, record: Uint8Array): number {
  let bytes = 0
  for (const [values, expiresAt] of entriesOf(shape, key, record)) {
    entries.push([Buffer.from(shape.entryKey(values, clientKeyOf(key))), expiresAt])
    bytes += values.length + key.length
  }
  return bytes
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
