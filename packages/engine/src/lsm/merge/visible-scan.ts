import { compareSlices, sameSlices } from '../../bytes/bytes.js'
import { copyBytes, keptCopy, noBytes, ownedCopy } from '../../bytes/copy-bytes.js'
import { derivedKeys, isDerivedKey } from '../../hidden-key-format.js'
import { kindPut, newBorrowed, type RecordFields, RecordView } from '../../log/record.js'
import { type KeyInterval, successor } from '../../scan-range.js'
import type { BorrowedEntry, StoreClock } from '../../store.js'
import type { RecordCursor } from '../record-cursor.js'
import { type EmptyRange, nextEmptyRange } from './empty-ranges.js'
import type { MergeCursor } from './merge-cursor.js'

export interface VisibleScanOptions<T extends object> {
  range: KeyInterval
  reverse: boolean
  limit: number
  /** Makes what the scan yields of the record at a cursor. Forward, the cursor does not move before the next step. */
  mapRecord: (record: RecordCursor) => T
  /** Newer records are not seen. */
  sequenceMax: number
  /** Records that expire at or before this are not seen. */
  now: number
  /** Learns of the records that expire. Absent: `now` is all that counts. */
  clock?: Pick<StoreClock, 'hasExpired'>
  /** Called once, at the end or on an early `break`. */
  release: () => void
  /** Whether the record lies in a range that was deleted after it. Absent: no range was deleted. */
  isDeleted?: ((record: RecordFields) => boolean) | undefined
  /** Ranges in key order that have no visible record. The scan jumps over them. */
  empty: readonly EmptyRange[]
  /** Called for each range in which the scan met only keys that are not visible: at least `emptyKeysMin`, or two of `empty`. */
  onEmpty: (range: EmptyRange) => void
  emptyKeysMin: number
  /** Gets each deleted or expired key that the scan steps over. */
  skipped?: { add(key: Uint8Array, length: number): void }
  /** Called when `prepareStep` returns false. */
  onPause?: () => void
  /** The scan jumps over `derivedKeys`. */
  hidesDerived?: boolean
}

/** `prepareStep` passes so many records that are not visible. */
export const skippedPerStep = 2048
/** In place of a number of records: a count that goes down from it never reaches 0. */
const unlimited = -1
const paused: unique symbol = Symbol('paused')

/** For `mapRecord`: lends each record in the same object. */
export function borrowedEntryMapper(reverse: boolean, keysOnly: boolean): (record: RecordCursor) => BorrowedEntry {
  const borrowed = newBorrowed()
  if (!reverse) return (record) => record.fillBorrowedEntry(borrowed, keysOnly)
  const copy = new RecordView()
  return (record) => {
    copy.setFromEntry(record.copyEntry(keysOnly))
    return copy.fillBorrowedEntry(borrowed, keysOnly)
  }
}

/** Makes what a user sees from a merge of all runs: the newest record of each key, unless it is deleted or expired. */
export class VisibleScan<T extends object> implements Iterator<T, undefined> {
  readonly #merge: MergeCursor
  readonly #options: VisibleScanOptions<T>
  #remaining: number
  #result: IteratorResult<T, undefined> = { done: true, value: undefined }
  /** The result of the next step, if `prepareStep` has found it. */
  #pending: T | undefined | typeof paused = paused
  /** How many more records `prepareStep` passes before it pauses. Visible records in between do not raise it. */
  #skipsLeft = skippedPerStep
  #started = false
  #released = false
  /** Forward: whether the merge is still at the record of the last step, which may be lent. */
  #needsAdvance = false
  /**
   * Forward: whether the last record and the current one are of the same run, the only one that is left. Then the run
   * tells whether both have the same key, which is cheaper than to remember each key.
   */
  #sameRun = false
  /** Forward: whether the newest version that the scan sees of the last record's key has passed. */
  #isKeyResolved = false
  /** Key of the last record that counted. Forward, with `#sameRun`: of the last one that was not visible. */
  #key = new Uint8Array(256)
  #keyLength = -1
  /** Number of keys since the last visible one, and the first of them. */
  #skipped = 0
  #skippedFrom: Uint8Array = noBytes
  /** Number of empty ranges that the scan has jumped over since the last visible key. */
  #jumps = 0
  /** None of `options.empty` lies between the scan and this one. The scan may have passed it. `undefined`: none is ahead. */
  #nextEmpty: EmptyRange | undefined

  constructor(merge: MergeCursor, options: VisibleScanOptions<T>) {
    this.#merge = merge
    this.#options = options
    this.#remaining = options.limit
    this.#nextEmpty = options.empty.at(options.reverse ? -1 : 0)
  }

  next(): IteratorResult<T, undefined> {
    if (this.#released) return { done: true, value: undefined }
    const entry = (this.#pending === paused ? this.#step(unlimited) : this.#pending) as T | undefined
    this.#pending = paused
    if (entry === undefined) return this.return()
    this.#remaining--
    // A borrowed record is the same object at each step, and needs no new result.
    if (this.#result.value !== entry) this.#result = { done: false, value: entry }
    return this.#result
  }

  /** See `Scan.prepareStep`. */
  prepareStep(): boolean {
    if (this.#released || this.#pending !== paused) return true
    this.#pending = this.#step(this.#skipsLeft)
    if (this.#pending !== paused) return true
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

  /** Releases the memtables and tables that it reads. */
  release(): void {
    if (this.#released) return
    this.#released = true
    this.#options.release()
  }

  #step(skippedMax: number): T | undefined | typeof paused {
    if (this.#remaining <= 0) return undefined
    const { range, reverse } = this.#options
    try {
      if (!this.#started) {
        this.#started = true
        this.#merge.start(reverse ? range.upper : range.lower)
      }
      const entry = reverse ? this.#stepReverse(skippedMax) : this.#stepForward(skippedMax)
      if (entry !== paused) this.#reportEmptyRange()
      return entry
    } catch (error) {
      this.return()
      throw error
    }
  }

  #stepForward(skippedMax: number): T | undefined | typeof paused {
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
    }
    return paused
  }

  /** In reverse, the oldest record of a key comes first, so the last one up to `sequenceMax` counts. */
  #stepReverse(skippedMax: number): T | undefined | typeof paused {
    const { range, sequenceMax, mapRecord } = this.#options
    for (let left = skippedMax; left !== 0; left--) {
      const first = this.#merge.current
      if (first === undefined || (range.lower !== undefined && isBefore(first, range.lower))) return undefined
      this.#rememberKey(first)
      let entry: T | undefined
      for (let record = this.#merge.current; record !== undefined && this.#isSameKey(record); ) {
        if (record.sequence <= sequenceMax) entry = this.#isVisible(record) ? mapRecord(record) : undefined
        this.#merge.nextVisible(sequenceMax)
        record = this.#merge.current
      }
      if (entry !== undefined) {
        if (left > 0) this.#skipsLeft = left
        return entry
      }
      this.#skip()
    }
    return paused
  }

  /** The last key is not visible. If it lies in an empty range, jumps to the end of that. */
  #skip(): void {
    const { reverse, hidesDerived } = this.#options
    if (hidesDerived && isDerivedKey(this.#key, 0, this.#keyLength)) {
      // These are not reported as empty: other scans read them.
      this.#skipped = 0
      this.#jumps = 0
      this.#merge.start(reverse ? derivedKeys.gte : derivedKeys.lt)
      this.#sameRun = false
      return
    }
    if (this.#skipped++ === 0) this.#skippedFrom = ownedCopy(this.#key, 0, this.#keyLength)
    const range = this.#emptyRangeAtKey()
    if (range === undefined) {
      this.#options.skipped?.add(this.#key, this.#keyLength)
      return
    }
    this.#jumps++
    this.#merge.start(reverse ? range.lower : range.upper)
    this.#sameRun = false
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

  /** Reports the keys between the last visible one and the current one as empty. */
  #reportEmptyRange(): void {
    const keys = this.#skipped
    if (keys === 0) return
    const jumps = this.#jumps
    this.#skipped = 0
    this.#jumps = 0
    const { reverse, onEmpty, emptyKeysMin } = this.#options
    // A put splits an empty range. Once its key is deleted again, this joins the parts.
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
