import { bufferOf, bytesOf, IndexShape, indexPrefix } from '@caskade/engine/internal'
import { indexesSpanStores, storesOfIndex } from '../../port/bucket-prefixes.js'
import type { NodeSink } from '../../port/node-sink.js'
import { gates, protocolOf } from '../../port/protocol.js'
import type { Topology } from '../../port/topology.js'
import { entriesPartition, newSkipBudget, type RecordBatch, type ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { treatmentOf } from '../../store/store-error-policy.js'
import {
  type BuildState,
  decodeStates,
  type EntryShape,
  encodeExpiry,
  encodeStates,
  entriesOf,
  scopedShape,
  scopeOf,
  statesKey,
} from './index-entry-format.js'
import { isKeyIndex, keyEntryExpiry, keyEntryPrefix, keyIndexNumber, keyIndexShape } from './key-index-format.js'
import { bucketOfKey, bucketOfKeyAt, clientKeyOf, keyHeadBytes } from './stored-key.js'

/** An index's part in one multi-master bucket, as one node has it. */
export interface LocalIndex extends BuildState {
  readonly shape: EntryShape
  /** No entry expires earlier, except for those that a running pass of `ExpirySweep` has not reached. */
  firstExpiryMs: number
  /** The time before which no pass of `ExpirySweep` begins. */
  nextPassMs: number
}

/** An entry to write, or with an expiry of 0 to delete. */
export interface EntryChange {
  readonly index: LocalIndex
  readonly values: string
  readonly expiresAt: number
}

/** A deleted key entry. `key` is the client's, as Latin-1 text. */
interface RemovedKey {
  readonly bucket: number
  readonly key: string
  readonly lsn: number
}

const allKeys = new Uint8Array()
const verifiedPerStep = 1024
const unswept = { firstExpiryMs: 0, nextPassMs: 0 }

const nameOf = ({ number, bucket }: Pick<BuildState, 'number' | 'bucket'>): string => `${number} ${bucket}`

const entryPrefixOf = ({ number, bucket, isScoped }: BuildState): string =>
  isKeyIndex({ number }) ? keyEntryPrefix(bucket) : (isScoped ? scopeOf(bucket) : '') + indexPrefix(number)

export const coversKey = ({ bucket, shape }: LocalIndex, key: Uint8Array): boolean =>
  bucket === bucketOfKey(key) && shape.covers(key, keyHeadBytes, key.length)

/**
 * Keeps index entries for this node's own multi-master records (docs/internals/cluster/bucket-indexes.md).
 * `LocalReplica` writes through it, and `IndexBuild` adds the entries of older records.
 *
 * Its invariant: outside an index's `unbuilt` partitions, the store has an entry for every sibling that it has and
 * that expires after `sweptMs`. The build states are in the same store as the records and entries, so the invariant holds
 * for any copy of the disk.
 */
export class ReplicaIndexes {
  /** Set while the store is discarding writes, which would undo parts of a build. */
  isLosingWrites = false
  readonly #store: ReplicaStore
  readonly #sink: NodeSink
  readonly #partitions: number
  /** Prefixes of the entries that must be deleted. */
  #obsolete: Uint8Array[] = []
  /** Whether the store has states for exactly the indexes in `all`, and no obsolete entries. */
  #isSettled = true
  /** Whether the cluster has ever had an index, so that the store may have entries. */
  #mayHaveEntries = false
  /** The key after which the search for corrupt entries continues, while one is running. */
  #verifiedUpTo: Uint8Array | undefined
  #all: readonly LocalIndex[] = []
  /** The indexes of users. */
  #defined: readonly LocalIndex[] = []
  /** By bucket number. */
  #keyIndexes = new Map<number, LocalIndex>()
  #removedKeys: RemovedKey[] = []

  constructor(store: ReplicaStore, sink: NodeSink, topology: Topology) {
    this.#store = store
    this.#sink = sink
    this.#partitions = topology.partitions
    let stored: Uint8Array | undefined
    const error = storeErrorOf(() => {
      stored = store.get(entriesPartition, statesKey)
    })
    if (error !== undefined) this.#discard(allKeys)
    this.adopt(topology, stored && decodeStates(stored))
  }

  /** The indexes of users, and the key index of each bucket. */
  get all(): readonly LocalIndex[] {
    return this.#all
  }

  #setAll(all: readonly LocalIndex[]): void {
    this.#all = all
    this.#defined = all.filter((index) => !isKeyIndex(index))
    this.#keyIndexes = new Map(all.filter(isKeyIndex).map((index) => [index.bucket, index]))
  }

  /** Returns the bucket's key index if it has the keys of all partitions. */
  builtKeyIndex(bucket: number): LocalIndex | undefined {
    const index = this.#keyIndexes.get(bucket)
    return index?.unbuilt.size === 0 ? index : undefined
  }

  /** Starts to maintain the topology's indexes of multi-master buckets, and deletes the entries of all others. */
  adopt(topology: Topology, before: readonly BuildState[] = this.all): void {
    const ordered = protocolOf(topology) >= gates.keyOrder.protocol ? topology.buckets : []
    this.#mayHaveEntries = ordered.length > 0 || topology.catalog?.value.indexCount !== undefined
    const known = new Map(before.map((each) => [nameOf(each), each]))
    const stateOf = (number: number, bucket: number, isScoped?: true): BuildState =>
      known.get(nameOf({ number, bucket })) ?? this.#unbuilt({ number, bucket, isScoped })
    const defined = (topology.catalog?.value.indexes ?? []).flatMap((index): LocalIndex[] => {
      const { number } = index
      const stores = storesOfIndex(topology, index.prefix)
      if (stores.length > 1 && !indexesSpanStores(topology)) return []
      const buckets = topology.buckets.flatMap((each) => (stores.includes(each.name) ? each.number : []))
      const isTaken = before.some((each) => each.number === number && !each.isScoped && buckets.includes(each.bucket))
      const shape = IndexShape.of(index)
      return buckets.map((bucket, i) => {
        const state = stateOf(number, bucket, isTaken || i > 0 || undefined)
        return { ...unswept, ...state, shape: state.isScoped ? scopedShape(shape, bucket) : shape }
      })
    })
    const keyIndexes = ordered.map(
      (each): LocalIndex => ({
        ...unswept,
        ...stateOf(keyIndexNumber(each.number), each.number),
        shape: keyIndexShape(each),
      }),
    )
    this.#setAll([...defined, ...keyIndexes])
    for (const each of this.all) known.delete(nameOf(each))
    for (const each of known.values()) this.#discard(this.all.length === 0 ? allKeys : bytesOf(entryPrefixOf(each)))
    storeErrorOf(() => this.settle())
  }

  /** Deletes all entries and starts all builds again, because the store has lost entries or records, or may have. */
  rebuild(): void {
    for (const { shape, unbuilt } of this.all)
      if (unbuilt.size === 0) this.#sink.event('index-rebuilding', { index: shape.name })
    this.#setAll(this.all.map((each) => ({ ...this.#unbuilt(each), ...unswept, shape: each.shape })))
    if (this.#mayHaveEntries) this.#discard(allKeys)
    this.#verifiedUpTo = undefined
    storeErrorOf(() => this.settle())
  }

  /** Starts a search for corrupt entries, after the store has reported a corrupt block. `verifyStep` runs it. */
  verify(): void {
    if (this.#mayHaveEntries) this.#verifiedUpTo = allKeys
  }

  get isVerifying(): boolean {
    return this.#verifiedUpTo !== undefined
  }

  verifyStep(): void {
    if (this.#store.prepareScan?.() === false) return
    let left = verifiedPerStep
    const after = this.#verifiedUpTo
    this.#verifiedUpTo = undefined
    storeErrorOf(() => {
      this.#verifiedUpTo = this.read(() =>
        this.#store.visit(entriesPartition, after, allKeys, () => --left > 0, newSkipBudget()),
      )
    })
  }

  /** Runs a read of entries. If they are corrupt, it starts all builds again, and rethrows the error. */
  read<T>(readEntries: () => T): T {
    try {
      return readEntries()
    } catch (error) {
      if (treatmentOf(error) === 'heal') this.rebuild()
      throw error
    }
  }

  #unbuilt({ number, bucket, isScoped }: Pick<BuildState, 'number' | 'bucket' | 'isScoped'>): BuildState {
    this.#isSettled = false
    return {
      number,
      bucket,
      isScoped,
      unbuilt: new Set(Array(this.#partitions).keys()),
      after: undefined,
      scanned: 0,
      sweptMs: 0,
    }
  }

  #discard(prefix: Uint8Array): void {
    this.#obsolete.push(prefix)
    this.#isSettled = false
  }

  get isSettled(): boolean {
    return this.#isSettled
  }

  /**
   * Brings the stored states up to date with `all`. No record may be written before: a stored state would claim entries
   * that this process does not maintain, or entries would have no state by which a later process finds them.
   *
   * @throws the store's errors
   */
  settle(): void {
    if (this.#isSettled) return
    this.#store.atomic(() => {
      for (const prefix of this.#obsolete) this.#store.dropPartition(entriesPartition, prefix)
      if (this.all.length > 0) this.saveStates()
    })
    this.#obsolete = []
    this.#isSettled = true
  }

  /** @throws the store's errors */
  saveStates(): void {
    this.#store.putReserved(entriesPartition, statesKey, encodeStates(this.all))
  }

  /** Whether `concerns` can be true for any key. */
  get mayConcern(): boolean {
    return this.#defined.length > 0 || !this.#isSettled
  }

  /** Whether every write of this stored key must go through `changesOf` and `write`, even if it keeps its key entry. */
  concerns(key: Uint8Array): boolean {
    const defined = this.#defined
    for (let i = 0; i < defined.length; i++) if (coversKey(defined[i]!, key)) return true
    return !this.#isSettled
  }

  get hasKeyIndexes(): boolean {
    return this.#keyIndexes.size > 0
  }

  /** Returns how the entries change if `after` replaces `before`. It does not use the store, so both may be borrowed. */
  changesOf(key: Uint8Array, before: Uint8Array | undefined, after: Uint8Array | undefined): EntryChange[] {
    const changes: EntryChange[] = []
    const keyIndex = this.#keyIndexes.get(bucketOfKey(key))
    const keyExpiry = keyEntryExpiry(after)
    if (keyIndex !== undefined && keyExpiry !== keyEntryExpiry(before))
      changes.push({ index: keyIndex, values: '', expiresAt: keyExpiry })
    for (const index of this.#defined) {
      if (!coversKey(index, key)) continue
      const { shape } = index
      const old = entriesOf(shape, key, before)
      const next = entriesOf(shape, key, after)
      for (const values of old.keys()) if (!next.has(values)) changes.push({ index, values, expiresAt: 0 })
      for (const [values, expiresAt] of next)
        if (old.get(values) !== expiresAt) changes.push({ index, values, expiresAt })
    }
    return changes
  }

  /**
   * Calls `writeRecord`, and applies the changes in the same atomic batch. They may use the reserved disk space, because
   * the record's write decides whether there is room.
   *
   * @throws the store's errors, in which case nothing is written
   */
  write(key: Uint8Array, changes: readonly EntryChange[], writeRecord: () => void): void {
    this.settle()
    const store = this.#store
    if (changes.length === 0) writeRecord()
    else
      store.atomic(() => {
        writeRecord()
        const clientKey = clientKeyOf(key)
        for (const { index, values, expiresAt } of changes) this.#writeEntry(index, values, clientKey, expiresAt)
      })
  }

  /**
   * Stores records that no index `concerns`, without reading the old ones. Each that is not flagged in `keepsKeyEntry`
   * gets its key entry in the same atomic batch.
   *
   * @throws the store's errors, in which case nothing is written
   */
  writeBlindly(batch: RecordBatch, keepsKeyEntry: Uint8Array): void {
    const store = this.#store
    const { source, count, keyStarts, keyEnds, records } = batch
    let first = 0
    while (first < count && keepsKeyEntry[first] === 1) first++
    if (first === count || !this.hasKeyIndexes) store.putAll(batch)
    else
      store.atomic(() => {
        store.putAll(batch)
        for (let i = first; i < count; i++) {
          if (keepsKeyEntry[i] === 1) continue
          const index = this.#keyIndexes.get(bucketOfKeyAt(source, keyStarts[i]!))!
          const clientKey = source.subarray(keyStarts[i]! + keyHeadBytes, keyEnds[i])
          this.#writeEntry(index, '', clientKey, keyEntryExpiry(records[i]))
        }
      })
  }

  #writeEntry(index: LocalIndex, values: string, clientKey: Uint8Array, expiresAt: number): void {
    const store = this.#store
    const entryKey = index.shape.entryKey(values, clientKey)
    if (expiresAt !== 0) {
      if (expiresAt < index.firstExpiryMs) index.firstExpiryMs = expiresAt
      return void store.putReserved(entriesPartition, entryKey, encodeExpiry(expiresAt))
    }
    store.removeBlindly(entriesPartition, entryKey)
    if (!isKeyIndex(index)) return
    const removed = { bucket: index.bucket, key: bufferOf(clientKey).toString('latin1'), lsn: store.ticket }
    this.#unsyncedRemovals().push(removed)
  }

  /** Returns the keys of the bucket whose entries a crash could still bring back, as Latin-1 text. */
  unsyncedRemovalsIn(bucket: number): string[] {
    return this.#unsyncedRemovals().flatMap((each) => (each.bucket === bucket ? each.key : []))
  }

  #unsyncedRemovals(): RemovedKey[] {
    const { durableTicket } = this.#store
    if (this.#removedKeys.length > 0 && this.#removedKeys[0]!.lsn <= durableTicket)
      this.#removedKeys = this.#removedKeys.filter(({ lsn }) => lsn > durableTicket)
    return this.#removedKeys
  }
}
