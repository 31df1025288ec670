import { compareBytes, compareSlices, viewOf } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { invariant } from '../../errors/invariant.js'
import type { SegmentFile } from '../../io/storage.js'
import { hiddenSpace, isDerivedSpace } from '../../keys/hidden-key-format.js'
import type { KeyInterval } from '../../keys/scan-range.js'
import { kindDeleteRange, kindPut, type RecordFields, RecordView } from '../../log/record.js'
import { framesStart, keyLengthAt, previousAt, type Watermark } from '../../log/segment-format.js'
import { type FrameWalk, walkFrames } from '../../log/segment-frames.js'
import {
  isRangeRecord,
  isTombstone,
  readRecord,
  recordKeyEquals,
  recordKeyEqualsIn,
  recordKeyStart,
  recordSequence,
  recordSpace,
  requireRecord,
} from '../../log/segment-record.js'
import { SegmentWriter } from '../../log/segment-writer.js'
import { diskReads } from '../../store-parts/disk-miss.js'
import { reads } from '../../store-parts/plain-reads.js'
import { keysPerPrefetch } from '../../store-parts/prefetch-keys.js'
import type { PutRun } from '../../store-parts/put-run.js'
import { noRangeTombstones, type RangeTombstones } from '../range/range-tombstones.js'
import { IndexEntryOrder } from './index-entry-order.js'
import { MemtableIndex, newestOffsets, type PooledCells } from './memtable-index.js'
import { MemtableOrder } from './memtable-order.js'
import { sortRecords } from './memtable-sort.js'
import { MemtableVerifier } from './memtable-verifier.js'
import type { PrefetchedKeys } from './prefetched-keys.js'
import { RunCursor } from './run-cursor.js'
import { recordsPerSort } from './run-set.js'
import { SortedRun } from './sorted-run.js'

const noBytes = new Uint8Array(0)
const countedKeysMax = 10_000
/** Scratch space of `prefetchRun`. */
const runOffsets = new Int32Array(keysPerPrefetch)

/**
 * A memtable, which is a log segment plus an in-memory hash index. `MemtableLog` writes to it, `LsmReads` searches it,
 * and a flush job reads it once it is sealed.
 *
 * A put encodes its record once, directly into the segment, where it survives a process crash. The index points at each
 * key's newest record, which links to the key's previous one. Records are sorted only on demand. A put that throws has
 * no effect. The segment is reference-counted, and closed by the last `release`.
 */
export class Memtable extends SegmentWriter {
  readonly #index: MemtableIndex
  readonly #order: MemtableOrder = new MemtableOrder(this)
  readonly indexEntries: IndexEntryOrder = new IndexEntryOrder(this)
  /**
   * Tracks which key spaces (Redis databases or kinds of internal record) the memtable has received records for. The
   * array is indexed by key space number, and 1 means at least one record.
   */
  readonly #spaces = new Uint8Array(256)
  #rangeTombstones = noRangeTombstones
  #smallestSequence = 0
  #largestSequence = 0
  /** The smallest and largest sequence before the uncommitted atomic batch, which a rollback restores. */
  #sequencesBefore: readonly [smallest: number, largest: number] = [0, 0]
  /**
   * Undo log for the range deletions in the uncommitted atomic batch. In each entry, `record` is the deletion's
   * position within the batch, and `rangeTombstones` is the state to restore if that deletion is rolled back.
   */
  #rangeTombstonesBefore: { record: number; rangeTombstones: RangeTombstones }[] = []
  /** Running estimate of how much this memtable changes the store's live key count. It ignores range tombstones. */
  #liveKeys = 0
  /**
   * Offsets of the log frames that hold an atomic batch of several records, for the checksum verifier. The list stays
   * empty for a memtable that recovery replayed, whose verifier finds the batches itself.
   */
  readonly #batches: number[] = []
  verifier: MemtableVerifier = new MemtableVerifier(this, this.#batches)
  #verifiesPlainReads = false
  /** Number of pending reads that may still call `find` after the flush. The hash index must not be reused then. */
  indexPins = 0
  #references = 1
  #prefetched = 0

  private constructor(number: number, file: SegmentFile, salt: number, index: MemtableIndex) {
    super(number, file, salt)
    this.#index = index
  }

  /** Creates an empty memtable in a new segment, with an index sized for `keysExpected` keys. */
  static create(number: number, file: SegmentFile, salt: number, keysExpected = 0, pooled?: PooledCells): Memtable {
    const memtable = new Memtable(number, file, salt, new MemtableIndex(file.capacity, keysExpected, pooled))
    memtable.writeHeader()
    return memtable
  }

  /**
   * Rebuilds a read-only memtable from a segment that an earlier process wrote, using the records up to offset `limit`.
   */
  static replay(
    number: number,
    file: SegmentFile,
    salt: number,
    watermark: Watermark,
    limit: number,
  ): { memtable: Memtable; walk: FrameWalk } {
    const memtable = new Memtable(number, file, salt, new MemtableIndex(limit))
    const walk = walkFrames(
      memtable,
      salt,
      file.path,
      limit,
      (offset) => memtable.#indexRecord(offset),
      (records) => memtable.#indexHashed(records),
    )
    memtable.replayed(walk, watermark)
    memtable.verifier = new MemtableVerifier(memtable, undefined)
    memtable.indexEntries.sort(Infinity, Infinity, Infinity)
    return { memtable, walk }
  }

  /**
   * Makes every read of this memtable verify checksums. By default, a lookup skips verification if its result is only
   * returned to a client, and not stored again. Any corruption is reported to `onDamage`.
   */
  verifyReads(onDamage: (error: Error) => void): void {
    this.verifier.onDamage = onDamage
    this.#verifiesPlainReads = true
  }

  /** Number of distinct keys, including those with tombstones. */
  get keys(): number {
    return this.#index.size
  }

  /**
   * Estimates by how much this memtable changes the store's live key count. The result is negative if the memtable
   * deletes more older keys than it adds. The estimate ignores range tombstones. For a small memtable that has any, the
   * result is therefore an exact count of its own live keys.
   */
  get liveKeys(): number {
    const { size } = this.#index
    if (this.#rangeTombstones.isEmpty || size > countedKeysMax) return this.#liveKeys
    const live = [...newestOffsets(this.#index.cells)].filter((offset) => {
      const { keyBytes, keyStart, keyEnd, kind, sequence } = this.#recordAt(offset)
      return kind === kindPut && this.#rangeTombstones.newestCovering(keyBytes, keyStart, keyEnd, Infinity) < sequence
    })
    return live.length
  }

  /** The cells of the hash index, which the flush job reads once the memtable is sealed. */
  get cells(): Uint32Array {
    return this.#index.cells
  }

  /** The memtable's range tombstones, including those of an uncommitted atomic batch. */
  get rangeTombstones(): RangeTombstones {
    return this.#rangeTombstones
  }

  get smallestSequence(): number {
    return this.#smallestSequence
  }

  get largestSequence(): number {
    return this.#largestSequence
  }

  get memoryBytes(): number {
    return this.end + this.#index.byteLength + this.#order.sorted.byteLength + this.indexEntries.sorted.byteLength
  }

  /**
   * Decodes a key's newest record with a sequence up to `sequenceMax` into `target`, and returns whether there is one.
   * The record may be a tombstone.
   */
  find(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): boolean {
    if (diskReads.checksLoaded) this.#requireCandidates(hash)
    const verifier = reads.arePlain && !this.#verifiesPlainReads ? undefined : this.verifier
    if (verifier !== undefined) this.#verifyCandidates(hash, verifier)
    const cell = this.#cellOf(hash, source, start, end)
    if (cell < 0) return false
    let offset = this.#index.offsetAt(cell)
    while (offset !== 0 && recordSequence(this.view, offset) > sequenceMax) {
      offset = this.view.getUint32(offset + previousAt, true)
      if (offset !== 0) verifier?.verifyRecord(offset)
    }
    if (offset === 0) return false
    readRecord(this, offset, target)
    return true
  }

  /** Throws a `DiskMiss` if an indexed record with this hash has been evicted from memory. */
  #requireCandidates(hash: number): void {
    const index = this.#index
    for (let cell = index.probe(hash); cell >= 0; cell = index.probeAfter(hash, cell)) {
      const offset = index.offsetAt(cell)
      if (offset !== 0) requireRecord(this.file, this.view, offset)
    }
  }

  /**
   * Verifies every indexed record with this hash. Call it before comparing keys, or a record with a corrupt key would
   * be mistaken for another key's.
   */
  #verifyCandidates(hash: number, verifier: MemtableVerifier): void {
    const index = this.#index
    for (let cell = index.probe(hash); cell >= 0; cell = index.probeAfter(hash, cell)) {
      const offset = index.offsetAt(cell)
      if (offset !== 0) verifier.verifyRecord(offset)
    }
  }

  /**
   * Prefetches the hash index entries and records of a batch of keys into the CPU cache. Keys whose hash is found here
   * are removed from `keys`, which leaves those to prefetch from older memtables and tables.
   *
   * The memory reads that miss the cache run in loops of their own, so that the misses overlap. A branch that depends
   * on such a read could be mispredicted, which would delay the following reads.
   */
  prefetch(keys: PrefetchedKeys): void {
    const { count, hashes, numbers, offsets } = keys
    const { bytes } = this
    const index = this.#index
    let touched = 0
    for (let i = 0; i < count; i++) touched ^= index.cellAt(hashes[i]!)
    let found = 0
    for (let i = 0; i < count; i++) {
      const cell = index.probe(hashes[i]!)
      if (cell >= 0) offsets[found++] = index.offsetAt(cell)
      else {
        hashes[i - found] = hashes[i]!
        numbers[i - found] = numbers[i]!
      }
    }
    const last = this.end - 1
    for (let i = 0; i < found; i++) {
      const offset = offsets[i]!
      touched ^= bytes[offset]! ^ bytes[Math.min(offset + 64, last)]! ^ bytes[Math.min(offset + 128, last)]!
    }
    // Store the result, or the compiler would eliminate the reads.
    this.#prefetched ^= touched
    keys.count = count - found
  }

  #cellOf(hash: number, source: Uint8Array, start: number, end: number): number {
    let cell = this.#index.probe(hash)
    while (cell >= 0) {
      const offset = this.#index.offsetAt(cell)
      if (offset !== 0 && recordKeyEquals(this, offset, source, start, end)) return cell
      cell = this.#index.probeAfter(hash, cell)
    }
    return cell
  }

  /** Appends a put or a tombstone, and indexes it. The caller must have checked `hasRoom`. */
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
    sequence: number,
  ): void {
    const cell = this.#cellOf(hash, keySource, keyStart, keyEnd)
    const offset = this.append(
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
      cell < 0 ? 0 : this.#index.offsetAt(cell),
    )
    this.#updateIndex(cell, hash, offset, sequence)
  }

  /** Like `put`, for put `i` of a run whose keys are hashed. An atomic batch must be open. */
  putFromRun(run: PutRun, i: number, sequence: number): void {
    const { view, keyBounds } = run
    const hash = run.hashes[i]!
    const index = this.#index
    let cell = index.probe(hash)
    for (; cell >= 0; cell = index.probeAfter(hash, cell)) {
      const other = index.offsetAt(cell)
      if (other !== 0 && recordKeyEqualsIn(this.view, other, view, keyBounds[2 * i]!, keyBounds[2 * i + 1]!)) break
    }
    this.#updateIndex(cell, hash, this.appendPut(run, i, sequence, cell < 0 ? 0 : index.offsetAt(cell)), sequence)
  }

  /** Like `prefetch`, for the keys of a run. A put needs only the header and the key of the record that it replaces. */
  prefetchRun({ count, hashes }: PutRun): void {
    const { bytes } = this
    const index = this.#index
    const last = this.end - 1
    let touched = 0
    for (let i = 0; i < count; i++) touched ^= index.cellAt(hashes[i]!)
    for (let i = 0; i < count; i++) {
      const cell = index.probe(hashes[i]!)
      runOffsets[i] = cell < 0 ? 0 : index.offsetAt(cell)
    }
    for (let i = 0; i < count; i++) touched ^= bytes[runOffsets[i]!]! ^ bytes[Math.min(runOffsets[i]! + 48, last)]!
    this.#prefetched ^= touched
  }

  /**
   * Appends a range tombstone for `[lower, upper)`, which is unbounded if `upper` is `undefined`. `snapshots` lists the
   * snapshot sequences in ascending order. The caller must have checked `hasRoom`.
   */
  deleteRange(lower: Uint8Array, upper: Uint8Array | undefined, sequence: number, snapshots: readonly number[]): void {
    if (this.openFrameStart !== 0)
      this.#rangeTombstonesBefore.push({ record: this.openRecordCount, rangeTombstones: this.#rangeTombstones })
    const bound = upper ?? noBytes
    this.append(lower, 0, lower.length, bound, 0, bound.length, kindDeleteRange, 0, 0, 0, sequence, 0)
    this.#rangeTombstones = this.#rangeTombstones.with(lower, upper, sequence, snapshots)
    this.#includeSequence(sequence)
  }

  #updateIndex(cell: number, hash: number, offset: number, sequence: number): void {
    const space = recordSpace(this, offset)
    if (space === hiddenSpace.index) this.indexEntries.add(offset)
    this.#spaces[space] = 1
    this.#liveKeys += this.#liveKeysDelta(offset, space)
    if (cell < 0) this.#index.insert(-1 - cell, hash, offset)
    else this.#index.setAt(cell, offset)
    this.#includeSequence(sequence)
  }

  /**
   * Whether the memtable may have records in a key space (a Redis database or a kind of internal record). If not, scans
   * within that key space need not sort the memtable. Pass 0 for a scan that is not confined to one key space: the
   * result is then always true.
   */
  mayHaveSpace(space: number): boolean {
    return space === 0 || this.#spaces[space] === 1
  }

  /** Returns how much the record at `offset`, the newest of its key, changes `#liveKeys`. */
  #liveKeysDelta(offset: number, space: number): number {
    const { view } = this
    if (isDerivedSpace(space)) return 0
    const previous = view.getUint32(offset + previousAt, true)
    // A tombstone with no earlier record in this memtable usually deletes a live key in an older memtable or table, so
    // assume that it does.
    const wasLive = previous === 0 ? isTombstone(view, offset) : !isTombstone(view, previous)
    return Number(!isTombstone(view, offset)) - Number(wasLive)
  }

  #includeSequence(sequence: number): void {
    if (this.#largestSequence === 0) this.#smallestSequence = sequence
    this.#largestSequence = sequence
  }

  /**
   * Adds replayed records to the hash index. `records` holds pairs of offset and key hash, from `walkFrames`. The first
   * loop only prefetches the hash index entries into the CPU cache.
   */
  #indexHashed(records: Uint32Array): void {
    const index = this.#index
    let touched = 0
    for (let i = 1; i < records.length; i += 2) touched ^= index.cellAt(records[i]!)
    this.#prefetched ^= touched
    for (let i = 0; i < records.length; i += 2) {
      const offset = records[i]!
      const hash = records[i + 1]!
      const cell = index.probe(hash)
      const isCellResolved = cell < 0 || index.offsetAt(cell) === this.view.getUint32(offset + previousAt, true)
      if (isCellResolved && !isRangeRecord(this.view, offset))
        this.#updateIndex(cell, hash, offset, recordSequence(this.view, offset))
      else this.#indexRecord(offset)
    }
  }

  #indexRecord(offset: number): void {
    if (isRangeRecord(this.view, offset)) {
      const { keyBytes, keyStart, keyEnd, valueStart, valueEnd, sequence } = this.#recordAt(offset)
      const upper = valueEnd > valueStart ? keptCopy(keyBytes, valueStart, valueEnd) : undefined
      this.#rangeTombstones = this.#rangeTombstones.with(keptCopy(keyBytes, keyStart, keyEnd), upper, sequence, [])
      this.#includeSequence(sequence)
      return
    }
    const start = recordKeyStart(this.view, offset)
    const end = start + this.view.getUint16(offset + keyLengthAt, true)
    const hash = hashKey(this.bytes, start, end)
    this.#updateIndex(this.#cellOf(hash, this.bytes, start, end), hash, offset, recordSequence(this.view, offset))
  }

  /** Whether the memtable has a record or a range tombstone for any key in `[first, last]`. */
  overlaps(first: Uint8Array, last: Uint8Array): boolean {
    const inRange = this.#rangeTombstones.fragments.some(
      ({ lower, upper }) => compareBytes(lower, last) <= 0 && (upper === undefined || compareBytes(upper, first) > 0),
    )
    if (inRange) return true
    return this.cursors().some((cursor) => {
      cursor.seek(first, 0, first.length)
      return cursor.valid && compareSlices(cursor.keyBytes, cursor.keyStart, cursor.keyEnd, last, 0, last.length) <= 0
    })
  }

  override openFrame(): void {
    super.openFrame()
    this.#rangeTombstonesBefore = []
    this.#sequencesBefore = [this.#smallestSequence, this.#largestSequence]
  }

  override commitFrame(): void {
    const { openFrameStart, openRecordCount } = this
    super.commitFrame()
    if (openRecordCount > 1) this.#batches.push(openFrameStart)
  }

  /** Rolls back all but the first `keptCount` records of the uncommitted atomic batch. */
  rollBack(keptCount: number): void {
    const records = this.openRecords()
    for (const offset of records.splice(keptCount).reverse()) {
      this.truncateFrame(offset, keptCount)
      if (isRangeRecord(this.view, offset)) continue
      const space = recordSpace(this, offset)
      if (space === hiddenSpace.index) this.indexEntries.rollBack()
      this.#liveKeys -= this.#liveKeysDelta(offset, space)
      const start = recordKeyStart(this.view, offset)
      const end = start + this.view.getUint16(offset + keyLengthAt, true)
      const cell = this.#cellOf(hashKey(this.bytes, start, end), this.bytes, start, end)
      this.#index.setAt(cell, this.view.getUint32(offset + previousAt, true))
    }
    const firstUndone = this.#rangeTombstonesBefore.findIndex(({ record }) => record >= keptCount)
    if (firstUndone !== -1) this.#rangeTombstones = this.#rangeTombstonesBefore.splice(firstUndone)[0]!.rangeTombstones
    const last = records.at(-1)
    if (last !== undefined) this.#largestSequence = recordSequence(this.view, last)
    else [this.#smallestSequence, this.#largestSequence] = this.#sequencesBefore
  }

  #recordAt(offset: number): RecordFields {
    const record = new RecordView()
    readRecord(this, offset, record)
    return record
  }

  /** Estimates a range's size in bytes from its share of the records. Like a scan, this sorts the memtable. */
  approximateSize({ lower, upper }: KeyInterval): number {
    const { committedEnd } = this
    let records = 0
    let within = 0
    for (const run of this.#runs(Infinity, 0)) {
      records += run.offsets.length
      const start = lower === undefined ? 0 : run.lowerBound(lower, 0, lower.length)
      const end = upper === undefined ? run.offsets.length : run.lowerBound(upper, 0, upper.length)
      within += Math.max(end - start, 0)
    }
    return records === 0 ? 0 : Math.ceil((within / records) * (committedEnd - framesStart))
  }

  /**
   * Sorts a batch of up to `count` records, to spread out the sorting that `cursors` would otherwise do in one call.
   * Returns whether sorting is complete.
   */
  sortSome(sequenceMax: number, space = 0, count: number = recordsPerSort): boolean {
    const { committedEnd } = this
    if (!this.indexEntries.sort(committedEnd, sequenceMax, count)) return false
    return space === hiddenSpace.index || this.#order.sort(committedEnd, sequenceMax, count)
  }

  #runs(sequenceMax: number, space: number): readonly SortedRun[] {
    this.sortSome(sequenceMax, space, Infinity)
    if (space === hiddenSpace.index) return this.indexEntries.sorted.runs
    return space === 0 ? [...this.#order.sorted.runs, ...this.indexEntries.sorted.runs] : this.#order.sorted.runs
  }

  /**
   * Returns cursors that together cover every record up to `sequenceMax`. Later puts do not affect them. A nonzero
   * `space` selects one key space (a Redis database or a kind of internal record), and the cursors may then omit the
   * records of other key spaces.
   */
  cursors(sequenceMax = Infinity, space = 0): RunCursor[] {
    const cursors = this.#runs(sequenceMax, space).map((run) => new RunCursor(run))
    if (this.openFrameStart !== 0 && this.openRecordCount > 0) cursors.push(this.#openCursor())
    return cursors
  }

  /**
   * Returns a cursor over a copy of the uncommitted atomic batch. The copy is needed because the batch's records may
   * still be rolled back and overwritten.
   */
  #openCursor(): RunCursor {
    const bytes = this.bytes.slice(this.openFrameStart, this.end)
    const copy = { bytes, view: viewOf(bytes) }
    const records = this.openRecords().filter((offset) => !isRangeRecord(this.view, offset))
    const run = Uint32Array.from(records, (offset) => offset - this.openFrameStart)
    sortRecords(copy, run)
    return new RunCursor(new SortedRun(copy, run))
  }

  /** Keeps the segment open until `release`, for a read that spans several calls or an fsync in flight. */
  retain(): this {
    this.#references++
    return this
  }

  /**
   * Drops a reference, and closes the segment if it was the last. The memtable's creator holds the initial reference.
   */
  release(): void {
    invariant(this.#references > 0, 'memtable %s must not be released more often than it was retained', this.number)
    if (--this.#references !== 0) return
    this.verifier.checksums.clear()
    this.file.close()
  }
}
