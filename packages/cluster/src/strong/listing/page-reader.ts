import {
  derivedKeys,
  hiddenPrefix,
  hiddenSpace,
  isDerivedKey,
  isIndexKey,
  isWithinDerived,
  ownedCopy,
  recordKeyOf,
  scanRange,
  wallMsOf,
} from '@caskade/engine'
import { kindOf, type QueryStepSink, queryStep, spaceContaining, tagIs } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { storeErrorCode } from '../../store/store-error.js'
import type { BorrowingScan, StrongStore } from '../journal/journal-storage.js'
import type { StrongNode } from '../journal/strong-node.js'
import { WriteListBuilder } from '../journal/write-list.js'
import {
  addPartition,
  hasPartition,
  noPartitions,
  type PageRange,
  type PageRequest,
  type PageResponse,
} from './page-format.js'
import { extendDeadlines, type PageReplies, type QueuedPageRequest } from './queued-page-request.js'

export interface KeyFilter {
  matches(source: Uint8Array, start: number, end: number): boolean
  /** Number of comparisons that the latest call of `matches` needed to test a key against the pattern. */
  readonly steps: number
}

/** Compiles the pattern of a `PageFilter`. Returns `undefined` if all keys match. */
export type CompilePattern = (pattern: Uint8Array) => KeyFilter | undefined

/** The state of a page of results that is still being read, which may take several event loop turns. */
interface OpenPage {
  readonly wanted: Uint8Array
  readonly elsewhere: Uint8Array
  readonly ledPartitions: FinishedPage['ledPartitions']
  readonly beganAtMs: number
  readonly keyFilter: KeyFilter | undefined
  /** The key after which the next store iterator for this page of results starts. */
  after: Uint8Array
  /** The open store iterator. It is kept across event loop turns only while its `prepareStep` still has work to do. */
  scan: BorrowingScan | undefined
  /** Number of records that may still be read from the store iterator `scan` before it is closed. */
  scanLeft: number
  /** Number of records examined so far. */
  scanned: number
}

interface FinishedPage {
  readonly queued: QueuedPageRequest
  readonly response: PageResponse
  /** For each partition that this page of results covers, the first term of this node's uninterrupted leadership. */
  readonly ledPartitions: readonly (readonly [partition: number, since: number])[]
}

/** Minimum work charged to the per-turn budget for a range scan request, expressed as a number of records examined. */
const requestCost = 50
/**
 * Work charged for one result of an index query, in records examined. It is more than 1 because, for each result, the
 * query also skips about two index entries of partitions that other nodes lead.
 */
const joinedCost = 3
/**
 * A range scan examines at most this many records for each requested record. It must examine more than it returns,
 * because the store also holds partitions that this node only follows.
 */
const scannedPerWanted = 4
/**
 * For the work limit of a range scan, this many comparisons in matching keys against a glob pattern count as one
 * examined record.
 */
const stepsPerRecord = 256
/** For that limit, this many bytes of a page count as one record, which bounds the pages that wait to be sent. */
const bytesPerRecord = 4096
/** Delay before retrying a response that cannot be sent yet. */
const retryMs = 10
/**
 * Maximum time that one range scan request may spend skipping deleted keys while other requests are queued behind it.
 */
const stallMsMax = 20
/**
 * A key that sorts after all change history and index records. Those internal records are stored in numbered key
 * spaces. This key is the prefix of space 47, which is the last one reserved for them and holds no records.
 */
const lastDerivedKey = hiddenPrefix(47)

/**
 * Serves pages of range scan results from this node's store, for the partitions that it leads. `StrongPartitions`
 * passes it the page requests, and ticks it.
 *
 * Requests are handled in order, with a bounded amount of work per event loop turn, so a long page takes several turns.
 * A page is sent in a later turn than it was read. If the node has led a partition throughout and still holds its
 * leases then, the page reflects every write acknowledged before the request.
 */
export class PageReader {
  readonly #strong: StrongNode
  readonly #store: StrongStore
  readonly #partitions: number
  /** Maximum number of records examined in one event loop turn. */
  readonly #perTurn: number
  readonly #replies: PageReplies
  readonly #compilePattern: CompilePattern | undefined
  readonly #list = new WriteListBuilder()
  #queue: QueuedPageRequest[] = []
  /** The page being read for the first queued request. Its records so far are in `#list`. */
  #open: OpenPage | undefined
  /**
   * Callbacks for the page of results being read. `wants` decides whether a record belongs in the page. `take` adds an
   * index entry to the page, together with the value of the record that the entry points to.
   */
  readonly #sink: Required<QueryStepSink> = {
    wants: ({ keyBytes, keyStart, keyEnd, expiresAt }) => {
      const partition = this.#store.partitionOf(keyBytes, keyStart, keyEnd)
      // Check expiry against the partition's time. The store knows only this node's clock, and an earlier leader's
      // clock may have been ahead.
      const hasExpired = expiresAt !== 0 && expiresAt <= wallMsOf(this.#strong.timeOf(partition))
      return !hasExpired && hasPartition(this.#open!.wanted, partition)
    },
    take: (keys, entryStart, _, end, { bytes, valueStart, valueEnd, expiresAt, tag, stamp }) =>
      this.#list.put(keys, entryStart, end, bytes, valueStart, valueEnd, expiresAt, tag, stamp),
  }
  #pages: FinishedPage[] = []
  wakeAtMs = Number.POSITIVE_INFINITY

  constructor(
    strong: StrongNode,
    store: StrongStore,
    partitions: number,
    perTurn: number,
    replies: PageReplies,
    compilePattern?: CompilePattern,
  ) {
    this.#compilePattern = compilePattern
    this.#strong = strong
    this.#store = store
    this.#partitions = partitions
    this.#perTurn = perTurn
    this.#replies = replies
  }

  enqueue(from: MemberNumber, request: PageRequest, { monotonicMs }: Now): void {
    this.#queue.push({ from, request, receivedAtMs: monotonicMs, deadlineMs: monotonicMs + request.remainingMs })
    this.wakeAtMs = 0
  }

  /**
   * Sends the finished pages of results, and continues reading for the queued requests. Call it after
   * `StrongNode.tick`, with the same time.
   */
  tick({ monotonicMs }: Now): void {
    if (monotonicMs < this.wakeAtMs) return
    const pages = this.#pages
    this.#pages = []
    for (const page of pages) this.#end(page, monotonicMs)
    // To bound memory, read no further records while an earlier response is still waiting to be sent.
    const isStalled = this.#pages.length > 0
    for (let left = this.#perTurn; left > 0 && this.#queue.length > 0 && !isStalled;) {
      if (this.#mustWait(monotonicMs)) {
        this.wakeAtMs = monotonicMs + 1
        return
      }
      const queued = this.#queue[0]!
      if (queued.deadlineMs > monotonicMs) left -= Math.max(requestCost, this.#attempt(queued, left, monotonicMs))
      else this.#close()
    }
    this.wakeAtMs = isStalled ? monotonicMs + retryMs : Number.POSITIVE_INFINITY
    if (!isStalled && this.#pages.length + this.#queue.length > 0) this.wakeAtMs = 0
  }

  #end(page: FinishedPage, nowMs: number): void {
    const { queued, response, ledPartitions } = page
    if (queued.deadlineMs <= nowMs) return
    let isConfirmed = true
    // If another node may have led a partition since this page of results was begun, report that partition as led
    // elsewhere, so that the requester ignores its records.
    for (const [partition, since] of ledPartitions)
      if (this.#strong.leadsSince(partition) !== since) addPartition(response.elsewhere, partition)
      else if (!this.#strong.hasLease(partition)) isConfirmed = false
    if (!isConfirmed || !this.#replies.respond(queued.from, response)) this.#pages.push(page)
  }

  /**
   * Whether the next range scan request must wait for a transaction. The scan must include the writes of every
   * transaction that was acknowledged before the request arrived, and those writes may not be applied on this node yet.
   */
  #mustWait(nowMs: number): boolean {
    const [queued] = this.#queue
    if (queued === undefined || queued.deadlineMs <= nowMs || this.#open !== undefined) return false
    const { partitions } = queued.request
    for (let partition = 0; partition < this.#partitions; partition++) {
      if (!hasPartition(partitions, partition) || this.#strong.leadsSince(partition) === 0) continue
      if (this.#strong.mayMissTransaction(partition, queued.receivedAtMs)) return true
    }
    return false
  }

  /**
   * Continues reading a page of results, and returns the work done, in records examined. If the store is corrupt and
   * other replicas take over the affected partitions, the page restarts without those partitions. If no replica takes
   * over, the request is dropped without a response.
   */
  #attempt(queued: QueuedPageRequest, budget: number, nowMs: number): number {
    try {
      return this.#read(queued, budget, nowMs)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      this.#close()
      if (this.#strong.isHealing) this.#queue.unshift(queued)
      return budget
    }
  }

  /**
   * Examines up to `budget` records, and returns how many it examined. If the iterator must first sort the memtable or
   * skip deleted keys, returns the entire `budget`.
   */
  #read(queued: QueuedPageRequest, budget: number, nowMs: number): number {
    const { partitions, range } = queued.request
    const isNew = this.#open === undefined
    this.#open ??= this.#begin(partitions, range, nowMs)
    const open = this.#open
    if (open.ledPartitions.length === 0) return this.#finish(undefined, 0)
    const cost = isNew ? this.#readInOneStep(range) : undefined
    if (cost !== undefined) return cost
    if (open.scan === undefined) {
      open.scan = this.#scan(range, open.after, budget + 1)
      open.scanLeft = budget
    }
    const { scan, keyFilter } = open
    const { filter, limit, bytesMax } = range
    const tags = filter?.tags ?? -1
    const scannedMax = Math.max(this.#perTurn, scannedPerWanted * limit)
    const list = this.#list
    for (let scanned = 1; ; scanned++) {
      if (scan.prepareStep?.() === false) {
        // The iterator is still sorting the memtable or skipping deleted keys. Unless the request is running out of
        // time, keep the iterator open for the next event loop turn. A new iterator would also have to sort the records
        // written meanwhile.
        const passedKey = this.#isLate(queued, nowMs) ? scan.passedKey?.() : undefined
        if (passedKey !== undefined) return this.#finish(passedKey, budget)
        extendDeadlines(this.#queue, this.#replies, nowMs)
        return budget
      }
      const { done, value: record } = scan.next()
      if (done) return this.#finish(undefined, scanned)
      const { keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp } = record
      if (tagIs.derived(tag) && isDerivedKey(keyBytes, keyStart, keyEnd) && !isWithinDerived(scanRange(range))) {
        // Skip all history and index records with one seek.
        open.after = range.reverse ? derivedKeys.gte : lastDerivedKey
        scan.return?.()
        open.scan = undefined
        return scanned
      }
      let isWanted = kindOf(tag) !== 'note' && ((tags >> tag) & 1) === 1 && this.#sink.wants(record)
      if (isWanted && keyFilter !== undefined) {
        isWanted = keyFilter.matches(keyBytes, keyStart + filter!.skippedBytes, keyEnd)
        const extra = Math.floor(keyFilter.steps / stepsPerRecord)
        scanned += extra
        open.scanned += extra
        open.scanLeft -= extra
      }
      const isJoined = isWanted && tagIs.derived(tag) && !range.keysOnly && isIndexKey(keyBytes, keyStart, keyEnd)
      const entryKey = isJoined ? ownedCopy(keyBytes, keyStart, keyEnd) : undefined
      if (entryKey !== undefined) this.#putRecordOf(entryKey)
      else if (isWanted) list.put(keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
      open.scanned++
      // Limit the number of records examined as well as those returned, because most may be in partitions that other
      // nodes lead. Reading further would not help then: the responses of those nodes fill up and end the merged page
      // of results first.
      const isFull = list.count === limit || list.length >= bytesMax || open.scanned >= scannedMax
      if (!isFull && --open.scanLeft > 0) continue
      const last = entryKey ?? Uint8Array.prototype.slice.call(keyBytes, keyStart, keyEnd)
      const hasMore = scan.prepareStep?.() === false || !scan.next().done
      if (isFull || !hasMore) return this.#finish(hasMore ? last : undefined, scanned)
      open.after = last
      scan.return?.()
      open.scan = undefined
      return scanned
    }
  }

  /**
   * If the request is a short index query, reads its entire page of results in one call, and returns the work done, in
   * records examined. Otherwise returns `undefined`.
   */
  #readInOneStep({
    gte,
    lt,
    after,
    prefix,
    keysOnly,
    reverse = false,
    limit,
    bytesMax,
  }: PageRange): number | undefined {
    if (keysOnly || !gte || !lt || prefix.length > 0 || limit < 1 || limit * joinedCost > this.#perTurn)
      return undefined
    if (spaceContaining({ lower: gte, upper: lt }) !== hiddenSpace.index) return undefined
    const range = { gte, lt, after: after.length > 0 ? after : undefined, reverse, limit, bytesMax }
    const step = queryStep(this.#store.records, range, this.#sink)
    if (step !== undefined) return this.#finish(step.last, joinedCost * this.#list.count)
    this.#list.clear()
    return undefined
  }

  /**
   * Adds an index entry to the page of results, together with the current value of the record that the entry points to.
   * That value may have changed since the scan began.
   */
  #putRecordOf(entryKey: Uint8Array): void {
    const key = recordKeyOf(entryKey)
    const record = this.#store.records.borrow(key, 0, key.length)
    if (record !== undefined) this.#sink.take(entryKey, 0, entryKey.length - key.length, entryKey.length, record)
  }

  #scan({ prefix, keysOnly, reverse, gte, lt }: PageRange, after: Uint8Array, limit: number): BorrowingScan {
    const bounds = { gte, lt, ...(after.length > 0 && { after }), ...(prefix.length > 0 && { prefix }) }
    return this.#store.records.borrowRange({ limit, keysOnly, reverse, ...bounds })[Symbol.iterator]()
  }

  /**
   * Whether the page of results being read has run out of time, and must end in the middle of a run of deleted keys.
   * This is a last resort. If one scan covers the entire run, the store remembers the run and lets later scans skip it.
   * An interrupted scan loses that benefit.
   */
  #isLate({ receivedAtMs, deadlineMs }: QueuedPageRequest, nowMs: number): boolean {
    const stallsOthers = this.#queue.length > 1 && nowMs - this.#open!.beganAtMs >= stallMsMax
    return stallsOthers || nowMs - receivedAtMs >= (deadlineMs - receivedAtMs) / 4
  }

  /**
   * Queues the page of results being read for sending. The page covers all keys up to `last`. Returns `cost`, or more
   * if its records are large.
   */
  #finish(last: Uint8Array | undefined, cost: number): number {
    const queued = this.#queue[0]!
    const { elsewhere, ledPartitions } = this.#open!
    const bytesCost = Math.floor(this.#list.length / bytesPerRecord)
    this.#pages.push({
      queued,
      ledPartitions,
      response: { id: queued.request.id, elsewhere, last, records: this.#list.take() },
    })
    this.#close()
    return Math.max(cost, bytesCost)
  }

  #begin(partitions: Uint8Array, { after, filter }: PageRange, beganAtMs: number): OpenPage {
    const elsewhere = noPartitions(this.#partitions)
    const wanted = noPartitions(this.#partitions)
    const ledPartitions: [number, number][] = []
    for (let partition = 0; partition < this.#partitions; partition++) {
      if (!hasPartition(partitions, partition)) continue
      const since = this.#strong.leadsSince(partition)
      addPartition(since === 0 ? elsewhere : wanted, partition)
      if (since !== 0) ledPartitions.push([partition, since])
    }
    const keyFilter = filter && this.#compilePattern?.(filter.pattern)
    return { wanted, elsewhere, ledPartitions, beganAtMs, keyFilter, after, scan: undefined, scanLeft: 0, scanned: 0 }
  }

  /** Removes the first request from the queue, and discards any partial results read for it. */
  #close(): void {
    this.#queue.shift()
    this.#open?.scan?.return?.()
    this.#open = undefined
    this.#list.clear()
  }
}
