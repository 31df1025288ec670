import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { KeyResult } from '../../port/result.js'
import type { Bucket } from '../../port/topology.js'
import { type Reply, requesterKind } from '../../wire/replication-messages.js'
import { type Context, coversSession } from '../record/context-format.js'
import { sameBytes } from '../record/merge-records.js'
import { errorAnswer, readAnswer } from './answer.js'
import type { Messenger } from './messenger.js'
import { answersNeeded, met, reached } from './quorum.js'
import { isOtherTopology, replyStatus } from './reply-status.js'
import { type OpenRequest, RequestTable, retryMs } from './request-table.js'
import { bitOf, type Route } from './route.js'
import type { SharedParts } from './shared-parts.js'
import { partitionOf } from './stored-key.js'

/** A client's read of one key that has been checked. */
export interface Read {
  /** Gets the result, with `id`. */
  readonly client: { reply(id: number, result: KeyResult): void }
  readonly id: number
  readonly bucket: Bucket
  readonly key: Uint8Array
  /** 0: the r of the bucket. */
  readonly r: number
  /** For the level `session`: the contexts that the answer must cover. */
  readonly session: readonly Context[] | undefined
  readonly deadlineMs: number
}

/** Bit i of each mask stands for `route.members[i]`. */
interface OpenRead extends OpenRequest {
  readonly read: Read
  readonly route: Route
  readonly bucket: Bucket
  readonly r: number
  readonly beganAtMs: number
  readonly avoided: number
  asked: number
  /** Those that were asked at the beginning. Only their answers are timed. */
  askedFirst: number
  answered: number
  /** Those that were asked and cannot answer at present. */
  failed: number
  /** Those whose full disk has refused the write-back. */
  full: number
  /** The merge of all answers, and those that have it durably. */
  merged: Uint8Array | undefined
  holders: number
  /** The latest time up to which an owner knows the partition to be repaired. */
  repairedMs: number
  isWritingBack: boolean
  /** This node's record, which counts once the ticket is durable. Infinity: it does not wait for that. */
  own: Uint8Array | undefined
  ownLsn: number
}

/**
 * Coordinates reads. It asks r owners, and others if some are slow or fail, and merges their records. It answers when
 * so many owners have the result that every later read of r owners finds it. Usually they have it already; otherwise it
 * is written back first (docs/cluster/multi-master.md).
 */
export class GetCoordinator {
  /** Reads that wrote a record back. */
  repairs = 0
  /** How often further owners were asked because some were slow. */
  hedges = 0
  readonly table: RequestTable<OpenRead>
  readonly #parts: SharedParts
  readonly #messenger: Messenger
  /** Smoothed time of all answers. */
  #usualMs = 0

  constructor(parts: SharedParts, messenger: Messenger) {
    this.table = new RequestTable(parts.random())
    this.#parts = parts
    this.#messenger = messenger
  }

  /** `avoided`: owners that are asked only if the others are too few. */
  start(read: Read, now: Now, avoided = 0): void {
    const { routes } = this.#parts
    const { key, deadlineMs } = read
    const bucket = routes.bucketNumbered(read.bucket.number) ?? read.bucket
    const route = routes.route(partitionOf(key, routes.topology.partitions), bucket.n)
    const request: OpenRead = {
      requester: requesterKind.reads,
      id: -1,
      since: route.since,
      partition: route.partition,
      key,
      wakeAtMs: deadlineMs,
      deadlineMs,
      read,
      route,
      bucket,
      r: Math.min(read.r || bucket.r, bucket.n),
      beganAtMs: now.monotonicMs,
      avoided,
      asked: avoided,
      askedFirst: 0,
      answered: 0,
      failed: avoided,
      full: 0,
      merged: undefined,
      holders: 0,
      repairedMs: 0,
      isWritingBack: false,
      own: undefined,
      ownLsn: Number.POSITIVE_INFINITY,
    }
    this.table.add(request)
    this.#askEnough(request)
    request.askedFirst = request.asked & ~avoided
    this.#wait(request, now)
    this.#check(request, now)
  }

  /** If there are owners left to ask, it waits only a little longer than answers usually take. */
  #wait(request: OpenRead, now: Now): void {
    const { hedgeDelayMinMs, hedgeDelayMaxMs, resendIntervalMs } = this.#parts.config
    const hedgeMs = Math.min(hedgeDelayMaxMs, Math.max(hedgeDelayMinMs, 3 * this.#usualMs))
    this.table.wakeAt(request, now.monotonicMs + (unasked(request) === 0 ? resendIntervalMs : hedgeMs))
  }

  #askEnough(request: OpenRead): void {
    while (!isEnough(request, request.asked & ~request.failed) && unasked(request) !== 0) this.#askBest(request)
  }

  /** This node comes first, then others by their speed, and dead ones last, because a verdict may be wrong. */
  #askBest(request: OpenRead): void {
    const { peers, self } = this.#parts
    const { members } = request.route
    let best = unasked(request) & bitOf(request.route, self)
    const candidates = best === 0 ? unasked(request) : 0
    let bestRank = Number.POSITIVE_INFINITY
    for (let i = 0; i < members.length; i++) {
      if (!(candidates & (1 << i))) continue
      const rank = peers.doubtOf(members[i]!) * 1e6 + (peers.of(members[i]!)?.scoreMs ?? 0)
      if (rank >= bestRank) continue
      best = 1 << i
      bestRank = rank
    }
    this.#ask(request, best)
  }

  /** Asks these owners for their records, or during the write-back, to store the merged one. */
  #ask(request: OpenRead, owners: number): void {
    const { members } = request.route
    request.asked |= owners
    for (let i = 0; i < members.length; i++) {
      const bit = 1 << i
      if (!(owners & bit)) continue
      if (members[i] === this.#parts.self) this.#askSelf(request, bit)
      else if (request.isWritingBack) this.#messenger.replicate(members[i]!, request, request.merged!)
      else if (!this.#messenger.get(members[i]!, request)) request.failed |= bit
    }
  }

  #askSelf(request: OpenRead, bit: number): void {
    const { local, loads } = this.#parts
    const { partition, key, bucket } = request
    if (request.ownLsn !== Number.POSITIVE_INFINITY) return
    if (loads.mustWait(partition, key)) {
      this.#askSelfLater(request, bit)
      return
    }
    const status = request.isWritingBack
      ? local.absorbCopy(partition, key, request.merged!, bucket)
      : local.readCopy(partition, key)
    if (status !== replyStatus.ok && status !== replyStatus.absent) {
      this.#note(request, bit, status, undefined)
      return
    }
    request.repairedMs = Math.max(request.repairedMs, local.stamps.repairedMsFor(partition, bucket))
    request.own = request.isWritingBack ? undefined : local.record
    request.ownLsn = local.lsnOf(partition, key)
    this.#countOwn(request)
  }

  /** Meanwhile a slow disk counts as a slow owner, so the read hedges with another one. */
  #askSelfLater(request: OpenRead, bit: number): void {
    this.#parts.loads.postpone(request.key, 0, request.deadlineMs, (now) => {
      if (this.table.open.get(request.id) !== request || now.monotonicMs >= request.deadlineMs) return
      this.#askSelf(request, bit)
      if (!request.isWritingBack) this.#askEnough(request)
      this.#check(request, now)
    })
  }

  /** Returns false as long as a crash could undo this node's record. */
  #countOwn(request: OpenRead): boolean {
    if (request.ownLsn > this.#parts.store.durableTicket) return false
    request.ownLsn = Number.POSITIVE_INFINITY
    this.#note(request, bitOf(request.route, this.#parts.self), replyStatus.ok, request.own)
    return true
  }

  #note(request: OpenRead, bit: number, status: number, record: Uint8Array | undefined): void {
    if (request.isWritingBack) {
      if (status === replyStatus.ok) request.holders |= bit
      else if (status === replyStatus.diskFull) request.full |= bit
    } else if (status === replyStatus.ok) {
      request.answered |= bit
      if (record !== undefined) this.#merge(request, bit, record)
    } else {
      request.failed |= bit
    }
  }

  #merge(request: OpenRead, bit: number, record: Uint8Array): void {
    const before = request.merged
    const isEqual = before !== undefined && sameBytes(before, record)
    if (!isEqual) request.merged = before ? this.#parts.local.merge(before, record, request.bucket) : record
    if (request.merged !== before) request.holders = 0
    if (isEqual || request.merged === record) request.holders |= bit
  }

  onReply(from: MemberNumber, { id, status, record, repairedMs }: Reply, now: Now): void {
    const request = this.table.open.get(id)
    if (request === undefined) return
    const bit = bitOf(request.route, from)
    if (request.askedFirst & bit) {
      request.askedFirst &= ~bit
      this.#usualMs += (now.monotonicMs - request.beganAtMs - this.#usualMs) / 16
      this.#parts.peers.of(from)?.took(now.monotonicMs - request.beganAtMs)
    }
    if (isOtherTopology(status)) this.table.wakeBy(request, now.monotonicMs + retryMs)
    request.repairedMs = Math.max(request.repairedMs, repairedMs)
    this.#note(request, bit, status, record)
    if (status !== replyStatus.ok && !request.isWritingBack) this.#askEnough(request)
    this.#check(request, now)
  }

  #check(request: OpenRead, now: Now): void {
    const { route, r, read } = request
    if (now.monotonicMs >= request.deadlineMs) {
      this.#fail(request)
      return
    }
    if (!request.isWritingBack) {
      if (!isEnough(request, request.answered)) return
      if (read.session !== undefined && !coversSession(request.merged, read.session, request.repairedMs)) {
        this.#askBest(request)
        this.table.wakeBy(request, now.monotonicMs + retryMs)
        return
      }
      if (request.merged !== undefined) this.#writeBack(request, now)
    }
    if (!isEnough(request, request.answered | request.holders)) return
    // A read of one owner does not wait for its write-back.
    if (request.merged === undefined || r === 1 || met(route.writeSets, request.holders, r))
      this.#finish(request, readAnswer(request, request.merged, this.#parts.merges, now.wallMs))
    else if (request.full !== 0) this.#readAroundHolders(request, now)
  }

  /**
   * If full disks make the write-back impossible, the owners that lack the record are a read quorum. The read starts again with
   * them, once. Otherwise the key could be neither read nor deleted.
   */
  #readAroundHolders(request: OpenRead, now: Now): void {
    const { route, holders, full, r } = request
    if (request.avoided !== 0 || holders === 0 || met(route.writeSets, ~full, r)) return
    this.table.remove(request)
    this.start(request.read, now, holders)
  }

  /** Sends the merged record to those that have answered with another one, and to all if these are too few. */
  #writeBack(request: OpenRead, now: Now): void {
    const { route, r, answered, holders } = request
    const owners = r === 1 || met(route.writeSets, answered, r) ? answered : route.everyone
    if (owners === holders) return
    this.repairs++
    this.table.add(request)
    request.isWritingBack = true
    request.asked = holders
    request.askedFirst = 0
    request.ownLsn = Number.POSITIVE_INFINITY
    this.#ask(request, owners & ~holders)
    this.#wait(request, now)
  }

  onDurable(now: Now): void {
    for (const request of this.table.open.values()) if (this.#countOwn(request)) this.#check(request, now)
  }

  /** Starts the reads of partitions with new owners again. */
  onTopology(now: Now): void {
    for (const request of [...this.table.open.values()]) {
      if (this.#parts.routes.route(request.partition, request.bucket.n).since === request.since) continue
      this.table.remove(request)
      this.start(request.read, now)
    }
  }

  onDisconnected(member: MemberNumber, now: Now): void {
    for (const request of this.table.open.values())
      if (bitOf(request.route, member) & request.asked) this.table.wakeAt(request, now.monotonicMs)
  }

  onTimer(now: Now): void {
    for (const request of this.table.due(now.monotonicMs)) {
      if (now.monotonicMs < request.deadlineMs) this.#hedge(request, now)
      this.#check(request, now)
    }
  }

  /** Some owners are slow. Asks one more, or if there is none, again all that are missing. */
  #hedge(request: OpenRead, now: Now): void {
    const { route, read } = request
    this.hedges++
    for (const [i, member] of route.members.entries())
      if (request.askedFirst & (1 << i)) this.#parts.peers.of(member)?.took(4 * (now.monotonicMs - request.beganAtMs))
    if (request.isWritingBack) this.#ask(request, route.everyone & ~request.holders)
    else if (unasked(request) !== 0) this.#askBest(request)
    // Owners that lacked what the session has seen may have it by now.
    else this.#ask(request, request.asked & ~(read.session === undefined ? request.answered : 0))
    this.#wait(request, now)
  }

  #fail(request: OpenRead): void {
    const message = `too few owners of partition ${request.partition} answered: retry, or lower the level or r`
    this.#finish(request, errorAnswer('CASKADE_UNAVAILABLE', message))
  }

  #finish(request: OpenRead, result: KeyResult): void {
    this.table.remove(request)
    request.read.client.reply(request.read.id, result)
  }
}

const unasked = ({ route, asked }: OpenRead): number => route.readSets[0]! & ~asked

const isEnough = ({ route, r }: OpenRead, answers: number): boolean =>
  reached(route.readSets, answers, answersNeeded(route.n, r))
