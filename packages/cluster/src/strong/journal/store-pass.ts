import { type BorrowedEntry, compareBytes, type Scan, scanSteps } from '@caskade/engine'
import type { BorrowingScan, StrongStore } from './journal-storage.js'
import { isWithin, type RetainedKeys } from './resume-point.js'
import { WriteCursor, WriteListBuilder } from './write-list.js'

/**
 * A consumer of a shared store scan (`StorePass`) that needs all records of one partition, such as a snapshot or a
 * deletion.
 */
export interface PassReader {
  readonly partition: number
  /**
   * Backpressure: while this is false, this snapshot or deletion can accept no more records, and the shared store scan
   * waits.
   */
  readonly isReady: boolean
  /**
   * Receives one record. The record is borrowed, so copy what is needed. Modify the store only in `flush`, not here.
   */
  visit(record: BorrowedEntry): void
  /** Keys whose records this consumer of the scan does not need. `visit` may still be called for them. */
  readonly retainedKeys?: RetainedKeys | undefined
  /** Whether a quorum may be waiting for this snapshot or deletion, so that its store scan must not be rate-limited. */
  isUrgent?(): boolean
  /** Called after each batch of visited records, when the store iterator is closed and the store may be modified. */
  flush?(): void
  /** Called once all records have been visited. */
  end(): void
}

/**
 * A position in a store scan that wraps around at the last key: how many times it has wrapped (`round`), and the key
 * after which it continues.
 */
interface ScanPosition {
  readonly round: number
  readonly after: Uint8Array
}

const cursor = new WriteCursor()
const beginning = new Uint8Array()
/** Bytes charged per record in addition to its size, for the work that does not depend on the size. */
export const recordOverheadBytes = 32
/**
 * Size of the batch that the store scan reads in one event loop turn, in milliseconds of its base rate limit: a batch
 * has this many milliseconds' worth of bytes.
 */
const stepMs = 4
/**
 * Before a scan can start, the memtables are sorted incrementally, at first one piece per event loop turn. Each time
 * this many turns pass without finishing, the number of pieces per turn grows by one, so that the sorting outpaces any
 * write rate.
 */
const turnsPerSortStep = 100
/**
 * Target ratio of scanned records to concurrent writes in a snapshot, by size. A snapshot must also carry the writes
 * made while it is being sent. The store scan speeds up to keep this ratio, so that those writes stay a small fraction
 * of the snapshot.
 */
const sentPerWritten = 15

/** Adapts the result of `borrowRange` for `scanSteps`: only its iterator has `passedKey`. */
export function asScan(
  records: Iterable<BorrowedEntry>,
): Iterable<BorrowedEntry> & Pick<Scan, 'prepareStep' | 'passedKey'> {
  const iterator: BorrowingScan = records[Symbol.iterator]()
  return {
    [Symbol.iterator]: () => iterator,
    prepareStep: () => iterator.prepareStep?.() ?? true,
    passedKey: () => iterator.passedKey?.(),
  }
}

/**
 * A circular, rate-limited scan of the store (a pass) that is shared by all partitions being copied or deleted. It
 * reads one bounded batch of records per event loop turn. `StorePasses` owns the scans.
 *
 * Each snapshot or deletion (a reader) joins at the current position and ends when the scan returns there, so readers
 * that join at different times share the reads. Records written meanwhile may or may not be visited, and the records of
 * a reader's first batch may be visited again in its last.
 */
export class StorePass {
  /** Total number of records visited. */
  visited = 0
  /** Total bytes charged against the rate limit. */
  countedBytes = 0
  /**
   * Multiplier for the scan's rate limit. It changes both the batch size and the frequency of batches, each by its
   * square root: with 4, `work` reads twice as many bytes, twice as often.
   */
  share = 1
  /**
   * Whether more partitions are expected to be deleted soon. If so, the store scan pauses while it serves only
   * deletions (`RangeDeleter`), so that a single scan of the store can serve them all.
   */
  batchesRangeDeleters = false
  readonly #store: StrongStore
  readonly #bytesPerMs: number
  /**
   * The snapshots and deletions that this scan serves, oldest first. Each maps to the scan position at which it will
   * have seen every key.
   */
  readonly #readers = new Map<PassReader, ScanPosition>()
  readonly #byPartition: PassReader[][] = []
  #position: ScanPosition = { round: 0, after: beginning }
  #rangeDeleters = 0
  #unsortedTurns = 0
  #pausesUntilMs = 0
  /**
   * Bytes of records that the scan must still send to make up for the concurrent writes that snapshots have had to
   * include (see `sentPerWritten`). While this is positive, the scan runs at no less than its base rate.
   */
  #owedBytes = 0
  /**
   * Consumers of the scan that could accept no more records after their last one. Only these are polled, because
   * polling all consumers would take longer than the scanning itself.
   */
  readonly #awaited = new Set<PassReader>()
  /** Consumers of the scan that have received records since their last `flush`. */
  readonly #unflushed = new Set<PassReader>()

  constructor(store: StrongStore, bytesPerSecond: number) {
    this.#store = store
    this.#bytesPerMs = bytesPerSecond / 1000
  }

  /**
   * Adds a consumer to the shared store scan. Returns the scan's current position, so the consumer's first records come
   * after that key.
   */
  join(reader: PassReader): Uint8Array {
    if (this.#readers.size === 0) {
      this.#position = { round: 0, after: beginning }
      this.#owedBytes = 0
      this.#unsortedTurns = 0
    }
    this.#add(reader, { ...this.#position, round: this.#position.round + 1 })
    return this.#position.after
  }

  #add(reader: PassReader, end: ScanPosition): void {
    if (reader instanceof RangeDeleter) this.#rangeDeleters++
    // Schedule a `flush` of the snapshot or deletion. It may have moved here from another scan in which its `flush`
    // failed, and then still has buffered work.
    if (reader.flush !== undefined) this.#unflushed.add(reader)
    this.#readers.set(reader, end)
    this.#byPartition[reader.partition] = [...(this.#byPartition[reader.partition] ?? []), reader]
  }

  /**
   * Moves the snapshots and deletions that satisfy `test` to a new, unthrottled store scan, which continues from the
   * same position. Returns `undefined` if none satisfies it.
   */
  split(test: (reader: PassReader) => boolean): StorePass | undefined {
    let pass: StorePass | undefined
    for (const [reader, end] of this.#readers) {
      if (!test(reader)) continue
      pass ??= new StorePass(this.#store, Number.POSITIVE_INFINITY)
      pass.#position = this.#position
      pass.#add(reader, end)
      this.leave(reader)
    }
    return pass
  }

  /** Removes a consumer from the shared store scan, because it needs no more records. */
  leave(reader: PassReader): void {
    if (!this.#readers.delete(reader)) return
    this.#awaited.delete(reader)
    this.#unflushed.delete(reader)
    if (reader instanceof RangeDeleter) this.#rangeDeleters--
    this.#byPartition[reader.partition] = this.#byPartition[reader.partition]!.filter((each) => each !== reader)
  }

  /**
   * Records that a snapshot has had to include `bytes` of concurrent writes. The store scan then speeds up, so that the
   * snapshot keeps ahead of such writes (see `sentPerWritten`).
   */
  recordWritten(bytes: number): void {
    this.#owedBytes += sentPerWritten * bytes
  }

  get readerCount(): number {
    return this.#readers.size
  }

  findReader(test: (reader: PassReader) => boolean): PassReader | undefined {
    for (const reader of this.#readers.keys()) if (test(reader)) return reader
    return undefined
  }

  /** Monotonic time at which `work` next has something to do. */
  get wakeAtMs(): number {
    if (this.#readers.size === (this.batchesRangeDeleters ? this.#rangeDeleters : 0)) return Number.POSITIVE_INFINITY
    for (const { isReady } of this.#awaited) if (!isReady) return Number.POSITIVE_INFINITY
    return this.#pausesUntilMs
  }

  /** Continues the store scan by at most `limit` records and about `bytesMax` bytes. */
  work(limit: number, bytesMax: number, nowMs: number): void {
    if (nowMs < this.wakeAtMs) return
    this.#awaited.clear()
    if (!this.#sortSome()) {
      this.#pausesUntilMs = nowMs + 1
      return
    }
    const share = this.#owedBytes > 0 ? Math.max(1, this.share) : this.share
    const stepBytes = stepMs * this.#bytesPerMs * Math.sqrt(this.share)
    // Batch size while the scan must catch up with concurrent writes. It is at least the size for the base rate,
    // because opening a store iterator is more expensive than reading a few records.
    const owingStepBytes = stepMs * this.#bytesPerMs * Math.sqrt(share)
    const { round } = this.#position
    const after = this.#skip(this.#position.after)
    let next: ScanPosition = { round: round + 1, after: beginning }
    let visited = 0
    let bytes = 0
    let counted = 0
    const records =
      after === undefined ? [] : this.#store.records.borrowRange({ limit, ...(after !== beginning && { after }) })
    const scan = asScan(records)
    for (const record of scanSteps(scan)) {
      if (record === undefined) {
        const passedKey = scan.passedKey?.()
        if (passedKey === undefined) continue
        next = { round, after: passedKey }
        break
      }
      const { keyBytes, keyStart, keyEnd, valueStart, valueEnd } = record
      const readers = this.#byPartition[this.#store.partitionOf(keyBytes, keyStart, keyEnd)]
      if (readers !== undefined) for (const reader of readers) this.#visit(reader, record)
      const length = keyEnd - keyStart + valueEnd - valueStart
      bytes += length
      if (this.#owedBytes > 0) this.#owedBytes -= length * (readers?.length ?? 0)
      counted += (length + recordOverheadBytes) * (1 + (readers?.length ?? 0))
      const countedMax = this.#owedBytes > 0 ? owingStepBytes : stepBytes
      if (++visited < limit && bytes < bytesMax && counted < countedMax) continue
      next = { round, after: Uint8Array.prototype.slice.call(keyBytes, keyStart, keyEnd) }
      break
    }
    this.#position = next
    this.visited += visited
    this.countedBytes += counted
    const spentMs = counted / this.#bytesPerMs
    // Count the next pause from the scheduled end of the previous one, so that a slightly late timer does not slow the
    // scan down.
    this.#pausesUntilMs = Math.max(this.#pausesUntilMs, nowMs - spentMs / 2) + spentMs / share
    for (const reader of this.#unflushed) reader.flush!()
    this.#unflushed.clear()
    for (const [reader, end] of this.#readers) {
      if ((next.round - end.round || Buffer.compare(next.after, end.after)) < 0) break
      this.leave(reader)
      reader.end()
    }
  }

  /**
   * Sorts a limited part of the memtables, and returns whether they are now fully sorted. Without this incremental
   * sorting, the scan would sort all their records in one event loop turn.
   */
  #sortSome(): boolean {
    for (let i = 0; i <= this.#unsortedTurns / turnsPerSortStep; i++) {
      if (!this.#store.records.prepareScan()) continue
      this.#unsortedTurns = Math.max(0, this.#unsortedTurns - 1)
      return true
    }
    this.#unsortedTurns++
    return false
  }

  #visit(reader: PassReader, record: BorrowedEntry): void {
    reader.visit(record)
    if (!reader.isReady) this.#awaited.add(reader)
    if (reader.flush !== undefined) this.#unflushed.add(reader)
  }

  /**
   * Advances the scan's `position` past the keys that none of its consumers needs. Returns `undefined` if none needs
   * any key from there to the end of the store.
   */
  #skip(position: Uint8Array): Uint8Array | undefined {
    let first: Uint8Array | undefined
    for (const { retainedKeys } of this.#readers.keys()) {
      if (retainedKeys === undefined) return position
      const { after, upTo } = retainedKeys
      const order = compareBytes(position, upTo)
      if (order === 0 || !(compareBytes(position, after) === 0 || isWithin(position, after, upTo))) return position
      if (order < 0 && (first === undefined || compareBytes(upTo, first) < 0)) first = upTo
    }
    return first
  }
}

/** Deletes the records of a partition whose data this node is discarding, as a `StorePass` visits them. */
export class RangeDeleter implements PassReader {
  readonly partition: number
  readonly isReady = true
  isUrgent?: () => boolean
  readonly #store: StrongStore
  readonly #onDone: () => void
  /** The deletions collected since the last `flush`. */
  readonly #deletions = new WriteListBuilder()

  constructor(partition: number, store: StrongStore, onDone: () => void) {
    this.partition = partition
    this.#store = store
    this.#onDone = onDone
  }

  visit({ keyBytes, keyStart, keyEnd }: BorrowedEntry): void {
    this.#deletions.delete(keyBytes, keyStart, keyEnd)
  }

  flush(): void {
    const { bytes, length } = this.#deletions
    for (cursor.begin(bytes, 0, length); cursor.next();) this.#store.remove(bytes, cursor.keyStart, cursor.keyEnd)
    this.#deletions.clear()
  }

  end(): void {
    this.#onDone()
  }
}
