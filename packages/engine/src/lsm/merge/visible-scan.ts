import { compareSlices, sameSlices } from '../../bytes/bytes.js'
import { copyBytes, keptCopy, noBytes, ownedCopy } from '../../bytes/copy-bytes.js'
import type { BorrowedEntry, StoreClock } from '../../interface/store.js'
import { derivedKeys, isDerivedKey } from '../../keys/hidden-key-format.js'
import { type KeyInterval, successor } from '../../keys/scan-range.js'
import { kindPut, newBorrowed, type RecordFields, RecordView } from '../../log/record.js'
import type { RecordCursor } from '../record-cursor.js'
import type { ScanLoads } from '../scan-loads.js'
import { type EmptyRange, nextEmptyRange } from './empty-ranges.js'
import type { MergeCursor } from './merge-cursor.js'

export interface VisibleScanOptions<T extends object> {
  range: KeyInterval
  reverse: boolean
  limit: number
  /**
   * Converts the cursor's record to the value that the scan yields. In a forward scan, the cursor stays at that record
   * until the following result is requested.
   */
  mapRecord: (record: RecordCursor) => T
  /** Records with a higher sequence are invisible to the scan. */
  sequenceMax: number
  /** Records that expire at or before this time are invisible to the scan. */
  now: number
  /**
   * The store's clock, used to check expiry. It guarantees that a record once seen as expired never reappears. If
   * absent, expiry times are simply compared with `now`.
   */
  clock?: Pick<StoreClock, 'hasExpired'>
  /** Releases the scan's resources. Called once, at the end of the scan or on an early `break`. */
  release: () => void
  /** Whether a newer range tombstone covers the record. Absent if there are no range tombstones. */
  isDeleted?: ((record: RecordFields) => boolean) | undefined
  /** Ranges, in key order, that are known to contain no visible record. The scan seeks past them. */
  empty: readonly EmptyRange[]
  /**
   * Called for each key range in which the scan found no visible key, so that later scans can seek past it. A range is
   * reported only if the scan skipped at least `emptyKeysMin` keys in it, or if it joins two of the ranges in `empty`.
   */
  onEmpty: (range: EmptyRange) => void
  emptyKeysMin: number
  /** Receives each deleted or expired key that the scan steps over. */
  skipped?: { add(key: Uint8Array, length: number): void }
  /** Called when `prepareStep` reaches its limit of skipped records and returns false, so that the caller can yield. */
  onPause?: () => void
  /** Tracks the disk reads of `loadStep`. Without it, that method waits for the disk like `prepareStep`. */
  loads?: ScanLoads
  /**
   * Whether the scan skips the `derivedKeys` range, which holds the internal change history and secondary index
   * entries.
   */
  hidesDerived?: boolean
}

/**
 * Maximum number of deleted, expired or otherwise invisible records that a scan skips in one `prepareStep` call, before
 * it lets the caller yield to the event loop.
 */
export const skippedPerStep = 2048
/** A skip limit that means unlimited: counting down from -1 never reaches 0. */
const unlimited = -1
const paused: unique symbol = Symbol('paused')

/** Returns a `mapRecord` function that reuses one `BorrowedEntry` object for all records. */
export function borrowedEntryMapper(reverse: boolean, keysOnly: boolean): (record: RecordCursor) => BorrowedEntry {
  const borrowed = newBorrowed()
  if (!reverse) return (record) => record.fillBorrowedEntry(borrowed, keysOnly)
  const copy = new RecordView()
  return (record) => {
    copy.setFromEntry(record.copyEntry(keysOnly))
    return copy.fillBorrowedEntry(borrowed, keysOnly)
  }
}

/**
 * The user-facing iterator over a `MergeCursor`: it yields the newest version of each key up to `sequenceMax`, unless
 * that version is deleted or expired. `LsmReads` creates one per scan.
 *
 * It seeks past known empty ranges, and reports the new ones that it finds. `prepareStep` skips dead records in bounded
 * steps, so that the caller can yield to the event loop.
 */
export class VisibleScan<T extends object> implements Iterator<T, undefined> {
  readonly #merge: MergeCursor
  readonly #options: VisibleScanOptions<T>
  #remaining: number
  #result: IteratorResult<T, undefined> = { done: true, value: undefined }
  /** The scan's next result if `prepareStep` has already found it. Otherwise it is the placeholder symbol `paused`. */
  #pending: T | undefined | typeof paused = paused
  /**
   * Number of invisible records that `prepareStep` may still skip before it returns false to let the caller yield. The
   * count carries over from one scan result to the next.
   */
  #skipsLeft = skippedPerStep
  /** The seek that the next step begins with: at first to the range's start, and later past a range to skip. */
  #seek: { readonly bound: Uint8Array | undefined; isLoaded: boolean } | undefined
  #released = false
  /**
   * In a forward scan, whether the merge cursor still has to move past the last yielded record. That move is deferred
   * because the caller may be reading the record in place, without a copy.
   */
  #needsAdvance = false
  /**
   * In a forward scan, whether only one sorted run has records left, and the previous record came from that run too.
   * The run's cursor can then tell whether the current record has the same key as the previous one, which is cheaper
   * than copying each key to compare it.
   */
  #sameRun = false
  /**
   * In a forward scan, whether the current key's newest version up to `sequenceMax` has been processed, so that its
   * remaining versions are skipped.
   */
  #isKeyResolved = false
  /**
   * A copy of the last key that the scan has processed. While a forward scan reads from a single sorted run
   * (`#sameRun`), visible keys are usually not copied, so this may hold an earlier key.
   */
  #key = new Uint8Array(256)
  #keyLength = -1
  /** Number of invisible keys skipped since the last visible key. `#skippedFrom` is the first of them. */
  #skipped = 0
  #skippedFrom: Uint8Array = noBytes
  /**
   * Number of known empty ranges (`options.empty`) that the scan has skipped with a seek since the last visible key.
   */
  #jumps = 0
  /**
   * The next known empty range (from `options.empty`) in the scan's direction, or `undefined` if none is left. It is
   * updated only when the scan skips a key, so the scan may already be past this range.
   */
  #nextEmpty: EmptyRange | undefined

  constructor(merge: MergeCursor, options: VisibleScanOptions<T>) {
    this.#merge = merge
    this.#options = options
    this.#remaining = options.limit
    this.#seek = { bound: options.reverse ? options.range.upper : options.range.lower, isLoaded: false }
    this.#nextEmpty = options.empty.at(options.reverse ? -1 : 0)
  }

  next(): IteratorResult<T, undefined> {
    if (this.#released) return { done: true, value: undefined }
    const entry = (this.#pending === paused ? this.#step(unlimited) : this.#pending) as T | undefined
    this.#pending = paused
    if (entry === undefined) return this.return()
    this.#remaining--
    // `mapRecord` may return the same reused object at each step, in which case the result object can be reused too.
    if (this.#result.value !== entry) this.#result = { done: false, value: entry }
    return this.#result
  }

  /**
   * Skips a bounded number of deleted, expired or otherwise invisible records, and returns true once the next result is
   * ready. See `Scan.prepareStep`.
   */
  prepareStep(): boolean {
    if (this.#released || this.#pending !== paused) return true
    this.#pending = this.#step(this.#skipsLeft)
    return this.#pending !== paused || this.#pause()
  }

  /** Like `prepareStep`, but returns a promise while the step's blocks are being loaded. See `Scan.loadStep`. */
  loadStep(): boolean | Promise<void> {
    const { loads } = this.#options
    if (loads === undefined || this.#remaining <= 0) return this.prepareStep()
    while (!this.#released && this.#pending === paused) {
      const seek = this.#seek
      if (seek?.isLoaded === false && loads.pending === undefined) {
        seek.isLoaded = true
        this.#merge.loadStart(seek.bound, loads)
      }
      if (loads.pending !== undefined) {
        this.#pause()
        return loads.pending
      }
      this.#pending = this.#step(this.#skipsLeft, loads)
      if (this.#pending === paused && !this.#mustLoad(loads)) return this.#pause()
    }
    return true
  }

  #mustLoad(loads: ScanLoads): boolean {
    return this.#seek !== undefined || loads.pending !== undefined
  }

  #pause(): false {
    this.#skipsLeft = skippedPerStep
    this.#options.onPause?.()
    return false
  }

  passedKey(): Uint8Array | undefined {
    return this.#skipped === 0 ? undefined : keptCopy(this.#key, 0, this.#keyLength)
  }

  return(): IteratorResult<T, undefined> {
    this.release()
    return { done: true, value: undefined }
  }

  /** Releases the memtables and tables that the scan reads. */
  release(): void {
    if (this.#released) return
    this.#released = true
    this.#options.release()
  }

  /** Finds the next result. With `loads`, it also pauses before a move that would wait for the disk. */
  #step(skippedMax: number, loads?: ScanLoads): T | undefined | typeof paused {
    if (this.#remaining <= 0) return undefined
    try {
      this.#finishSeek()
      const entry = this.#options.reverse ? this.#stepReverse(skippedMax, loads) : this.#stepForward(skippedMax, loads)
      if (entry !== paused) this.#reportEmptyRange()
      return entry
    } catch (error) {
      this.return()
      throw error
    }
  }

  #finishSeek(): void {
    const seek = this.#seek
    if (seek === undefined) return
    this.#seek = undefined
    this.#sameRun = false
    this.#merge.start(seek.bound)
  }

  /** Called after each skipped record. Returns whether the step must pause for `loads`, and otherwise seeks if due. */
  #pausesToLoad(loads: ScanLoads | undefined, skipsLeft: number): boolean {
    if (loads !== undefined && this.#mustLoad(loads)) {
      this.#skipsLeft = Math.max(1, skipsLeft - 1)
      return true
    }
    this.#finishSeek()
    return false
  }

  #stepForward(skippedMax: number, loads: ScanLoads | undefined): T | undefined | typeof paused {
    const merge = this.#merge
    const { range, sequenceMax, mapRecord } = this.#options
    if (this.#needsAdvance) merge.next()
    this.#needsAdvance = false
    for (let left = skippedMax; left !== 0; left--) {
      const record = merge.current
      if (record === undefined || (range.upper !== undefined && !isBefore(record, range.upper))) return undefined
      this.#isKeyResolved = this.#sameRun ? this.#isKeyResolved && record.repeatsKey() : this.#isSameKey(record)
      const isNewest = !this.#isKeyResolved && record.sequence <= sequenceMax
      const entry = isNewest && this.#isVisible(record) ? mapRecord(record) : undefined
      this.#sameRun = merge.isSingle
      if (isNewest) {
        this.#isKeyResolved = true
        if (!this.#sameRun || entry === undefined || this.#skipped > 0) this.#rememberKey(record)
      }
      if (entry !== undefined) {
        this.#needsAdvance = true
        if (left > 0) this.#skipsLeft = left
        return entry
      }
      merge.next(this.#isKeyResolved && !isNewest)
      if (isNewest) this.#skip()
      if (this.#pausesToLoad(loads, left)) break
    }
    return paused
  }

  /**
   * Finds the next visible record in reverse. A key's versions arrive oldest first, so the last version up to
   * `sequenceMax` wins.
   */
  #stepReverse(skippedMax: number, loads: ScanLoads | undefined): T | undefined | typeof paused {
    const { range, sequenceMax, mapRecord } = this.#options
    for (let left = skippedMax; left !== 0; left--) {
      const first = this.#merge.current
      if (first === undefined || (range.lower !== undefined && isBefore(first, range.lower))) return undefined
      this.#rememberKey(first)
      let entry: T | undefined
      for (let record = this.#merge.current; record !== undefined && this.#isSameKey(record);) {
        if (record.sequence <= sequenceMax) entry = this.#isVisible(record) ? mapRecord(record) : undefined
        this.#merge.nextVisible(sequenceMax)
        record = this.#merge.current
      }
      if (entry !== undefined) {
        if (left > 0) this.#skipsLeft = left
        return entry
      }
      this.#skip()
      if (this.#pausesToLoad(loads, left)) break
    }
    return paused
  }

  /** Skips the current key, which is invisible. If the key lies in a known empty range, plans a seek past it. */
  #skip(): void {
    const { reverse, hidesDerived } = this.#options
    if (hidesDerived && isDerivedKey(this.#key, 0, this.#keyLength)) {
      // Seek past the internal history and index records, which this scan hides. Also reset the counters of skipped
      // keys, so that their key range is not cached as empty. If it were, scans that do need those records would skip
      // them too.
      this.#skipped = 0
      this.#jumps = 0
      this.#seek = { bound: reverse ? derivedKeys.gte : derivedKeys.lt, isLoaded: false }
      return
    }
    if (this.#skipped++ === 0) this.#skippedFrom = ownedCopy(this.#key, 0, this.#keyLength)
    const range = this.#emptyRangeAtKey()
    if (range === undefined) {
      this.#options.skipped?.add(this.#key, this.#keyLength)
      return
    }
    this.#jumps++
    this.#seek = { bound: reverse ? range.lower : range.upper, isLoaded: false }
  }

  #emptyRangeAtKey(): EmptyRange | undefined {
    if (!this.#hasReached(this.#nextEmpty)) return undefined
    const { empty, reverse } = this.#options
    this.#nextEmpty = nextEmptyRange(empty, this.#key, this.#keyLength, reverse)
    return this.#hasReached(this.#nextEmpty) ? this.#nextEmpty : undefined
  }

  #hasReached(range: EmptyRange | undefined): boolean {
    if (range === undefined) return false
    const { reverse } = this.#options
    const bound = reverse ? range.upper : range.lower
    return compareSlices(this.#key, 0, this.#keyLength, bound, 0, bound.length) < 0 === reverse
  }

  /**
   * Calls `onEmpty` with the range of the deleted or expired keys that the scan has skipped since the last visible key.
   * Later scans can then seek past that range.
   */
  #reportEmptyRange(): void {
    const keys = this.#skipped
    if (keys === 0) return
    const jumps = this.#jumps
    this.#skipped = 0
    this.#jumps = 0
    const { reverse, onEmpty, emptyKeysMin } = this.#options
    // A range with few skipped keys is reported only if it connects two ranges already cached as empty (`jumps`). A put
    // splits a cached range in two, and this exception rejoins the halves after the put's key has been deleted.
    if (keys < emptyKeysMin && jumps < 2) return
    const from = keptCopy(this.#skippedFrom, 0, this.#skippedFrom.length)
    const to = keptCopy(this.#key, 0, this.#keyLength)
    onEmpty(reverse ? { lower: successor(to), upper: successor(from), keys } : { lower: from, upper: to, keys })
  }

  #isVisible(record: RecordFields): boolean {
    const { now, clock, isDeleted, hidesDerived } = this.#options
    const { kind, expiresAt } = record
    if (kind !== kindPut || (hidesDerived && isDerivedKey(record.keyBytes, record.keyStart, record.keyEnd)))
      return false
    if (expiresAt !== 0 && (clock?.hasExpired(expiresAt, now) ?? expiresAt <= now)) return false
    return !(isDeleted?.(record) ?? false)
  }

  #isSameKey(record: RecordFields): boolean {
    return sameSlices(record.keyBytes, record.keyStart, record.keyEnd, this.#key, 0, this.#keyLength)
  }

  #rememberKey(record: RecordFields): void {
    this.#keyLength = record.keyEnd - record.keyStart
    if (this.#keyLength > this.#key.length) this.#key = new Uint8Array(2 * this.#keyLength)
    copyBytes(record.keyBytes, record.keyStart, record.keyEnd, this.#key, 0)
  }
}

function isBefore(record: RecordFields, key: Uint8Array): boolean {
  return compareSlices(record.keyBytes, record.keyStart, record.keyEnd, key, 0, key.length) < 0
}
