import { type BorrowedEntry, compareBytes, type Scan, scanSteps } from '@caskade/engine'
import type { BorrowingScan, StrongStore } from './journal-storage.js'
import { isWithin, type RetainedKeys } from './resume-point.js'
import { WriteCursor, WriteListBuilder } from './write-list.js'

/** Somebody who needs all records of a partition. */
export interface PassReader {
  readonly partition: number
  /** False: it can take no more now, and the pass waits. */
  readonly isReady: boolean
  /** The record is borrowed: copy what is needed. The store must not be changed now, but in `flush`. */
  visit(record: BorrowedEntry): void
  /** It needs no records with these keys. They may still be visited. */
  readonly retainedKeys?: RetainedKeys | undefined
  /** Whether a quorum may be waiting for it. */
  isUrgent?(): boolean
  /** The pass stops for this turn. */
  flush?(): void
  /** All records have been visited. */
  end(): void
}

/** A place on the way round the store: in this round, after this key. */
interface ScanPosition {
  readonly round: number
  readonly after: Uint8Array
}

const cursor = new WriteCursor()
const beginning = new Uint8Array()
/** A record counts as so many bytes more than it has, for the work that does not depend on its length. */
export const recordOverheadBytes = 32
/** At the base rate, a step does the work of this time. */
const stepMs = 4
/** After every so many turns of sorting, a turn sorts one step more. So sorting overtakes any rate of writes. */
const turnsPerSortStep = 100
/** Writes during a snapshot are sent with it. So that they stay a small part, the pass sends so many times as much. */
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
 * Goes round the records of the store, some of them in each turn, for all who need a partition. A reader begins wherever
 * the pass is, and ends when the pass is there again. So readers that come at different times share what is read. Records
 * that are written meanwhile may be visited or not, and those of a reader's first turn may be visited again in its last.
 */
export class StorePass {
  /** Records, since the start. */
  visited = 0
  /** Since the start, as they count for the rate. */
  countedBytes = 0
  /** Multiplies the rate. Both the length and the frequency of the steps follow its square root. */
  share = 1
  /** More erasers are expected. The pass does not run for erasers alone, so that one round will serve them all. */
  batchesRangeDeleters = false
  readonly #store: StrongStore
  readonly #bytesPerMs: number
  /** Oldest first, with the place at which each has seen everything. */
  readonly #readers = new Map<PassReader, ScanPosition>()
  readonly #byPartition: PassReader[][] = []
  #position: ScanPosition = { round: 0, after: beginning }
  #rangeDeleters = 0
  #unsortedTurns = 0
  #pausesUntilMs = 0
  /** Until it has sent so many bytes, the pass runs at least at its base rate. */
  #owedBytes = 0
  /** Readers that were not ready after a visit. Asking all readers in each step would cost more than the step. */
  readonly #awaited = new Set<PassReader>()
  /** Readers that were visited since their last `flush`. */
  readonly #unflushed = new Set<PassReader>()

  constructor(store: StrongStore, bytesPerSecond: number) {
    this.#store = store
    this.#bytesPerMs = bytesPerSecond / 1000
  }

  /** Returns the key after which the reader begins. */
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
    // It may bring work from another pass, in which the disk has refused its `flush`.
    if (reader.flush !== undefined) this.#unflushed.add(reader)
    this.#readers.set(reader, end)
    this.#byPartition[reader.partition] = [...(this.#byPartition[reader.partition] ?? []), reader]
  }

  /** Moves these readers, if there are any, to a new pass that goes on from the same place without a rate limit. */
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

  /** The reader needs no more records. */
  leave(reader: PassReader): void {
    if (!this.#readers.delete(reader)) return
    this.#awaited.delete(reader)
    this.#unflushed.delete(reader)
    if (reader instanceof RangeDeleter) this.#rangeDeleters--
    this.#byPartition[reader.partition] = this.#byPartition[reader.partition]!.filter((each) => each !== reader)
  }

  /** A snapshot has had to take writes of so many bytes along. */
  recordWritten(bytes: number): void {
    this.#owedBytes += sentPerWritten * bytes
  }

  findReader(test: (reader: PassReader) => boolean): PassReader | undefined {
    for (const reader of this.#readers.keys()) if (test(reader)) return reader
    return undefined
  }

  /** When `work` has something to do. */
  get wakeAtMs(): number {
    if (this.#readers.size === (this.batchesRangeDeleters ? this.#rangeDeleters : 0)) return Number.POSITIVE_INFINITY
    for (const { isReady } of this.#awaited) if (!isReady) return Number.POSITIVE_INFINITY
    return this.#pausesUntilMs
  }

  /** Visits up to `limit` records, and about so many bytes. */
  work(limit: number, bytesMax: number, nowMs: number): void {
    if (nowMs < this.wakeAtMs) return
    this.#awaited.clear()
    if (!this.#sortSome()) {
      this.#pausesUntilMs = nowMs + 1
      return
    }
    const share = this.#owedBytes > 0 ? Math.max(1, this.share) : this.share
    const stepBytes = stepMs * this.#bytesPerMs * Math.sqrt(this.share)
    // Each step opens a scan, which costs more than reading a few records. So steps are longer while bytes are owed.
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
    // A timer that is a little late does not slow the pass down.
    this.#pausesUntilMs = Math.max(this.#pausesUntilMs, nowMs - spentMs / 2) + spentMs / share
    for (const reader of this.#unflushed) reader.flush!()
    this.#unflushed.clear()
    for (const [reader, end] of this.#readers) {
      if ((next.round - end.round || Buffer.compare(next.after, end.after)) < 0) break
      this.leave(reader)
      reader.end()
    }
  }

  /** Returns whether the memtables are sorted. Otherwise a scan would sort all their records in one turn. */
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

  /** Leaves out records that no reader needs. `undefined`: that is the rest of the round. */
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

/** Removes the records of a partition that this node gives up. */
export class RangeDeleter implements PassReader {
  readonly partition: number
  readonly isReady = true
  isUrgent?: () => boolean
  readonly retainedKeys: RetainedKeys | undefined
  readonly #store: StrongStore
  readonly #onDone: () => void
  /** The deletions of this step. */
  readonly #deletions = new WriteListBuilder()

  constructor(partition: number, store: StrongStore, onDone: () => void, retainedKeys?: RetainedKeys) {
    this.retainedKeys = retainedKeys
    this.partition = partition
    this.#store = store
    this.#onDone = onDone
  }

  visit({ keyBytes, keyStart, keyEnd }: BorrowedEntry): void {
    const { retainedKeys } = this
    if (
      retainedKeys !== undefined &&
      isWithin(keyBytes.subarray(keyStart, keyEnd), retainedKeys.after, retainedKeys.upTo)
    )
      return
    this.#deletions.delete(keyBytes, keyStart, keyEnd)
  }

  flush(): void {
    const { bytes, length } = this.#deletions
    for (cursor.begin(bytes, 0, length); cursor.next(); ) this.#store.remove(bytes, cursor.keyStart, cursor.keyEnd)
    this.#deletions.clear()
  }

  end(): void {
    this.#onDone()
  }
}
