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
import type { HintStore } from './hint-store.js'
import { resultOfWrite, writeError } from './key-result.js'
import type { Messenger } from './messenger.js'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { suspicion } from './peers.js'
import { canReachQuorum, isQuorum } from './quorum.js'
import { checkTopology } from './replica.js'
import { isTopologyMismatch, type ReplyStatus, replyStatus } from './reply-status.js'
import { type PendingRequest, RequestTable, retryMs } from './request-table.js'
import { bitOf, type Route } from './route.js'
import { bucketOfKey } from './stored-key.js'

/** A write that this node has minted. Bit i of each mask stands for `route.members[i]`. */
interface MintedWrite extends PendingRequest {
  /** The member that the client has asked, and its number of the request. */
  readonly origin: MemberNumber
  readonly originId: number
  readonly write: ClientWrite
  replicaEpoch: number
  bucket: Bucket
  route: Route
  record: Uint8Array
  /** `again`: it was minted a second time. `answered`: it only waits for the last owners. */
  phase: 'first' | 'again' | 'answered'
  /** What owners have kept instead of `record`, because it has a later stamp. */
  laterRecord: Uint8Array | undefined
  sentAtMs: number
  /** This node's own copy counts once this ticket is durable. Infinity: it does not wait for that. */
  localLsn: number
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
  readonly table: RequestTable<MintedWrite>
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger
  readonly #hints: HintStore

  constructor(deps: MultiMasterDeps, messenger: Messenger, hints: HintStore) {
    this.table = new RequestTable(deps.random())
    this.#deps = deps
    this.#messenger = messenger
    this.#hints = hints
  }

  onForward(from: MemberNumber, message: KeyMessage, remainingMs: number, write: ClientWrite, now: Now): void {
    const { routes, config, loads } = this.#deps
    let status = checkTopology(this.#deps, message, true)
    // The client's deadline has long passed. If the write were minted now, it would replace everything written since.
    if (now.wallMs > write.endsAtMs + config.clockSkewMaxMs) status = replyStatus.unavailable
    if (status === replyStatus.ok && loads.mustWait(message.partition, message.key)) {
      this.#postpone(from, message, now.monotonicMs + remainingMs, write)
      return
    }
    if (status === replyStatus.ok) {
      const bucket = routes.bucketByNumber(bucketOfKey(message.key))!
      const route = routes.writeRoute(message.partition, bucket)
      status = this.start(from, message.id, bucket, route, message.key, write, now.monotonicMs + remainingMs, now)
    }
    if (status !== replyStatus.ok) this.#messenger.reply(from, message, status)
  }

  /** Handles a forwarded write again when its record is in memory. */
  #postpone(from: MemberNumber, message: KeyMessage, deadlineMs: number, write: ClientWrite): void {
    this.#deps.loads.postpone(message.key, variableBytesOf(write), deadlineMs, (now) => {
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
    const { local } = this.#deps
    const { partition, replicaEpoch } = route
    if (!this.#mayMint(route)) return replyStatus.stale
    if (!write.tombstone && this.#deps.store.refusesValues) return replyStatus.diskFull
    if (!this.#freeSlot()) return replyStatus.overloaded
    if (!this.#areEnoughAlive(route, write.w || bucket.w, write.sloppy)) return replyStatus.unavailable
    const status = local.mint(partition, key, write, bucket, now.wallMs)
    if (status !== replyStatus.ok) return status
    const request: MintedWrite = {
      requester: requesterKind.minter,
      id: -1,
      replicaEpoch,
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
      laterRecord: undefined,
      sentAtMs: now.monotonicMs,
      localLsn: Number.POSITIVE_INFINITY,
      acks: 0,
      failed: 0,
      hinted: 0,
      fallbacks: undefined,
    }
    this.#replicate(request, true, now)
    return status
  }

  #mayMint({ minters, members }: Route): boolean {
    return minters.some((index) => members[index] === this.#deps.self)
  }

  /** If the table is full, the oldest write that is answered stops waiting for its last owners. */
  #freeSlot(): boolean {
    if (this.table.pending.size < this.#deps.config.requestsInFlightMax) return true
    for (const request of this.table.pending.values()) {
      if (request.phase !== 'answered') continue
      this.#end(request)
      return true
    }
    return false
  }

  #areEnoughAlive({ members, fallbacks, writeSets }: Route, w: number, sloppy: boolean): boolean {
    const { peers, self } = this.#deps
    let dead = 0
    for (let i = 0; i < members.length; i++)
      if (members[i] !== self && peers.suspicionOf(members[i]!) === suspicion.dead) dead |= 1 << i
    // Each fallback that is alive takes the place of one dead owner.
    if (sloppy && dead !== 0)
      for (const each of fallbacks) if (peers.suspicionOf(each) !== suspicion.dead) dead &= dead - 1
    return canReachQuorum(writeSets, dead, w)
  }

  /** Sends the record to all other owners, and counts acknowledgements from the beginning. */
  #replicate(request: MintedWrite, isStoredLocally: boolean, now: Now): void {
    const { local, config } = this.#deps
    this.table.add(request)
    this.table.wakeAt(request, now.monotonicMs + config.resendIntervalMs)
    request.sentAtMs = now.monotonicMs
    request.localLsn = isStoredLocally ? local.lsnOf(request.partition, request.key) : Number.POSITIVE_INFINITY
    request.acks = request.hinted = 0
    request.fallbacks = undefined
    this.#send(request, false)
    this.#countLocal(request, now)
  }

  /** Sends the record to the owners and fallbacks that have not acknowledged it. */
  #send(request: MintedWrite, isOverdue: boolean): void {
    const { peers, self } = this.#deps
    const { members } = request.route
    request.failed = 0
    if (request.fallbacks !== undefined)
      for (const [fallback, index] of request.fallbacks)
        if (!(request.acks & (1 << index))) this.#messenger.replicate(fallback, request, request.record, members[index])
    for (let index = 0; index < members.length; index++) {
      const member = members[index]!
      if (member === self || request.acks & (1 << index)) continue
      const level = peers.suspicionOf(member)
      const isSent = level !== suspicion.dead && this.#messenger.replicate(member, request, request.record)
      if (!isSent || isOverdue || (level !== suspicion.none && request.write.sloppy)) this.#handOff(request, index)
    }
  }

  /** A sloppy write sends the hint to a fallback, where it counts. Otherwise this node keeps it, where it does not. */
  #handOff(request: MintedWrite, index: number): void {
    const { route, record, write } = request
    for (const levelMax of write.sloppy ? [suspicion.none, suspicion.unresponsive] : [])
      for (const fallback of route.fallbacks) {
        if (fallback === this.#deps.self || this.#deps.peers.suspicionOf(fallback) > levelMax) continue
        request.fallbacks ??= new Map()
        if (request.fallbacks.has(fallback)) continue
        request.fallbacks.set(fallback, index)
        if (this.#messenger.replicate(fallback, request, record, route.members[index])) return
      }
    this.#storeHint(request, index)
  }

  #storeHint(request: MintedWrite, index: number): void {
    const { partition, key, record, bucket, route } = request
    if (request.hinted & (1 << index) || this.#deps.local.isRepaired(partition, record, bucket)) return
    if (this.#hints.add(route.members[index]!, partition, key, record, bucket) === replyStatus.ok)
      request.hinted |= 1 << index
  }

  onReply(from: MemberNumber, { id, status, record }: Reply, now: Now): void {
    const request = this.table.pending.get(id)
    if (request === undefined) return
    const index = request.fallbacks?.get(from) ?? request.route.members.indexOf(from)
    if (index < 0) return
    if (status === replyStatus.ok) {
      request.acks |= 1 << index
      if (record !== undefined)
        request.laterRecord = this.#deps.local.merge(request.laterRecord ?? record, record, request.bucket)
    } else if (isTopologyMismatch(status)) {
      this.table.wakeNoLaterThan(request, now.monotonicMs + retryMs)
    } else {
      // `overloaded`: the record is from before the owner's fence. It acknowledges it once the hint has brought it.
      if (status !== replyStatus.overloaded && !request.write.sloppy) request.failed |= 1 << index
      this.#handOff(request, index)
    }
    this.#check(request, now)
  }

  onDurable(now: Now): void {
    for (const request of this.table.pending.values()) this.#countLocal(request, now)
  }

  #countLocal(request: MintedWrite, now: Now): void {
    if (request.localLsn > this.#deps.store.durableTicket) return
    request.localLsn = Number.POSITIVE_INFINITY
    request.acks |= bitOf(request.route, this.#deps.self)
    this.#check(request, now)
  }

  #check(request: MintedWrite, now: Now): void {
    const { route, acks } = request
    const w = request.write.w || request.bucket.w
    if (request.phase !== 'answered') {
      if (now.monotonicMs >= request.deadlineMs || !canReachQuorum(route.writeSets, request.failed, w))
        this.#end(request)
      else if (!isQuorum(route.writeSets, acks, w) || !isQuorum(route.retainedSets, acks, 1)) return
      else if (request.laterRecord !== undefined && request.phase === 'first') this.#remint(request, now)
      else this.#acknowledge(request, now)
    }
    if (request.phase === 'answered' && (request.acks | request.hinted) === route.membersMask)
      this.table.remove(request)
  }

  /**
   * Under `lww`, an owner has kept a write with a later stamp, which may have been acknowledged before this one began.
   * So this one needs a still later stamp. Once is enough: w owners have now told their stamps, and if the quorums of
   * writes overlap, what none of them had is concurrent.
   */
  #remint(request: MintedWrite, now: Now): void {
    const { local } = this.#deps
    const { partition, key, bucket, route, laterRecord } = request
    const write = { ...request.write, ifVersion: -1, context: undefined }
    // A conditional deletion must not remove a value that its condition has not seen.
    const isConditionalDeletion = request.write.tombstone && request.write.ifVersion >= 0
    if (
      isConditionalDeletion ||
      !this.#mayMint(route) ||
      local.mint(partition, key, write, bucket, now.wallMs, laterRecord) !== replyStatus.ok
    ) {
      this.#end(request)
      return
    }
    request.phase = 'again'
    request.record = local.record!
    this.#replicate(request, true, now)
  }

  #acknowledge(request: MintedWrite, now: Now): void {
    const { sink, self, merges, config } = this.#deps
    const { origin, originId: id, record } = request
    request.phase = 'answered'
    this.table.wakeAt(request, now.monotonicMs + config.resendIntervalMs)
    if (origin === self) sink.reply(id, resultOfWrite(request, record, merges, now.wallMs))
    else
      this.#messenger.reply(
        origin,
        { requester: requesterKind.forwarder, id },
        replyStatus.ok,
        withoutLargeValue(record),
      )
  }

  /** Stops waiting, and keeps hints for the owners that are missing. A write without an answer is UNCERTAIN. */
  #end(request: MintedWrite): void {
    const { sink, self } = this.#deps
    const { origin, originId: id, route } = request
    this.table.remove(request)
    for (const [index, member] of route.members.entries())
      if (member !== self && !(request.acks & (1 << index))) this.#storeHint(request, index)
    if (request.phase === 'answered') return
    if (origin === self) sink.reply(id, writeError(replyStatus.uncertain, request.partition))
    else this.#messenger.reply(origin, { requester: requesterKind.forwarder, id }, replyStatus.uncertain)
  }

  /** Continues the writes of partitions with new owners. Acknowledgements of the old ones do not count for them. */
  onTopology(now: Now): void {
    const { routes, self, local } = this.#deps
    for (const request of [...this.table.pending.values()]) {
      const { partition, key, record } = request
      const bucket = routes.bucketByNumber(request.bucket.number) ?? request.bucket
      const route = routes.writeRoute(partition, bucket)
      if (route.replicaEpoch === request.replicaEpoch || request.phase === 'answered') continue
      Object.assign(request, { bucket, route, replicaEpoch: route.replicaEpoch })
      const isReplica = route.members.includes(self)
      this.#replicate(request, isReplica && local.applyRepair(partition, key, record, bucket) === replyStatus.ok, now)
    }
  }

  onDisconnected(member: MemberNumber, now: Now): void {
    for (const request of this.table.pending.values())
      if (bitOf(request.route, member) & ~request.acks) this.table.wakeAt(request, now.monotonicMs)
  }

  onTimer(now: Now): void {
    const { peers, config, self } = this.#deps
    for (const request of this.table.due(now.monotonicMs)) {
      const waitedMs = now.monotonicMs - request.sentAtMs
      if (waitedMs >= config.resendIntervalMs)
        for (const member of [...request.route.members, ...(request.fallbacks?.keys() ?? [])])
          if (member !== self) peers.of(member)?.onTimeout(request.sentAtMs)
      if (request.phase === 'answered' || now.monotonicMs >= request.deadlineMs) this.#end(request)
      else {
        this.table.wakeAt(request, now.monotonicMs + Math.max(waitedMs, config.resendIntervalMs))
        this.#send(request, true)
      }
    }
  }
}
