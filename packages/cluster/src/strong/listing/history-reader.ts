import {
  compareBytes,
  endOfHistoryKey,
  endOfTime,
  hiddenSpace,
  hiddenSpaceOf,
  historyKeyAfter,
  hybridTimeOf,
  markOfHistoryKey,
  timeOfHistoryKey,
  valueTag,
} from '@caskade/engine'
import { tagIs } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { TopologyCatalog } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { Entry } from '../journal/entry.js'
import type { StrongStore } from '../journal/journal-storage.js'
import type { StrongNode } from '../journal/strong-node.js'
import { WriteCursor, WriteListBuilder } from '../journal/write-list.js'
import { addPartition, hasPartition, noPartitions, type PageRequest, type PageResponse } from './page-format.js'
import { extendDeadlines, type PageReplies, type QueuedPageRequest } from './queued-page-request.js'

/** So long questions wait for the followers to note the time. Then they get the time of an earlier round. */
const roundMsMax = 200
/** A reader that is further behind is not looked for in the journals. As a hybrid time. */
const recentMax = 3000 * 4096
/** Of the entries that one turn reads in the journals. */
const journalBytesMax = 2 << 20
/** Records that a scan looks at in one turn. */
const scannedMax = 3000
const noKey = new Uint8Array()

/**
 * Reads pages of the history at a leader. Each ends at the closed time of its partitions. Readers that keep up get the
 * records from the journals, because a scan would sort the memtable.
 */
export class HistoryReader {
  catalog: TopologyCatalog | undefined
  wakeAtMs = Number.POSITIVE_INFINITY
  readonly #strong: StrongNode
  readonly #store: StrongStore
  readonly #partitions: number
  readonly #replies: PageReplies
  readonly #list = new WriteListBuilder()
  /** For the next round of notes. */
  #next: QueuedPageRequest[] = []
  /** Of the round that is under way. */
  #waiting: QueuedPageRequest[] = []
  /** Questions that need a scan, while the store sorts in steps. They do not hold up the next round. */
  readonly #sorting: QueuedPageRequest[] = []
  #roundEndsAtMs = 0
  #pages: { readonly queued: QueuedPageRequest; readonly response: PageResponse; readonly lsn: number }[] = []

  constructor(strong: StrongNode, store: StrongStore, partitions: number, replies: PageReplies) {
    this.#strong = strong
    this.#store = store
    this.#partitions = partitions
    this.#replies = replies
  }

  enqueue(from: MemberNumber, request: PageRequest, { monotonicMs }: Now): void {
    this.#next.push({ from, request, receivedAtMs: monotonicMs, deadlineMs: monotonicMs + request.remainingMs })
    this.wakeAtMs = 0
  }

  /** Call it before the `tick` of the `StrongNode`, which sends the notes. */
  beginRound(now: Now): void {
    if (this.#next.length === 0 || this.#waiting.length > 0) return
    this.#waiting = this.#next
    this.#next = []
    this.#roundEndsAtMs = now.monotonicMs + roundMsMax
    this.#strong.requestTimeFloor(now)
  }

  /** Call it after the `tick` of the `StrongNode`, with the same time. */
  tick(now: Now): void {
    if (this.wakeAtMs === Number.POSITIVE_INFINITY) return
    const { monotonicMs } = now
    const isOver = this.#strong.closedTime.isRoundComplete || monotonicMs >= this.#roundEndsAtMs
    // One page in each turn, and the memory for answers is bounded.
    for (const queue of isOver ? [this.#sorting, this.#waiting] : [this.#sorting]) {
      const queued = this.#pages.length === 0 ? queue.shift() : undefined
      if (queued !== undefined && queued.deadlineMs > monotonicMs) this.#attempt(queued, now)
    }
    this.#pages = this.#pages.filter(
      ({ queued, response, lsn }) =>
        queued.deadlineMs > monotonicMs &&
        !(this.#strong.isSynced(lsn) && this.#replies.respond(queued.from, response)),
    )
    const hasWork = this.#sorting.length > 0 || (this.#waiting.length > 0 ? isOver : this.#next.length > 0)
    const canContinue = this.#pages.length === 0 && hasWork
    const isIdle = this.#pages.length + this.#waiting.length + this.#next.length + this.#sorting.length === 0
    this.wakeAtMs = isIdle ? Number.POSITIVE_INFINITY : monotonicMs + (canContinue ? 1 : 10)
  }

  /** If the store or the log fails, the partitions count as led elsewhere, and the asker tries again. */
  #attempt(queued: QueuedPageRequest, now: Now): void {
    if (storeErrorOf(() => this.#read(queued, now)) !== undefined) this.#refuse(queued)
  }

  #refuse(queued: QueuedPageRequest): void {
    const { id, partitions } = queued.request
    this.#pages.push({ queued, response: { id, elsewhere: partitions, last: undefined, records: noKey }, lsn: 0 })
  }

  #read(queued: QueuedPageRequest, { monotonicMs, wallMs }: Now): void {
    const { id, partitions, range } = queued.request
    const strong = this.#strong
    const elsewhere = noPartitions(this.#partitions)
    const wanted = noPartitions(this.#partitions)
    const ledPartitions: number[] = []
    let latest = hybridTimeOf(wallMs) - 1
    for (let partition = 0; partition < this.#partitions; partition++) {
      if (!hasPartition(partitions, partition)) continue
      // Without a lease, another leader may have later commits.
      const leads = strong.leadsSince(partition) !== 0 && strong.hasLease(partition)
      addPartition(leads ? wanted : elsewhere, partition)
      if (leads) ledPartitions.push(partition)
      if (leads) latest = Math.max(latest, strong.timeOf(partition))
    }
    if (ledPartitions.length === 0 || (this.catalog?.revision ?? 0) < range.history!) {
      this.#refuse(queued)
      return
    }
    const since = this.catalog?.value.history?.since ?? 0
    const { time, lsn } = strong.closeTime(ledPartitions)
    const closed = historyKeyAfter(endOfTime(time))
    const from = range.after.length === 0 ? undefined : endOfHistoryKey(range.after, 0).time
    let cut: Uint8Array | undefined
    this.#list.clear()
    if (from !== undefined && from >= since && since > 0 && from <= time) {
      const entries = time - from < recentMax ? strong.entriesFrom(ledPartitions, from, journalBytesMax) : undefined
      if (entries !== undefined) cut = this.#takeFromEntries(entries, range.after, time, range.bytesMax)
      else if (!this.#store.records.prepareScan()) {
        this.#sorting.push(queued)
        extendDeadlines(this.#sorting, this.#replies, monotonicMs)
        return
      } else cut = this.#scan(wanted, range.after, closed, range.bytesMax)
    }
    const history = { since, latest: Math.max(latest, time), isCut: cut !== undefined }
    const response = { id, elsewhere, last: cut ?? closed, records: this.#list.take(), history }
    this.#pages.push({ queued, response, lsn })
  }

  /** These two fill the list, and return the key at which they have stopped before the closed time. */
  #takeFromEntries(
    entries: readonly Entry[],
    after: Uint8Array,
    closed: number,
    bytesMax: number,
  ): Uint8Array | undefined {
    const found: { time: number; mark: number; bytes: Uint8Array; keyStart: number; keyEnd: number; end: number }[] = []
    const cursor = new WriteCursor()
    const afterTime = timeOfHistoryKey(after, 0)
    for (const entry of entries) {
      const { time } = entry
      for (cursor.beginEntry(entry); time <= closed && cursor.next(); ) {
        const { bytes, keyStart, keyEnd, valueEnd: end } = cursor
        if (!tagIs.derived(cursor.tag) || hiddenSpaceOf(bytes, keyStart, keyEnd) !== hiddenSpace.history) continue
        if (time === afterTime && compareBytes(bytes.subarray(keyStart, keyEnd), after) <= 0) continue
        found.push({ time, mark: markOfHistoryKey(bytes, keyStart), bytes, keyStart, keyEnd, end })
      }
    }
    // The records of one commit are in order, and stay so.
    for (const { bytes, keyStart, keyEnd, end } of found.sort((a, b) => a.time - b.time || a.mark - b.mark)) {
      this.#list.put(bytes, keyStart, keyEnd, bytes, keyEnd, end, 0, valueTag.derived)
      if (this.#list.length >= bytesMax) return bytes.subarray(keyStart, keyEnd)
    }
    return undefined
  }

  #scan(wanted: Uint8Array, after: Uint8Array, closed: Uint8Array, bytesMax: number): Uint8Array | undefined {
    let scanned = 0
    let scannedBytes = 0
    for (const record of this.#store.records.borrowRange({ gt: after, lte: closed })) {
      const { keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, tag } = record
      if (hasPartition(wanted, this.#store.partitionOf(keyBytes, keyStart, keyEnd)))
        this.#list.put(keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, 0, tag)
      scannedBytes += valueEnd - valueStart
      // Most records may be of other leaders.
      if (this.#list.length >= bytesMax || ++scanned >= scannedMax || scannedBytes >= 4 * bytesMax)
        return Uint8Array.prototype.slice.call(keyBytes, keyStart, keyEnd)
    }
    return undefined
  }
}
