import { HybridClock } from '../multi-master/causality/hybrid-clock.js'
import { SharedStamps } from '../multi-master/causality/shared-stamps.js'
import { ChangeFeed } from '../multi-master/changes/change-feed.js'
import { markType } from '../multi-master/changes/mark-format.js'
import { Repair, repairTypes } from '../multi-master/convergence/repair.js'
import { MultiMasterIndexes } from '../multi-master/indexes/multi-master-indexes.js'
import { BucketScans } from '../multi-master/listing/bucket-scans.js'
import { PackedReads } from '../multi-master/packed/packed-reads.js'
import { PackedReplica } from '../multi-master/packed/packed-replica.js'
import { Forwarder } from '../multi-master/replication/forwarder.js'
import { GetCoordinator } from '../multi-master/replication/get-coordinator.js'
import { HintReplay } from '../multi-master/replication/hint-replay.js'
import { HintStore } from '../multi-master/replication/hint-store.js'
import type { MergeFunction } from '../multi-master/replication/key-result.js'
import { LocalReplica } from '../multi-master/replication/local-replica.js'
import { Messenger } from '../multi-master/replication/messenger.js'
import { Minter } from '../multi-master/replication/minter.js'
import { MintingEpoch } from '../multi-master/replication/minting-epoch.js'
import {
  alwaysConfirmed,
  type Handshake,
  isAlive,
  isResponsive,
  type MultiMasterDeps,
} from '../multi-master/replication/multi-master-deps.js'
import { Peers } from '../multi-master/replication/peers.js'
import { RecordLoads } from '../multi-master/replication/record-loads.js'
import { RepairWatermarks } from '../multi-master/replication/repair-watermarks.js'
import { Replica } from '../multi-master/replication/replica.js'
import { ReplicaIndexes } from '../multi-master/replication/replica-indexes.js'
import type { PathCounts } from '../multi-master/replication/request-blocks.js'
import { RoutingTable } from '../multi-master/replication/route.js'
import { UnverifiedPartitions } from '../multi-master/replication/unverified-partitions.js'
import type { ClientRequest, Stamp } from '../port/client-request.js'
import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId, NodeIdentity } from '../port/identity.js'
import type { Liveness } from '../port/liveness.js'
import type { NodeConfig } from '../port/node-config.js'
import type { NodeSink } from '../port/node-sink.js'
import { inWholeMs, type Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'
import { AbsenceMonitor } from '../rebalance/absence-monitor.js'
import { moveType } from '../rebalance/move-format.js'
import { Rebalance } from '../rebalance/rebalance.js'
import type { ReplicaStore } from '../store/replica-store.js'
import type { FrameHeader } from '../wire/frame-format.js'
import { waitsForSync } from '../wire/message-type.js'
import { Outbox } from '../wire/outbox.js'
import { FrameReceiver } from './frame-receiver.js'
import { type QueuedRequest, RequestIntake, type RequestQuorum } from './request-intake.js'

export interface MultiMasterNodeOptions {
  readonly identity: NodeIdentity
  readonly config: NodeConfig
  /** Returns a random number in [0, 1). */
  readonly random: () => number
  readonly store: ReplicaStore
  readonly sink: NodeSink
  readonly topology: Topology
  readonly liveness: Liveness
  /** Merge functions, by the names that buckets refer to. */
  readonly merges?: ReadonlyMap<string, MergeFunction>
  readonly handshake?: Handshake
}

/**
 * The multi-master part of a node. It owns the state machines for requests, hints, repair and rebalancing, and connects
 * them with each other, the store and the sink. It contains no protocol logic itself. `CoordinatedNode` drives it, and
 * also sends and receives all other peer messages through it.
 *
 * Each input is a method call with the current time. After all inputs of an event loop turn, the caller calls `tick`,
 * which syncs the store and sends the queued messages: at most one frame to each peer.
 */
export class MultiMasterNode {
  readonly paths: PathCounts = { packed: 0, general: 0 }
  readonly gets: GetCoordinator
  readonly packedReads: PackedReads
  readonly packedReplica: PackedReplica
  readonly forwarder: Forwarder
  readonly minter: Minter
  readonly messenger: Messenger
  readonly replica: Replica
  readonly hints: HintStore
  readonly hintReplay: HintReplay
  readonly repair: Repair
  readonly scans: BucketScans
  readonly indexes: MultiMasterIndexes
  readonly changes: ChangeFeed
  readonly rebalance: Rebalance
  readonly absences: AbsenceMonitor
  readonly outbox: Outbox
  readonly local: LocalReplica
  readonly epoch: MintingEpoch
  readonly unverified: UnverifiedPartitions
  readonly #deps: MultiMasterDeps
  readonly #frames: FrameReceiver
  readonly #sharedStamps = new SharedStamps()
  #ownRequests = 0
  readonly #intake: RequestIntake
  readonly #header: FrameHeader
  readonly #store: ReplicaStore
  #syncedLsn = 0
  #seenDurable = 0

  /**
   * Loads the node's stored multi-master state: the epoch under which it assigns write ids, its anti-entropy
   * watermarks, and its hints.
   *
   * @throws CASKADE_CORRUPTION or CASKADE_IO if that state is unreadable. The node must not start without it.
   */
  constructor(options: MultiMasterNodeOptions) {
    const { identity, config, random, store, sink, topology, liveness } = options
    this.#store = store
    this.unverified = new UnverifiedPartitions(store, topology.partitions)
    this.epoch = new MintingEpoch(store, identity.member, random)
    const clock = new HybridClock(config.clockSkewMaxMs)
    const watermarks = new RepairWatermarks(store, topology.partitions)
    this.local = new LocalReplica(store, this.epoch, clock, watermarks, new ReplicaIndexes(store, sink, topology), sink)
    this.local.revisionLagMs = config.tombstoneGraceMs >> 2
    this.#header = {
      clusterLow: Number.parseInt(identity.clusterId.slice(8), 16),
      clusterHigh: Number.parseInt(identity.clusterId.slice(0, 8), 16),
      member: identity.member,
      incarnation: identity.incarnation,
      epoch: topology.epoch,
    }
    this.outbox = new Outbox(this.#header, config.peerBytesMax)
    const peers = new Peers(liveness)
    const routes = new RoutingTable(topology)
    peers.adopt(routes)
    const self = identity.member
    this.#deps = {
      self,
      config,
      store,
      local: this.local,
      unverified: this.unverified,
      loads: new RecordLoads(store),
      clock,
      outbox: this.outbox,
      peers,
      sink,
      merges: options.merges ?? new Map(),
      random,
      handshake: options.handshake ?? alwaysConfirmed,
      routes,
    }
    this.hints = new HintStore(this.#deps)
    this.messenger = new Messenger(this.#deps, this.epoch)
    this.gets = new GetCoordinator(this.#deps, this.messenger)
    this.minter = new Minter(this.#deps, this.messenger, this.hints, this.gets, this.paths)
    this.packedReads = new PackedReads(this.#deps, this.messenger, this.gets, this.paths)
    this.forwarder = new Forwarder(this.#deps, this.messenger, this.minter)
    this.replica = new Replica(this.#deps, this.messenger, this.hints)
    this.packedReplica = new PackedReplica(this.#deps, this.messenger, this.replica)
    this.hintReplay = new HintReplay(this.#deps, this.messenger, this.hints)
    this.#frames = new FrameReceiver(this.#deps, this.#header, this)
    this.repair = new Repair(this.#deps, this.hints, this.epoch, this.messenger, this.send)
    this.local.observer = this.repair.trees
    // Without anti-entropy, hash trees are not worth building.
    if (Number.isFinite(config.repairIntervalMs)) this.local.leaves = this.repair.trees
    this.register(repairTypes, this.repair)
    this.rebalance = new Rebalance(this.#deps, this.repair.pulls, this.send)
    this.scans = new BucketScans(this.#deps)
    this.indexes = new MultiMasterIndexes(this.#deps)
    this.absences = new AbsenceMonitor(this.#deps)
    this.register(Object.values(moveType), this.rebalance)
    this.changes = new ChangeFeed(this.#deps, this.packedReads, this.send)
    this.register(Object.values(markType), this.changes)
    this.#intake = new RequestIntake(this.#deps, this.gets, this.packedReads, this.forwarder)
  }

  get repairState(): { isRefetching: boolean; isCollectionStopped: boolean } {
    return {
      isRefetching: this.local.watermarks.incomplete.size > 0,
      isCollectionStopped: this.absences.sinceMs.size > 0,
    }
  }

  /** A time that is well above the fences of all members. New timestamps must not precede it. */
  get stampFloorMs(): number {
    return this.#deps.clock.floorMs
  }

  /** See `SharedStamps.next`. */
  sharedStamp(after: Stamp, wallMs: number): Stamp {
    const { self, routes, clock } = this.#deps
    return this.#sharedStamps.next(self, routes.topology, Math.max(Math.floor(wallMs), clock.floorMs), after)
  }

  /** The members that the membership protocol does not consider alive. */
  get dead(): MemberNumber[] {
    return this.topology.members.map(({ number }) => number).filter((member) => !isAlive(this.#deps, member))
  }

  /** Whether a member is expected to answer at once. */
  isResponsive(member: MemberNumber): boolean {
    return isResponsive(this.#deps, member)
  }

  get routes(): RoutingTable {
    return this.#deps.routes
  }

  get topology(): Topology {
    return this.#deps.routes.topology
  }

  /**
   * Adopts a newer topology, and ignores an older one. In-flight requests restart if the replicas of their partition
   * have changed.
   */
  adoptTopology(topology: Topology, now: Now): void {
    if (topology.epoch <= this.topology.epoch) return
    const before = this.#deps.routes
    this.#deps.routes = new RoutingTable(topology)
    this.#header.epoch = topology.epoch
    this.#deps.peers.adopt(this.#deps.routes)
    this.local.indexes.adopt(topology)
    this.changes.adopt(before)
    this.repair.adopt(before)
    this.gets.onTopology(now)
    this.packedReads.onTopology(inWholeMs(now))
    this.minter.onTopology(inWholeMs(now))
    this.rebalance.adopt()
  }

  /** Registers `receiver` as the handler of these message types. */
  register(types: readonly number[], receiver: ColdReceiver): void {
    this.#frames.register(types, receiver)
  }

  /**
   * Sets the listener that is called when a frame shows that its sender has a newer topology, which can then be fetched
   * from that sender.
   */
  onNewerEpoch(listener: (from: NodeId, epoch: number, now: Now) => void): void {
    this.#frames.newerEpoch = listener
  }

  /**
   * Delays the writes that other nodes have forwarded, as long as `isAwaitingTime` returns true. Until this node's
   * clock has been checked against the other members' clocks, it could give the writes a wrong timestamp.
   */
  holdWritesWhile(isAwaitingTime: (now: Now) => boolean): void {
    this.#frames.isAwaitingTime = isAwaitingTime
  }

  /** Delays the reads and forwarded writes of other nodes while this node's disk may still turn out to be an old copy. */
  holdRequestsWhile(isCheckingDisk: (now: Now) => boolean): void {
    this.#frames.isCheckingDisk = this.replica.isCheckingDisk = this.indexes.isCheckingDisk = isCheckingDisk
  }

  readonly send: SendCold = (to, type, body, canWait) => {
    const writer = this.outbox.begin(this.#deps.peers.queueOf(to), type, body.length, waitsForSync(type), canWait)
    if (writer === undefined) return false
    writer.bytes(body)
    this.outbox.end()
    return true
  }

  /** Starts the node. Must be called before any other input. */
  start(now: Now): void {
    this.hintReplay.onTimer(now)
  }

  /** Handles a frame from a peer. The frame needs to be valid only during this call. */
  receive(from: NodeId, frame: Uint8Array, now: Now): void {
    this.#frames.receive(from, frame, inWholeMs(now))
  }

  /** Dispatches the buffered peer requests that can be handled now. See `FrameReceiver.dispatchEarly`. */
  dispatchEarly(now: Now): void {
    this.#frames.dispatchEarly(inWholeMs(now))
  }

  /** Starts a client request. The result goes to `NodeSink.reply`, possibly before this call returns. */
  request(request: ClientRequest, now: Now): void {
    this.#ownRequests++
    this.#intake.request(request, inWholeMs(now))
  }

  /** See `RequestIntake.prefetchWrites`. */
  prefetchWrites(first: QueuedRequest): QueuedRequest | undefined {
    return this.#intake.prefetchWrites(first)
  }

  /** Whether this node's own replica is not enough for the request. */
  needsPeer(request: RequestQuorum): boolean {
    return this.#intake.needsPeer(request)
  }

  /** Number of requests from clients and from other nodes since startup. */
  get requestCount(): number {
    return this.#ownRequests + this.#frames.requests
  }

  /**
   * Handles a closed or failed connection to a node: requests in flight immediately switch to other replicas.
   * `mayHaveArrived` is false if none of the frames for that node has left this process since its previous disconnect.
   */
  disconnected(id: NodeId, mayHaveArrived: boolean, now: Now): void {
    const peer = this.#deps.peers.of(this.#deps.routes.memberOf(id)?.number ?? 0)
    if (peer === undefined) return
    peer.longRequests.clear()
    peer.longReplies.clear()
    if (!peer.isUnresponsive) {
      peer.isUnresponsive = true
      this.gets.onDisconnected(peer.member, now)
      this.packedReads.onDisconnected(peer.member, inWholeMs(now))
      this.minter.onDisconnected(peer.member, inWholeMs(now))
    }
    this.forwarder.onDisconnected(peer, mayHaveArrived, inWholeMs(now))
  }

  /** Resumes the requests that wait for durability. Call it when the store's `durableTicket` has risen. */
  onDurable(now: Now): void {
    const { durableTicket: durableLsn } = this.#store
    if (durableLsn === this.#seenDurable) return
    this.#seenDurable = durableLsn
    this.gets.onDurable(now)
    this.packedReads.onDurable(inWholeMs(now))
    this.minter.onDurable(inWholeMs(now))
  }

  /**
   * Ends an event loop turn: runs due timers, requests one sync, and sends one frame to each peer that has messages.
   */
  tick(exactNow: Now): void {
    const now = inWholeMs(exactNow)
    if (now.monotonicMs >= this.#deps.loads.wakeAtMs) this.#deps.loads.onTimer(now)
    if (now.monotonicMs >= this.packedReads.wakeAtMs) this.packedReads.onTimer(now)
    if (now.monotonicMs >= this.gets.table.wakeAtMs) this.gets.onTimer(now)
    if (now.monotonicMs >= this.minter.wakeAtMs) this.minter.onTimer(now)
    if (now.monotonicMs >= this.forwarder.table.wakeAtMs) this.forwarder.onTimer(now)
    this.hintReplay.onTimer(now)
    this.repair.onTimer(now)
    this.rebalance.onTimer(now)
    this.absences.onTimer(now, this.rebalance.propose)
    this.messenger.onTimer(now)
    const { ticket: lsn } = this.#store
    if (lsn !== this.#syncedLsn) {
      this.#syncedLsn = lsn
      this.#store.sync()
    }
    this.onDurable(now)
    this.packedReads.flush(now)
    this.minter.packed.flush(now)
    this.outbox.mark(this.#store.ticket)
    this.outbox.flush(this.#store.durableTicket, this.#deps.sink)
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    return Math.min(
      this.#deps.loads.wakeAtMs,
      this.packedReads.wakeAtMs,
      this.gets.table.wakeAtMs,
      this.minter.wakeAtMs,
      this.forwarder.table.wakeAtMs,
      this.hintReplay.wakeAtMs,
      this.repair.wakeAtMs,
      this.rebalance.wakeAtMs,
      this.absences.wakeAtMs,
    )
  }
}
