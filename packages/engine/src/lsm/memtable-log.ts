import { keptCopy } from '../bytes/copy-bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { CorruptionError } from '../errors.js'
import { hiddenSpace } from '../hidden-key-format.js'
import { kindDeleteRange, kindPut, type RecordFields, RecordView } from '../log/record.js'
import type { SegmentChainHost } from '../log/segment-chain.js'
import { frameBytes, timeFlags } from '../log/segment-format.js'
import { SegmentLog } from '../log/segment-log.js'
import { readRecord } from '../log/segment-record.js'
import type { Memtable } from './memtable/memtable.js'
import { PooledCells } from './memtable/memtable-index.js'
import { recordsPerSort } from './memtable/run-set.js'
import type { EmptyRanges } from './merge/empty-ranges.js'
import { RangeTombstones } from './range/range-tombstones.js'
import type { SnapshotSequences } from './snapshot-sequences.js'
import type { PrefetchedKeys } from './table-prefetch.js'

/** Scans with more writes between them are too rare for the writer to sort ahead. */
const scanGapMax = 1 << 17
/** The writer sorts after so many records. A step takes more, so it catches up. */
const writesPerSort = recordsPerSort / 2
const putsPerAttempt = 64

/**
 * The log of an LSM store. Its segments are the memtables: the active one, and sealed ones that wait for their flush.
 */
export class MemtableLog extends SegmentLog<Memtable> {
  readonly #snapshots: SnapshotSequences
  #rangeTombstones: RangeTombstones
  /** If set, plain reads verify checksums too. */
  #onDamage: ((error: Error) => void) | undefined
  /** Of the whole store. */
  readonly emptyRanges: EmptyRanges
  readonly pooledCells = new PooledCells()
  /** Sequence of the last deletion since the store was opened, or 0. */
  lastDeletion = 0
  /** These are sequences: of the last scan, of the next put that sorts, and after which no put does. */
  #scannedAt = -Infinity
  #sortAt = Infinity
  #sortUntil = 0
  #entrySortRequests = 0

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

  /** See `MemtableVerifier`. */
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
    if (this.sequence >= this.#sortAt) this.#sortForScans()
    if (this.active.indexEntries.unsorted >= writesPerSort) this.#sortIndexEntries()
    if (!this.active.hasRoom(bytes)) this.makeRoom(bytes)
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

  /** Sorts some hundred of the records up to `sequenceMax`. Returns whether none is left. `space`: see `mayHaveSpace`. */
  sortSome(sequenceMax: number, space = 0): boolean {
    const isSorted = (memtable: Memtable) => !memtable.mayHaveSpace(space) || memtable.sortSome(sequenceMax, space)
    return this.sealed.every(isSorted) && isSorted(this.active)
  }

  /**
   * While scans come regularly, the writer sorts in small steps what the next one would have to sort at once. It does so for
   * twice as many writes as lay between the last two scans, so it wastes little when they end.
   */
  recordScan(): void {
    const { sequence } = this
    const gap = sequence - this.#scannedAt
    this.#scannedAt = sequence
    if (gap <= scanGapMax) this.sortDuring(2 * gap)
  }

  /** For so many more writes, the writer sorts twice as many records as it adds. */
  sortDuring(writes: number = scanGapMax): void {
    this.#sortUntil = Math.max(this.#sortUntil, this.sequence + writes)
    this.#planSort()
  }

  #planSort(): void {
    const next = this.sequence + writesPerSort
    this.#sortAt = next <= this.#sortUntil ? next : Infinity
  }

  #sortForScans(): void {
    this.#planSort()
    this.#sortAhead(0)
  }

  /** Not at every put: entries stay unsorted while their batch is open, or if one is damaged. */
  #sortIndexEntries(): void {
    this.#entrySortRequests = (this.#entrySortRequests + 1) % putsPerAttempt
    if (this.#entrySortRequests === 0) this.#sortAhead(hiddenSpace.index)
  }

  #sortAhead(space: number): void {
    try {
      this.sortSome(Infinity, space)
    } catch (error) {
      // A scan meets it again. The write does not depend on it.
      if (!(error instanceof CorruptionError)) throw error
    }
  }

  override allocateSequence(): number {
    this.emptyRanges.clear()
    return super.allocateSequence()
  }

  /** Whether an atomic batch has written something, which may still be removed. */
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

  /** Ranges deleted in any of the memtables. */
  get rangeTombstones(): RangeTombstones {
    return this.#rangeTombstones
  }

  #mergedRangeTombstones(): RangeTombstones {
    const parts = [...this.sealed, this.active].map(({ rangeTombstones }) => rangeTombstones)
    return RangeTombstones.merged(parts, this.#snapshots.distinct)
  }

  /**
   * Finds the newest record of a key in memory, up to `sequenceMax`, tombstones included. The caller has to look at
   * deleted ranges.
   */
  find(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): boolean {
    if (!this.active.isEmpty && this.active.find(hash, source, start, end, sequenceMax, target)) return true
    const { sealed } = this
    for (let i = sealed.length - 1; i >= 0; i--) {
      if (sealed[i]!.find(hash, source, start, end, sequenceMax, target)) return true
    }
    return false
  }

  /** Prefetches for each key the record in the newest memtable that may have it. The other keys remain in `keys`. */
  prefetch(keys: PrefetchedKeys): void {
    this.active.prefetch(keys)
    const { sealed } = this
    for (let i = sealed.length - 1; i >= 0 && keys.count > 0; i--) sealed[i]!.prefetch(keys)
  }

  override drop(memtables: readonly Memtable[]): void {
    super.drop(memtables)
    if (!this.#rangeTombstones.isEmpty) this.#rangeTombstones = this.#mergedRangeTombstones()
  }
}
