import { keptCopy } from '../bytes/copy-bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { CorruptionError } from '../errors/errors.js'
import { invariant } from '../errors/invariant.js'
import { hiddenSpace } from '../keys/hidden-key-format.js'
import { kindDeleteRange, kindPut, type RecordFields, RecordView } from '../log/record.js'
import type { SegmentChainHost } from '../log/segment-chain.js'
import { frameBytes, timeFlags } from '../log/segment-format.js'
import { SegmentLog } from '../log/segment-log.js'
import { readRecord } from '../log/segment-record.js'
import { diskReads } from '../store-parts/disk-miss.js'
import type { PutRun } from '../store-parts/put-run.js'
import type { Memtable } from './memtable/memtable.js'
import { PooledCells } from './memtable/memtable-index.js'
import type { PrefetchedKeys } from './memtable/prefetched-keys.js'
import { recordsPerSort } from './memtable/run-set.js'
import type { EmptyRanges } from './merge/empty-ranges.js'
import { RangeTombstones } from './range/range-tombstones.js'
import type { SnapshotSequences } from './snapshot-sequences.js'

/**
 * Memtables are sorted only when scans need it. If two scans are at most this many writes apart, another scan is
 * expected, and the following writes do some of that sorting in advance.
 */
const scanGapMax = 1 << 17
/**
 * While memtables are being sorted in advance of scans, one in this many writes sorts `recordsPerSort` records. That is
 * twice as many records as were written meanwhile, so the sorting catches up.
 */
const writesPerSort = recordsPerSort / 2
/**
 * While the active memtable has unsorted secondary index entries, an attempt to sort some of them is made once per this
 * many puts.
 */
const putsPerAttempt = 64

export interface WriteSampler {
  /**
   * Learns of a put or delete before it is written. `writtenTo` is the log's `bytesWritten` after that write. Returns
   * the `bytesWritten` at which it wants the next sample.
   */
  sample(hash: number, key: Uint8Array, kind: number, expiresAt: number, writtenTo: number): number
}

/**
 * The write-ahead log of an LSM store, whose segments are also its memtables: one active memtable, and sealed ones that
 * are waiting to be flushed. `LsmStore` appends to it, `LsmReads` searches it, and `LsmBackground` drops the flushed
 * memtables.
 *
 * It keeps the merged range tombstones of all memtables and the store's `EmptyRanges` consistent with every write.
 * While scans are frequent, writes also sort the memtables in small steps.
 */
export class MemtableLog extends SegmentLog<Memtable> {
  readonly #snapshots: SnapshotSequences
  #rangeTombstones: RangeTombstones
  /**
   * Callback for corruption that a read finds in a memtable. While it is set, every read verifies the checksums of
   * memtable records, including ordinary client reads, which normally skip that check.
   */
  #onDamage: ((error: Error) => void) | undefined
  /** Key ranges known to hold only deleted or expired keys, in both the memtables and the tables. */
  readonly emptyRanges: EmptyRanges
  readonly pooledCells = new PooledCells()
  /** Sequence of the last deletion since the store was opened, or 0. */
  lastDeletion = 0
  /** The store's sequence at the time of the last scan. */
  #lastScanSequence = -Infinity
  /**
   * When the store's sequence number reaches this value, the next write sorts some memtable records in advance of
   * scans. `Infinity` if no such sorting is planned.
   */
  #nextSortSequence = Infinity
  /** Writes help to sort the memtables in advance of scans until the store's sequence number passes this value. */
  #sortUntilSequence = 0
  #entrySortRequests = 0
  sampler: WriteSampler | undefined
  #nextSampleBytes = 0

  constructor(
    host: SegmentChainHost<Memtable>,
    active: Memtable,
    sealed: readonly Memtable[],
    sequence: number,
    snapshots: SnapshotSequences,
    emptyRanges: EmptyRanges,
  ) {
    super(host, active, sealed, sequence)
    this.emptyRanges = emptyRanges
    this.#snapshots = snapshots
    this.#rangeTombstones = this.#mergedRangeTombstones()
  }

  /** Enables checksum verification of reads in all current and future memtables. See `MemtableVerifier`. */
  verifyReads(onDamage: (error: Error) => void): void {
    this.#onDamage = onDamage
    for (const memtable of [...this.sealed, this.active]) memtable.verifyReads(onDamage)
  }

  protected override setActive(next: Memtable): void {
    super.setActive(next)
    if (this.#onDamage !== undefined) next.verifyReads(this.#onDamage)
  }

  put(
    hash: number,
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    kind: number,
    expiresAt: number,
    tag: number,
    stamp: number,
  ): number {
    const bytes = frameBytes(keyEnd - keyStart, valueEnd - valueStart, timeFlags(expiresAt, stamp))
    if (this.#preparePut(bytes)) this.#sample(hash, keySource.subarray(keyStart, keyEnd), kind, expiresAt, bytes)
    const sequence = this.nextSequence
    this.active.put(
      hash,
      keySource,
      keyStart,
      keyEnd,
      valueSource,
      valueStart,
      valueEnd,
      kind,
      expiresAt,
      tag,
      stamp,
      sequence,
    )
    this.sequence = sequence
    this.bytesWritten += bytes
    if (kind === kindPut) this.emptyRanges.exclude(keySource, keyStart, keyEnd)
    else this.lastDeletion = sequence
    if (this.onWrite !== undefined) this.notifyWrite()
    return sequence
  }

  /** Like `put`, for each put of a run. Returns the last sequence number. */
  putRun(run: PutRun): number {
    invariant(this.inAtomic, 'a run of puts must be part of an atomic batch')
    const { count, keys, keyBounds, hashes, valueLengths, expiries, stamps } = run
    for (let i = 0; i < count; i++) hashes[i] = hashKey(keys, keyBounds[2 * i]!, keyBounds[2 * i + 1]!)
    // A prefetch would wait for any evicted page that it touches.
    if (!diskReads.checksLoaded) this.active.prefetchRun(run)
    for (let i = 0; i < count; i++) {
      const keyStart = keyBounds[2 * i]!
      const keyEnd = keyBounds[2 * i + 1]!
      const bytes = frameBytes(keyEnd - keyStart, valueLengths[i]!, timeFlags(expiries[i]!, stamps[i]!))
      if (this.#preparePut(bytes))
        this.#sample(hashes[i]!, keys.subarray(keyStart, keyEnd), kindPut, expiries[i]!, bytes)
      const sequence = this.nextSequence
      this.active.putFromRun(run, i, sequence)
      this.sequence = sequence
      this.bytesWritten += bytes
      this.emptyRanges.exclude(keys, keyStart, keyEnd)
    }
    return this.sequence
  }

  /** Does the sorting that is due, and makes room for a record of `bytes`. Returns whether to sample that record. */
  #preparePut(bytes: number): boolean {
    if (this.sequence >= this.#nextSortSequence) this.#sortForScans()
    if (this.active.indexEntries.unsorted >= writesPerSort) this.#sortIndexEntries()
    if (!this.active.hasRoom(bytes)) this.makeRoom(bytes)
    return this.bytesWritten + bytes >= this.#nextSampleBytes
  }

  #sample(hash: number, key: Uint8Array, kind: number, expiresAt: number, bytes: number): void {
    this.#nextSampleBytes = this.sampler?.sample(hash, key, kind, expiresAt, this.bytesWritten + bytes) ?? Infinity
  }

  /**
   * Sorts a few hundred more memtable records for a scan, and returns true once all records up to `sequenceMax` are
   * sorted. A nonzero `space` identifies the scanned Redis database or kind of internal record, so that memtables
   * without such records are skipped.
   */
  sortSome(sequenceMax: number, space = 0): boolean {
    const isSorted = (memtable: Memtable) => !memtable.mayHaveSpace(space) || memtable.sortSome(sequenceMax, space)
    return this.sealed.every(isSorted) && isSorted(this.active)
  }

  /**
   * Notes that a scan has started. While scans are frequent, writes sort the memtables bit by bit, so that the next
   * scan has little to sort. If the last two scans were n writes apart, this sorting lasts only for the next 2n writes,
   * which wastes little work once the scans stop.
   */
  recordScan(): void {
    const { sequence } = this
    const gap = sequence - this.#lastScanSequence
    this.#lastScanSequence = sequence
    if (gap <= scanGapMax) this.sortDuring(2 * gap)
  }

  /**
   * Makes writes sort the memtables in advance of scans, until `writes` more writes have happened. On average, two
   * records are sorted for each record written.
   */
  sortDuring(writes: number = scanGapMax): void {
    this.#sortUntilSequence = Math.max(this.#sortUntilSequence, this.sequence + writes)
    this.#planSort()
  }

  #planSort(): void {
    const next = this.sequence + writesPerSort
    this.#nextSortSequence = next <= this.#sortUntilSequence ? next : Infinity
  }

  #sortForScans(): void {
    this.#planSort()
    this.#sortAhead(0)
  }

  /**
   * Tries to sort new secondary index entries, but only on one call in `putsPerAttempt`. Sorting makes no progress
   * while the entries belong to an uncommitted batch, or if one is corrupt. Without this limit, every put would then
   * repeat the useless attempt.
   */
  #sortIndexEntries(): void {
    this.#entrySortRequests = (this.#entrySortRequests + 1) % putsPerAttempt
    if (this.#entrySortRequests === 0) this.#sortAhead(hiddenSpace.index)
  }

  #sortAhead(space: number): void {
    try {
      this.sortSome(Infinity, space)
    } catch (error) {
      // Ignore corruption here. The write does not depend on the sort, and a later scan will hit the same error.
      if (!(error instanceof CorruptionError)) throw error
    }
  }

  override allocateSequence(): number {
    this.emptyRanges.clear()
    return super.allocateSequence()
  }

  /** Whether an open atomic batch has written records, which may still be rolled back. */
  get hasOpenRecords(): boolean {
    return this.inAtomic && this.active.openRecordCount > 0
  }

  /** Deletes every key in `[lower, upper)`. */
  deleteRange(lower: Uint8Array, upper: Uint8Array | undefined): number {
    const bytes = frameBytes(lower.length, upper?.length ?? 0, 0)
    if (!this.active.hasRoom(bytes)) this.makeRoom(bytes)
    const sequence = this.nextSequence
    const snapshots = this.#snapshots.distinct
    this.active.deleteRange(lower, upper, sequence, snapshots)
    this.#rangeTombstones = this.#rangeTombstones.with(lower, upper, sequence, snapshots)
    this.sequence = sequence
    this.lastDeletion = sequence
    this.bytesWritten += bytes
    this.notifyWrite()
    return sequence
  }

  protected override rollBack(keptCount: number): void {
    this.active.rollBack(keptCount)
    if (!this.#rangeTombstones.isEmpty) this.#rangeTombstones = this.#mergedRangeTombstones()
  }

  protected override rewriteRecord(from: Memtable, offset: number): void {
    const record = new RecordView()
    readRecord(from, offset, record)
    const { keyBytes, keyStart, keyEnd, valueBytes, valueStart, valueEnd } = record
    const { kind, expiresAt, tag, stamp, sequence } = record
    if (kind === kindDeleteRange) {
      const lower = keptCopy(keyBytes, keyStart, keyEnd)
      const upper = valueEnd > valueStart ? keptCopy(valueBytes, valueStart, valueEnd) : undefined
      const snapshots = this.#snapshots.distinct
      this.active.deleteRange(lower, upper, sequence, snapshots)
      this.#rangeTombstones = this.#rangeTombstones.with(lower, upper, sequence, snapshots)
      return
    }
    this.active.put(
      hashKey(keyBytes, keyStart, keyEnd),
      keyBytes,
      keyStart,
      keyEnd,
      valueBytes,
      valueStart,
      valueEnd,
      kind,
      expiresAt,
      tag,
      stamp,
      sequence,
    )
  }

  /** The merged range tombstones of all memtables. */
  get rangeTombstones(): RangeTombstones {
    return this.#rangeTombstones
  }

  #mergedRangeTombstones(): RangeTombstones {
    const parts = [...this.sealed, this.active].map(({ rangeTombstones }) => rangeTombstones)
    return RangeTombstones.merged(parts, this.#snapshots.distinct)
  }

  /**
   * Finds a key's newest memtable record up to `sequenceMax`, including point tombstones. The caller must check range
   * tombstones.
   */
  find(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): boolean {
    return this.holderOf(hash, source, start, end, sequenceMax, target) !== undefined
  }

  /** Like `find`, but returns the memtable that holds the record. */
  holderOf(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): Memtable | undefined {
    const { active, sealed } = this
    if (!active.isEmpty && active.find(hash, source, start, end, sequenceMax, target)) return active
    for (let i = sealed.length - 1; i >= 0; i--) {
      if (sealed[i]!.find(hash, source, start, end, sequenceMax, target)) return sealed[i]
    }
    return undefined
  }

  /**
   * Prefetches each key's record from the newest memtable that may contain it. Only the keys that no memtable contains
   * remain in `keys`.
   */
  prefetch(keys: PrefetchedKeys): void {
    if (!this.active.isEmpty) this.active.prefetch(keys)
    const { sealed } = this
    for (let i = sealed.length - 1; i >= 0 && keys.count > 0; i--) sealed[i]!.prefetch(keys)
  }

  override drop(memtables: readonly Memtable[]): void {
    super.drop(memtables)
    if (!this.#rangeTombstones.isEmpty) this.#rangeTombstones = this.#mergedRangeTombstones()
  }
}
