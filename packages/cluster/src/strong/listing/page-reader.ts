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

/** For the pattern of a `PageFilter`. `undefined`: all keys pass. */
export type CompilePattern = (pattern: Uint8Array) => KeyFilter | undefined

/** A page that takes several turns, until all of it has been read. */
interface OpenPage {
  readonly wanted: Uint8Array
  readonly elsewhere: Uint8Array
  readonly ledPartitions: FinishedPage['ledPartitions']
  readonly beganAtMs: number
  readonly keyFilter: KeyFilter | undefined
  /** The next scan begins after this key. */
  after: Uint8Array
  /** It outlasts a turn only while it prepares its next step. */
  scan: BorrowingScan | undefined
  /** So many more records may be taken from it. */
  scanLeft: number
  /** Number of records that have been looked at. */
  scanned: number
}

interface FinishedPage {
  readonly queued: QueuedPageRequest
  readonly response: PageResponse
  /** For each partition in the page: since which term this node has led it. */
  readonly ledPartitions: readonly (readonly [partition: number, since: number])[]
}

/** A question takes at least as long as so many records. */
const requestCost = 50
/** For each record that a query finds, it also passes the entries of about two other leaders. */
const joinedCost = 3
/** A page passes up to so many records for each wanted one: the store also has the copies that this node follows. */
const scannedPerWanted = 4
/** So many comparisons with a pattern take as long as a record. */
const stepsPerRecord = 256
/** If an answer cannot be given yet, the next attempt is so much later. */
const retryMs = 10
/** So long other questions wait for a page that passes deleted keys. */
const stallMsMax = 20
/** Space 47 has no records. */
const lastDerivedKey = hiddenPrefix(47)

/**
 * Reads pages of a listing from the records of a leader: a long page in several turns. It is answered in a later one. If the
 * node has led a partition all the time, and its leases run, the page has all that was acknowledged before.
 */
export class PageReader {
  readonly #strong: StrongNode
  readonly #store: StrongStore
  readonly #partitions: number
  /** Records that are looked at in one turn. */
  readonly #perTurn: number
  readonly #replies: PageReplies
  readonly #compilePattern: CompilePattern | undefined
  readonly #list = new WriteListBuilder()
  #queue: QueuedPageRequest[] = []
  /** For the first question. Its records so far are in `#list`. */
  #open: OpenPage | undefined
  /** Chooses the records of the open page, and takes the entries of an index with their records. */
  readonly #sink: Required<QueryStepSink> = {
    wants: ({ keyBytes, keyStart, keyEnd, expiresAt }) => {
      const partition = this.#store.partitionOf(keyBytes, keyStart, keyEnd)
      // The store knows only the time of this node. That of an earlier leader may have been later.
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

  /** Call it after the `tick` of the `StrongNode`, with the same time. */
  tick({ monotonicMs }: Now): void {
    if (monotonicMs < this.wakeAtMs) return
    const pages = this.#pages
    this.#pages = []
    for (const page of pages) this.#end(page, monotonicMs)
    // The memory for answers is bounded.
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
    // Another node may have led meanwhile.
    for (const [partition, since] of ledPartitions)
      if (this.#strong.leadsSince(partition) !== since) addPartition(response.elsewhere, partition)
      else if (!this.#strong.hasLease(partition)) isConfirmed = false
    if (!isConfirmed || !this.#replies.respond(queued.from, response)) this.#pages.push(page)
  }

  /** Transactions that were answered before the next question must have reached the records. */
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

  /** After damage the page begins again, without the partitions that others take over. If none does, it gets no answer. */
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

  /** Looks at up to `budget` records, and returns at how many. A step of sorting or of passing deleted keys counts as `budget`. */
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
        // The scan stays open: a new one would also have to sort what is written meanwhile.
        const passedKey = this.#isLate(queued, nowMs) ? scan.passedKey?.() : undefined
        if (passedKey !== undefined) return this.#finish(passedKey, budget)
        extendDeadlines(this.#queue, this.#replies, nowMs)
        return budget
      }
      const { done, value: record } = scan.next()
      if (done) return this.#finish(undefined, scanned)
      const { keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp } = record
      if (tagIs.derived(tag) && isDerivedKey(keyBytes, keyStart, keyEnd) && !isWithinDerived(scanRange(range))) {
        // One seek passes the history and the indexes.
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
      // Most records may be of other leaders, whose answers are short then.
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

  /** Reads the whole page if it is a short query of an index. Returns its cost then. */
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

  /** An entry of an index is listed with the value of its record, which may have changed since the scan began. */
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
   * Whether the open page must end among deleted keys. It does not end there at once, because the store remembers such a
   * range, and jumps over it the next time, only if a scan has passed all of it.
   */
  #isLate({ receivedAtMs, deadlineMs }: QueuedPageRequest, nowMs: number): boolean {
    const stallsOthers = this.#queue.length > 1 && nowMs - this.#open!.beganAtMs >= stallMsMax
    return stallsOthers || nowMs - receivedAtMs >= (deadlineMs - receivedAtMs) / 4
  }

  /** The open page has all records up to `last`. Returns `cost`. */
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

  /** Nothing more is read for the first question. */
  #close(): void {
    this.#queue.shift()
    this.#open?.scan?.return?.()
    this.#open = undefined
    this.#list.clear()
  }
}
