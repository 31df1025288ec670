/**
 * The storage interface for a node's multi-master records and metadata. All calls are synchronous, and their effect is
 * visible immediately. Durability is separate: `ticket` is the LSN of the newest write, and all writes up to
 * `durableTicket` are durable. A crash can only lose the newest writes: if a write survives, so do all earlier writes.
 *
 * Every call may throw an error with a code (see `treatmentOf`). Reads: CASKADE_CORRUPTION, CASKADE_IO. Writes and
 * removals: CASKADE_DISK_FULL, CASKADE_EXHAUSTED, CASKADE_READ_ONLY, CASKADE_IO. A write that throws has had no
 * effect.
 *
 * A disk fills up in three stages. First `refusesValues` is set. Then `put` throws. The other writes, which free space
 * or keep the cluster running, fail only when the reserved space is exhausted too.
 */
export interface ReplicaStore {
  /** Returns a copy of the record. Throws CASKADE_CORRUPTION if the key may have a record that cannot be read. */
  get(partition: number, key: Uint8Array): Uint8Array | undefined
  /**
   * Returns the record without copying it. The bytes are valid only until the next call to the store, or the end of
   * this event loop turn.
   */
  borrow(partition: number, key: Uint8Array): Uint8Array | undefined
  /**
   * Starts loading the block that a read of the key needs. Returns `undefined` if the read would not wait for the disk.
   * Otherwise call `load` again when the returned load has completed. Never throws.
   */
  load(partition: number, key: Uint8Array): RecordLoad | undefined
  /** Whether reads may have to wait for the disk. If false, all records are in memory, and `load` does nothing. */
  readonly needsLoads: boolean
  /**
   * Whether writes should wait, because the store's background work is far behind. Further writes succeed, but may block
   * the event loop. The node gets a turn when the pause has ended.
   */
  isThrottled(): boolean
  /** Adds the key `source[start, end)` to the next `prefetch`. Returns whether the batch can take another key. */
  announce?(partition: number, source: Uint8Array, start: number, end: number): boolean
  /** Prefetches the records of the keys passed to `announce`. See `Store.prefetch`. */
  prefetch?(isForWrites?: boolean): void
  /** Writes a record, copying both key and record. Keys have 0 to `replicaKeyBytesMax` bytes. */
  put(partition: number, key: Uint8Array, record: Uint8Array): void
  /** Writes the records like `put`, in their order, as one batch (see `atomic`). */
  putAll(batch: RecordBatch): void
  /** Writes a record like `put`, but may use the reserved disk space. Only for deletions (see `isDeletion`). */
  putReserved(partition: number, key: Uint8Array, record: Uint8Array): void
  /**
   * Whether the disk is nearly full. The node then must not coordinate the write of a new value, or store one as a
   * hint. The remaining space is kept for values that other nodes replicate to it, so that the replicas can still
   * converge.
   */
  readonly refusesValues: boolean
  /** Removes the record without a trace: no tombstone or version vector remains. Uses no LSN if the key is absent. */
  remove(partition: number, key: Uint8Array): void
  /** Like `remove`, but saves the lookup. It always uses an LSN. */
  removeBlindly(partition: number, key: Uint8Array): void
  /** Runs `apply`, whose writes form one batch. A crash keeps all of them or none, and so does an error. */
  atomic(apply: () => void): void
  /**
   * Returns copies of up to `limit` records whose keys follow `after` (which need not exist) and begin with `prefix`,
   * in bytewise order. If `after` is `undefined`, starts at the first record.
   */
  scan(partition: number, after: Uint8Array | undefined, limit: number, prefix?: Uint8Array): KeyedRecord[]
  /**
   * Like `scan`, but passes each record to `visitor` without copying it. The bytes are valid only during that call, and
   * `visitor` must not use the store. The scan stops when `visitor` returns false, or when the budget for skipping
   * deleted records (`skips`) is used up. Returns a copy of the key at which it stopped, or `undefined` if it reached
   * the end.
   */
  visit(
    partition: number,
    after: Uint8Array | undefined,
    prefix: Uint8Array,
    visitor: RecordVisitor,
    skips: SkipBudget,
  ): Uint8Array | undefined
  /** Like `visit`, for the keys of a range, in either direction. */
  visitRange(partition: number, range: VisitedRange, visitor: RecordVisitor, skips: SkipBudget): Uint8Array | undefined
  /**
   * Sorts a bounded number of recent writes, so that the next scan does not block on sorting them. Returns whether all
   * are sorted. See `Store.prepareScan`.
   */
  prepareScan?(): boolean
  /**
   * Scans up to `limit` records after the key `after`, and deletes the unreadable records in the scanned key range.
   * Readable records are kept. After an error or a crash, some corrupt key ranges may be deleted while others remain.
   */
  discardDamaged(partition: number, after: Uint8Array | undefined, limit: number): DiscardedPage
  /** Removes all records of the partition whose keys begin with `prefix`. Uses one LSN. */
  dropPartition(partition: number, prefix?: Uint8Array): void

  /**
   * Reads node metadata, such as the identity, the epoch of this node's dots, votes, topology, hints and repair
   * watermarks. Names are ASCII.
   */
  getMeta(name: string): Uint8Array | undefined
  putMeta(name: string, bytes: Uint8Array): void
  removeMeta(name: string): void
  /** Returns up to `limit` entries whose names start with `prefix` and are greater than `after`, in ascending order. */
  scanMeta(prefix: string, after: string | undefined, limit: number): NamedBytes[]

  /** Log sequence number (LSN) of the newest write, or 0 before the first write. */
  readonly ticket: number
  /** The LSN up to which all writes are durable, as defined by the engine's `durability` option. Never decreases. */
  readonly durableTicket: number
  /**
   * Requests durability for all writes so far. `durableTicket` rises immediately or later, but never again after a
   * failed sync.
   */
  sync(): void
  /**
   * Whether writes may have been lost before this open. If so, the node must start a new actor epoch, so that it does
   * not reuse the dots of the lost writes.
   */
  readonly lostUnsynced: boolean
  /**
   * Whether even durable writes may have been lost, as in a power cut. The node must record that in the store before it
   * first calls `sync`, because later opens do not report it again. It is `undefined` if the store cannot tell, because
   * its last process kept no witness, or has fsynced each write but may have run on after this disk was copied.
   */
  readonly forgotWrites: boolean | undefined
}

/** Records whose keys are ranges of `source`. Only the first `count` elements of each array belong to the batch. */
export interface RecordBatch {
  readonly source: Uint8Array
  readonly count: number
  readonly partitions: Int32Array
  readonly keyStarts: Int32Array
  readonly keyEnds: Int32Array
  readonly records: readonly Uint8Array[]
}

export interface RecordLoad {
  /** Completion callback, set by the caller of `load`. The store calls it asynchronously, and then wakes the node. */
  onEnd?: () => void
}

export interface VisitedRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  readonly reverse: boolean
}

export type RecordVisitor = (key: Uint8Array, record: Uint8Array) => boolean

/**
 * A budget that limits the time spent skipping deleted records for one page of scan results. All `visit` calls for the
 * page use the same budget, even in different partitions.
 */
export interface SkipBudget {
  /** The remaining budget, in calls of `Scan.prepareStep`. Each call skips a bounded number of deleted records. */
  stepsLeft: number
}

export const newSkipBudget = (): SkipBudget => ({ stepsLeft: 16 })

export interface KeyedRecord {
  key: Uint8Array
  record: Uint8Array
}

export interface DiscardedPage {
  /**
   * Number of corrupt key ranges that this call of `discardDamaged` has deleted. A range that takes several calls to
   * delete is counted by each of them.
   */
  ranges: number
  /** The key after which the next `discardDamaged` call continues, or `undefined` at the end of the partition. */
  last: Uint8Array | undefined
}

export interface NamedBytes {
  name: string
  bytes: Uint8Array
}

/** The reserved partition number under which a node stores index entries. It is the lowest reserved one. */
export const entriesPartition = 0xfffc
/** The first byte of the entries of key indexes: the letter `k`. */
export const keyEntryByte = 0x6b
/** The reserved partition number under which a node stores the marks of unpublished changes. */
export const marksPartition = 0xfffd

/** Maximum key length, in bytes. The rest of the engine's limit is reserved for the partition prefix. */
export const replicaKeyBytesMax = 65_530
