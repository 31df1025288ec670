import type { HistoryJournal } from '../../port/history-journal.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { PackedReads } from '../packed/packed-reads.js'
import { sameBytes } from '../record/merge-records.js'
import { unseenWrites } from '../record/purged-values.js'
import { isReachable, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { conditionalQuorum, isQuorum } from '../replication/quorum.js'
import { replyStatus } from '../replication/reply-status.js'
import { bitOf, type RoutingTable } from '../replication/route.js'
import { bucketOfKey } from '../replication/stored-key.js'
import { hasMajority, majorityRead, readBytesMax, readsMaxOf } from './majority-read.js'
import { type Mark, MarkList } from './mark.js'
import { writeMarkedRecord } from './mark-format.js'
import type { MarkMessages } from './mark-messages.js'
import type { Marks } from './marks.js'
import type { Publisher } from './publisher.js'
import { SharedBudget } from './shared-budget.js'
import { groupIdOf } from './spilled-marks.js'

/** How long a new write waits for the confirmation that the leader sends unasked. */
const unaskedMs = 1000
const queryTimeoutMs = 500
const requestTimeoutMs = 3000
/** The pause before marks are tried again, after they could not be published. */
const retryMs = 1000
/**
 * While a leader confirms nothing of a bucket, it gets one of its marks in this time. Retries use the disk space reserved
 * for deletions.
 */
const probeMs = 10_000
/** Limits the marks about which other nodes are being asked. */
const askedMax = 8192
const markedPerTurn = 512

export interface MarkSenderDeps {
  readonly marks: Marks
  readonly publisher: Publisher
  readonly reads: PackedReads
  readonly queries: MarkMessages
  readonly requests: MarkMessages
}

/** The marks of one bucket that wait for room in stage 2 or 3. A stalled bucket's marks are in no other's way. */
interface BucketQueues {
  readonly bucket: number
  readonly toQuery: MarkList
  readonly toRead: MarkList
}

const groupOf = ({ partition, key }: Mark): number => groupIdOf(partition, bucketOfKey(key))

/**
 * A replica's part of publication (docs/internals/cluster/publication.md). It takes each mark through these stages,
 * until a confirmation clears it:
 *
 * 1. A new write waits, because its leader publishes it anyway.
 * 2. The other replicas are asked whether the record is published already, as it is after most repairs. A majority
 *    must say so, because the history may have got an older state from one that lacked the record.
 * 3. A read puts the record on a majority.
 * 4. The leader is asked to publish the key. Its own read then finds the record.
 *
 * A mark that fails in stage 3 or 4 is spilled, and later begins again at stage 2.
 */
export class MarkSender {
  readonly #deps: MultiMasterDeps
  readonly #parts: MarkSenderDeps
  /** Counts the marks from the beginning of stage 2 until their read, and holds back the sweeps. */
  readonly #backlog: SharedBudget
  /** Counts the marks from their query until their read. */
  readonly #queried = new SharedBudget(askedMax)
  readonly #requests = new SharedBudget(askedMax)
  readonly #pendingReads: SharedBudget
  readonly #readBytes = new SharedBudget(readBytesMax)
  readonly #waiting = new MarkList([], unaskedMs)
  readonly #queues = new Map<number, BucketQueues>()
  readonly #querying: MarkList
  readonly #reading = new MarkList([])
  readonly #requested = new MarkList([this.#requests], requestTimeoutMs)
  /** The groups (`groupIdOf`) whose last request has timed out, each with the time of its next attempt. */
  readonly #failing = new Map<number, number>()
  #sweepAtMs = 0
  /** The buckets that the last sweep has skipped for their backlog. */
  readonly #backlogged = new Set<number>()
  #nowMs = 0

  constructor(deps: MultiMasterDeps, parts: MarkSenderDeps) {
    this.#deps = deps
    this.#parts = parts
    this.#backlog = new SharedBudget(Math.min(askedMax, deps.config.marksInMemoryMax))
    this.#pendingReads = new SharedBudget(readsMaxOf(deps))
    this.#querying = new MarkList([this.#backlog, this.#queried], queryTimeoutMs)
  }

  get wakeAtMs(): number {
    if (this.#parts.marks.hasChanged) return 0
    for (const queues of this.#queues.values()) if (this.#mayQuery(queues) || this.#mayRead(queues)) return 0
    return Math.min(this.#waiting.wakeAtMs, this.#querying.wakeAtMs, this.#requested.wakeAtMs, this.#nextSweepMs)
  }

  #mayQuery({ bucket, toQuery }: BucketQueues): boolean {
    return toQuery.size > 0 && this.#queried.hasRoomFor(bucket)
  }

  #mayRead({ bucket, toRead }: BucketQueues): boolean {
    const hasCapacity = this.#pendingReads.hasRoomFor(bucket) && this.#readBytes.hasRoomFor(bucket)
    return toRead.size > 0 && hasCapacity && this.#requests.hasRoomFor(bucket)
  }

  get #nextSweepMs(): number {
    if (this.#parts.marks.spilled.groups.size === 0) return Number.POSITIVE_INFINITY
    for (const bucket of this.#backlogged) if (this.#backlog.hasRoomFor(bucket)) return 0
    return this.#sweepAtMs
  }

  onTimer(now: Now, journal: HistoryJournal): void {
    const nowMs = now.monotonicMs
    this.#nowMs = nowMs
    if (nowMs >= this.#nextSweepMs) this.#sweep(journal)
    if (this.#parts.marks.hasChanged) for (const mark of this.#parts.marks.takeChanged()) this.#onChanged(mark)
    while (this.#waiting.wakeAtMs <= nowMs) this.#enqueue(this.#waiting.first!, 'toQuery')
    while (this.#querying.wakeAtMs <= nowMs) this.#enqueue(this.#querying.first!, 'toRead')
    while (this.#requested.wakeAtMs <= nowMs) {
      const mark = this.#requested.first!
      if (!this.#failing.has(groupOf(mark))) this.#failing.set(groupOf(mark), 0)
      this.#fail(mark)
    }
    const limit = markedPerTurn / this.#queues.size
    for (const queues of this.#queues.values()) {
      const { bucket, toQuery, toRead } = queues
      for (let i = 0; i < limit && this.#mayQuery(queues); i++) this.#query(toQuery.first!, journal)
      for (let i = 0; i < limit && this.#mayRead(queues); i++) this.#read(toRead.first!, now, journal)
      if (toQuery.size + toRead.size === 0) this.#queues.delete(bucket)
    }
  }

  #enqueue(mark: Mark, queue: 'toQuery' | 'toRead'): void {
    const bucket = bucketOfKey(mark.key)
    let queues = this.#queues.get(bucket)
    if (queues === undefined) {
      queues = { bucket, toQuery: new MarkList([this.#backlog]), toRead: new MarkList([this.#backlog, this.#queried]) }
      this.#queues.set(bucket, queues)
    }
    queues[queue].push(mark, this.#nowMs)
  }

  /** Repeats the requests that went to a former leader. */
  adopt(before: RoutingTable): void {
    this.#failing.clear()
    for (const mark of [...this.#requested])
      if (before.topology.rows[mark.partition]!.at(-1)!.leader !== this.#parts.publisher.leaderOf(mark.partition))
        this.#enqueue(mark, 'toRead')
  }

  /** Clears the mark whose record has this hash. If its record has changed since it was sent, the mark begins again. */
  readonly confirm = (cell: number, high: number, low: number): void => {
    const { marks } = this.#parts
    for (let mark = marks.chainOf(cell); mark !== undefined; mark = mark.sibling) {
      if (mark.high === high && mark.low === low) {
        this.#clear(mark)
        return
      }
      if (mark.sentHigh === high && mark.sentLow === low && mark.changedMs > 0) {
        mark.sinceMs = mark.changedMs
        mark.sentHigh = mark.sentLow = 0
        this.#schedule(mark)
        return
      }
    }
  }

  /** Notes a replica's answer to a query, and clears the mark once a majority has answered. */
  noteUnmarked(member: MemberNumber, cell: number, high: number, low: number): void {
    let mark = this.#parts.marks.chainOf(cell)
    while (mark !== undefined && (mark.high !== high || mark.low !== low)) mark = mark.sibling
    if (mark?.list !== this.#querying) return
    const bucket = this.#bucketOf(mark)
    if (bucket === undefined) return
    const route = this.#deps.routes.route(mark.partition, bucket.n)
    mark.answered |= bitOf(route, member)
    if (isQuorum(route.readSets, mark.answered, conditionalQuorum(bucket))) this.#clear(mark)
  }

  #clear(mark: Mark): void {
    if (mark.queued !== undefined) mark.queued.isDone = true
    if (this.#failing.size > 0) this.#failing.delete(groupOf(mark))
    this.#parts.marks.clear(mark)
  }

  #onChanged(mark: Mark): void {
    if (mark.slot < 0) return
    const { publisher } = this.#parts
    if (mark.isNewWrite && mark.queued?.isDone !== false && publisher.leaderOf(mark.partition) === this.#deps.self)
      mark.queued = publisher.add(mark, 0)
    if (mark.list === undefined) this.#schedule(mark)
  }

  #schedule(mark: Mark): void {
    const { self, routes } = this.#deps
    const bucket = this.#bucketOf(mark)
    if (!mark.isNewWrite || bucket === undefined) return void this.#enqueue(mark, 'toQuery')
    // If the leader is no replica, it sees no writes. The replica that coordinates them then asks it at once.
    const { members, minters } = routes.route(mark.partition, bucket.n)
    const isFirst = members[minters[0]!] === self && this.#parts.publisher.leaderOf(mark.partition) !== self
    if (isFirst) this.#enqueue(mark, 'toRead')
    else this.#waiting.push(mark, this.#nowMs)
  }

  /** Returns `undefined` for the mark of a reset. */
  #bucketOf({ key }: Mark): Bucket | undefined {
    return this.#deps.routes.bucketByNumber(bucketOfKey(key))
  }

  #isPublishable(partition: number, bucket: Bucket | undefined, journal: HistoryJournal): boolean {
    if (!journal.works(partition)) return false
    const { incomplete } = this.#deps.local.watermarks
    return bucket === undefined || (!incomplete.has(partition) && hasMajority(this.#deps, partition, bucket))
  }

  #query(mark: Mark, journal: HistoryJournal): void {
    const { routes, self } = this.#deps
    const bucket = this.#bucketOf(mark)
    if (!this.#isPublishable(mark.partition, bucket, journal)) return void this.#fail(mark)
    if (!this.#parts.publisher.publishes(mark.key)) return void this.#clear(mark)
    const members = bucket === undefined ? [] : routes.route(mark.partition, bucket.n).members
    const others = members.filter((member) => member !== self && isReachable(this.#deps, member))
    if (bucket === undefined || others.length < conditionalQuorum(bucket)) return void this.#enqueue(mark, 'toRead')
    mark.answered = 0
    this.#querying.push(mark, this.#nowMs)
    this.#readOwn(mark, (record) => {
      if (record === undefined) this.#enqueue(mark, 'toRead')
      else for (const member of others) writeMarkedRecord(this.#parts.queries.to(member), mark)
    })
  }

  #read(mark: Mark, now: Now, journal: HistoryJournal): void {
    const bucket = this.#bucketOf(mark)
    if (!this.#isPublishable(mark.partition, bucket, journal)) return void this.#fail(mark)
    if (!this.#parts.publisher.publishes(mark.key)) return void this.#enqueue(mark, 'toQuery')
    if (bucket === undefined) {
      this.#send(mark, undefined)
      return void this.#request(mark)
    }
    // This list's timeout also ends the wait for the disk.
    this.#requested.push(mark, this.#nowMs)
    this.#readOwn(mark, (own, later = now) => {
      this.#reading.push(mark, this.#nowMs)
      const { moves, bytes } = mark
      const end = (isOnMajority: boolean): void => {
        this.#pendingReads.add(bucket.number, -1)
        this.#readBytes.add(bucket.number, -bytes)
        if (mark.moves === moves && isOnMajority) this.#request(mark)
        else if (mark.moves === moves) this.#fail(mark)
      }
      const found = (_: number, record: Uint8Array | undefined, provenMs: number): void =>
        end(covers(record, own, provenMs))
      this.#pendingReads.add(bucket.number, 1)
      this.#readBytes.add(bucket.number, bytes)
      this.#parts.reads.start(majorityRead({ found, reply: () => end(false) }, 0, bucket, mark.key, later), later)
    })
  }

  /** Reads the mark's own record, which becomes the one that is sent. Does nothing if the mark moves on meanwhile. */
  #readOwn(mark: Mark, use: (record: Uint8Array | undefined, later?: Now) => void, later?: Now): void {
    const { loads, local } = this.#deps
    const { partition, key, moves, deadlineMs } = mark
    if (loads.mustWait(partition, key))
      return void loads.postpone(key, 0, deadlineMs, (now) => {
        if (mark.moves === moves && now.monotonicMs < deadlineMs) this.#readOwn(mark, use, now)
      })
    if (local.readOwned(partition, key) === replyStatus.damaged) return void this.#fail(mark)
    this.#send(mark, local.record)
    use(local.record, later)
  }

  #send(mark: Mark, record: Uint8Array | undefined): void {
    this.#parts.marks.setRecord(mark, record)
    mark.sentHigh = mark.high
    mark.sentLow = mark.low
    mark.changedMs = 0
  }

  #request(mark: Mark): void {
    const { publisher, requests } = this.#parts
    const { partition, key, sentHigh: high, sentLow: low, bytes } = mark
    const leader = publisher.leaderOf(partition)
    this.#requested.push(mark, this.#nowMs)
    if (leader === this.#deps.self) publisher.add({ partition, key, high, low, bytes }, leader)
    else writeMarkedRecord(requests.to(leader), { partition, key, high, low, bytes })
  }

  #fail(mark: Mark): void {
    const error = storeErrorOf(() => {
      const group = this.#parts.marks.spill(mark)
      if (group.retryAtMs <= this.#nowMs) group.retryAtMs = this.#nowMs + retryMs
    })
    if (error !== undefined) this.#waiting.push(mark, this.#nowMs)
  }

  /** Moves a page of spilled marks into memory, from the group that has waited longest among those that can go on. */
  #sweep(journal: HistoryJournal): void {
    const { store, routes, config } = this.#deps
    const { marks } = this.#parts
    const { groups } = marks.spilled
    this.#sweepAtMs = 0
    this.#backlogged.clear()
    for (const [id, group] of groups) {
      if (!this.#backlog.hasRoomFor(group.bucket)) {
        this.#backlogged.add(group.bucket)
        continue
      }
      const probeAtMs = this.#failing.get(id)
      const isDue = Math.max(group.retryAtMs, probeAtMs ?? 0) <= this.#nowMs
      if (!isDue || !this.#isPublishable(group.partition, routes.bucketByNumber(group.bucket), journal)) continue
      if (store.prepareScan?.() === false) return
      groups.delete(id)
      groups.set(id, group)
      const limit = Math.min(markedPerTurn, config.pageRecordsMax, config.marksInMemoryMax)
      const error = storeErrorOf(() => marks.unspill(group, probeAtMs === undefined ? limit : 1))
      if (probeAtMs !== undefined) this.#failing.set(id, this.#nowMs + probeMs)
      if (error !== undefined) group.retryAtMs = this.#nowMs + retryMs
      if (error === 'CASKADE_CORRUPTION') marks.spilled.isDamaged = true
      return
    }
    this.#sweepAtMs = this.#nowMs + retryMs / 4
  }
}

/**
 * Whether the result of a read has seen the writes in `own`. It need not have seen those up to `provenMs`: every replica
 * has received them, so a majority lacks them only because they were deleted and purged.
 */
function covers(result: Uint8Array | undefined, own: Uint8Array | undefined, provenMs: number): boolean {
  if (own === undefined || (result !== undefined && sameBytes(result, own))) return true
  return unseenWrites(own, result).every(({ stampMs }) => stampMs <= provenMs)
}
