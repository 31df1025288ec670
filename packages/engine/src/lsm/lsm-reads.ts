import { keptCopy } from '../bytes/copy-bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { CaskadeError, CorruptionError } from '../errors/errors.js'
import { checkedSnapshot, checkKey, checkKeyLength, checkRange, checkScan } from '../interface/arguments.js'
import type { BatchReads, FoundValue } from '../interface/batch-reads.js'
import type {
  BorrowedEntry,
  BorrowedRecord,
  Entry,
  KeyRange,
  ReadOptions,
  Scan,
  ScanOptions,
  Snapshot,
  StoreClock,
} from '../interface/store.js'
import { hiddenSpace } from '../keys/hidden-key-format.js'
import {
  isWithinDerived,
  type KeyInterval,
  keysWithin,
  scanRange,
  spaceContaining,
  successor,
} from '../keys/scan-range.js'
import { kindPut, newBorrowed, type RecordFields, RecordView } from '../log/record.js'
import type { PinnedRecords } from '../store-parts/async-reads.js'
import { diskReads } from '../store-parts/disk-miss.js'
import type { EvictionSampler } from '../store-parts/eviction-sampler.js'
import { OpenSnapshots } from '../store-parts/open-snapshots.js'
import { reads } from '../store-parts/plain-reads.js'
import { scanFromIterator } from '../store-parts/scan-iterator.js'
import type { SkippedKeys } from './garbage/skipped-keys.js'
import { LazyScan } from './lazy-scan.js'
import { BatchLookup } from './lookup/batch-lookup.js'
import { CachedLookup } from './lookup/cached-lookup.js'
import { outcome } from './lookup/key-lookup.js'
import type { LookupMemory } from './lookup/lookup-memory.js'
import type { MemtableLog } from './memtable-log.js'
import { UnwrittenKeys } from './merge/empty-ranges.js'
import { MergeCursor } from './merge/merge-cursor.js'
import { borrowedEntryMapper, VisibleScan } from './merge/visible-scan.js'
import { ReadView } from './read-view.js'
import type { RecordCursor } from './record-cursor.js'
import { ResidencyPolicy } from './residency-policy.js'
import { ScanLoads } from './scan-loads.js'
import type { SnapshotSequences } from './snapshot-sequences.js'
import type { VersionSet } from './version-set.js'

/**
 * Each point read from the tables adds this amount to `#prefetchCredit`, and each key prefetched from the tables
 * subtracts 1. Prefetching needs a positive credit, so it continues while at least a third of the prefetched keys are
 * then really read.
 */
const creditPerRead = 3
const creditMax = 256
/**
 * `#hitScore` tracks whether table lookups usually find their key. A hit adds 1 and a miss subtracts this penalty, so
 * the score rises while over three quarters of the lookups hit. While the score is high, lookups skip the oldest
 * table's Bloom filter.
 */
const missPenalty = 3
const hitScoreMax = 32

/**
 * The read path of an LSM store: point reads, prefetching, scans and snapshots. `LsmStore` delegates its read methods
 * to this class, which also owns the open snapshots.
 *
 * A read searches the memtables first, then the tables of the current version, and hides deleted and expired records.
 * With a snapshot, it skips records that are newer than the snapshot's sequence.
 */
export class LsmReads implements BatchReads {
  /**
   * Whether scans skip the internal history and index records (the `derivedKeys` range). A scan that lies entirely
   * within that range still sees them. See `StoreCatalog.change`.
   */
  hidesDerived = false
  readonly residency: ResidencyPolicy = new ResidencyPolicy()
  readonly skipped: SkippedKeys
  readonly batch: BatchLookup
  readonly cached: CachedLookup
  /** Point reads that a memtable has answered, and those that went on to the row cache or the tables. */
  memtableReads = 0
  tableReads = 0
  readonly #log: MemtableLog
  readonly #versionSet: VersionSet
  readonly #sequences: SnapshotSequences
  readonly #clock: StoreClock
  readonly #evictions: EvictionSampler
  readonly #onRelease: () => void
  readonly #snapshots: OpenSnapshots<() => void>
  #closed = false
  readonly #foundRecord = new RecordView()
  readonly #borrowed = newBorrowed()
  /**
   * Keys are prefetched from the tables only while this credit is positive. Each prefetched key lowers it, and each
   * real read from the tables raises it. Prefetching thus stops if the caller does not read the prefetched keys, for
   * example because it has its own cache.
   */
  #prefetchCredit = creditMax
  #hitScore = 0

  /** `onRelease` is called when a snapshot sequence has been released, which may make a compaction possible. */
  constructor(
    log: MemtableLog,
    versionSet: VersionSet,
    sequences: SnapshotSequences,
    clock: StoreClock,
    skipped: SkippedKeys,
    evictions: EvictionSampler,
    memory: LookupMemory,
    onRelease: () => void,
  ) {
    this.batch = new BatchLookup(log, versionSet, memory)
    this.cached = new CachedLookup(log, versionSet, memory)
    this.skipped = skipped
    this.#log = log
    this.#versionSet = versionSet
    this.#sequences = sequences
    this.#clock = clock
    this.#evictions = evictions
    this.#onRelease = onRelease
    this.#snapshots = new OpenSnapshots((release) => release())
  }

  /**
   * Registers a snapshot at `sequence`, and returns a function that releases it. Releasing it also calls `onRelease`,
   * which schedules any compaction that the snapshot had blocked. That call is skipped if no table has records newer
   * than the snapshot, because the snapshot then blocked nothing.
   */
  #pinSequence(sequence: number): () => void {
    const remove = this.#sequences.add(sequence)
    return () => {
      remove()
      if (sequence < this.#versionSet.version.largestSequence) this.#onRelease()
    }
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    return this.#find(source, start, end, Infinity)?.fillBorrowed(this.#borrowed)
  }

  /**
   * Returns the key's record as of `sequence`. Use it only for estimates: without a snapshot, a compaction may have
   * dropped that version.
   */
  recordAt(key: Uint8Array, sequence: number): RecordFields | undefined {
    return this.#find(key, 0, key.length, sequence)
  }

  /** Looks up at most 64 keys for the reads that follow. See `Store.prefetch`. */
  prefetch(source: Uint8Array, bounds: Int32Array, count: number, isForWrites = false): void {
    const { batch } = this
    // A prefetch would wait for any evicted page that it touches.
    if (diskReads.checksLoaded) batch.clear()
    else if (isForWrites) batch.prefetchForWrites(source, bounds, count)
    else {
      const left = batch.begin(source, bounds, count)
      if (left === 0 || this.#prefetchCredit <= 0 || this.residency.isEvicting || this.#versionSet.exceedsMemory) return
      this.#prefetchCredit -= left
      batch.findInTables(source, this.#skipsOldestFilter, reads.arePlain)
    }
  }

  readPrefetched(
    source: Uint8Array,
    bounds: Int32Array,
    index: number,
    bytesMax: number,
  ): FoundValue | 'absent' | 'unknown' {
    const { batch } = this
    const lookup = batch.at(bounds, index)
    if (lookup === undefined) return 'unknown'
    const inMemory = batch.findInMemtables(lookup, source)
    const inTables = inMemory ? outcome.found : batch.outcomeOf(lookup)
    const isFound = inTables === outcome.found
    if (inTables === outcome.unknown || (isFound && lookup.size > bytesMax)) return 'unknown'
    batch.advance()
    this.#countRead(inMemory, isFound)
    return isFound && this.isVisible(lookup.record, inMemory, Infinity) ? lookup : 'absent'
  }

  /**
   * Whether point lookups skip the Bloom filter of the oldest table that may hold the key. While most lookups find
   * their key, that filter rarely avoids a block read, and only costs a CPU cache miss.
   */
  get #skipsOldestFilter(): boolean {
    return 2 * this.#hitScore > hitScoreMax && !this.residency.isEvicting && !diskReads.checksLoaded
  }

  getSync(key: Uint8Array, options: ReadOptions | undefined): Uint8Array | undefined {
    checkKey(key)
    return this.#value(key, this.#sequenceMax(options))
  }

  /**
   * Returns a copy of the key's value. Normally a checksum that was verified earlier is not verified again. Inside an
   * atomic batch it is, because the batch could otherwise store a corrupt value again with a new, valid checksum.
   */
  #value(key: Uint8Array, sequenceMax: number): Uint8Array | undefined {
    const before = reads.arePlain
    reads.arePlain = !this.#log.inAtomic
    try {
      return this.#find(key, 0, key.length, sequenceMax)?.ownedValue()
    } finally {
      reads.arePlain = before
    }
  }

  getEntry(key: Uint8Array, options: ReadOptions | undefined): Entry | undefined {
    checkKey(key)
    return this.#find(key, 0, key.length, this.#sequenceMax(options))?.ownedEntry(key)
  }

  /** Returns the current records, or those of a snapshot, for an asynchronous read. */
  pin(options: ReadOptions | undefined): PinnedRecords {
    const sequenceMax = Math.min(this.#log.sequence, this.#sequenceMax(options))
    const now = this.#clock.now()
    const view = new ReadView(this.#log, this.#versionSet.version)
    const unpinIndexes = view.pinIndexes()
    const isDeleted = view.rangeDeletedPredicate(sequenceMax)
    const record = this.#foundRecord
    const find = (source: Uint8Array, start: number, end: number): boolean => {
      try {
        const cached = this.#versionSet.exceedsMemory ? this.cached : undefined
        return (
          view.find(source, start, end, sequenceMax, record, cached) && record.kind === kindPut && !isDeleted?.(record)
        )
      } catch (error) {
        if (isDeleted === undefined || !(error instanceof CorruptionError)) throw error
        return this.#findByScan(keptCopy(source, start, end), sequenceMax, now, view.retain())
      }
    }
    return {
      borrow: (source, start, end) => {
        checkKeyLength(end - start)
        if (!find(source, start, end)) return undefined
        const hasExpired = record.expiresAt !== 0 && this.#clock.hasExpired(record.expiresAt, now)
        return hasExpired ? undefined : record.fillBorrowed(this.#borrowed)
      },
      release: () => {
        unpinIndexes()
        this.#versionSet.guard.contain(() => view.release())
      },
    }
  }

  /**
   * Returns the key's record, which is valid until the next read, or `undefined` if the key is absent, deleted or
   * expired.
   */
  #find(source: Uint8Array, start: number, end: number, sequenceMax: number): RecordView | undefined {
    checkKeyLength(end - start)
    const batch = this.batch.hasUnread && reads.arePlain && !diskReads.checksLoaded ? this.batch : undefined
    let found = batch?.takeNext(source, start, end, sequenceMax)
    let inMemory = false
    if (found === undefined) {
      const hash = hashKey(source, start, end)
      const position = batch?.seek(hash | 0) ?? -1
      inMemory = this.#log.find(hash, source, start, end, sequenceMax, this.#foundRecord)
      if (inMemory) found = this.#foundRecord
      else if (position >= 0) found = batch!.take(position, source, start, end, sequenceMax)
      found ??= this.#findInTables(hash | 0, source, start, end, sequenceMax)
    }
    this.#countRead(inMemory, found !== undefined)
    return found !== undefined && this.isVisible(found, inMemory, sequenceMax) ? found : undefined
  }

  #countRead(inMemory: boolean, isHit: boolean): void {
    if (inMemory) return void this.memtableReads++
    this.tableReads++
    if (this.#prefetchCredit < creditMax) this.#prefetchCredit += creditPerRead
    this.#hitScore = isHit ? Math.min(hitScoreMax, this.#hitScore + 1) : Math.max(0, this.#hitScore - missPenalty)
  }

  /** Whether a record is live: not a tombstone, not expired and not covered by a range tombstone. */
  isVisible(found: RecordFields, inMemory: boolean, sequenceMax: number): boolean {
    if (found.kind !== kindPut || (found.expiresAt !== 0 && this.#clock.hasExpired(found.expiresAt))) return false
    const { keyBytes, keyStart, keyEnd, sequence } = found
    const { rangeTombstones } = this.#log
    if (!rangeTombstones.isEmpty && rangeTombstones.newestCovering(keyBytes, keyStart, keyEnd, sequenceMax) > sequence)
      return false
    // Range tombstones in tables cannot cover a memtable record, because they are always older.
    return inMemory || !this.#versionSet.version.isDeleted(found, sequenceMax)
  }

  #findInTables(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
  ): RecordView | undefined {
    const { version, exceedsMemory } = this.#versionSet
    const record = this.#foundRecord
    try {
      if (exceedsMemory)
        return this.cached.find(version, hash, source, start, end, sequenceMax, record) ? record : undefined
      const skips = reads.arePlain && this.#skipsOldestFilter
      return version.find(hash, source, start, end, sequenceMax, record, skips) ? record : undefined
    } catch (error) {
      const noneDeleted = version.rangeTombstones.isEmpty && this.#log.rangeTombstones.isEmpty
      if (noneDeleted || !(error instanceof CorruptionError)) throw error
      return this.#findByScan(keptCopy(source, start, end), sequenceMax) ? this.#foundRecord : undefined
    }
  }

  /**
   * Repeats a point lookup that has hit a corrupt block, this time as a one-key scan. Unlike the lookup, the scan can
   * skip the corrupt block if the key is not in it (a Bloom filter false positive) or a range tombstone has since
   * deleted the key.
   */
  #findByScan(key: Uint8Array, sequenceMax: number, now?: number, view?: ReadView): boolean {
    const range = { lower: key, upper: successor(key) }
    const scan = this.#openScan(range, { limit: 1 }, sequenceMax, (record) => record.copyEntry(false), now, view)
    const { value } = scan.next()
    scan.release()
    if (value === undefined) return false
    this.#foundRecord.setFromEntry(value)
    return true
  }

  snapshot(): Snapshot {
    if (this.#log.inAtomic)
      throw new TypeError('snapshot() cannot be called inside an atomic batch: call it before or after')
    const { sequence } = this.#log
    return this.#snapshots.open(sequence, this.#pinSequence(sequence))
  }

  #sequenceMax(options: ReadOptions | undefined): number {
    const snapshot = checkedSnapshot(options)
    return snapshot === undefined ? Infinity : this.#sequenceOf(snapshot)
  }

  #sequenceOf(snapshot: Snapshot): number {
    this.#snapshots.readViewOf(snapshot)
    return snapshot.sequence
  }

  close(): void {
    this.#closed = true
    this.#snapshots.closeAll()
  }

  scan(options: ScanOptions & ReadOptions): Scan {
    const { keysOnly = false } = options
    return scanFromIterator(this.#scan(options, (record) => record.copyEntry(keysOnly)))
  }

  borrowRange(options: ScanOptions & ReadOptions): Iterable<BorrowedEntry> & Pick<Scan, 'prepareStep' | 'loadStep'> {
    const { keysOnly = false, reverse = false } = options
    const scan = this.#scan(options, borrowedEntryMapper(reverse, keysOnly))
    return { [Symbol.iterator]: () => scan, prepareStep: () => scan.prepareStep(), loadStep: () => scan.loadStep() }
  }

  #scan<T extends object>(options: ScanOptions & ReadOptions, mapRecord: (record: RecordCursor) => T): LazyScan<T> {
    checkScan(options)
    const { snapshot } = options
    const sequenceMax = snapshot === undefined ? this.#log.sequence : this.#sequenceOf(snapshot)
    const range = scanRange(options)
    const now = this.#clock.now()
    const open = () => this.#openScan(range, options, sequenceMax, mapRecord, now)
    const space = spaceContaining(range)
    const prepare = () => this.#closed || this.#log.sortSome(sequenceMax, space)
    const scan = new LazyScan(open, prepare, this.#sequences.add(sequenceMax))
    if (options.sortsAhead !== false && space !== hiddenSpace.index && this.#log.active.mayHaveSpace(space))
      this.#log.recordScan()
    // In an atomic batch, open the scan immediately, because the batch's records may still be rolled back.
    if (this.#log.inAtomic) scan.begin()
    return scan
  }

  #openScan<T extends object>(
    range: KeyInterval,
    options: ScanOptions,
    sequenceMax: number,
    mapRecord: (record: RecordCursor) => T,
    now = this.#clock.now(),
    retained?: ReadView,
  ): VisibleScan<T> {
    // A scan opens at its first step, which may come after the store has released its memtables and tables.
    if (this.#closed) throw new CaskadeError('CASKADE_CLOSED', 'this store was closed before the scan began')
    const { reverse = false, limit = Infinity, onDamage } = options
    const view = retained ?? new ReadView(this.#log, this.#versionSet.version)
    const cursors = view.cursors(range, sequenceMax, view.damageGuard(range, sequenceMax, onDamage))
    const { emptyRanges, hasOpenRecords } = this.#log
    // Cache the ranges in which this scan finds no live keys only if that finding is reliable. An uncommitted batch may
    // still be rolled back, and a skipped corrupt block may have held visible records.
    const isCertain = !hasOpenRecords && onDamage === undefined
    const isNewest = () => isCertain && this.#log.sequence === sequenceMax
    let unwritten: UnwrittenKeys | undefined
    const isWatched = () => unwritten !== undefined && emptyRanges.unwritten === unwritten
    return new VisibleScan(new MergeCursor(cursors, reverse ? 'reverse' : 'forward'), {
      range,
      reverse,
      limit,
      mapRecord,
      sequenceMax,
      now,
      clock: this.#clock,
      isDeleted: view.rangeDeletedPredicate(sequenceMax),
      empty: emptyRanges.at(sequenceMax, now),
      skipped: this.skipped,
      loads: new ScanLoads(reverse, this.#evictions),
      emptyKeysMin: emptyRanges.keysMin,
      hidesDerived: this.hidesDerived && !isWithinDerived(range),
      onEmpty: (range) => {
        if (isNewest() || (isWatched() && unwritten!.has(range))) emptyRanges.add(range, sequenceMax, now)
      },
      onPause: () => {
        if (emptyRanges.unwritten !== undefined || !isNewest()) return
        unwritten = new UnwrittenKeys(range, reverse)
        emptyRanges.unwritten = unwritten
      },
      release: () => {
        if (isWatched()) emptyRanges.unwritten = undefined
        try {
          view.release()
        } catch (error) {
          this.#versionSet.guard.absorb(error)
        }
      },
    })
  }

  prepareScan(): boolean {
    for (let steps = 0; steps < 4; steps++) if (this.#log.sortSome(Infinity)) return true
    // The memtables are not fully sorted yet. Make the following writes help with the sorting, because a bulk load
    // could otherwise add records faster than repeated `prepareScan` calls sort them.
    this.#log.sortDuring()
    return false
  }

  approximateSize(range: KeyRange): number {
    checkRange(range)
    const interval = keysWithin(scanRange(range))
    if (interval === undefined) return 0
    let bytes = this.#versionSet.version.approximateSize(interval)
    for (const memtable of [...this.#log.sealed, this.#log.active]) bytes += memtable.approximateSize(interval)
    return bytes
  }
}
