/**
 * What a node needs from its storage. All calls are synchronous, and their effect is visible at once. Durability is
 * separate: `ticket` is the number of the newest write, and all writes up to `durableTicket` are durable. A crash can
 * only lose the newest writes: if a write survives, so do all before it.
 *
 * Every call may throw an error with a code (see `storeErrorCode`). Reads: CASKADE_CORRUPTION, CASKADE_IO. Writes and
 * removals: CASKADE_DISK_FULL, CASKADE_READ_ONLY, CASKADE_IO. A write that throws has had no effect.
 *
 * A disk that fills up passes three stages. First `refusesValues` is set. Then `put` throws. The other writes, which free
 * space or keep the cluster running, fail only when the reserved space is gone too.
 */
export interface ReplicaStore {
  /** Returns a copy of the record. Throws CASKADE_CORRUPTION if the key may have a record that cannot be read. */
  get(partition: number, key: Uint8Array): Uint8Array | undefined
  /** As `get`, without a copy. The bytes must not be used after the next call of the store, or after this turn. */
  borrow(partition: number, key: Uint8Array): Uint8Array | undefined
  /**
   * `undefined`: a read of the key does not wait for the disk. Otherwise a block that it needs is being loaded: ask again when that
   * has ended. It never throws.
   */
  load(partition: number, key: Uint8Array): RecordLoad | undefined
  /** False: all records are in memory, and `load` has nothing to do. */
  readonly needsLoads: boolean
  /** Adds the key `source[start, end)` to the next `prefetch`. Returns whether there is room for another. */
  announce?(partition: number, source: Uint8Array, start: number, end: number): boolean
  /** `Store.prefetch` for the announced keys. */
  prefetch?(): void
  /** Keys have 0 to `replicaKeyBytesMax` bytes. Key and record are copied. */
  put(partition: number, key: Uint8Array, record: Uint8Array): void
  /** As `put`, in the reserved space. Only for a record that deletes. */
  putReserved(partition: number, key: Uint8Array, record: Uint8Array): void
  /**
   * The disk is nearly full: no new value may be minted or kept as a hint. The remaining margin is for the values that other
   * owners have minted, so that the owners can still converge.
   */
  readonly refusesValues: boolean
  /** Removes the record without a trace: no tombstone or history remains. Takes no ticket if the key is absent. */
  remove(partition: number, key: Uint8Array): void
  /**
   * Returns copies of up to `limit` records that follow the key `after` (which need not exist) and begin with
   * `prefix`, in bytewise order. `undefined`: from the first record.
   */
  scan(partition: number, after: Uint8Array | undefined, limit: number, prefix?: Uint8Array): KeyedRecord[]
  /**
   * As `scan`, without copies: the bytes are valid during the call of `visitor`, which must not use the store and returns
   * false to stop. The scan also stops when `skips` is used up. Returns a copy of the key at which it has stopped, or
   * `undefined` at the end.
   */
  visit(
    partition: number,
    after: Uint8Array | undefined,
    prefix: Uint8Array,
    visitor: RecordVisitor,
    skips: SkipBudget,
  ): Uint8Array | undefined
  /** See `Store.prepareScan`. */
  prepareScan?(): boolean
  /**
   * Reads up to `limit` records that follow the key `after`, removes the unreadable ones between them, and keeps all
   * others. After an error or a crash, some ranges of keys may be removed and others still damaged.
   */
  discardDamaged(partition: number, after: Uint8Array | undefined, limit: number): DiscardedPage
  /** Removes all records of the partition whose keys begin with `prefix`. Takes one ticket. */
  dropPartition(partition: number, prefix?: Uint8Array): void

  /** Metadata of the node: identity, minting epoch, votes, topology, hints, repair stamps. Names are ASCII. */
  getMeta(name: string): Uint8Array | undefined
  putMeta(name: string, bytes: Uint8Array): void
  removeMeta(name: string): void
  /** Returns up to `limit` entries whose names start with `prefix` and are greater than `after`, in ascending order. */
  scanMeta(prefix: string, after: string | undefined, limit: number): NamedBytes[]

  /** The number of the newest write. 0 before the first. */
  readonly ticket: number
  /** All writes up to this one are durable, as the engine's option `durability` defines it. Never falls. */
  readonly durableTicket: number
  /**
   * Requests durability of all writes so far. `durableTicket` rises at once or later. After a failed sync it never
   * rises again.
   */
  sync(): void
  /** Writes may have been lost before this open. The node must then mint under a new epoch. */
  readonly lostUnsynced: boolean
}

export interface RecordLoad {
  /** Set by the caller of `load`. The store calls it in a later task, and then wakes the node. */
  onEnd?: () => void
}

export type RecordVisitor = (key: Uint8Array, record: Uint8Array) => boolean

/** Limits the time that the visits of one page spend on removed records, in all partitions together. */
export interface SkipBudget {
  /** Each step passes as many removed records as one `Scan.prepareStep`. */
  stepsLeft: number
}

export const newSkipBudget = (): SkipBudget => ({ stepsLeft: 16 })

export interface KeyedRecord {
  key: Uint8Array
  record: Uint8Array
}

export interface DiscardedPage {
  /** The number of damaged ranges of keys. One that spans several pages counts in each. */
  ranges: number
  /** The next page follows this key. `undefined`: the partition has ended. */
  last: Uint8Array | undefined
}

export interface NamedBytes {
  name: string
  bytes: Uint8Array
}

/** The longest key, in bytes. The rest of the engine's limit is for the partition prefix. */
export const replicaKeyBytesMax = 65_530
