import { reads as engineReads, withPlainReads } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import { type Now, requestTimeOf } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import type { BlockReply, LeafHashes } from '../../wire/block-messages.js'
import { messageType } from '../../wire/message-type.js'
import { sameBytes } from '../record/merge-records.js'
import { headBytesOf } from '../record/read-record.js'
import { type ClientRead, type GetCoordinator, readQuorum } from '../replication/get-coordinator.js'
import { resultOfRead } from '../replication/key-result.js'
import type { Messenger } from '../replication/messenger.js'
import { isUnverified, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { isQuorum, mayMissWrites, responsesNeeded } from '../replication/quorum.js'
import { replyStatus } from '../replication/reply-status.js'
import { type PathCounts, packsRequests, RequestBlocks } from '../replication/request-blocks.js'
import { bitOf, type Route } from '../replication/route.js'
import { partitionOf } from '../replication/stored-key.js'

/** The state of a read on the packed path. Bit i of each mask stands for `route.members[i]`. */
interface PackedRead {
  readonly read: ClientRead
  readonly route: Route
  readonly replicaEpoch: number
  readonly partition: number
  readonly key: Uint8Array
  readonly deadlineMs: number
  /** How many replicas must have the same record. */
  readonly needed: number
  readonly beganAtMs: number
  wakeAtMs: number
  queried: number
  /** Replicas that have `record` durably. */
  responded: number
  record: Uint8Array | undefined
  /** The local record, if its head is sent to the other replicas. A replica that has the same one does not return it. */
  offered: Uint8Array | undefined
  /** The hash of the key's leaf, if `offered` is what this node has. */
  leaf: LeafHashes | undefined
  /** This node's record, which counts once `localLsn` is durable. `localLsn` is -1 if no local response is pending. */
  localRecord: Uint8Array | undefined
  localLsn: number
  isHedged: boolean
  hasEnded: boolean
}

/**
 * Coordinates the reads whose replicas agree, with one block for each peer and turn
 * (docs/cluster/multi-master.md#the-packed-path). If enough replicas have the same record, that is a quorum read with
 * nothing to merge or repair. In any other case, the read starts again in `GetCoordinator`.
 */
export class PackedReads {
  wakeAtMs = Number.POSITIVE_INFINITY
  /** Number of reads in flight. */
  size = 0
  readonly #deps: MultiMasterDeps
  readonly #gets: GetCoordinator
  readonly #counts: PathCounts
  readonly #blocks: RequestBlocks<PackedRead>
  /** The reads of this turn. They begin together, so that their records can be prefetched. */
  #queued: ClientRead[] = []
  /** The reads that have begun. `flush` removes those that have ended. */
  readonly #pending: PackedRead[] = []

  constructor(deps: MultiMasterDeps, messenger: Messenger, gets: GetCoordinator, counts: PathCounts) {
    this.#deps = deps
    this.#gets = gets
    this.#counts = counts
    this.#blocks = new RequestBlocks(deps, gets.table.firstId, (to, id, entries) =>
      messenger.block(to, messageType.readBlock, id, entries),
    )
  }

  /** Starts a read, on the packed path if possible. */
  start(read: ClientRead, now: Now): void {
    const isOrdinary = read.session === undefined && (read.widensTo === undefined || !mayMissWrites(read.bucket))
    // If replicas usually take longer than a packed read waits, it would only delay the general one.
    if (isOrdinary && packsRequests(this.#deps) && this.#gets.meanLatencyMs < this.#deps.config.resendIntervalMs) {
      this.#queued.push(read)
      this.size++
      this.wakeAtMs = 0
    } else this.#startGeneral(read, now)
  }

  #startGeneral(read: ClientRead, now: Now): void {
    if (read.client.found === undefined) this.#counts.general++
    this.#gets.start(read, now)
  }

  /** Begins the reads of this turn, and hedges or gives up those whose replicas are late. */
  onTimer(now: Now): void {
    const { store } = this.#deps
    const pending = this.#pending
    const earlier = pending.length
    const queued = this.#queued
    this.#queued = []
    for (let i = 0; i < earlier; i++) if (pending[i]!.wakeAtMs <= now.monotonicMs) this.#hedge(pending[i]!, now)
    const wakeAtMs = now.monotonicMs + this.#gets.hedgeDelayMs
    for (const read of queued) this.#add(read, wakeAtMs, now)
    for (let i = earlier, prefetchedTo = earlier; i < pending.length; i++) {
      if (i === prefetchedTo && store.announce !== undefined) prefetchedTo = this.#prefetch(i)
      this.#begin(pending[i]!, now)
    }
  }

  #add(read: ClientRead, wakeAtMs: number, now: Now): void {
    const { routes } = this.#deps
    const { key, bucket, deadlineMs } = read
    const route = routes.route(partitionOf(key, routes.topology.partitions), bucket.n)
    // While a partition moves, a result must be on both its replica sets.
    if (
      route.writeSets.length > 1 ||
      isUnverified(this.#deps, route.partition, bucket) ||
      (read.isForUpdate === true && read.client.found === undefined && !this.#isMinter(route, bucket)) ||
      routes.bucketByNumber(bucket.number) !== bucket ||
      now.monotonicMs >= deadlineMs
    ) {
      this.size--
      this.#startGeneral(read, now)
      return
    }
    this.#pending.push({
      read,
      route,
      replicaEpoch: route.replicaEpoch,
      partition: route.partition,
      key,
      deadlineMs,
      needed: responsesNeeded(bucket, readQuorum(read, bucket), route.n),
      beganAtMs: now.monotonicMs,
      wakeAtMs: Math.ceil(Math.min(wakeAtMs, deadlineMs)),
      queried: 0,
      responded: 0,
      record: undefined,
      offered: undefined,
      leaf: undefined,
      localRecord: undefined,
      localLsn: -1,
      isHedged: false,
      hasEnded: false,
    })
  }

  /**
   * Whether this node will mint the conditional write for which it reads. Its record is then among those that agree, so
   * the write needs no repaired time to tell purged values from unseen ones.
   */
  #isMinter({ members, minters }: Route, { change }: Bucket): boolean {
    return change === undefined && members[minters[0]!] === this.#deps.self
  }

  /** Prefetches the local records for one batch of the pending reads, and returns the index at which it ends. */
  #prefetch(from: number): number {
    const { store, self } = this.#deps
    let i = from
    let arePlain = true
    for (let hasCapacity = true; hasCapacity && i < this.#pending.length; i++) {
      const { route, partition, key, read } = this.#pending[i]!
      arePlain &&= read.isPlain === true
      if (bitOf(route, self) !== 0) hasCapacity = store.announce!(partition, key, 0, key.length)
    }
    withPlainReads(arePlain, () => store.prefetch!())
    return i
  }

  #begin(request: PackedRead, now: Now): void {
    const { route, needed } = request
    request.queried = bitOf(route, this.#deps.self)
    const hasRead = request.queried !== 0 && this.#readLocal(request, now)
    const { localRecord } = request
    // A read of all replicas compares the values too, and so finds corruption that heads do not show.
    if (
      hasRead &&
      !request.hasEnded &&
      needed < route.n &&
      (localRecord === undefined || headBytesOf(localRecord) > 0)
    ) {
      request.offered = localRecord
      request.leaf = this.#deps.local.leafOf(request.partition, request.key)
    }
    while (!request.hasEnded && !isQuorum(route.readSets, request.queried, needed)) this.#queryBest(request, now)
  }

  /** Returns false if the record must be loaded first. */
  #readLocal(request: PackedRead, now: Now): boolean {
    const { local, loads } = this.#deps
    const { partition, key } = request
    if (loads.mustWait(partition, key)) {
      loads.postpone(key, 0, request.deadlineMs, (later) => {
        if (!request.hasEnded && later.monotonicMs < request.deadlineMs) this.#readLocal(request, later)
      })
      return false
    }
    const werePlain = engineReads.arePlain
    engineReads.arePlain = request.read.isPlain === true
    let status: number
    try {
      status = local.readOwned(partition, key)
    } finally {
      engineReads.arePlain = werePlain
    }
    if (status === replyStatus.ok || status === replyStatus.absent) {
      request.localRecord = local.record
      request.localLsn = local.lsnOf(partition, key)
      this.#countLocal(request, now)
    } else this.#leave(request, now)
    return true
  }

  #countLocal(request: PackedRead, now: Now): void {
    if (request.localLsn < 0 || request.localLsn > this.#deps.store.durableTicket) return
    request.localLsn = -1
    this.#count(request, this.#deps.self, request.localRecord, now)
  }

  #queryBest(request: PackedRead, now: Now): void {
    const { route, offered } = request
    const index = this.#deps.peers.bestOf(route.members, route.membersMask & ~request.queried)
    request.queried |= 1 << index
    const bytes = offered === undefined ? 0 : headBytesOf(offered)
    this.#blocks.add(route.members[index]!, request, request, offered, bytes, false, now.monotonicMs)
  }

  onReply(from: MemberNumber, reply: BlockReply, now: Now): void {
    const block = this.#blocks.take(from, reply)
    if (block === undefined) return
    const { exceptions } = reply
    let next = 0
    let isAwaited = false
    for (let i = 0; i < block.items.length; i++) {
      const request = block.items[i]!
      const exception = next < exceptions.length && exceptions[next]!.index === i ? exceptions[next++] : undefined
      if (request.hasEnded) continue
      isAwaited ||= request.beganAtMs === block.openedAtMs
      if (exception === undefined) this.#count(request, from, request.offered, now)
      else if (exception.status === replyStatus.ok) this.#count(request, from, exception.record, now)
      else this.#leave(request, now)
    }
    if (isAwaited) this.#gets.recordLatency(from, now.monotonicMs - block.openedAtMs)
  }

  /** Counts a replica that has `record` durably. */
  #count(request: PackedRead, member: MemberNumber, record: Uint8Array | undefined, now: Now): void {
    if (request.hasEnded) return
    const { route, read, record: before } = request
    const agrees = request.responded === 0 || record === before || (record && before && sameBytes(record, before))
    if (!agrees || now.monotonicMs >= request.deadlineMs) {
      this.#leave(request, now)
      return
    }
    request.record = record
    request.responded |= bitOf(route, member)
    if (!isQuorum(route.readSets, request.responded, request.needed)) return
    this.#end(request)
    if (read.client.found !== undefined) return void read.client.found(read.id, record, 0)
    this.#counts.packed++
    const repairedMs = read.isForUpdate ? 0 : undefined
    read.client.reply(read.id, resultOfRead(read, record, this.#deps.merges, requestTimeOf(now), repairedMs))
  }

  /** Queries one more replica. If none is left, the read waits until it is time to resend. */
  #hedge(request: PackedRead, now: Now): void {
    if (request.hasEnded) return
    const { peers, config } = this.#deps
    const { route, beganAtMs, deadlineMs } = request
    const hasUnqueried = request.queried !== route.membersMask
    const resendAtMs = beganAtMs + config.resendIntervalMs
    if (!request.isHedged)
      for (const [i, member] of route.members.entries())
        if (request.queried & ~request.responded & (1 << i)) peers.of(member)?.onLate(now.monotonicMs - beganAtMs)
    request.isHedged = true
    if (now.monotonicMs >= deadlineMs || (!hasUnqueried && now.monotonicMs >= resendAtMs)) {
      this.#leave(request, now)
      return
    }
    if (hasUnqueried) {
      this.#gets.hedges++
      this.#queryBest(request, now)
    }
    const wakeAtMs = hasUnqueried ? now.monotonicMs + this.#gets.hedgeDelayMs : resendAtMs
    request.wakeAtMs = Math.ceil(Math.min(wakeAtMs, deadlineMs))
  }

  #end(request: PackedRead): void {
    request.hasEnded = true
    // An unanswered block still refers to the read.
    request.record = request.offered = request.localRecord = undefined
    this.size--
  }

  #leave(request: PackedRead, now: Now): void {
    this.#end(request)
    this.#startGeneral(request.read, now)
  }

  onDurable(now: Now): void {
    for (const request of this.#pending) this.#countLocal(request, now)
  }

  /** Gives up the reads whose partition has a new replica set. */
  onTopology(now: Now): void {
    for (const request of this.#pending)
      if (!request.hasEnded && this.#deps.routes.replicaEpochOf(request.partition) !== request.replicaEpoch)
        this.#leave(request, now)
  }

  onDisconnected(member: MemberNumber, now: Now): void {
    for (const request of this.#pending)
      if (!request.hasEnded && bitOf(request.route, member) & request.queried & ~request.responded)
        this.#leave(request, now)
  }

  /** Ends a turn: queues its blocks, and computes `wakeAtMs`. */
  flush(now: Now): void {
    const pending = this.#pending
    let wakeAtMs = this.#queued.length > 0 ? 0 : Number.POSITIVE_INFINITY
    let kept = 0
    for (const request of pending) {
      if (request.hasEnded) continue
      pending[kept++] = request
      if (request.wakeAtMs < wakeAtMs) wakeAtMs = request.wakeAtMs
    }
    // Unlike setting `length`, `pop` keeps the array's capacity.
    while (pending.length > kept) pending.pop()
    this.wakeAtMs = wakeAtMs
    this.#blocks.flush(now.monotonicMs)
  }
}
