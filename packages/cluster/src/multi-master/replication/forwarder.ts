import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { type ClientWrite, type Reply, requesterKind } from '../../wire/replication-messages.js'
import { writeAnswer, writeError } from './answer.js'
import type { Messenger } from './messenger.js'
import type { Minter } from './minter.js'
import { doubt, type Peer } from './peers.js'
import { isOtherTopology, replyStatus } from './reply-status.js'
import { type OpenRequest, RequestTable, retryMs } from './request-table.js'
import type { Route } from './route.js'
import type { SharedParts } from './shared-parts.js'
import { partitionOf } from './stored-key.js'

interface Forward extends OpenRequest {
  readonly clientId: number
  readonly bucket: Bucket
  readonly write: ClientWrite
  since: number
  /** The owners that were asked, as a mask of `Route.members`. */
  tried: number
  /** Why they have not minted it. */
  refusal: number
  /** The owner that may be minting it. `undefined`: it is not minted, and waits for its next try. */
  minter: Peer | undefined
  sentAtMs: number
  /** `minter.queue.frames` when it was queued. */
  frames: number
}

/** So often a write that is overdue looks whether its minter has become unreachable. */
const lookEveryMs = 100

/** After these, no other owner is asked. */
const finalStatuses: ReadonlySet<number> = new Set([
  replyStatus.uncertain,
  replyStatus.overloaded,
  replyStatus.condition,
  replyStatus.badContext,
  replyStatus.tooLarge,
  replyStatus.tooManySiblings,
])

/**
 * Brings each write of this node's clients to one owner, which mints it (docs/cluster/multi-master.md). All nodes prefer
 * the same owner. The next one is asked only if it is certain that the one before has not minted the write, and never
 * will. If that is unknown, the result is UNCERTAIN: at the deadline, or as soon as the minter is unreachable.
 */
export class Forwarder {
  readonly table: RequestTable<Forward>
  readonly #parts: SharedParts
  readonly #messenger: Messenger
  readonly #minter: Minter

  constructor(parts: SharedParts, messenger: Messenger, minter: Minter) {
    this.table = new RequestTable(parts.random())
    this.#parts = parts
    this.#messenger = messenger
    this.#minter = minter
  }

  start(clientId: number, bucket: Bucket, key: Uint8Array, write: ClientWrite, deadlineMs: number, now: Now): void {
    const { routes, config } = this.#parts
    const request: Forward = {
      requester: requesterKind.forwarder,
      id: -1,
      since: 0,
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
    if (this.table.open.size >= config.requestsInFlightMax) this.#fail(request, replyStatus.overloaded)
    else this.#tryNext(request, now)
  }

  #tryNext(request: Forward, now: Now): void {
    const { routes, self } = this.#parts
    const { partition, key, write, deadlineMs } = request
    const bucket = routes.bucketNumbered(request.bucket.number) ?? request.bucket
    const route = routes.writeRoute(partition, bucket)
    if (route.since !== request.since) request.tried = 0
    request.since = route.since
    const place = now.monotonicMs < deadlineMs ? this.#bestMinter(request, route) : -1
    if (place < 0) {
      this.#waitOrFail(request, now)
      return
    }
    request.tried |= 1 << place
    const member = route.members[place]!
    if (member !== self) {
      this.#forward(request, this.#parts.peers.of(member)!, now)
      return
    }
    this.table.remove(request)
    const status = this.#minter.start(self, request.clientId, bucket, route, key, write, deadlineMs, now)
    if (status !== replyStatus.ok) this.#refused(request, status, now)
  }

  /** The place of the first owner that answers, or else of one that is reachable. -1 if all of these were tried. */
  #bestMinter({ tried, write }: Forward, { members, minters }: Route): number {
    const { peers, self } = this.#parts
    let best = -1
    let least: number = doubt.dead
    for (const place of minters) {
      if (tried & (1 << place)) continue
      const isSelf = members[place] === self
      // An `eventual` write should not depend on any particular other node.
      if (isSelf && write.sloppy) return place
      const its = isSelf || least === doubt.none ? doubt.none : peers.doubtOf(members[place]!)
      if (its >= least || (its === doubt.silent && peers.isUnreachable(peers.of(members[place]!)!))) continue
      best = place
      least = its
    }
    return best
  }

  #forward(request: Forward, peer: Peer, now: Now): void {
    this.table.add(request)
    this.table.wakeAt(request, now.monotonicMs + this.#parts.config.resendIntervalMs)
    request.minter = peer
    request.sentAtMs = now.monotonicMs
    request.frames = peer.queue.frames
    if (!this.#messenger.forward(peer.member, request, request.deadlineMs - now.monotonicMs, request.write))
      this.#refused(request, replyStatus.overloaded, now)
  }

  #refused(request: Forward, status: number, now: Now): void {
    if (finalStatuses.has(status)) {
      this.#fail(request, status)
      return
    }
    request.minter = undefined
    if (!isOtherTopology(request.refusal)) request.refusal = status
    this.#tryNext(request, now)
  }

  /** No owner is left. If one of them had another topology, all are tried again soon. */
  #waitOrFail(request: Forward, now: Now): void {
    if (!isOtherTopology(request.refusal) || now.monotonicMs >= request.deadlineMs) {
      this.#fail(request, request.refusal)
      return
    }
    request.tried = 0
    request.refusal = replyStatus.unavailable
    this.table.add(request)
    this.table.wakeAt(request, now.monotonicMs + retryMs)
  }

  onReply({ id, status, record }: Reply, now: Now): void {
    const request = this.table.open.get(id)
    if (request === undefined) return
    if (record === undefined) {
      this.#refused(request, status, now)
      return
    }
    this.table.remove(request)
    this.#parts.sink.reply(request.clientId, writeAnswer(request, record, this.#parts.merges, now.wallMs))
  }

  /** See `MultiMasterNode.disconnected`. A write that is still in the outbox will leave on the next connection. */
  onDisconnected(peer: Peer, mayHaveArrived: boolean, now: Now): void {
    for (const request of [...this.table.open.values()])
      if (request.minter === peer && request.frames < peer.queue.frames)
        this.#refused(request, mayHaveArrived ? replyStatus.uncertain : replyStatus.unavailable, now)
  }

  onTimer(now: Now): void {
    for (const request of this.table.due(now.monotonicMs)) {
      request.minter?.missed(request.sentAtMs)
      if (request.minter === undefined) this.#tryNext(request, now)
      else if (now.monotonicMs >= request.deadlineMs || this.#parts.peers.isUnreachable(request.minter))
        this.#fail(request, replyStatus.uncertain)
      // All overdue writes wake at the same times, because each look goes through the whole table.
      else this.table.wakeAt(request, (Math.floor(now.monotonicMs / lookEveryMs) + 1) * lookEveryMs)
    }
  }

  #fail(request: Forward, status: number): void {
    this.table.remove(request)
    this.#parts.sink.reply(request.clientId, writeError(status, request.partition))
  }
}
