import { type Now, requestTimeOf } from '../../port/now.js'
import { areSmall, type Bucket } from '../../port/topology.js'
import { type ClientWrite, type Reply, requesterKind } from '../../wire/replication-messages.js'
import { resultOfWrite, writeError } from './key-result.js'
import type { Messenger } from './messenger.js'
import type { Minter } from './minter.js'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { type Peer, suspicion } from './peers.js'
import { isTopologyMismatch, replyStatus } from './reply-status.js'
import { type PendingRequest, RequestTable, retryMs } from './request-table.js'
import type { Route } from './route.js'
import { partitionOf } from './stored-key.js'

interface ForwardedWrite extends PendingRequest {
  readonly clientId: number
  readonly bucket: Bucket
  readonly write: ClientWrite
  replicaEpoch: number
  /** The replicas already tried, as a bit mask over `Route.members`. */
  tried: number
  /** The status with which the tried replicas rejected the write. */
  refusal: number
  /**
   * The replica that may be applying the write, or `undefined` if the write is certainly not applied and awaits a
   * retry.
   */
  minter: Peer | undefined
  sentAtMs: number
  /**
   * How many network frames had been sent to the coordinating replica when this write was queued for it. Once
   * `minter.queue.frames` exceeds this number, the write has left the queue.
   */
  frames: number
}

/** Interval at which a forwarded write whose response is overdue checks whether its replica has become unreachable. */
const checkEveryMs = 100

/** Statuses that fail a write without trying another replica. */
const finalStatuses: ReadonlySet<number> = new Set([
  replyStatus.uncertain,
  replyStatus.overloaded,
  replyStatus.condition,
  replyStatus.badContext,
  replyStatus.tooLarge,
  replyStatus.tooManySiblings,
])

/**
 * Whether a replica mints this write of its own client itself, so that the write depends on no particular other node.
 * That holds for `eventual` writes, and for those that need only one replica of a bucket whose quorums do not overlap.
 * A condition is still checked at the usual minter, which sees the competing writes first.
 */
const isMintedLocally = ({ sloppy, w, ifVersion, conditional }: ClientWrite, bucket: Bucket): boolean =>
  sloppy || (areSmall(bucket) && (w || bucket.w) === 1 && ifVersion < 0 && conditional === undefined)

/**
 * Forwards each client write from this node to one replica, whose `Minter` assigns the dot and replicates the write
 * (docs/internals/cluster/multi-master.md). All nodes prefer the same replica. `MultiMasterNode` owns the forwarder.
 *
 * The next replica is tried only if the previous one certainly has not applied the write and never will, so forwarding
 * never duplicates a write. If that is unknown, the result is UNCERTAIN, at the deadline or as soon as the replica is
 * unreachable.
 */
export class Forwarder {
  readonly table: RequestTable<ForwardedWrite>
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger
  readonly #minter: Minter

  constructor(deps: MultiMasterDeps, messenger: Messenger, minter: Minter) {
    this.table = new RequestTable(deps.random())
    this.#deps = deps
    this.#messenger = messenger
    this.#minter = minter
    minter.restart = ({ originId, bucket, key, write, deadlineMs }, now) =>
      this.start(originId, bucket, key, write, deadlineMs, now)
  }

  start(clientId: number, bucket: Bucket, key: Uint8Array, write: ClientWrite, deadlineMs: number, now: Now): void {
    const { routes, config } = this.#deps
    const request: ForwardedWrite = {
      requester: requesterKind.forwarder,
      id: -1,
      replicaEpoch: 0,
      partition: partitionOf(key, routes.topology.partitions),
      key,
      wakeAtMs: deadlineMs,
      deadlineMs,
      clientId,
      bucket,
      write,
      tried: 0,
      refusal: replyStatus.unavailable,
      minter: undefined,
      sentAtMs: now.monotonicMs,
      frames: 0,
    }
    if (this.table.pending.size >= config.requestsInFlightMax) this.#fail(request, replyStatus.overloaded)
    else this.#tryNext(request, now)
  }

  #tryNext(request: ForwardedWrite, now: Now): void {
    const { routes, self } = this.#deps
    const { partition, key, write, deadlineMs } = request
    const bucket = routes.bucketByNumber(request.bucket.number) ?? request.bucket
    const route = routes.writeRoute(partition, bucket)
    if (route.replicaEpoch !== request.replicaEpoch) request.tried = 0
    request.replicaEpoch = route.replicaEpoch
    const index = now.monotonicMs < deadlineMs ? this.#bestMinter(request, bucket, route) : -1
    if (index < 0) {
      this.#waitOrFail(request, now)
      return
    }
    request.tried |= 1 << index
    const member = route.members[index]!
    if (member !== self) {
      this.#forward(request, this.#deps.peers.of(member)!, now)
      return
    }
    this.table.remove(request)
    const status = this.#minter.start(self, request.clientId, bucket, route, key, write, deadlineMs, now)
    if (status !== replyStatus.ok) this.#onRefused(request, status, now)
  }

  /**
   * Chooses the replica that should coordinate the write: the first untried candidate that is responsive, or else at
   * least reachable. Returns its index in `members`, or -1 if there is none.
   */
  #bestMinter({ tried, write }: ForwardedWrite, bucket: Bucket, { members, minters }: Route): number {
    const { peers, self } = this.#deps
    let best = -1
    let lowestLevel: number = suspicion.dead
    for (const index of minters) {
      if (tried & (1 << index)) continue
      const isSelf = members[index] === self
      if (isSelf && isMintedLocally(write, bucket)) return index
      const level = isSelf || lowestLevel === suspicion.none ? suspicion.none : peers.suspicionOf(members[index]!)
      if (level >= lowestLevel || (level === suspicion.unresponsive && peers.isUnreachable(peers.of(members[index]!)!)))
        continue
      best = index
      lowestLevel = level
    }
    return best
  }

  #forward(request: ForwardedWrite, peer: Peer, now: Now): void {
    this.table.add(request)
    this.table.wakeAt(request, now.monotonicMs + this.#deps.config.resendIntervalMs)
    request.minter = peer
    request.sentAtMs = now.monotonicMs
    request.frames = peer.queue.frames
    if (!this.#messenger.forward(peer.member, request, request.deadlineMs - now.monotonicMs, request.write))
      this.#onRefused(request, replyStatus.overloaded, now)
  }

  #onRefused(request: ForwardedWrite, status: number, now: Now): void {
    if (finalStatuses.has(status)) {
      this.#fail(request, status)
      return
    }
    request.minter = undefined
    if (!isTopologyMismatch(request.refusal)) request.refusal = status
    this.#tryNext(request, now)
  }

  /**
   * Handles a write that has no replica left to try. After a topology mismatch, all replicas are retried shortly.
   * Otherwise the write fails.
   */
  #waitOrFail(request: ForwardedWrite, now: Now): void {
    if (!isTopologyMismatch(request.refusal) || now.monotonicMs >= request.deadlineMs) {
      this.#fail(request, request.refusal)
      return
    }
    request.tried = 0
    request.refusal = replyStatus.unavailable
    this.table.add(request)
    this.table.wakeAt(request, now.monotonicMs + retryMs)
  }

  onReply({ id, status, record }: Reply, now: Now): void {
    const request = this.table.pending.get(id)
    if (request === undefined) return
    if (record === undefined) {
      this.#onRefused(request, status, now)
      return
    }
    this.table.remove(request)
    this.#deps.sink.reply(request.clientId, resultOfWrite(request, record, this.#deps.merges, requestTimeOf(now)))
  }

  /**
   * Fails or reroutes the writes that were sent to a disconnected peer (see `MultiMasterNode.disconnected`). A write
   * that is still in the outbox is sent on the next connection.
   */
  onDisconnected(peer: Peer, mayHaveArrived: boolean, now: Now): void {
    for (const request of [...this.table.pending.values()])
      if (request.minter === peer && request.frames < peer.queue.frames)
        this.#onRefused(request, mayHaveArrived ? replyStatus.uncertain : replyStatus.unavailable, now)
  }

  onTimer(now: Now): void {
    for (const request of this.table.due(now.monotonicMs)) {
      request.minter?.onTimeout(request.sentAtMs)
      if (request.minter === undefined) this.#tryNext(request, now)
      else if (now.monotonicMs >= request.deadlineMs || this.#deps.peers.isUnreachable(request.minter))
        this.#fail(request, replyStatus.uncertain)
      // Align the wake-up times of overdue writes, because each wake-up scans the entire table.
      else this.table.wakeAt(request, (Math.floor(now.monotonicMs / checkEveryMs) + 1) * checkEveryMs)
    }
  }

  #fail(request: ForwardedWrite, status: number): void {
    this.table.remove(request)
    this.#deps.sink.reply(request.clientId, writeError(status, request.partition))
  }
}
