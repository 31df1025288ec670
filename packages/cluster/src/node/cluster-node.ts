import { HybridClock } from '../causality/hybrid-clock.js'
import { HintReplay } from '../convergence/hint-replay.js'
import { HintStore } from '../convergence/hint-store.js'
import { Repair } from '../convergence/repair.js'
import { repairType } from '../convergence/repair-format.js'
import { RepairStamps } from '../convergence/repair-stamps.js'
import type { ClientRequest } from '../port/client-request.js'
import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { NodeId, NodeIdentity } from '../port/identity.js'
import type { Liveness } from '../port/liveness.js'
import type { NodeConfig } from '../port/node-config.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'
import { moveType } from '../rebalance/move-format.js'
import { PartitionDrop } from '../rebalance/partition-drop.js'
import { Rebalance } from '../rebalance/rebalance.js'
import type { MergeFunction } from '../replication/answer.js'
import { GetCoordinator } from '../replication/get-coordinator.js'
import { LocalReplica } from '../replication/local-replica.js'
import { MintingEpoch } from '../replication/minting-epoch.js'
import { Peers } from '../replication/peers.js'
import { PutCoordinator } from '../replication/put-coordinator.js'
import { Replica } from '../replication/replica.js'
import { RoutingTable } from '../replication/route.js'
import type { SharedParts } from '../replication/shared-parts.js'
import type { ReplicaStore } from '../store/replica-store.js'
import type { FrameHeader } from '../wire/frame-format.js'
import { Outbox } from '../wire/outbox.js'
import { FrameReceiver } from './frame-receiver.js'
import { RequestIntake } from './request-intake.js'

export interface ClusterNodeOptions {
  readonly identity: NodeIdentity
  readonly config: NodeConfig
  /** In [0, 1). */
  readonly random: () => number
  readonly store: ReplicaStore
  readonly sink: NodeSink
  readonly topology: Topology
  readonly liveness: Liveness
  /** Merge functions, by the names that buckets refer to. */
  readonly merges?: ReadonlyMap<string, MergeFunction>
}

/**
 * One node of the cluster. It connects the state machines with each other, with the store and with the sink, and
 * contains no protocol logic itself.
 *
 * Each input is a method call with the current time. After all inputs of one turn of the event loop, the caller calls
 * `tick`. It asks the store for durability and sends the gathered messages: at most one frame to each peer.
 */
export class ClusterNode {
  readonly gets: GetCoordinator
  readonly puts: PutCoordinator
  readonly replica: Replica
  readonly hints: HintStore
  readonly hintReplay: HintReplay
  readonly repair: Repair
  readonly rebalance: Rebalance
  readonly outbox: Outbox
  readonly local: LocalReplica
  readonly epoch: MintingEpoch
  readonly #parts: SharedParts
  readonly #frames: FrameReceiver
  readonly #intake: RequestIntake
  readonly #header: FrameHeader
  readonly #store: ReplicaStore
  readonly #drop: PartitionDrop
  #syncedTicket = 0
  #seenDurable = 0

  /**
   * @throws CASKADE_CORRUPTION or CASKADE_IO if the node cannot read its minting epoch, repair promises or hints. It
   * must not start without them.
   */
  constructor(options: ClusterNodeOptions) {
    const { identity, config, random, store, sink, topology, liveness } = options
    this.#store = store
    this.epoch = new MintingEpoch(store, identity.member)
    const clock = new HybridClock(config.clockSkewMaxMs)
    this.local = new LocalReplica(store, this.epoch, clock)
    this.#header = {
      clusterLow: Number.parseInt(identity.clusterId.slice(8), 16),
      clusterHigh: Number.parseInt(identity.clusterId.slice(0, 8), 16),
      member: identity.member,
      incarnation: identity.incarnation,
      run: Math.floor(random() * 2 ** 32),
      number: 0,
      epoch: topology.epoch,
    }
    this.outbox = new Outbox(this.#header, config.peerBytesMax)
    const peers = new Peers(liveness)
    const routes = new RoutingTable(topology)
    peers.adopt(routes)
    const self = identity.member
    this.#parts = {
      self,
      config,
      store,
      local: this.local,
      clock,
      outbox: this.outbox,
      peers,
      sink,
      random,
      routes,
    }
    this.hints = new HintStore(store, config.hintBytesMax)
    const merges = options.merges ?? new Map()
    this.gets = new GetCoordinator(this.#parts, merges)
    this.puts = new PutCoordinator(this.#parts, this.epoch, this.hints, merges)
    const stamps = new RepairStamps(store, topology.partitions)
    this.local.stamps = stamps
    this.replica = new Replica(this.#parts, this.hints, stamps)
    this.hintReplay = new HintReplay(this.#parts, this.hints, this.epoch)
    this.#frames = new FrameReceiver(this.#parts, this.#header, this)
    this.repair = new Repair(this.#parts, stamps, this.hints, this.epoch, this.send)
    this.local.observer = this.repair.trees
    this.register(Object.values(repairType), this.repair)
    this.rebalance = new Rebalance(this.#parts, this.repair.pulls, this.send)
    this.repair.healing.gone = () => this.rebalance.lostMembers()
    this.#drop = new PartitionDrop(this.#parts, this.repair.trees, stamps, this.epoch)
    this.register(Object.values(moveType), this.rebalance)
    this.#intake = new RequestIntake(this.#parts, this.gets, this.puts)
  }

  get topology(): Topology {
    return this.#parts.routes.topology
  }

  /**
   * Takes over a newer topology and ignores an older one. Open requests of partitions with other owners start again.
   */
  adoptTopology(topology: Topology, now: Now): void {
    if (topology.epoch <= this.topology.epoch) return
    this.#parts.routes = new RoutingTable(topology)
    this.#header.epoch = topology.epoch
    this.#parts.peers.adopt(this.#parts.routes)
    this.#frames.adopt(this.#parts.routes)
    this.gets.onTopology(now)
    this.puts.onTopology(now)
    this.repair.adopt()
    this.rebalance.adopt()
    this.#drop.adopt()
  }

  /** Messages of these types are passed on to `receiver`. */
  register(types: readonly number[], receiver: ColdReceiver): void {
    this.#frames.register(types, receiver)
  }

  /**
   * The listener is called when a frame shows that its sender knows a newer topology, which can be fetched from there.
   */
  onNewerEpoch(listener: (from: NodeId, epoch: number, now: Now) => void): void {
    this.#frames.newerEpoch = listener
  }

  readonly send: SendCold = (to, type, body, afterSync, canWait) => {
    const writer = this.outbox.begin(this.#parts.peers.queueOf(to), type, body.length, afterSync, canWait)
    if (writer === undefined) return false
    writer.bytes(body)
    this.outbox.end()
    return true
  }

  /** Must be called before any other input. */
  start(now: Now): void {
    this.hintReplay.onTimer(now)
  }

  /** The node keeps references into the frame. The caller must not change it. */
  receive(from: NodeId, frame: Uint8Array, now: Now): void {
    this.#frames.receive(from, frame, now)
  }

  /** The answer is given to `NodeSink.reply`, possibly before this call returns. */
  request(request: ClientRequest, now: Now): void {
    this.#intake.request(request, now)
  }

  /** Call this when the store's `durableTicket` has risen. */
  onDurable(now: Now): void {
    const { durableTicket } = this.#store
    if (durableTicket === this.#seenDurable) return
    this.#seenDurable = durableTicket
    this.gets.onDurable(now)
    this.puts.onDurable(now)
  }

  /**
   * Ends a turn of the event loop: runs due timers, asks for one sync, and sends one frame to each peer that has
   * messages.
   */
  tick(now: Now): void {
    if (now.monotonicMs >= this.gets.wakeAtMs) this.gets.onTimer(now)
    if (now.monotonicMs >= this.puts.wakeAtMs) this.puts.onTimer(now)
    this.hintReplay.onTimer(now)
    this.repair.onTimer(now)
    this.rebalance.onTimer(now)
    this.#drop.onTimer(now)
    this.#parts.peers.fade(now.monotonicMs)
    const { ticket } = this.#store
    if (ticket !== this.#syncedTicket) {
      this.#syncedTicket = ticket
      this.#store.sync()
    }
    this.onDurable(now)
    this.outbox.mark(this.#store.ticket)
    this.outbox.flush(this.#store.durableTicket, this.#parts.sink)
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    return Math.min(
      this.gets.wakeAtMs,
      this.puts.wakeAtMs,
      this.hintReplay.wakeAtMs,
      this.repair.wakeAtMs,
      this.rebalance.wakeAtMs,
      this.#drop.wakeAtMs,
    )
  }
}
