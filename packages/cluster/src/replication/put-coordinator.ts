import { covers } from '../causality/version-vector.js'
import { isStampedBy } from '../convergence/collectable.js'
import type { HintStore } from '../convergence/hint-store.js'
import { keepHint } from '../convergence/keep-hint.js'
import type { Condition } from '../port/client-request.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { ValueResult } from '../port/result.js'
import type { Bucket } from '../port/topology.js'
import type { NewWrite } from '../record/mint-record.js'
import { recordVersion, visibleSiblings } from '../record/read-record.js'
import { RecordError } from '../record/record-error.js'
import { checkRecord, decodeRecord } from '../record/record-format.js'
import { recordBytesMax } from '../wire/frame-format.js'
import { messageType } from '../wire/message-type.js'
import {
  asker,
  ForwardMessage,
  type ForwardReplyMessage,
  fixedBytesMax,
  forwardFlags,
  type ReplicateReplyMessage,
  writeForwardReply,
  writeReplicate,
} from '../wire/replication-messages.js'
import { isAlone, type MergeFunction, writtenAnswer, writtenBesideAnswer } from './answer.js'
import { rememberRequests } from './duplicate-writes.js'
import type { MintingEpoch } from './minting-epoch.js'
import type { Peer } from './peers.js'
import { PendingPut } from './pending-put.js'
import { reachable, reached } from './quorum.js'
import { epochStatus } from './replica.js'
import { type ReplyStatus, replyStatus, resultCodeOf } from './reply-status.js'
import { RequestTable } from './request-table.js'
import type { SharedParts } from './shared-parts.js'

/** A write that has been checked. */
export interface Write {
  id: number
  bucket: Bucket
  /** With the prefix of its bucket. */
  key: Uint8Array
  partition: number
  w: number
  sloppy: boolean
  tombstone: boolean
  value: Uint8Array
  expiresAt: number
  context: Uint8Array | undefined
  requestHigh: number
  requestLow: number
  condition: Condition | undefined
  deadlineMs: number
}

/** Delay before an owner with another topology is asked again. */
const topologyRetryMs = 20
const attemptsMax = 30

/**
 * Coordinates writes. Only an owner mints a write: any other node forwards it to the best owner. The owner updates and
 * stores its own record, sends the whole record to all other owners, and answers when `w` owners of each set have it
 * durably (docs/cluster/replication.md).
 */
export class PutCoordinator {
  readonly #parts: SharedParts
  readonly #epoch: MintingEpoch
  readonly #hints: HintStore
  readonly #table: RequestTable<PendingPut>
  readonly #due: PendingPut[] = []
  readonly #forward = new ForwardMessage()
  readonly #merges: ReadonlyMap<string, MergeFunction>

  constructor(parts: SharedParts, epoch: MintingEpoch, hints: HintStore, merges: ReadonlyMap<string, MergeFunction>) {
    this.#parts = parts
    this.#merges = merges
    this.#epoch = epoch
    this.#hints = hints
    const { config, random } = parts
    this.#table = new RequestTable(() => new PendingPut(), config.requestsInFlightMax, random() * 2 ** 32)
  }

  get wakeAtMs(): number {
    return this.#table.wakeAtMs
  }

  get inFlight(): number {
    return this.#table.active.length
  }

  /** Returns false, without any effect, if too many writes are open. */
  start(write: Write, now: Now): boolean {
    const request = this.#take()
    if (request === undefined) return false
    request.id = write.id
    request.origin = 0
    request.bucket = write.bucket
    request.key = write.key
    request.partition = write.partition
    request.w = write.w
    request.sloppy = write.sloppy
    request.context = write.context
    const { condition } = write
    request.ifAbsent = condition !== undefined && 'ifAbsent' in condition
    request.ifVersion = condition !== undefined && 'ifVersion' in condition ? condition.ifVersion : -1
    request.deadlineMs = write.deadlineMs
    const wanted = request.write
    wanted.value = write.value
    wanted.tombstone = write.tombstone
    wanted.expiresAt = write.expiresAt
    wanted.requestHigh = write.requestHigh
    wanted.requestLow = write.requestLow
    this.#begin(request, now)
    return true
  }

  /** Handles a write that another node has forwarded. */
  onForward(from: MemberNumber, message: ForwardMessage, now: Now): void {
    const { routes, self, config } = this.#parts
    const bucket = routes.bucketNumbered(((message.key[0] ?? 0) << 8) | (message.key[1] ?? 0))
    if (bucket === undefined || message.partition >= routes.topology.partitions) {
      this.#replyTo(from, message, replyStatus.behind)
      return
    }
    const route = routes.route(message.partition, bucket.n)
    const agreed = epochStatus(route, message.since)
    if (agreed !== replyStatus.ok) {
      this.#replyTo(from, message, agreed)
      return
    }
    if (!(route.minters & (1 << route.members.indexOf(self))) || !route.members.includes(self)) {
      this.#replyTo(from, message, replyStatus.stale)
      return
    }
    // The client's deadline has long passed. If the write were minted now, it would replace everything written since.
    if (now.wallMs > message.endsAtMs + config.clockSkewMaxMs) {
      this.#replyTo(from, message, replyStatus.unavailable)
      return
    }
    const request = this.#take()
    if (request === undefined) {
      this.#replyTo(from, message, replyStatus.overloaded)
      return
    }
    const { flags } = message
    request.origin = from
    request.originIndex = message.index
    request.originGeneration = message.generation
    request.originAttempt = message.attempt
    request.bucket = bucket
    request.key = message.key
    request.partition = message.partition
    request.w = message.w
    request.sloppy = (flags & forwardFlags.sloppy) !== 0
    request.context = flags & forwardFlags.context ? message.context : undefined
    request.ifAbsent = (flags & forwardFlags.ifAbsent) !== 0
    request.ifVersion = flags & forwardFlags.ifVersion ? message.ifVersion : -1
    request.deadlineMs = now.monotonicMs + message.budgetMs
    const wanted = request.write
    wanted.value = message.value
    wanted.tombstone = (flags & forwardFlags.delete) !== 0
    wanted.expiresAt = message.expiresAt
    wanted.requestHigh = message.requestHigh
    wanted.requestLow = message.requestLow
    this.#begin(request, now)
  }

  /** Takes an unused request from the table. If it is full, a write is ended whose client has its answer already. */
  #take(): PendingPut | undefined {
    if (this.#table.full) {
      const draining = this.#table.active.find((request) => request.phase === 'draining')
      if (draining !== undefined) this.#release(draining)
    }
    return this.#table.take()
  }

  #begin(request: PendingPut, now: Now): void {
    const { routes, self, config } = this.#parts
    request.route = routes.route(request.partition, request.bucket.n)
    request.startedAtMs = now.monotonicMs
    request.resendMs = config.resendIntervalMs
    request.attempts = 0
    request.open = 0
    request.tried = 0
    request.refusal = replyStatus.unavailable
    request.phase = 'forwarding'
    const place = request.route.members.indexOf(self)
    if (place >= 0 && request.route.minters & (1 << place)) this.#mint(request, place, now)
    else this.#forwardNext(request, now)
  }

  // --- Forwarding

  /**
   * The owner has not answered. The write is sent to it once more if it is considered alive, because it may only be
   * slow, and then to the next owner. If two owners mint the write, their records differ until they are merged.
   */
  #forwardAgain(request: PendingPut, now: Now): void {
    const { peers } = this.#parts
    const peer = peers.of(request.route.members[request.askedPlace] ?? 0)
    if (request.attempts === 1 && peer !== undefined && peers.verdict(peer) === 'alive')
      request.tried &= ~(1 << request.askedPlace)
    this.#forwardNext(request, now)
  }

  /** Forwards the write to the best owner that has not been tried. */
  #forwardNext(request: PendingPut, now: Now): void {
    if (now.monotonicMs >= request.deadlineMs) {
      this.#expire(request, now)
      return
    }
    this.#table.wakeAt(request, Math.min(request.deadlineMs, now.monotonicMs + request.resendMs))
    const place = this.#bestMinter(request)
    if (place < 0) {
      // All owners have been tried. They are tried again after a pause.
      request.tried = 0
      if (request.sloppy && request.open === 0) this.#mintOnFallback(request, now)
      return
    }
    request.tried |= 1 << place
    request.askedPlace = place
    this.#sendForward(request, this.#parts.peers.of(request.route.members[place]!)!, now)
  }

  #bestMinter(request: PendingPut): number {
    const { peers, self } = this.#parts
    const { members, minters } = request.route
    let best = -1
    let bestRank = Number.POSITIVE_INFINITY
    for (let i = 0; i < members.length; i++) {
      if (request.tried & (1 << i) || !(minters & (1 << i)) || members[i] === self) continue
      const peer = peers.of(members[i]!)
      if (peer === undefined || (request.sloppy && peers.verdict(peer) === 'dead')) continue
      const rank = peers.rank(peer)
      if (rank < bestRank) {
        best = i
        bestRank = rank
      }
    }
    return best
  }

  #sendForward(request: PendingPut, peer: Peer, now: Now): void {
    const { write } = request
    if (!((write.requestHigh | write.requestLow) !== 0)) {
      // If two owners mint the write, the request id shows that it is the same one.
      write.requestHigh = Math.floor(this.#parts.random() * 2 ** 32)
      write.requestLow = Math.floor(this.#parts.random() * 2 ** 32) | 1
    }
    const size = fixedBytesMax + request.key.length + (request.context?.length ?? 0) + write.value.length
    const writer = this.#parts.outbox.begin(peer.queue, messageType.forward, size, false)
    if (writer === undefined) return
    const message = this.#forward
    message.index = request.index
    message.generation = request.generation
    message.attempt = request.attempts
    // All further attempts share the last bit, which is never cleared.
    request.open |= 1 << Math.min(request.attempts, attemptsMax)
    if (request.attempts < attemptsMax) request.attempts++
    message.since = request.route.since
    message.partition = request.partition
    message.flags =
      (write.tombstone ? forwardFlags.delete : 0) |
      (request.context === undefined ? 0 : forwardFlags.context) |
      (request.ifAbsent ? forwardFlags.ifAbsent : 0) |
      (request.ifVersion >= 0 ? forwardFlags.ifVersion : 0) |
      (request.sloppy ? forwardFlags.sloppy : 0)
    message.w = request.w
    message.budgetMs = Math.max(0, Math.floor(request.deadlineMs - now.monotonicMs))
    message.endsAtMs = Math.floor(now.wallMs) + message.budgetMs
    message.requestHigh = write.requestHigh
    message.requestLow = write.requestLow
    message.expiresAt = write.expiresAt
    message.ifVersion = Math.max(0, request.ifVersion)
    message.key = request.key
    message.context = request.context ?? noContext
    message.value = write.value
    message.write(writer)
    this.#parts.outbox.end()
  }

  onForwardReply(from: MemberNumber, message: ForwardReplyMessage, now: Now): void {
    const request = this.#table.find(message.index, message.generation)
    if (request === undefined || request.phase !== 'forwarding') return
    if (now.monotonicMs >= request.deadlineMs) {
      this.#expire(request, now)
      return
    }
    const { status } = message
    if (status === replyStatus.ok) {
      const { version, timestampMs, context, record } = message
      if (record.length > 0) checkRecord(record)
      const answer: ValueResult =
        record.length > 0
          ? writtenBesideAnswer(record, request.bucket, this.#merges, now.wallMs)
          : { status: 'ok', values: [], version, context, timestampMs }
      this.#release(request)
      this.#parts.sink.reply(request.id, answer)
      return
    }
    // The write may have happened. Another owner may still acknowledge the same request.
    if (status === replyStatus.uncertain) return
    if (message.attempt < attemptsMax) request.open &= ~(1 << message.attempt)
    request.refusal = status as ReplyStatus
    if ((status === replyStatus.condition || status === replyStatus.badRequest) && request.open === 0) {
      this.#fail(request, status)
      return
    }
    if (status === replyStatus.stale || status === replyStatus.behind) {
      request.tried &= ~(1 << request.route.members.indexOf(from))
      this.#table.wakeAt(request, Math.min(request.deadlineMs, now.monotonicMs + topologyRetryMs))
    } else this.#forwardNext(request, now)
  }

  // --- Minting

  #mint(request: PendingPut, place: number, now: Now): void {
    if (!request.sloppy && !this.#enoughAlive(request)) {
      this.#refused(request, place, replyStatus.unavailable, now)
      return
    }
    const { local } = this.#parts
    let status = local.mayMint()
    if (status === replyStatus.ok) status = local.read(request.partition, request.key)
    if (status !== replyStatus.ok && status !== replyStatus.absent) {
      this.#refused(request, place, status, now)
      return
    }
    const before = local.record
    const record = this.#recordOf(request, before, now)
    if (record === undefined) return
    let ticket: number
    if (record === before) ticket = local.ticketOf(request.partition, request.key)
    else {
      const stored = local.put(request.partition, request.key, before, record)
      if (stored !== replyStatus.ok) {
        this.#refused(request, place, stored, now)
        return
      }
      ticket = local.lastTicket
    }
    rememberRequests(record, local.requests)
    this.#replicate(request, record, place, ticket, now)
  }

  /** No owner is alive. This node, if it is a fallback, mints on top of the hint that it keeps for the first owner. */
  #mintOnFallback(request: PendingPut, now: Now): void {
    const { self, local, store } = this.#parts
    const { members, fallbacks, minters } = request.route
    const place = members.findIndex((_, i) => minters & (1 << i))
    if (place < 0 || !fallbacks.includes(self)) return
    if (local.mayMint() !== replyStatus.ok) return
    const before = this.#hints.get(members[place]!, request.partition, request.key)
    const record = this.#recordOf(request, before, now)
    if (record === undefined) return
    const status = keepHint(
      this.#hints,
      local,
      members[place]!,
      request.partition,
      request.key,
      record,
      request.bucket,
      now.wallMs,
    )
    if (status !== replyStatus.ok) {
      this.#fail(request, status)
      return
    }
    rememberRequests(record, local.requests)
    request.nextFallback = 0
    this.#replicate(request, record, place, store.ticket, now)
    if (request.active) request.hinted |= 1 << place
  }

  /**
   * Returns the record to replicate. That is `before` itself if it already contains the write. Returns `undefined` if
   * the request has ended with an error.
   */
  #recordOf(request: PendingPut, before: Uint8Array | undefined, now: Now): Uint8Array | undefined {
    const { write } = request
    const { local } = this.#parts
    const named = (write.requestHigh | write.requestLow) !== 0
    if (named && before !== undefined && this.#isIn(before, write)) return before
    let record: Uint8Array
    try {
      record = local.minted(before, request.context, write, request.bucket, now.wallMs)
    } catch (error) {
      if (!(error instanceof RecordError)) throw error
      this.#fail(request, replyStatus.badRequest)
      return undefined
    }
    if (record === before) return record
    if (!this.#holds(request, before, now)) {
      this.#fail(request, replyStatus.condition)
      return undefined
    }
    if (record.length <= recordBytesMax) return record
    this.#fail(request, replyStatus.badRequest)
    return undefined
  }

  /**
   * Whether the record has seen this request. It is not enough that this node remembers the request, because it may not
   * have been able to store it.
   */
  #isIn(record: Uint8Array, { requestHigh, requestLow }: NewWrite): boolean {
    const { requests } = this.#parts.local
    const place = requests.find(requestHigh, requestLow)
    return place >= 0 && covers(decodeRecord(record).history, requests.actorAt(place), requests.counterAt(place))
  }

  #holds({ ifAbsent, ifVersion }: PendingPut, before: Uint8Array | undefined, now: Now): boolean {
    if (!ifAbsent && ifVersion < 0) return true
    if (ifAbsent) return before === undefined || visibleSiblings(before, now.wallMs).length === 0
    return (before === undefined ? 0 : recordVersion(before)) === ifVersion
  }

  #enoughAlive({ route, w }: PendingPut): boolean {
    const { peers, self } = this.#parts
    let dead = 0
    for (let i = 0; i < route.members.length; i++) {
      if (route.members[i] === self) continue
      const peer = peers.of(route.members[i]!)
      if (peer === undefined || peers.verdict(peer) === 'dead') dead |= 1 << i
    }
    return dead === 0 || reachable(route.writeSets, dead, w)
  }

  /** The write was not minted here. Another owner may be able to do it. */
  #refused(request: PendingPut, place: number, status: ReplyStatus, now: Now): void {
    if (request.origin !== 0 || status === replyStatus.unavailable) {
      this.#fail(request, status)
      return
    }
    request.refusal = status
    request.tried |= 1 << place
    this.#forwardNext(request, now)
  }

  // --- Replicating

  #replicate(request: PendingPut, record: Uint8Array, place: number, ticket: number, now: Now): void {
    request.phase = 'replicating'
    request.record = record
    request.hinted = 0
    request.nextFallback = 0
    this.#countFrom(request, place, ticket, now)
  }

  /** Sends the record to all owners of the present route, and starts to count their acknowledgements. */
  #countFrom(request: PendingPut, place: number, ticket: number, now: Now): void {
    request.acks = 0
    request.failed = 0
    request.sent = 0
    request.ownPlace = place
    request.localTicket = place >= 0 ? ticket : 0
    const { members } = request.route
    this.#table.wakeAt(request, Math.min(request.deadlineMs, now.monotonicMs + request.resendMs))
    for (let i = 0; i < members.length; i++) if (i !== place) this.#send(request, i, now, false)
    if (place >= 0 && ticket <= this.#parts.store.durableTicket) this.#ownIsDurable(request, now)
    else this.#check(request, now)
  }

  #ownIsDurable(request: PendingPut, now: Now): void {
    request.localTicket = 0
    request.acks |= 1 << request.ownPlace
    this.#check(request, now)
  }

  /**
   * Sends the record to an owner. If the owner is dead, overloaded or its queue is full, a hint is kept instead. With
   * `again` the record is sent even to dead and overloaded owners.
   */
  #send(request: PendingPut, place: number, now: Now, again: boolean): void {
    const { peers } = this.#parts
    const peer = peers.of(request.route.members[place]!)
    if (peer === undefined) return
    if (!again && (peer.isOverloaded || peers.verdict(peer) === 'dead')) {
      this.#hintFor(request, place, now)
      return
    }
    if (!this.#sendRecord(request, peer, 0)) {
      this.#hintFor(request, place, now)
      return
    }
    if (!(request.sent & (1 << place))) peer.unanswered++
    request.sent |= 1 << place
  }

  /**
   * While the minting epoch is not durable, the record must wait for the next sync: after a crash the same dots could
   * be minted again.
   */
  #sendRecord(request: PendingPut, peer: Peer, hintFor: MemberNumber): boolean {
    const { outbox, store } = this.#parts
    const { index, generation, route, partition, key, record } = request
    const size = fixedBytesMax + key.length + record.length
    const afterSync = this.#epoch.ticket > store.durableTicket
    const writer = outbox.begin(peer.queue, messageType.replicate, size, afterSync)
    if (writer === undefined) return false
    writeReplicate(writer, asker.put, index, generation, route.since, partition, hintFor, false, key, record)
    outbox.end()
    return true
  }

  /**
   * Keeps a hint for an owner. A sloppy write sends it to the next fallback that is alive, where it counts as an
   * acknowledgement. Otherwise this node keeps it, where it does not count.
   */
  #hintFor(request: PendingPut, place: number, now: Now): void {
    const { peers, self } = this.#parts
    const { fallbacks, members } = request.route
    while (request.sloppy && request.nextFallback < fallbacks.length) {
      const fallback = fallbacks[request.nextFallback++]!
      const peer = fallback === self ? undefined : peers.of(fallback)
      if (peer === undefined || peers.verdict(peer) === 'dead') continue
      if (this.#sendRecord(request, peer, members[place]!)) return
    }
    this.#keepOwnHint(request, place, now)
  }

  #keepOwnHint(request: PendingPut, place: number, now: Now): void {
    if (request.hinted & (1 << place)) return
    const { partition, key, record, bucket, route } = request
    const { stamps } = this.#parts.local
    // All owners have already had this record.
    if (stamps !== undefined && isStampedBy(record, stamps.repairedMsFor(partition, bucket))) return
    const target = route.members[place]!
    const status = keepHint(this.#hints, this.#parts.local, target, partition, key, record, bucket, now.wallMs)
    if (status !== replyStatus.ok) return
    request.hinted |= 1 << place
  }

  onReplicateReply(from: MemberNumber, message: ReplicateReplyMessage, now: Now): void {
    const request = this.#table.find(message.index, message.generation)
    if (request === undefined || request.phase === 'forwarding') return
    const { hintFor, status } = message
    const place = request.route.members.indexOf(hintFor === 0 ? from : hintFor)
    if (place < 0) return
    if (request.phase === 'replicating' && now.monotonicMs >= request.deadlineMs) {
      this.#expire(request, now)
      return
    }
    const bit = 1 << place
    if (hintFor === 0) this.#noteAnswer(request, place, from, now)
    if (status === replyStatus.ok) {
      if (hintFor !== 0) request.hinted |= bit
      if (hintFor === 0 || request.sloppy) request.acks |= bit
      this.#check(request, now)
      return
    }
    if (status === replyStatus.stale || status === replyStatus.behind) {
      this.#table.wakeAt(request, Math.min(request.wakeAtMs, request.deadlineMs, now.monotonicMs + topologyRetryMs))
      return
    }
    // `overloaded` may mean that the write came after the fence of a repair round. The hint or that round brings it to
    // the owner.
    if (hintFor === 0 && status !== replyStatus.overloaded) request.failed |= bit
    this.#hintFor(request, place, now)
    this.#check(request, now)
  }

  #noteAnswer(request: PendingPut, place: number, from: MemberNumber, now: Now): void {
    const bit = 1 << place
    if (!(request.sent & bit)) return
    request.sent &= ~bit
    const peer = this.#parts.peers.of(from)
    if (peer === undefined) return
    if (peer.unanswered > 0) peer.unanswered--
    peer.answered(now.monotonicMs - request.startedAtMs)
  }

  #check(request: PendingPut, now: Now): void {
    const { route, acks, w } = request
    if (request.phase === 'replicating') {
      if (reached(route.writeSets, acks, w)) {
        this.#acknowledge(request, now)
        request.phase = 'draining'
        this.#table.wakeAt(request, now.monotonicMs + this.#parts.config.resendIntervalMs)
      } else if (!request.sloppy && !reachable(route.writeSets, request.failed, w)) {
        this.#expire(request, now)
        return
      }
    }
    if (request.phase === 'draining' && (acks | request.hinted) === route.everyone) this.#release(request)
  }

  // --- Time

  onDurable(now: Now): void {
    const { durableTicket } = this.#parts.store
    const { active } = this.#table
    for (let i = active.length - 1; i >= 0; i--) {
      const request = active[i]!
      if (request.phase !== 'forwarding' && request.localTicket !== 0 && request.localTicket <= durableTicket)
        this.#ownIsDurable(request, now)
    }
  }

  /**
   * Continues the writes of partitions with new owners. Acknowledgements of the old owners do not count for the new
   * ones.
   */
  onTopology(now: Now): void {
    const { routes, self, local } = this.#parts
    for (const request of [...this.#table.active]) {
      const route = routes.route(request.partition, request.bucket.n)
      if (!request.active || route.since === request.route.since) continue
      request.route = route
      request.tried = 0
      request.hinted = 0
      request.nextFallback = 0
      if (request.phase === 'draining') this.#release(request)
      else if (request.phase === 'forwarding') this.#table.wakeAt(request, now.monotonicMs)
      else {
        const place = route.members.indexOf(self)
        const { partition, key, record, bucket } = request
        const isKept =
          place >= 0 &&
          (local.isObsolete(partition, key, record, bucket) ||
            local.absorb(partition, key, record, bucket, false) === replyStatus.ok)
        this.#countFrom(request, isKept ? place : -1, local.ticketOf(partition, key), now)
      }
    }
  }

  onTimer(now: Now): void {
    this.#table.due(now.monotonicMs, this.#due)
    for (const request of this.#due) {
      if (!request.active) continue
      if (request.phase === 'draining') {
        this.#leaveHints(request, now)
        this.#release(request)
      } else if (now.monotonicMs >= request.deadlineMs) this.#expire(request, now)
      else this.#again(request, now)
    }
  }

  #again(request: PendingPut, now: Now): void {
    request.resendMs = Math.min(request.resendMs * 2, 2000)
    if (request.phase === 'forwarding') {
      const place = request.route.members.indexOf(this.#parts.self)
      // This node may have become an owner. It mints the write if no other node may have done so.
      if (request.open === 0 && place >= 0 && request.route.minters & (1 << place) && !(request.tried & (1 << place))) {
        this.#mint(request, place, now)
        return
      }
      this.#forwardAgain(request, now)
      return
    }
    this.#table.wakeAt(request, Math.min(request.deadlineMs, now.monotonicMs + request.resendMs))
    request.failed = 0
    const { members } = request.route
    for (let i = 0; i < members.length; i++) {
      if (request.acks & (1 << i) || i === request.ownPlace) continue
      this.#parts.peers.of(members[i]!)?.silent(now.monotonicMs - request.startedAtMs)
      this.#send(request, i, now, true)
      if (!(request.hinted & (1 << i))) this.#hintFor(request, i, now)
    }
    this.#check(request, now)
  }

  #leaveHints(request: PendingPut, now: Now): void {
    const missing = request.route.everyone & ~(request.acks | request.hinted)
    for (let i = 0; i < request.route.members.length; i++)
      if (missing & (1 << i) && i !== request.ownPlace) this.#keepOwnHint(request, i, now)
  }

  // --- Ends

  #acknowledge(request: PendingPut, now: Now): void {
    const { id, origin, record, bucket } = request
    const alone = isAlone(record, request.write)
    if (origin === 0)
      this.#parts.sink.reply(
        id,
        alone ? writtenAnswer(record) : writtenBesideAnswer(record, bucket, this.#merges, now.wallMs),
      )
    else if (alone) {
      const { version, timestampMs, context } = writtenAnswer(record)
      this.#answerOrigin(request, replyStatus.ok, version, timestampMs, context)
    } else this.#answerOrigin(request, replyStatus.ok, 0, 0, noContext, record)
  }

  /**
   * The deadline has passed, or too few owners are left. If any owner may have minted the write, the result is
   * UNCERTAIN.
   */
  #expire(request: PendingPut, now: Now): void {
    if (request.phase !== 'forwarding') this.#leaveHints(request, now)
    const uncertain = request.phase !== 'forwarding' || request.open !== 0
    this.#fail(request, uncertain ? replyStatus.uncertain : request.refusal)
  }

  #fail(request: PendingPut, status: ReplyStatus): void {
    const { id, origin, w, partition } = request
    if (origin === 0) {
      const code = resultCodeOf(status)
      const { n } = request.route
      this.#parts.sink.reply(id, { status: 'error', code, message: messageOf(status, w, n, partition) })
    } else this.#answerOrigin(request, status, 0, 0, noContext)
    this.#release(request)
  }

  #release(request: PendingPut): void {
    for (let i = 0; request.sent !== 0; i++, request.sent >>>= 1)
      if (request.sent & 1) {
        const peer = this.#parts.peers.of(request.route.members[i]!)
        // It has not answered at all. `Peers.fade` reduces its score again.
        if (peer !== undefined) peer.silent(this.#parts.config.resendIntervalMs)
      }
    request.clear()
    this.#table.release(request)
  }

  #answerOrigin(
    request: PendingPut,
    status: ReplyStatus,
    version: number,
    timestampMs: number,
    context: Uint8Array,
    record: Uint8Array = noRecord,
  ): void {
    const { originIndex, originGeneration, originAttempt } = request
    const peer = this.#parts.peers.of(request.origin)
    if (peer === undefined) return
    const size = fixedBytesMax + context.length + record.length
    const writer = this.#parts.outbox.begin(peer.queue, messageType.forwardReply, size, false)
    if (writer === undefined) return
    writeForwardReply(
      writer,
      originIndex,
      originGeneration,
      originAttempt,
      status,
      version,
      timestampMs,
      context,
      record,
    )
    this.#parts.outbox.end()
  }

  #replyTo(from: MemberNumber, { index, generation, attempt }: ForwardMessage, status: ReplyStatus): void {
    const peer = this.#parts.peers.of(from)
    if (peer === undefined) return
    const writer = this.#parts.outbox.begin(peer.queue, messageType.forwardReply, fixedBytesMax, false)
    if (writer === undefined) return
    writeForwardReply(writer, index, generation, attempt, status)
    this.#parts.outbox.end()
  }
}

const noContext = new Uint8Array(0)
const noRecord = noContext

function messageOf(status: ReplyStatus, w: number, n: number, partition: number): string {
  const needed = `too few owners of partition ${partition} (${w} of ${n} needed)`
  switch (status) {
    case replyStatus.uncertain:
      return `${needed} acknowledged the write in time; it may have happened: retry with the same request id, or read`
    case replyStatus.condition:
      return 'the condition does not hold; nothing was written'
    case replyStatus.badRequest:
      return `the context is of another key, or the record exceeds ${recordBytesMax} bytes; nothing was written`
    case replyStatus.diskFull:
      return `no owner of partition ${partition} has disk space; nothing was written: free some`
    case replyStatus.readOnly:
      return `the owners of partition ${partition} are read-only after a failed sync; nothing was written: restart them`
    case replyStatus.overloaded:
      return 'too many requests in flight; nothing was written: retry later'
    default:
      return `${needed} can be reached; nothing was written: retry, or lower the level`
  }
}
