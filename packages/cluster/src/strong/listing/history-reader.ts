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

/**
 * Maximum time that change history requests wait for the followers to acknowledge a `TimeFloor` message, which advances
 * the closed timestamp (the time up to which the history is final). After that, the requests are served only up to an
 * earlier closed timestamp.
 */
const roundMsMax = 200
/**
 * A change stream reader that lags by less than this is served from the replication logs instead of the store: 3
 * seconds, in hybrid time units (4096 per millisecond).
 */
const recentMax = 3000 * 4096
/** Maximum size of the journal entries that are read in one event loop turn. */
const journalBytesMax = 2 << 20
/** Maximum number of records that a history scan examines in one event loop turn. */
const scannedMax = 3000
const noKey = new Uint8Array()

/**
 * Serves pages of the change history for the partitions that this node leads. `StrongPartitions` passes it the requests
 * for those pages, and ticks it.
 *
 * Requests are handled in rounds. Each round first asks the followers to log a lower bound on their future timestamps.
 * This yields a closed timestamp, up to which the history is final, and no page extends beyond it. Readers that keep up
 * are served from the replication logs, because a store scan would have to sort the memtable.
 */
export class HistoryReader {
  catalog: TopologyCatalog | undefined
  wakeAtMs = Number.POSITIVE_INFINITY
  readonly #strong: StrongNode
  readonly #store: StrongStore
  readonly #partitions: number
  readonly #replies: PageReplies
  readonly #list = new WriteListBuilder()
  /** Requests that wait for the next round of `TimeFloor` messages, which advances the closed timestamp. */
  #nextRound: QueuedPageRequest[] = []
  /** Requests that are served once the followers have acknowledged the current round of `TimeFloor` messages. */
  #currentRound: QueuedPageRequest[] = []
  /**
   * Requests that need a store scan, and wait while the store sorts its memtable incrementally. They do not delay the
   * next exchange of `TimeFloor` messages, which other requests wait for.
   */
  readonly #awaitingSort: QueuedPageRequest[] = []
  #roundEndsAtMs = 0
  #pages: { readonly queued: QueuedPageRequest; readonly response: PageResponse; readonly lsn: number }[] = []

  constructor(strong: StrongNode, store: StrongStore, partitions: number, replies: PageReplies) {
    this.#strong = strong
    this.#store = store
    this.#partitions = partitions
    this.#replies = replies
  }

  enqueue(from: MemberNumber, request: PageRequest, { monotonicMs }: Now): void {
    this.#nextRound.push({ from, request, receivedAtMs: monotonicMs, deadlineMs: monotonicMs + request.remainingMs })
    this.wakeAtMs = 0
  }

  /**
   * If requests are waiting, asks the followers to log a lower bound on their future timestamps (`TimeFloor`), which
   * advances the closed timestamp. Call it before `StrongNode.tick`, which sends those messages.
   */
  beginRound(now: Now): void {
    if (this.#nextRound.length === 0 || this.#currentRound.length > 0) return
    this.#currentRound = this.#nextRound
    this.#nextRound = []
    this.#roundEndsAtMs = now.monotonicMs + roundMsMax
    this.#strong.requestTimeFloor(now)
  }

  /**
   * Reads and sends the pages of change history results that are due. Call it after `StrongNode.tick`, with the same
   * time.
   */
  tick(now: Now): void {
    if (this.wakeAtMs === Number.POSITIVE_INFINITY) return
    const { monotonicMs } = now
    const isOver = this.#strong.closedTime.isRoundComplete || monotonicMs >= this.#roundEndsAtMs
    // Read at most one page of results per event loop turn, and only when no response is unsent, to bound memory.
    for (const queue of isOver ? [this.#awaitingSort, this.#currentRound] : [this.#awaitingSort]) {
      const queued = this.#pages.length === 0 ? queue.shift() : undefined
      if (queued !== undefined && queued.deadlineMs > monotonicMs) this.#attempt(queued, now)
    }
    this.#pages = this.#pages.filter(
      ({ queued, response, lsn }) =>
        queued.deadlineMs > monotonicMs &&
        !(this.#strong.isSynced(lsn) && this.#replies.respond(queued.from, response)),
    )
    const hasWork =
      this.#awaitingSort.length > 0 || (this.#currentRound.length > 0 ? isOver : this.#nextRound.length > 0)
    const canContinue = this.#pages.length === 0 && hasWork
    const isIdle =
      this.#pages.length + this.#currentRound.length + this.#nextRound.length + this.#awaitingSort.length === 0
    this.wakeAtMs = isIdle ? Number.POSITIVE_INFINITY : monotonicMs + (canContinue ? 1 : 10)
  }

  /**
   * Reads one page of change history. After a store or log error, responds as if this node led none of the partitions,
   * so that the requester retries.
   */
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
      // Without a lease, another leader may have committed later entries.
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
        this.#awaitingSort.push(queued)
        extendDeadlines(this.#awaitingSort, this.#replies, monotonicMs)
        return
      } else cut = this.#scan(wanted, range.after, closed, range.bytesMax)
    }
    const history = { since, latest: Math.max(latest, time), isCut: cut !== undefined }
    const response = { id, elsewhere, last: cut ?? closed, records: this.#list.take(), history }
    this.#pages.push({ queued, response, lsn })
  }

  /**
   * Fills `#list` with the change history records in the log entries `entries`, up to the timestamp `closed`. Returns
   * the last key added if `bytesMax` was reached, and otherwise `undefined`. `#scan` does the same from the store.
   */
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
      for (cursor.beginEntry(entry); time <= closed && cursor.next();) {
        const { bytes, keyStart, keyEnd, valueEnd: end } = cursor
        if (!tagIs.derived(cursor.tag) || hiddenSpaceOf(bytes, keyStart, keyEnd) !== hiddenSpace.history) continue
        if (time === afterTime && compareBytes(bytes.subarray(keyStart, keyEnd), after) <= 0) continue
        found.push({ time, mark: markOfHistoryKey(bytes, keyStart), bytes, keyStart, keyEnd, end })
      }
    }
    // The records of one commit are already in order, and the stable sort keeps that order.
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
      // Limit the records scanned as well as the size of the result, because most records may belong to partitions that
      // other nodes lead.
      if (this.#list.length >= bytesMax || ++scanned >= scannedMax || scannedBytes >= 4 * bytesMax)
        return Uint8Array.prototype.slice.call(keyBytes, keyStart, keyEnd)
    }
    return undefined
  }
}
