import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import {
  type ClientWrite,
  type KeyMessage,
  type Reply,
  requesterKind,
  variableBytesOf,
} from '../../wire/replication-messages.js'
import { withoutLargeValue } from '../record/read-record.js'
import { writeAnswer, writeError } from './answer.js'
import type { HintStore } from './hint-store.js'
import type { Messenger } from './messenger.js'
import { doubt } from './peers.js'
import { reachable, reached } from './quorum.js'
import { agreement } from './replica.js'
import { isOtherTopology, type ReplyStatus, replyStatus } from './reply-status.js'
import { type OpenRequest, RequestTable, retryMs } from './request-table.js'
import { bitOf, type Route } from './route.js'
import type { SharedParts } from './shared-parts.js'
import { bucketOfKey } from './stored-key.js'

/** A write that this node has minted. Bit i of each mask stands for `route.members[i]`. */
interface Minted extends OpenRequest {
  /** The member that the client has asked, and its number of the request. */
  readonly origin: MemberNumber
  readonly originId: number
  readonly write: ClientWrite
  since: number
  bucket: Bucket
  route: Route
  record: Uint8Array
  /** `again`: it was minted a second time. `answered`: it only waits for the last owners. */
  phase: 'first' | 'again' | 'answered'
  /** What owners have kept instead of `record`, because it has a later stamp. */
  later: Uint8Array | undefined
  sentAtMs: number
  /** This node's own copy counts once this ticket is durable. Infinity: it does not wait for that. */
  ownLsn: number
  acks: number
  /** Those that cannot store the record at present. */
  failed: number
  /** Those for which this node keeps a hint. */
  hinted: number
  /** For each fallback that was asked, the place of the owner for which it keeps a hint. */
  fallbacks: Map<MemberNumber, number> | undefined
}

/**
 * Mints writes on top of this owner's records, sends the records to all other owners, and answers when w owners of each
 * set have them durably. Owners that do not acknowledge a record get a hint (docs/cluster/multi-master.md).
 */
export class Minter {
  readonly table: RequestTable<Minted>
  readonly #parts: SharedParts
  readonly #messenger: Messenger
  readonly #hints: HintStore

  constructor(parts: SharedParts, messenger: Messenger, hints: HintStore) {
    this.table = new RequestTable(parts.random())
    this.#parts = parts
    this.#messenger = messenger
    this.#hints = hints
  }

  onForward(from: MemberNumber, message: KeyMessage, leftMs: number, write: ClientWrite, now: Now): void {
    const { routes, config, loads } = this.#parts
    let status = agreement(this.#parts, message, true)
    // The client's deadline has long passed. If the write were minted now, it would replace everything written since.
    if (now.wallMs > write.endsAtMs + config.clockSkewMaxMs) status = replyStatus.unavailable
    if (status === replyStatus.ok && loads.mustWait(message.partition, message.key)) {
      this.#postpone(from, message, now.monotonicMs + leftMs, write)
      return
    }
    if (status === replyStatus.ok) {
      const bucket = routes.bucketNumbered(bucketOfKey(message.key))!
      const route = routes.writeRoute(message.partition, bucket)
      status = this.start(from, message.id, bucket, route, message.key, write, now.monotonicMs + leftMs, now)
    }
    if (status !== replyStatus.ok) this.#messenger.reply(from, message, status)
  }

  /** Handles a forwarded write again when its record is in memory. */
  #postpone(from: MemberNumber, message: KeyMessage, deadlineMs: number, write: ClientWrite): void {
    this.#parts.loads.postpone(message.key, variableBytesOf(write), deadlineMs, (now) => {
      if (now.monotonicMs >= deadlineMs) this.#messenger.reply(from, message, replyStatus.unavailable)
      else this.onForward(from, message, deadlineMs - now.monotonicMs, write, now)
    })
  }

  /** After `ok`, the origin will get an answer. After any other status nothing has happened. */
  start(
    origin: MemberNumber,
    originId: number,
    bucket: Bucket,
    route: Route,
    key: Uint8Array,
    write: ClientWrite,
    deadlineMs: number,
    now: Now,
  ): ReplyStatus {
    const { local } = this.#parts
    const { partition, since } = route
    if (!this.#mayMint(route)) return replyStatus.stale
    if (!write.tombstone && this.#parts.store.refusesValues) return replyStatus.diskFull
    if (!this.#makeRoom()) return replyStatus.overloaded
    if (!this.#areEnoughAlive(route, write.w || bucket.w, write.sloppy)) return replyStatus.unavailable
    const status = local.mint(partition, key, write, bucket, now.wallMs)
    if (status !== replyStatus.ok) return status
    const request: Minted = {
      requester: requesterKind.minter,
      id: -1,
      since,
      partition,
      key,
      wakeAtMs: deadlineMs,
      deadlineMs,
      origin,
      originId,
      write,
      bucket,
      route,
      record: local.record!,
      phase: 'first',
      later: undefined,
      sentAtMs: now.monotonicMs,
      ownLsn: Number.POSITIVE_INFINITY,
      acks: 0,
      failed: 0,
      hinted: 0,
      fallbacks: undefined,
    }
    this.#replicate(request, true, now)
    return status
  }

  #mayMint({ minters, members }: Route): boolean {
    return minters.some((place) => members[place] === this.#parts.self)
  }

  /** If the table is full, the oldest write that is answered stops waiting for its last owners. */
  #makeRoom(): boolean {
    if (this.table.open.size < this.#parts.config.requestsInFlightMax) return true
    for (const request of this.table.open.values()) {
      if (request.phase !== 'answered') continue
      this.#end(request)
      return true
    }
    return false
  }

  #areEnoughAlive({ members, fallbacks, writeSets }: Route, w: number, sloppy: boolean): boolean {
    const { peers, self } = this.#parts
    let dead = 0
    for (let i = 0; i < members.length; i++)
      if (members[i] !== self && peers.doubtOf(members[i]!) === doubt.dead) dead |= 1 << i
    // Each fallback that is alive takes the place of one dead owner.
    if (sloppy && dead !== 0) for (const each of fallbacks) if (peers.doubtOf(each) !== doubt.dead) dead &= dead - 1
    return reachable(writeSets, dead, w)
  }

  /** Sends the record to all other owners, and counts acknowledgements from the beginning. */
  #replicate(request: Minted, isStoredHere: boolean, now: Now): void {
    const { local, config } = this.#parts
    this.table.add(request)
    this.table.wakeAt(request, now.monotonicMs + config.resendIntervalMs)
    request.sentAtMs = now.monotonicMs
    request.ownLsn = isStoredHere ? local.lsnOf(request.partition, request.key) : Number.POSITIVE_INFINITY
    request.acks = request.hinted = 0
    request.fallbacks = undefined
    this.#send(request, false)
    this.#countOwn(request, now)
  }

  /** Sends the record to the owners and fallbacks that have not acknowledged it. */
  #send(request: Minted, isOverdue: boolean): void {
    const { peers, self } = this.#parts
    const { members } = request.route
    request.failed = 0
    if (request.fallbacks !== undefined)
      for (const [fallback, place] of request.fallbacks)
        if (!(request.acks & (1 << place))) this.#messenger.replicate(fallback, request, request.record, members[place])
    for (let place = 0; place < members.length; place++) {
      const member = members[place]!
      if (member === self || request.acks & (1 << place)) continue
      const its = peers.doubtOf(member)
      const isSent = its !== doubt.dead && this.#messenger.replicate(member, request, request.record)
      if (!isSent || isOverdue || (its !== doubt.none && request.write.sloppy)) this.#hint(request, place)
    }
  }

  /** A sloppy write sends the hint to a fallback, where it counts. Otherwise this node keeps it, where it does not. */
  #hint(request: Minted, place: number): void {
    const { route, record, write } = request
    for (const tolerated of write.sloppy ? [doubt.none, doubt.silent] : [])
      for (const fallback of route.fallbacks) {
        if (fallback === this.#parts.self || this.#parts.peers.doubtOf(fallback) > tolerated) continue
        request.fallbacks ??= new Map()
        if (request.fallbacks.has(fallback)) continue
        request.fallbacks.set(fallback, place)
        if (this.#messenger.replicate(fallback, request, record, route.members[place])) return
      }
    this.#keepHint(request, place)
  }

  #keepHint(request: Minted, place: number): void {
    const { partition, key, record, bucket, route } = request
    if (request.hinted & (1 << place) || this.#parts.local.isRepaired(partition, record, bucket)) return
    if (this.#hints.keep(route.members[place]!, partition, key, record, bucket) === replyStatus.ok)
      request.hinted |= 1 << place
  }

  onReply(from: MemberNumber, { id, status, record }: Reply, now: Now): void {
    const request = this.table.open.get(id)
    if (request === undefined) return
    const place = request.fallbacks?.get(from) ?? request.route.members.indexOf(from)
    if (place < 0) return
    if (status === replyStatus.ok) {
      request.acks |= 1 << place
      if (record !== undefined) request.later = this.#parts.local.merge(request.later ?? record, record, request.bucket)
    } else if (isOtherTopology(status)) {
      this.table.wakeBy(request, now.monotonicMs + retryMs)
    } else {
      // `overloaded`: the record is from before the owner's fence. It acknowledges it once the hint has brought it.
      if (status !== replyStatus.overloaded && !request.write.sloppy) request.failed |= 1 << place
      this.#hint(request, place)
    }
    this.#check(request, now)
  }

  onDurable(now: Now): void {
    for (const request of this.table.open.values()) this.#countOwn(request, now)
  }

  #countOwn(request: Minted, now: Now): void {
    if (request.ownLsn > this.#parts.store.durableTicket) return
    request.ownLsn = Number.POSITIVE_INFINITY
    request.acks |= bitOf(request.route, this.#parts.self)
    this.#check(request, now)
  }

  #check(request: Minted, now: Now): void {
    const { route, acks } = request
    const w = request.write.w || request.bucket.w
    if (request.phase !== 'answered') {
      if (now.monotonicMs >= request.deadlineMs || !reachable(route.writeSets, request.failed, w)) this.#end(request)
      else if (!reached(route.writeSets, acks, w) || !reached(route.stayingSets, acks, 1)) return
      else if (request.later !== undefined && request.phase === 'first') this.#mintAgain(request, now)
      else this.#acknowledge(request, now)
    }
    if (request.phase === 'answered' && (request.acks | request.hinted) === route.everyone) this.table.remove(request)
  }

  /**
   * Under `lww`, an owner has kept a write with a later stamp, which may have been acknowledged before this one began.
   * So this one needs a still later stamp. Once is enough: w owners have now told their stamps, and if the quorums of
   * writes overlap, what none of them had is concurrent.
   */
  #mintAgain(request: Minted, now: Now): void {
    const { local } = this.#parts
    const { partition, key, bucket, route, later } = request
    const write = { ...request.write, ifVersion: -1, context: undefined }
    // A conditional deletion must not remove a value that its condition has not seen.
    const isConditionalDeletion = request.write.tombstone && request.write.ifVersion >= 0
    if (
      isConditionalDeletion ||
      !this.#mayMint(route) ||
      local.mint(partition, key, write, bucket, now.wallMs, later) !== replyStatus.ok
    ) {
      this.#end(request)
      return
    }
    request.phase = 'again'
    request.record = local.record!
    this.#replicate(request, true, now)
  }

  #acknowledge(request: Minted, now: Now): void {
    const { sink, self, merges, config } = this.#parts
    const { origin, originId: id, record } = request
    request.phase = 'answered'
    this.table.wakeAt(request, now.monotonicMs + config.resendIntervalMs)
    if (origin === self) sink.reply(id, writeAnswer(request, record, merges, now.wallMs))
    else
      this.#messenger.reply(
        origin,
        { requester: requesterKind.forwarder, id },
        replyStatus.ok,
        withoutLargeValue(record),
      )
  }

  /** Stops waiting, and keeps hints for the owners that are missing. A write without an answer is UNCERTAIN. */
  #end(request: Minted): void {
    const { sink, self } = this.#parts
    const { origin, originId: id, route } = request
    this.table.remove(request)
    for (const [place, member] of route.members.entries())
      if (member !== self && !(request.acks & (1 << place))) this.#keepHint(request, place)
    if (request.phase === 'answered') return
    if (origin === self) sink.reply(id, writeError(replyStatus.uncertain, request.partition))
    else this.#messenger.reply(origin, { requester: requesterKind.forwarder, id }, replyStatus.uncertain)
  }

  /** Continues the writes of partitions with new owners. Acknowledgements of the old ones do not count for them. */
  onTopology(now: Now): void {
    const { routes, self, local } = this.#parts
    for (const request of [...this.table.open.values()]) {
      const { partition, key, record } = request
      const bucket = routes.bucketNumbered(request.bucket.number) ?? request.bucket
      const route = routes.writeRoute(partition, bucket)
      if (route.since === request.since || request.phase === 'answered') continue
      Object.assign(request, { bucket, route, since: route.since })
      const isOwner = route.members.includes(self)
      this.#replicate(request, isOwner && local.absorbCopy(partition, key, record, bucket) === replyStatus.ok, now)
    }
  }

  onDisconnected(member: MemberNumber, now: Now): void {
    for (const request of this.table.open.values())
      if (bitOf(request.route, member) & ~request.acks) this.table.wakeAt(request, now.monotonicMs)
  }

  onTimer(now: Now): void {
    const { peers, config, self } = this.#parts
    for (const request of this.table.due(now.monotonicMs)) {
      const waitedMs = now.monotonicMs - request.sentAtMs
      if (waitedMs >= config.resendIntervalMs)
        for (const member of [...request.route.members, ...(request.fallbacks?.keys() ?? [])])
          if (member !== self) peers.of(member)?.missed(request.sentAtMs)
      if (request.phase === 'answered' || now.monotonicMs >= request.deadlineMs) this.#end(request)
      else {
        this.table.wakeAt(request, now.monotonicMs + Math.max(waitedMs, config.resendIntervalMs))
        this.#send(request, true)
      }
    }
  }
}
