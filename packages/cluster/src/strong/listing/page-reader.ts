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
  /** Number of comparisons in the latest call of `matches`. */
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
  /** The next scan begins after this key. */
  after: Uint8Array
  /** The open store iterator. It is kept across event loop turns only while its `prepareStep` still has work to do. */
  scan: BorrowingScan | undefined
  /** Number of records that may still be read from `scan`. */
  scanLeft: number
  /** Number of records examined so far. */
  scanned: number
}

interface FinishedPage {
  readonly queued: QueuedPageRequest
  readonly response: PageResponse
  /** For each partition in the page, the term since which this node has led it. */
  readonly ledPartitions: readonly (readonly [partition: number, since: number])[]
}

/** Minimum cost charged for a request, in records. */
const requestCost = 50
/**
 * Cost of one result of an index query, in records: for each result, the query also skips about two index entries of
 * other leaders.
 */
const joinedCost = 3
/**
 * Maximum number of records examined per requested record, because the store also holds the partitions that this node
 * only follows.
 */
const scannedPerWanted = 4
/** Number of pattern comparisons that cost as much as one record. */
const stepsPerRecord = 256
/** Delay before retrying a response that cannot be sent yet. */
const retryMs = 10
/** Maximum time for which a range scan request that is skipping deleted keys may delay other requests. */
const stallMsMax = 20
/** A key after all change history and index records. Their key spaces end with number 47, which has no records. */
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
  /** Selects the records of the open page, and adds index entries together with the values of their records. */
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
   * Sends the finished pages, and continues reading the queued requests. Call it after `StrongNode.tick`, with the same
   * time.
   */
  tick({ monotonicMs }: Now): void {
    if (monotonicMs < this.wakeAtMs) return
    const pages = this.#pages
    this.#pages = []
    for (const page of pages) this.#end(page, monotonicMs)
    // Read nothing while a response is unsent, to bound memory.
    const isStalled = this.#pages.length > 0
    for (let left = this.#perTurn; left > 0 && this.#queue.length > 0 && !isStalled; ) {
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
    // Invalidate the partitions in which another node may have led since the page was begun.
    for (const [partition, since] of ledPartitions)
      if (this.#strong.leadsSince(partition) !== since) addPartition(response.elsewhere, partition)
      else if (!this.#strong.hasLease(partition)) isConfirmed = false
    if (!isConfirmed || !this.#replies.respond(queued.from, response)) this.#pages.push(page)
  }

  /**
   * Whether the next request must wait, because transactions that were answered before it arrived have not written
   * their records here yet.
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
   * Continues reading a page, and returns the cost. After corruption, the page restarts without the partitions that
   * other replicas take over. If no replica takes over, the request is dropped without a response.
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
   * Examines up to `budget` records, and returns how many it examined. A step that sorts the memtable or skips deleted
   * keys costs the entire budget.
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
        // Keep the store iterator open unless the request is running out of time, because a new one would also have to
        // sort the records written meanwhile.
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
      // Limit the records examined too: most may belong to other leaders, whose responses then determine where the
      // merged page ends.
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
   * Reads the entire page in one step if it is a short index query, and returns the cost. Otherwise returns
   * `undefined`.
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
   * Adds an index entry to the page, with the current value of its record, which may have changed since the scan began.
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
   * That is a last resort: the store remembers such a run, and skips it next time, only if a single scan has covered
   * all of it.
   */
  #isLate({ receivedAtMs, deadlineMs }: QueuedPageRequest, nowMs: number): boolean {
    const stallsOthers = this.#queue.length > 1 && nowMs - this.#open!.beganAtMs >= stallMsMax
    return stallsOthers || nowMs - receivedAtMs >= (deadlineMs - receivedAtMs) / 4
  }

  /** Finishes the open page, which is complete up to the key `last`. Returns `cost`. */
  #finish(last: Uint8Array | undefined, cost: number): number {
    const queued = this.#queue[0]!
    const { elsewhere, ledPartitions } = this.#open!
    this.#pages.push({
      queued,
      ledPartitions,
      response: { id: queued.request.id, elsewhere, last, records: this.#list.take() },
    })
    this.#close()
    return cost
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

  /** Removes the first request from the queue, and discards its open page. */
  #close(): void {
    this.#queue.shift()
    this.#open?.scan?.return?.()
    this.#open = undefined
    this.#list.clear()
  }
}
