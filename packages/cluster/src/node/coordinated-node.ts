import { wallMsOf } from '@caskade/engine'
import { Coordination } from '../coordination/coordination.js'
import { coordinationType } from '../coordination/coordination-format.js'
import type { EtcdKey } from '../coordination/etcd-key.js'
import { hasAddresses } from '../coordination/member-changes.js'
import { defaultProposerConfig, type ProposerConfig } from '../coordination/proposer.js'
import type { ChangeResult, TopologyChangeRequest } from '../coordination/topology-change-request.js'
import { storedTopology, storeTopology } from '../coordination/topology-exchange.js'
import { Health, type HealthOptions } from '../health/health.js'
import { healthType } from '../health/health-format.js'
import type { GossipUpdate } from '../membership/gossip-update.js'
import { Membership } from '../membership/membership.js'
import { defaultMembershipConfig, type MembershipConfig } from '../membership/membership-config.js'
import { membershipType } from '../membership/membership-format.js'
import type { MergeFunction } from '../multi-master/replication/key-result.js'
import type { DiskSpace } from '../placement/space-policy.js'
import type { ClientRequest } from '../port/client-request.js'
import type { NodeId } from '../port/identity.js'
import { defaultNodeConfig, type NodeConfig } from '../port/node-config.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import { protocolOf } from '../port/protocol.js'
import { type ClientAddresses, presentMembers, type Topology } from '../port/topology.js'
import { type ClusterOverview, withRecopy } from '../rebalance/cluster-overview.js'
import { CopyPause } from '../rebalance/copy-pause.js'
import { copyPauseType } from '../rebalance/copy-pause-format.js'
import { Recopy } from '../rebalance/recopy.js'
import { type DiskUse, recopyType } from '../rebalance/recopy-format.js'
import { type BrokenLink, Relay } from '../relay/relay.js'
import { relayType } from '../relay/relay-format.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorCode, storeErrorOf } from '../store/store-error.js'
import { strongType } from '../strong/commands/command-format.js'
import { reservedAhead } from '../strong/journal/reserved-times.js'
import { type StrongOptions, StrongPartitions } from '../strong/partitions/strong-partitions.js'
import { attachGenerations } from './attach-generations.js'
import { BootNumber } from './boot-number.js'
import type { GenerationExchange } from './generation-exchange.js'
import { type HeldRequest, HeldRequests } from './held-requests.js'
import { type StoredIdentity, storedIdentity, storeIdentity, storeRivalAddress } from './identity-store.js'
import { JoiningNode } from './joining-node.js'
import { MultiMasterNode } from './multi-master-node.js'
import { type OldCopyHalt, OldCopyRecovery } from './old-copy-recovery.js'

export interface CoordinatedNodeConfig {
  readonly node: NodeConfig
  readonly membership: MembershipConfig
  readonly proposer: ProposerConfig
}

export const defaultCoordinatedNodeConfig: CoordinatedNodeConfig = {
  node: defaultNodeConfig,
  membership: defaultMembershipConfig,
  proposer: defaultProposerConfig,
}

export interface CoordinatedNodeSink extends NodeSink {
  /** Reports the result of the topology change with this id. Called once for each change. */
  changed(id: number, result: ChangeResult): void
  /** Called for each topology that this node adopts, in epoch order. */
  adopted(topology: Topology): void
}

export interface CoordinatedNodeOptions {
  /** The cluster id: 16 random hex digits, chosen when the cluster is created. A node needs the id to join. */
  readonly clusterId: string
  readonly id: NodeId
  readonly host: string
  readonly zone: string
  readonly address: string
  readonly config: CoordinatedNodeConfig
  /** Returns a random number in [0, 1). */
  readonly random: () => number
  readonly store: ReplicaStore
  readonly sink: CoordinatedNodeSink
  /** Seed nodes to which this node may send its join request. */
  readonly seeds: readonly NodeId[]
  /** The member that this node replaces when it joins. */
  readonly replaces?: number | undefined
  /**
   * The first topology of a new cluster, which must be the same on all nodes that bootstrap it. Pass it only at a
   * node's very first start. A node that has lost its data must join instead, because it has forgotten its votes and
   * writes. Ignored if the disk already has an identity.
   */
  readonly create?: Topology
  /** The etcd key that stores the topology. Without it, the cluster's voters store the topology by Paxos. */
  readonly etcdKey?: EtcdKey | undefined
  readonly merges?: ReadonlyMap<string, MergeFunction>
  /** Options for strong partitions. Without them, the node takes no part in strong partitions. */
  readonly strong?: StrongOptions
  /**
   * Options for health monitoring. Without them, the node runs no health checks, uses `Now.wallMs` without comparing it
   * to other clocks, and does not relay messages around broken links.
   */
  readonly health?: HealthOptions | undefined
  /**
   * Whether an operator has declared a node lost. Relayed frames from such a node are dropped here; the caller must
   * drop its direct frames.
   */
  readonly isGivenUp?: (id: NodeId) => boolean
  /** Reports disk usage. Without it, the disk counts as having unlimited space. */
  readonly diskUse?: () => DiskUse
  /** Measures the space for copies of partitions. Without it, they never pause. */
  readonly diskSpace?: () => DiskSpace | undefined
  /** Estimates the number of records in the store of the strong partitions, for reporting re-replication progress. */
  readonly recordCount?: () => number
}

/**
 * Why a node has stopped serving requests, besides an `OldCopyHalt`.
 * - `removed`: the topology does not contain this member any more.
 * - `supplanted`: another process is running as this node.
 */
export type HaltReason = OldCopyHalt | 'removed' | 'supplanted'

/** Delay before the strong partitions are started again after a store error, such as a full disk. */
const strongRetryMs = 500
const readdressTimeoutMs = 30_000
const readdressRetryMs = 500
/** Timeout for reading the latest topology by consensus. The read is then retried. */
const readTimeoutMs = 2000
/**
 * Time without a journal fsync after which the health check forces one (see `SyncSource.quietMs`). The journal is
 * fsynced every 5 seconds anyway, to persist an upper bound on the timestamps of its entries.
 */
const journalQuietMs = 4000
const storeQuietMs = 10_000

/** Returns a lower bound of the wall clock from a hybrid time of the journal, which may have been reserved ahead. */
const boundOf = (time = 0): number => wallMsOf(Math.max(0, time - reservedAhead))

/**
 * The state machine of a complete cluster member. It owns the node's stored identity, and wires together joining,
 * membership, topology coordination, health, relaying, the `MultiMasterNode` and the `StrongPartitions`.
 *
 * `RunningNode` drives it with the same inputs as a `MultiMasterNode`, plus `change`. It sends only through the sink,
 * and takes the time from its caller. Until the node is a member, only `JoiningNode` runs. Membership, coordination and
 * strong partitions start only once the boot number is durable. After halting, the node serves no more requests.
 */
export class CoordinatedNode {
  readonly #options: CoordinatedNodeOptions
  #identity: StoredIdentity
  #joining: JoiningNode | undefined
  #node: MultiMasterNode | undefined
  #membership: Membership | undefined
  #coordination: Coordination | undefined
  #strong: StrongPartitions | undefined
  #recopy: Recopy | undefined
  #copyPause: CopyPause | undefined
  #health: Health | undefined
  #relay: Relay | undefined
  #generations: GenerationExchange | undefined
  #oldCopy: OldCopyRecovery | undefined
  readonly #held = new HeldRequests()
  #strongAtMs = 0
  /**
   * Whether the start of the strong partitions is waiting for other members to confirm this node's clock or
   * disk. Meanwhile `Health` or `GenerationExchange` schedules the wake-ups.
   */
  #isStrongWaiting = false
  /** Whether this process has read the topology from the consensus register. */
  #hasReadRegister = false
  #readAtMs = 0
  readonly #boot: BootNumber
  #clientAddresses: ClientAddresses | undefined
  #readdressAtMs = Number.POSITIVE_INFINITY
  /**
   * The cluster's protocol version when this node last checked that the topology has its current addresses. When the
   * version rises, the node checks again, because a later version may store more kinds of addresses (such as TLS ones).
   */
  #readdressProtocol = Number.POSITIVE_INFINITY
  readonly #earlyChanges: TopologyChangeRequest[] = []
  #halted: HaltReason | undefined

  /**
   * Loads the node's identity and topology from the store, or stores a new identity if there is none.
   *
   * @throws CASKADE_CORRUPTION, CASKADE_IO or CASKADE_DISK_FULL, and RangeError if the disk belongs to another node or
   * cluster
   */
  constructor(options: CoordinatedNodeOptions) {
    this.#options = options
    const { store } = options
    this.#identity = storedIdentity(store) ?? this.#newIdentity()
    const { clusterId, id, member } = this.#identity
    if (clusterId !== options.clusterId || id !== options.id)
      throw new RangeError(
        `this data directory belongs to node ${id} in cluster ${clusterId}, but the node was started as ` +
          `${options.id} in cluster ${options.clusterId}`,
      )
    this.#boot = new BootNumber(store, options.sink.event)
    if (options.health !== undefined) options.health.clock.lowerBoundMs = boundOf(options.strong?.storage.reservedTime)
    const topology = storedTopology(store)
    if (member !== 0 && topology !== undefined) this.#node = this.#makeNode(topology)
    else this.#joining = this.#makeJoining()
  }

  /** The current topology, or `undefined` until this node is a member. */
  get topology(): Topology | undefined {
    return this.#node?.topology
  }

  /** The multi-master node, or `undefined` until this node is a member. */
  get node(): MultiMasterNode | undefined {
    return this.#node
  }

  /** The strong partitions, or `undefined` before they have started and after the node has halted. */
  get strong(): StrongPartitions | undefined {
    return this.#halted === undefined ? this.#strong : undefined
  }

  /** Why this node has stopped serving requests and its process should exit, or `undefined` while it runs. */
  get halted(): HaltReason | undefined {
    return this.#halted
  }

  /** The health monitor, or `undefined` until this node is a member. */
  get health(): Health | undefined {
    return this.#health
  }

  /** This node's member number, or 0 until it has joined. */
  get member(): number {
    return this.#identity.member
  }

  /**
   * Publishes this node's client addresses in the topology, so that all nodes know them even while this node is down.
   */
  set clientAddresses(addresses: ClientAddresses) {
    this.#clientAddresses = addresses
    this.#readdressAtMs = 0
  }

  /** This node's view of the cluster, or `undefined` until its strong partitions have started. */
  get overview(): ClusterOverview | undefined {
    const [overview, etcdProblem] = [this.strong?.overview(), this.etcdProblem]
    if (overview === undefined) return undefined
    const members = overview.members.map((member) => withRecopy(member, this.#recopy!.statuses))
    const pausedCopies = this.#copyPause!.members
    return {
      ...overview,
      members,
      ...(pausedCopies.length > 0 && { pausedCopies }),
      ...(etcdProblem !== undefined && { etcdProblem, spareNodes: 0, spareMachines: 0, spareZones: 0 }),
    }
  }

  /**
   * The members whose direct link to this node is broken, so that their messages arrive only through a third member.
   */
  get brokenLinks(): BrokenLink[] {
    return this.#relay?.brokenLinks ?? []
  }

  /** Why this node can never join with its current settings, if a member has rejected it permanently. */
  get joinRefusal(): string | undefined {
    return this.#joining?.refusal
  }

  /** Adds a member to which this node may send its join request. */
  addSeed(id: NodeId): void {
    this.#joining?.addSeed(id)
  }

  /** Why this node currently cannot change the topology in etcd, if there is a problem. */
  get etcdProblem(): string | undefined {
    return this.#coordination?.etcdProblem
  }

  /** Returns the address that the given node has announced through gossip, or else its address in the topology. */
  addressOf(id: NodeId): string | undefined {
    return (
      this.#membership?.addressOf(id) ??
      this.topology?.members.find((each) => each.id === id && each.state !== 'removed')?.address
    )
  }

  get wakeAtMs(): number {
    if (this.#joining !== undefined) return this.#joining.wakeAtMs
    if (this.#halted !== undefined) return this.#node!.wakeAtMs
    const wakeAtMs = Math.min(
      this.#node!.wakeAtMs,
      this.#health?.wakeAtMs ?? Number.POSITIVE_INFINITY,
      this.#node!.changes.wakeAtMs,
      this.#held.wakeAtMs,
      this.#boot.wakeAtMs,
      this.#generations!.wakeAtMs,
    )
    if (this.#coordination === undefined) return wakeAtMs
    return Math.min(
      wakeAtMs,
      this.#needsTopology ? this.#readAtMs : Number.POSITIVE_INFINITY,
      this.#membership?.wakeAtMs ?? Number.POSITIVE_INFINITY,
      this.#coordination?.wakeAtMs ?? Number.POSITIVE_INFINITY,
      this.#recopy?.wakeAtMs ?? Number.POSITIVE_INFINITY,
      this.#copyPause?.wakeAtMs ?? Number.POSITIVE_INFINITY,
      this.#options.strong === undefined || this.#isStrongWaiting
        ? Number.POSITIVE_INFINITY
        : (this.#strong?.wakeAtMs ?? this.#strongAtMs),
    )
  }

  receive(from: NodeId, frame: Uint8Array, now: Now): void {
    if (this.#halted !== undefined) return
    if (this.#joining !== undefined) this.#joining.receive(from, frame, now)
    else {
      const relay = this.#relay
      relay?.onDirectFrame(from)
      this.#node!.receive(from, frame, now)
      for (let relayed = relay?.takeArrived(); relayed !== undefined; relayed = relay!.takeArrived())
        this.#node!.receive(...relayed, now)
    }
  }

  /**
   * Handles a closed or failed connection to a node. `wasSent` is true if frames sent on that connection may have
   * arrived.
   */
  disconnected(id: NodeId, wasSent: boolean, now: Now): void {
    const mayHaveArrived = this.#relay === undefined ? wasSent : this.#relay.disconnected(id, wasSent)
    if (mayHaveArrived !== undefined) this.#interrupt(id, mayHaveArrived, now)
  }

  /**
   * Handles a refused connection to node `id`. The refusal is taken as proof that the node's process has exited, unless
   * its messages still arrive through a third node.
   */
  absent(id: NodeId): void {
    if (this.#relay?.isRelayed(id) !== true) this.strong?.absent(id)
  }

  #interrupt(id: NodeId, mayHaveArrived: boolean, now: Now): void {
    this.strong?.disconnected(id, mayHaveArrived)
    this.#node?.disconnected(id, mayHaveArrived, now)
  }

  /** Starts a multi-master request. The result goes to the sink's `reply`, possibly before this call returns. */
  request(request: ClientRequest, now: Now): void {
    if (this.#joining === undefined && this.#halted === undefined) this.#requestWhenConfirmed(request, now)
    else
      this.#options.sink.reply(request.id, {
        status: 'error',
        code: 'CASKADE_UNAVAILABLE',
        message:
          this.#halted === undefined ? 'this node has not joined yet' : `this node has stopped (${this.#halted})`,
      })
  }

  #requestWhenConfirmed(request: ClientRequest, now: Now): void {
    const isConfirmed =
      this.#options.health?.clock.unconfirmedSinceMs === undefined && !this.#generations!.isChecking(now)
    if (isConfirmed && this.#held.isEmpty) this.#node!.request(request, now)
    else this.#holdRequest(request)
  }

  #holdRequest(request: ClientRequest): void {
    this.hold({
      needsPeer: this.#node!.needsPeer(request),
      deadlineMs: request.deadlineMs,
      resume: (now, refusal) =>
        refusal === undefined ? this.#node!.request(request, now) : this.#options.sink.reply(request.id, refusal),
    })
  }

  /** Resumes `request` in a later tick, once a multi-master request may use this node's time and disk. */
  hold(request: HeldRequest): void {
    this.#held.add(request)
  }

  /** Whether this node still waits for other members to confirm its clock or its disk. Both waits time out. */
  #awaitsPeers(now: Now): boolean {
    return this.#health?.awaitsTime(now) === true || this.#generations!.isChecking(now)
  }

  /**
   * Runs the health timers, and returns the current time with any clock correction applied.
   *
   * Also starts the held requests that need not wait any longer.
   */
  #tickHealth(inputNow: Now): Now {
    const options = this.#options.health
    if (options !== undefined) this.#health ??= this.#makeHealth(options, this.#node!, inputNow)
    const mayBeCorrected = this.#health?.onTimer(inputNow) === true
    if (!mayBeCorrected && this.#held.isEmpty) return inputNow
    const admits = (needsPeer: boolean): boolean =>
      !this.#held.isEmpty &&
      !this.#generations!.isChecking(inputNow) &&
      this.#health?.admitRequest(needsPeer, inputNow) !== false
    const admitted = { alone: admits(false), withPeer: admits(true) }
    const now = { ...inputNow, wallMs: options?.clock.now() ?? inputNow.wallMs, guessMs: options?.clock.guessMs }
    this.#held.release(admitted, now)
    return now
  }

  /** Proposes a topology change. The result goes to the sink's `changed`, possibly before this call returns. */
  change(request: TopologyChangeRequest, now: Now): void {
    const { id, change, changeId = this.#randomId(), deadlineMs } = request
    if (this.#coordination !== undefined && this.#halted === undefined)
      this.#coordination.change(change, changeId, deadlineMs, (result) => this.#options.sink.changed(id, result), now)
    else if (this.#node !== undefined && this.#halted === undefined) this.#earlyChanges.push(request)
    else
      this.#options.sink.changed(id, {
        status: 'error',
        code: 'CASKADE_UNAVAILABLE',
        message: 'this node is not a member of the cluster',
      })
  }

  onDurable(now: Now): void {
    this.#node?.onDurable(now)
  }

  onLoopDelay(ms: number): void {
    this.#membership?.onLoopDelay(ms)
  }

  /**
   * Announces to the other nodes that this process is stopping. The node remains a replica of its partitions; only a
   * topology change can move them.
   */
  announceStop(now: Now): void {
    this.#membership?.leave(now)
  }

  tick(inputNow: Now): void {
    if (this.#joining !== undefined) {
      this.#joining.tick(inputNow)
      return
    }
    const now = this.#halted === undefined ? this.#tickHealth(inputNow) : inputNow
    if (this.#halted === undefined) {
      if (this.#boot.onTimer(now)) this.#onBootStored(now)
      else if (this.#coordination !== undefined && now.monotonicMs >= this.#readdressAtMs) this.#readdress(now)
      if (now.monotonicMs >= this.#readAtMs && this.#needsTopology) this.#readRegister(now)
      this.#generations!.onTimer(now)
      this.#oldCopy!.onTimer(now)
      this.#membership?.onTimer(now)
      this.#relay?.onTimer(now)
      this.#recopy?.onTimer(now)
      this.#copyPause?.onTimer(now)
      this.#coordination?.onTimer(now)
      this.#coordination?.onDurable(now)
      this.#tickStrong(now)
    }
    this.#node!.tick(now)
    // If the store syncs synchronously, this node's own Paxos votes are already durable. Tick again, so that the
    // messages which they trigger leave in the same event loop turn.
    if (this.#coordination?.onDurable(now)) this.#node!.tick(now)
  }

  #newIdentity(): StoredIdentity {
    const { clusterId, id, create, store } = this.#options
    const member = create?.members.find((each) => each.id === id)
    const life = member?.life ?? this.#randomId()
    const identity = { clusterId, id, life, member: member?.number ?? 0, incarnation: member?.incarnation ?? 0 }
    if (create !== undefined && member !== undefined) storeTopology(store, create)
    storeIdentity(store, identity)
    return identity
  }

  #makeJoining(): JoiningNode {
    const { seeds, store, sink, random, id } = this.#options
    return new JoiningNode({
      identity: this.#identity,
      labels: this.#options,
      seeds: seeds.filter((each) => each !== id),
      store,
      sink,
      random,
      etcd: this.#options.etcdKey?.name,
      joined: (topology) => this.#onJoined(topology),
    })
  }

  #onJoined(topology: Topology): void {
    const { store, sink } = this.#options
    const { id, life } = this.#identity
    const { number, incarnation } = topology.members.find((each) => each.id === id && each.life === life)!
    const identity = { ...this.#identity, member: number, incarnation }
    try {
      // The identity is stored last. After a crash in between, the node repeats its join request and gets the same
      // member number.
      storeTopology(store, topology)
      storeIdentity(store, identity)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return
    }
    this.#identity = identity
    this.#joining = undefined
    this.#node = this.#makeNode(topology)
    sink.event('joined', { member: number, incarnation, epoch: topology.epoch })
  }

  #makeNode(topology: Topology): MultiMasterNode {
    const { config, random, store, sink, merges } = this.#options
    const relay = this.#options.health && this.#makeRelay()
    const node = new MultiMasterNode({
      identity: this.#identity,
      config: config.node,
      random,
      store,
      sink:
        relay === undefined
          ? sink
          : {
              send: relay.send,
              isFull: relay.isFull,
              reply: (id, result) => sink.reply(id, result),
              event: (name, details) => sink.event(name, details),
            },
      topology,
      liveness: {
        of: (id) => this.#membership?.of(id) ?? 'alive',
        isUnreachable: (member) => this.#strong?.isDead(member) === true,
      },
      handshake: {
        provenMs: (member, repairedMs) => generations.provenMs(member, repairedMs),
        get isolatedFromMs() {
          return generations.isolatedFromMs
        },
        get hasLatestTopology() {
          return generations.hasLatestTopology
        },
        get unreportedBelowMs() {
          return generations.unreportedBelowMs
        },
        beforeWrite: (stampMs) => generations.beforeWrite(stampMs),
      },
      ...(merges === undefined ? {} : { merges }),
    })
    const generations: GenerationExchange = this.#makeGenerations(node)
    this.#generations = generations
    this.#oldCopy = this.#makeOldCopy(node, generations)
    if (relay !== undefined) node.register(Object.values(relayType), relay)
    this.#relay = relay
    this.#copyPause = this.#makeCopyPause(node)
    node.holdWritesWhile((now) =>
      this.#health === undefined
        ? now.guessMs !== undefined
        : this.#health.awaitsTime(now) || this.#health.lacksPeerTime,
    )
    sink.adopted(topology)
    return node
  }

  #makeCopyPause(node: MultiMasterNode): CopyPause {
    const { diskSpace: space = () => undefined, sink } = this.#options
    const self = this.#identity.member
    const pause = new CopyPause({ self, topology: () => node.topology, space, send: node.send, event: sink.event })
    node.register(Object.values(copyPauseType), pause)
    node.rebalance.isPaused = pause.isPaused
    node.repair.pulls.admitsFill = pause.admitsBucket
    return pause
  }

  #makeGenerations(node: MultiMasterNode): GenerationExchange {
    const { store, random, config, health, strong } = this.#options
    return attachGenerations(node, {
      self: this.#identity.member,
      store,
      random,
      intervalMs: config.node.generationIntervalMs,
      fsync: health?.stateSync ?? { synced: () => store.durableTicket, sync: () => store.ticket },
      boot: this.#boot,
      hadPowerLoss: store.lostUnsynced && strong?.config.durability === 'process' && strong.storage.hadPowerLoss,
      // Wait for the gossip, which shows whether the original of this disk is still running.
      onOldCopy: (boot, peerEpoch, now) =>
        this.#membership?.hasReceivedState === true &&
        this.#halted === undefined &&
        this.#oldCopy!.onDetected(boot, peerEpoch, now),
    })
  }

  #makeOldCopy(node: MultiMasterNode, generations: GenerationExchange): OldCopyRecovery {
    const { store, strong, sink, isGivenUp } = this.#options
    return new OldCopyRecovery({
      self: this.#identity.member,
      store,
      node,
      boot: this.#boot,
      journal: strong?.storage,
      event: sink.event,
      isConfirmedBy: (member) => generations.isConfirmedBy(member),
      isGivenUp: (id) => isGivenUp?.(id) === true,
      halt: (why) => this.#halt(why),
    })
  }

  #makeRelay(): Relay {
    return new Relay({
      self: this.#identity.member,
      boot: () => this.#boot.value,
      sink: this.#options.sink,
      frameOf: (type, body) => this.#node!.outbox.bulkFrame(type, body),
      isDead: (id) => ['dead', 'left'].includes(this.#membership!.of(id)),
      isRefused: (id) => this.#options.isGivenUp?.(id) === true,
      interrupted: (id, now) => this.#interrupt(id, true, now),
      reached: (id) => this.strong?.present(id),
    })
  }

  #makeHealth(options: HealthOptions, node: MultiMasterNode, now: Now): Health {
    const { store, sink } = this.#options
    const deps = {
      ...options,
      self: this.#identity.member,
      topology: () => node.topology,
      store,
      send: node.send,
      event: sink.event,
      journalMs: () => boundOf(this.#strong?.times.latest),
      changed: () => this.#strong?.onVerdict(),
    }
    const health = new Health(deps, now)
    node.register(Object.values(healthType), health)
    node.rebalance.cannotStore = (member) => health.cannotStore(member)
    return health
  }

  #watchSyncs({ storage, store, config }: StrongOptions): void {
    this.#health?.watch({
      quietMs: config.durability === 'machine' ? 0 : journalQuietMs,
      synced: () => storage.syncedLsn,
      sync() {
        const { lsn } = storage
        if (lsn > storage.syncedLsn) storage.sync()
        return lsn
      },
    })
    this.#health?.watch({
      quietMs: storeQuietMs,
      synced: () => store.durableTicket,
      sync() {
        if (store.ticket > store.durableTicket) store.sync()
        return store.ticket
      },
    })
  }

  /**
   * Starts the membership protocol and the topology consensus once the boot number is durable. Other nodes need that
   * number to distinguish this process from the previous one. An old copy takes another number, and gossips it anew.
   */
  #onBootStored(now: Now): void {
    const node = this.#node!
    this.#membership = this.#makeMembership(now)
    node.register(Object.values(membershipType), this.#membership)
    if (this.#coordination === undefined) this.#startCoordination(node, now)
    else this.#onTopology(node.topology, now)
  }

  #startCoordination(node: MultiMasterNode, now: Now): void {
    const coordination = this.#makeCoordination(node)
    this.#coordination = coordination
    node.register(Object.values(coordinationType), coordination)
    node.rebalance.propose = (change, deadlineMs, onDone, at) =>
      coordination.change(change, this.#randomId(), deadlineMs, onDone, at)
    node.rebalance.intervalFactor = () => this.#strong?.intervalFactor ?? 1
    node.repair.pulls.boost = () => this.#strong?.pullBoost ?? 1
    this.#recopy = this.#makeRecopy(node)
    node.register(Object.values(recopyType), this.#recopy)
    node.onNewerEpoch((from, epoch, at) => coordination.onNewerEpoch(from, epoch, at))
    this.#onTopology(node.topology, now)
    for (const request of this.#earlyChanges.splice(0)) this.change(request, now)
    this.#readdress(now)
  }

  #makeMembership(now: Now): Membership {
    const { config, random, sink, address } = this.#options
    const { id, incarnation } = this.#identity
    const run = Math.floor(random() * 2 ** 32)
    return new Membership(
      {
        self: { id, incarnation, boot: this.#boot.value, run, address },
        config: config.membership,
        random,
        sink: {
          send: (to, type, body) => this.#node!.send(to, type, body),
          changed: (node, verdict) => {
            sink.event('verdict', { node, verdict })
            this.#strong?.onVerdict()
          },
          supplanted: (other, at) => this.#onSupplanted(other, at),
        },
      },
      now,
    )
  }

  #makeCoordination(node: MultiMasterNode): Coordination {
    const { config, random, store, sink } = this.#options
    return new Coordination({
      identity: this.#identity,
      boot: this.#boot.value,
      topology: node.topology,
      store,
      send: node.send,
      sink,
      random,
      config: config.proposer,
      etcdKey: this.#options.etcdKey,
      mayVote: () => this.#oldCopy!.mayVote,
      adopt: (topology, now) => {
        node.adoptTopology(topology, now)
        sink.adopted(topology)
        this.#onTopology(topology, now)
      },
    })
  }

  #makeRecopy(node: MultiMasterNode): Recopy {
    const { config, sink, diskUse, recordCount } = this.#options
    return new Recopy({
      self: this.#identity.member,
      config: config.node,
      topology: () => node.topology,
      dead: () => this.#strong?.dead ?? node.dead,
      cannotStore: node.rebalance.cannotStore,
      disk: diskUse ?? (() => ({ device: 0, totalBytes: 0, usedBytes: 0, dataBytes: 0 })),
      isDamaged: (partition) => node.repair.isDamaged(partition),
      copied: (partitions) =>
        Object.values(this.#strong?.copying(recordCount?.() ?? 0, partitions).copied ?? {}).reduce((a, b) => a + b, 0),
      send: node.send,
      propose: node.rebalance.propose!,
      event: sink.event,
    })
  }

  #tickStrong(now: Now): void {
    const { strong } = this.#options
    if (strong !== undefined && this.#strong === undefined && this.#coordination !== undefined)
      this.#startStrong(strong, this.#node!, now)
    this.#node!.dispatchEarly(now)
    this.#node!.changes.onTimer(now, now.guessMs === undefined ? this.#strong : undefined)
    this.#strong?.tick(now)
  }

  /**
   * Starts the strong partitions, unless this node is still waiting for the other members. After a store error, such as
   * a full disk, the start is retried later.
   */
  #startStrong(strong: StrongOptions, node: MultiMasterNode, now: Now): void {
    // Wait longer than requests do, because an old copy that is detected after this start needs a restart.
    const isUnconfirmed = this.#awaitsPeers(now) || this.#generations!.awaitsFirstReply(now)
    this.#isStrongWaiting = isUnconfirmed || this.#boot.isPending || this.#needsTopology
    if (now.monotonicMs < this.#strongAtMs || this.#isStrongWaiting) return
    try {
      this.#oldCopy!.beforeStrongStart()
      this.#strong = this.#makeStrong(strong, node, now)
      this.#oldCopy!.afterStrongStart()
      this.#watchSyncs(strong)
    } catch (error) {
      const code = storeErrorCode(error)
      if (code === undefined) throw error
      this.#strongAtMs = now.monotonicMs + strongRetryMs
      this.#options.sink.event('strong-not-started', { code })
    }
  }

  /**
   * Whether the latest topology must be read before the strong partitions start. A corrupt or outdated replication log
   * may have lost the terms that the node has promised to leaders, and the latest topology gives an upper bound for them.
   */
  get #needsTopology(): boolean {
    if (this.#coordination === undefined || this.#strong !== undefined) return false
    return this.#oldCopy!.needsTopology || (!this.#hasReadRegister && this.#options.strong?.storage.isDamaged === true)
  }

  /** Reads the latest topology by consensus, by proposing an empty change. */
  #readRegister(now: Now): void {
    this.#readAtMs = now.monotonicMs + readTimeoutMs
    const { isOldCopy } = this.#oldCopy!
    const onDone = (result: ChangeResult) => {
      if (result.status !== 'ok' || this.#node!.topology.epoch < result.epoch) return
      this.#hasReadRegister = true
      if (isOldCopy) this.#oldCopy!.onRegisterRead()
      this.#isStrongWaiting = false
    }
    this.#coordination!.change(
      { type: 'rows', steps: [] },
      this.#randomId(),
      now.monotonicMs + readTimeoutMs,
      onDone,
      now,
    )
  }

  #makeStrong(strong: StrongOptions, node: MultiMasterNode, now: Now): StrongPartitions {
    const { sink } = this.#options
    const partitions = new StrongPartitions({
      ...strong,
      self: this.#identity.member,
      boot: this.#boot.value,
      topology: node.topology,
      liveness: this.#membership!,
      fitness: this.#health,
      clock: this.#options.health?.clock,
      send: node.send,
      sendBulk:
        sink.sendBulk && ((to, type, body) => (this.#relay ?? sink).sendBulk!(to, node.outbox.bulkFrame(type, body))),
      propose: node.rebalance.propose!,
      recopyAfterMs: this.#options.config.node.recopyAfterMs,
      multiMasterRequests: () => node.requestCount,
      filledBytes: () => node.repair.pulls.filledBytes,
      isRecopying: () => this.#recopy!.isCopying,
      copyPause: this.#copyPause!,
      event: sink.event,
      now,
    })
    node.register(Object.values(strongType), partitions)
    return partitions
  }

  #onTopology(topology: Topology, now: Now): void {
    const newest = presentMembers(topology)
    this.#membership!.syncMembers([...newest.values()], now)
    this.#relay?.adopt(topology)
    this.#generations!.adopt()
    this.#oldCopy!.adopt()
    this.#strong?.adopt(topology, now)
    if (protocolOf(topology) > this.#readdressProtocol) this.#readdressAtMs = 0
    if (newest.get(this.#identity.id)?.number !== this.#identity.member) this.#halt('removed')
  }

  /** Updates this node's addresses in the topology if they have changed. */
  #readdress(now: Now): void {
    const { member } = this.#identity
    const { address } = this.#options
    const { topology } = this.#node!
    const clientAddresses = this.#clientAddresses
    const change = { type: 'readdress', member, address, clientAddresses } as const
    const { members } = topology
    this.#readdressProtocol = protocolOf(topology)
    this.#readdressAtMs = Number.POSITIVE_INFINITY
    if (!members.some((each) => each.number === member && !hasAddresses(each, change))) return
    const onDone = ({ status }: ChangeResult) => {
      if (status !== 'ok') this.#readdressAtMs = now.monotonicMs + readdressRetryMs
    }
    this.#coordination!.change(change, this.#randomId(), now.monotonicMs + readdressTimeoutMs, onDone, now)
  }

  /** Handles gossip about another process of this node, which either still runs elsewhere or had a later disk. */
  #onSupplanted({ verdict, address, boot }: GossipUpdate, now: Now): void {
    if (verdict === 'alive' && address !== this.#options.address) {
      storeErrorOf(() => storeRivalAddress(this.#options.store, address))
      this.#halt('supplanted')
    } else if (this.#oldCopy!.onDetected(boot + 1, 0, now)) this.#generations!.skipGenerations()
  }

  #halt(why: HaltReason): void {
    this.#halted = why
    this.#options.sink.event('halted', { why })
  }

  /** Returns a random id of 16 hex digits. */
  #randomId(): string {
    const half = () =>
      Math.floor(this.#options.random() * 2 ** 32)
        .toString(16)
        .padStart(8, '0')
    return half() + half()
  }
}
