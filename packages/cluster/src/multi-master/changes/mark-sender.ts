import type { HistoryJournal } from '../../port/history-journal.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { PackedReads } from '../packed/packed-reads.js'
import { sameBytes } from '../record/merge-records.js'
import { unseenSiblings } from '../record/purged-values.js'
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

/** How long a new write waits for the confirmation that the leader sends unasked. */
const unaskedMs = 1000
const queryTimeoutMs = 500
const requestTimeoutMs = 3000
/** The pause before marks are tried again, after they could not be published. */
const retryMs = 1000
/** While a leader confirms nothing, it gets one mark in this time. Retries use the disk space reserved for deletions. */
const probeMs = 10_000
/** Maximum number of marks about which other nodes are being asked. */
const askedMax = 8192
const markedPerTurn = 512

export interface MarkSenderDeps {
  readonly marks: Marks
  readonly publisher: Publisher
  readonly reads: PackedReads
  readonly queries: MarkMessages
  readonly requests: MarkMessages
}

/**
 * A replica's part of publication (docs/cluster/bucket-changes.md). It takes each mark through these stages, until a
 * confirmation clears it:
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
  readonly #waiting = new MarkList(unaskedMs)
  readonly #toQuery = new MarkList()
  readonly #querying = new MarkList(queryTimeoutMs)
  readonly #toRead = new MarkList()
  readonly #reading = new MarkList()
  readonly #requested = new MarkList(requestTimeoutMs)
  /** The partitions whose last request has timed out, each with the time of its next attempt. */
  readonly #failing = new Map<number, number>()
  #pendingReads = 0
  #readBytes = 0
  #sweepAtMs = 0
  #nowMs = 0

  constructor(deps: MultiMasterDeps, parts: MarkSenderDeps) {
    this.#deps = deps
    this.#parts = parts
  }

  get wakeAtMs(): number {
    const { marks } = this.#parts
    if (marks.hasChanged || this.#mayQuery || this.#mayRead) return 0
    const sweepAtMs = this.#maySweep ? this.#sweepAtMs : Number.POSITIVE_INFINITY
    return Math.min(this.#waiting.wakeAtMs, this.#querying.wakeAtMs, this.#requested.wakeAtMs, sweepAtMs)
  }

  get #mayQuery(): boolean {
    return this.#toQuery.size > 0 && this.#querying.size + this.#toRead.size < askedMax
  }

  get #mayRead(): boolean {
    const hasCapacity = this.#pendingReads < readsMaxOf(this.#deps) && this.#readBytes < readBytesMax
    return this.#toRead.size > 0 && hasCapacity && this.#requested.size < askedMax
  }

  get #maySweep(): boolean {
    const { spilled } = this.#parts.marks
    const backlog = this.#toQuery.size + this.#querying.size + this.#toRead.size
    return spilled.groups.size > 0 && backlog < Math.min(askedMax, this.#deps.config.marksInMemoryMax)
  }

  onTimer(now: Now, journal: HistoryJournal): void {
    const nowMs = now.monotonicMs
    this.#nowMs = nowMs
    if (this.#maySweep && nowMs >= this.#sweepAtMs) this.#sweep(journal)
    if (this.#parts.marks.hasChanged) for (const mark of this.#parts.marks.takeChanged()) this.#onChanged(mark)
    while (this.#waiting.wakeAtMs <= nowMs) this.#toQuery.push(this.#waiting.first!, nowMs)
    while (this.#querying.wakeAtMs <= nowMs) this.#toRead.push(this.#querying.first!, nowMs)
    while (this.#requested.wakeAtMs <= nowMs) {
      const mark = this.#requested.first!
      if (!this.#failing.has(mark.partition)) this.#failing.set(mark.partition, 0)
      this.#fail(mark)
    }
    for (let i = 0; i < markedPerTurn && this.#mayQuery; i++) this.#query(this.#toQuery.first!, journal)
    for (let i = 0; i < markedPerTurn && this.#mayRead; i++) this.#read(this.#toRead.first!, now, journal)
  }

  /** Repeats the requests that went to a former leader. */
  adopt(before: RoutingTable): void {
    this.#failing.clear()
    for (const mark of [...this.#requested])
      if (before.topology.rows[mark.partition]!.at(-1)!.leader !== this.#parts.publisher.leaderOf(mark.partition))
        this.#toRead.push(mark, this.#nowMs)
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
    if (this.#failing.size > 0) this.#failing.delete(mark.partition)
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
    if (!mark.isNewWrite || bucket === undefined) return void this.#toQuery.push(mark, this.#nowMs)
    // If the leader is no replica, it sees no writes. The replica that coordinates them then asks it at once.
    const { members, minters } = routes.route(mark.partition, bucket.n)
    const isFirst = members[minters[0]!] === self && this.#parts.publisher.leaderOf(mark.partition) !== self
    const list = isFirst ? this.#toRead : this.#waiting
    list.push(mark, this.#nowMs)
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
    if (bucket === undefined || others.length < conditionalQuorum(bucket))
      return void this.#toRead.push(mark, this.#nowMs)
    mark.answered = 0
    this.#querying.push(mark, this.#nowMs)
    this.#readOwn(mark, (record) => {
      if (record === undefined) this.#toRead.push(mark, this.#nowMs)
      else for (const member of others) writeMarkedRecord(this.#parts.queries.to(member), mark)
    })
  }

  #read(mark: Mark, now: Now, journal: HistoryJournal): void {
    const bucket = this.#bucketOf(mark)
    if (!this.#isPublishable(mark.partition, bucket, journal)) return void this.#fail(mark)
    if (!this.#parts.publisher.publishes(mark.key)) return void this.#toQuery.push(mark, this.#nowMs)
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
        this.#pendingReads--
        this.#readBytes -= bytes
        if (mark.moves === moves && isOnMajority) this.#request(mark)
        else if (mark.moves === moves) this.#fail(mark)
      }
      const found = (_: number, record: Uint8Array | undefined, provenMs: number): void =>
        end(covers(record, own, provenMs))
      this.#pendingReads++
      this.#readBytes += bytes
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
    for (const [id, group] of groups) {
      const probeAtMs = this.#failing.get(group.partition)
      const isDue = Math.max(group.retryAtMs, probeAtMs ?? 0) <= this.#nowMs
      if (!isDue || !this.#isPublishable(group.partition, routes.bucketByNumber(group.bucket), journal)) continue
      if (store.prepareScan?.() === false) return
      groups.delete(id)
      groups.set(id, group)
      const limit = Math.min(markedPerTurn, config.pageRecordsMax, config.marksInMemoryMax)
      const error = storeErrorOf(() => marks.unspill(group, probeAtMs === undefined ? limit : 1))
      if (probeAtMs !== undefined) this.#failing.set(group.partition, this.#nowMs + probeMs)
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
  return unseenSiblings(own, result).every(({ stampMs }) => stampMs <= provenMs)
}
