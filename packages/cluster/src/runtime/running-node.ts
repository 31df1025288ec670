import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { keyBytesMax, type Store } from '@caskade/engine'
import { envOf, realRuntime, until } from '@caskade/engine/internal'
import type { NewNode } from '../coordination/create-topology.js'
import { ClusterClock, canBeOutvoted } from '../health/cluster-clock.js'
import { dropIdentity, storedIdentity, storedPromise, storePromise, wasWiped } from '../node/identity-store.js'
import type { MultiMasterNode } from '../node/multi-master-node.js'
import { partitionsRefusal } from '../node/node-info.js'
import { clusterIdOf } from '../node/start-policy.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { defaultNodeConfig } from '../port/node-config.js'
import { gates, highestProtocol, lowestProtocol, protocolOf } from '../port/protocol.js'
import { replicationFactorRefusal } from '../port/replication-factor.js'
import { type ClientAddresses, defaultSettings, firstSettings, type Settings, type Topology } from '../port/topology.js'
import type { ClusterOverview } from '../rebalance/cluster-overview.js'
import type { BrokenLink } from '../relay/relay.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { clusterRecordBytesMax } from '../strong/commands/command-format.js'
import { defaultStrongConfig, journalSizesFor } from '../strong/journal/strong-deps.js'
import { waking } from '../strong/transactions/large-run.js'
import { frameBytesMaxOf } from '../wire/frame-format.js'
import { type Address, addressFrom, addressText } from './address.js'
import { ClusterFinder } from './cluster-finder.js'
import { ClusterHistory } from './cluster-history.js'
import { checkState, DamagedStateError, knownAddresses, setMemberAside } from './damaged-state.js'
import { diskUseOf } from './disk-use.js'
import type { KeyListener, RecordListener } from './engine-strong-store.js'
import type { EtcdClient } from './etcd/etcd-client.js'
import { openEtcd } from './etcd/open-etcd.js'
import { FormatGate } from './format-gate.js'
import { type Founder, foundedTopology } from './founding.js'
import { GivenUpNodes } from './given-up-nodes.js'
import { healthSources } from './health-sources.js'
import { findSeed } from './join-list.js'
import { handleClockRequest, pollPeerClocks } from './legacy-clock-request.js'
import { LongRecordCheck } from './long-record-check.js'
import type { MemberFiles } from './member-files.js'
import { type MemberMarker, readMemberMarker } from './member-marker.js'
import { MultiMasterRequests } from './multi-master-requests.js'
import { NodeRequests } from './node-requests.js'
import { NodeStores } from './node-stores.js'
import { NodeTurns } from './node-turns.js'
import { PeerTransport } from './peer-transport.js'
import { checkRestart, haltMessages } from './restart-checks.js'
import type { RunningNodeOptions } from './running-node-options.js'
import { StallTracker } from './stall-tracker.js'

const earlyFramesMax = 16
/** How often a node that opens looks whether it is a member. */
const pollMs = 20

const never = Number.POSITIVE_INFINITY
const hasRecordsMessage = 'a node that joins a cluster has no records of its own: give it an empty data directory'
const hasUsersMessage =
  'this node has users, which it would lose in a cluster: let empty nodes join it, or give it an empty data directory'
const noMemberMessage =
  'this data directory has records but is that of no member, as a restored backup is. To begin a new cluster with these ' +
  'records, start the node once without --join, where no member of an old cluster runs any more, and let empty nodes ' +
  `join it. Otherwise it gets its records from the others, because ${hasRecordsMessage}`

/**
 * A node of a cluster in this process: gives a `CoordinatedNode` its disk, network, clock and timers.
 *
 * The first node of a cluster is alone until another one wants to join. So long it writes no journals, and programs use
 * `records` directly. Then its records become those of the strong partitions, and only `submit` may change them.
 */
export class RunningNode extends NodeRequests {
  declare readonly clusterClock: ClusterClock
  /** To all other nodes. */
  framesSent = 0
  /** The same in bytes, with the copies of partitions. */
  bytesSent = 0
  readonly requests: MultiMasterRequests = new MultiMasterRequests(() => this.wake())
  readonly formats: FormatGate = new FormatGate(
    (reason) => this.#options.sink.event('format-not-raised', { reason }),
    this.runtime,
  )
  /** `undefined` while this node is alone. */
  givenUp: GivenUpNodes | undefined
  /** `undefined` while this node is alone. */
  files: MemberFiles | undefined
  /** `undefined` while this node is alone. */
  history: ClusterHistory | undefined
  readonly #options: RunningNodeOptions
  readonly #stores: NodeStores
  readonly #turns = new NodeTurns(this.runtime, {
    onLoopIteration: () => {
      this.submittedAt = undefined
    },
    onLateTimer: (ms) => this.core?.onLoopDelay(ms),
    turn: () => this.#turn(),
  })
  protected readonly wake: () => void = this.#turns.wake
  #id: NodeId = randomId()
  #transport!: PeerTransport
  readonly #finder: ClusterFinder
  /** The topology at the start. */
  #stored: Topology | undefined
  #cachedLongRecordCheck: LongRecordCheck | undefined
  #etcd: EtcdClient | undefined
  #onRecord: RecordListener | undefined
  #clientAddresses: ClientAddresses | undefined
  #isStandalone = false
  /** It was a member before this start. */
  #hasRestarted = false
  /** It has started with `--join`, and is no member yet. */
  #isBootstrapping = false
  #leavingStandalone: Promise<void> | undefined
  #earlyFrames: [from: NodeId, frame: Uint8Array][] = []
  /** Where the node looks for members before it is one. */
  #seeds = new Map<NodeId, Address>()
  #replaces: MemberNumber | undefined
  #stopClockPolling: (() => void) | undefined
  readonly #stalls = new StallTracker()

  /** Resolves when the node is alone, or a member of a cluster. */
  static async open(options: RunningNodeOptions): Promise<RunningNode> {
    const refusal = replicationFactorRefusal(firstSettings(options.replicas).replicas)
    if (refusal !== undefined) throw new RangeError(refusal)
    const marker = readMemberMarker(options.directory)
    const node = new RunningNode(
      marker?.step === 'moved' ? { ...options, join: knownAddresses(options.join, marker) } : options,
    )
    try {
      await node.#open(marker)
      return node
    } catch (error) {
      await node.close()
      if (!(error instanceof DamagedStateError)) throw error
      await setMemberAside(options, error)
      return RunningNode.open(options)
    }
  }

  private constructor(options: RunningNodeOptions) {
    const { runtime = realRuntime, clock: wallMs = () => runtime.wallMs() } = options
    const clock = options.clusterClock ?? new ClusterClock({ wallMs, monotonicMs: () => runtime.nowMs() })
    super(runtime, (options.clusterClock && options.clock) ?? clock.now, clock)
    const { formats, wake } = this
    this.#options = options
    this.#stores = new NodeStores(options, { runtime, formats, wake, markerFields: () => this.#markerFields })
    this.#finder = new ClusterFinder(options, {
      transport: () => this.#transport,
      self: () => this.#self,
      isJoining: () => this.#isBootstrapping || (this.#seeds.size > 0 && this.topology === undefined),
      topology: () => this.topology ?? this.#stored,
      dead: () => this.strong?.dead,
      hasLeaders: () => this.overview?.withoutLeader === 0,
      joinObstacle: () =>
        this.#stores.records === undefined ? { isChecking: true } : this.#longRecordCheck.joinObstacle,
      found: (id, address) => {
        if (this.givenUp?.has(id) === true) return
        if (this.topology === undefined) this.#seeds.set(id, address)
        this.core?.addSeed(id)
        this.#transport.dialAt(id, address)
      },
    })
  }

  /** No other node has wanted to join yet. Changes between two turns of the event loop. */
  get isAlone(): boolean {
    return this.#isStandalone
  }

  /** The settings of its cluster. A node that is alone has those with which it would begin one. */
  get settings(): Settings {
    return this.topology?.settings ?? firstSettings(this.#options.replicas)
  }

  /** The records of the strong partitions that this node has. */
  get records(): Store {
    return this.#stores.records!
  }

  /** Has the records of the multi-master buckets. Only for reading. */
  get replicaStore(): ReplicaStore | undefined {
    return this.#stores.state
  }

  /** Afterwards all that `replicaStore` has is on disk, whatever the durability is. */
  async syncState(): Promise<void> {
    await this.#stores.stateStore?.sync()
  }

  /** `undefined` until this node is a member. */
  get repairState(): MultiMasterNode['repairState'] | undefined {
    return this.core?.node?.repairState
  }

  /** Hears of each write to `records` while this node is not alone. */
  set onRecord(listener: RecordListener | undefined) {
    this.#onRecord = listener
    if (this.#stores.disk !== undefined) this.#stores.disk.store.onRecord = listener
  }

  get joinRefusal(): string | undefined {
    return this.core?.joinRefusal ?? (this.topology === undefined ? this.#finder.refusal : undefined)
  }

  /** `undefined` until this node takes part in the partitions. */
  get overview(): ClusterOverview | undefined {
    return this.core?.overview
  }

  /** The members whose messages reach this node only through a relay. */
  get brokenLinks(): BrokenLink[] {
    return this.core?.brokenLinks ?? []
  }

  /** Why this node is unfit. Empty if it is fit, and also if no other member is: probes must not take all nodes out. */
  get unfitReasons(): readonly string[] {
    const health = this.core?.health
    return health?.hasFitPeer === true ? health.reasonsOf(this.member) : []
  }

  /** How far the machine's clock is ahead of most others. Negative: behind. */
  get clockOffsetMs(): number {
    return this.core?.health?.clocks.offsetMs ?? 0
  }

  /** Where other nodes reach this one. */
  get address(): string {
    const { listen, advertise } = this.#options
    return addressText({ host: (advertise ?? listen).host, port: advertise?.port || this.port })
  }

  /** See `CoordinatedNode.clientAddresses`. */
  set clientAddresses(addresses: ClientAddresses) {
    this.#clientAddresses = addresses
    if (this.core !== undefined) this.core.clientAddresses = addresses
    this.wake()
  }

  get port(): number {
    return this.#transport.port
  }

  /** See `StallTracker`. */
  heldUpMs(nowMs: number): number {
    return this.#stalls.stallMs(nowMs)
  }

  // Opening

  async #open(marker: MemberMarker | undefined): Promise<void> {
    const { directory, join: members, isFounder } = this.#options
    await checkState(directory, marker, async () =>
      existsSync(join(directory, 'node')) ? this.#openState() : undefined,
    )
    const identity = this.#stores.state && storedIdentity(this.#stores.state)
    const promise = this.#stores.state && storedPromise(this.#stores.state)
    if (this.#stores.state !== undefined && wasWiped(this.#stores.state)) throw new RangeError(haltMessages.supplanted)
    this.#id = identity?.id ?? promise?.id ?? this.#options.newId ?? this.#id
    this.#finder.promise = promise?.founding
    this.#hasRestarted = identity !== undefined && identity.member !== 0
    this.#isBootstrapping = !this.#hasRestarted && (members.length > 0 || (identity ?? promise) !== undefined)
    this.#etcd = await openEtcd(this.#options.etcd, this.#stores.state)
    if (this.#etcd !== undefined) this.#stores.add(this.#etcd)
    this.#stored =
      identity && (await import('../coordination/topology-exchange.js')).storedTopology(this.#stores.state!)
    const mismatch = partitionsRefusal(this.#options.partitions, this.#stored?.partitions)
    if (mismatch !== undefined) throw new RangeError(mismatch)
    if (this.#isBootstrapping || (this.#stored !== undefined && canBeOutvoted(this.#stored, identity!.member)))
      this.clusterClock.distrust()
    const lowest = this.#options.needsHighestProtocol === true ? gates.catalog.protocol : undefined
    await this.#listen(identity?.clusterId, this.#stored ? protocolOf(this.#stored) : lowest)
    if (identity === undefined && isFounder === true) {
      this.#isBootstrapping = false
      await this.#openState()
      await this.#openDisk()
    } else if (this.#isBootstrapping) await this.#bootstrap(identity === undefined)
    else if (this.#hasRestarted) {
      const transport = this.#transport
      await checkRestart({ id: this.#id, topology: this.#stored, join: members, transport, givenUp: this.givenUp! })
      await this.#openDisk()
      await this.#startMember()
    } else {
      this.#transport.clusterId = randomId()
      await this.#stores.openStandalone()
      this.#isStandalone = true
    }
  }

  /** Founds or joins the cluster of `--join`. `isNew`: it has not begun that before. */
  async #bootstrap(isNew: boolean): Promise<void> {
    const { join: members, openRecords, stranger, signal, sink } = this.#options
    if (members.length === 0) throw new RangeError('this node was about to join a cluster: start it with --join')
    if (isNew) {
      const records = await openRecords({ isMember: true })
      const { sequence } = records.stats()
      const users = records.catalog?.value?.users ?? []
      await records.close()
      if (sequence > 0) throw new RangeError(noMemberMessage)
      if (users.length > 0) throw new RangeError(hasUsersMessage)
    }
    stranger?.clear()
    if (this.#stores.state === undefined) await this.#openState()
    const step = await this.#finder.bootstrap(this.#etcd?.name, async (founding) => {
      storePromise(this.#stores.state!, { id: this.#id, founding })
      await this.#stores.stateStore!.sync()
    })
    const clusterId = step.do === 'found' ? clusterIdOf(step.founding) : step.clusterId
    if (!isNew && clusterId !== this.#transport.clusterId) dropIdentity(this.#stores.state!)
    this.#transport.clusterId = clusterId
    if (step.do === 'join') {
      this.#seeds = new Map(step.seeds.map(({ id, address }) => [id, addressFrom(address)!]))
      this.#replaces = step.replaces
      if (step.replaces !== undefined) sink.event('replacing', { member: step.replaces })
      sink.waits?.(
        `it waits for its cluster to let it join: that needs a majority, which reaches it at ${this.address}`,
      )
    }
    await this.#openDisk()
    await this.#startMember(step.do === 'found' ? foundedTopology(step.founding) : undefined)
    // Other founders follow one that says that it is a member. By then that must be on its disk. Clients need `strong` too:
    // without it, the node would send their messages and questions to no other.
    while (this.strong === undefined) {
      if (this.joinRefusal !== undefined) throw new RangeError(this.joinRefusal)
      signal?.throwIfAborted()
      await this.runtime.sleep(pollMs)
    }
    this.#isBootstrapping = false
  }

  get #longRecordCheck(): LongRecordCheck {
    this.#cachedLongRecordCheck ??= new LongRecordCheck(this.records)
    return this.#cachedLongRecordCheck
  }

  get #self(): NewNode {
    const { host, zone } = this.#options
    return { id: this.#id, host, zone, address: this.address }
  }

  /** See `isFounder`. */
  get founder(): Founder {
    return {
      self: this.#self,
      clientAddresses: this.#clientAddresses,
      etcd: this.#etcd?.name,
      replicas: this.#options.replicas,
      begin: (clusterId, topology) => {
        this.#transport.clusterId = clusterId
        return this.#startMember(topology)
      },
    }
  }

  async #listen(clusterId: string | undefined, protocol: number | undefined): Promise<void> {
    const { secret, listen, sink } = this.#options
    const opened = await PeerTransport.open({
      runtime: this.runtime,
      clusterId,
      protocol,
      id: this.#id,
      run: randomBytes(4).readUInt32LE(),
      secret,
      listen,
      connect: this.#options.connect,
      addressOf: (peer) => this.#addressOf(peer),
      isGivenUp: (peer) => this.givenUp?.has(peer) === true,
      card: () => this.#finder.nodeInfo,
      peerBytesMax: defaultNodeConfig.peerBytesMax,
      sink: {
        ...this.#finder.sink,
        received: (from, frame) => this.#receive(from, frame),
        disconnected: (from, wasSent) => {
          this.core?.disconnected(from, wasSent, this.now)
          this.wake()
        },
        absent: (id) => {
          this.core?.absent(id)
          this.wake()
        },
        present: (id) => this.strong?.present(id),
        givenUp: () => {
          if (this.isClosed) return
          this.givenUp?.add([this.#id])
          this.wake()
        },
        writable: () => this.wake(),
        event: sink.event,
      },
    })
    this.#transport = this.#stores.add(opened)
  }

  async #openState(): ReturnType<NodeStores['openState']> {
    const opened = await this.#stores.openState()
    this.givenUp = new GivenUpNodes(opened.state, (id) => this.#transport.disconnect(id))
    return opened
  }

  async #openDisk(isAdopted = false): Promise<void> {
    const origin = { isAdopted, isEmpty: this.#seeds.size > 0, hasRestarted: this.#hasRestarted }
    const { store } = await this.#stores.openDisk(origin)
    store.onRecord = this.#onRecord
  }

  get #markerFields(): Omit<MemberMarker, 'sequence'> | undefined {
    const others = this.topology?.members.filter(({ id, state }) => id !== this.#id && state !== 'removed')
    return (
      others && { clusterId: this.#transport.clusterId!, id: this.#id, addresses: others.map(({ address }) => address) }
    )
  }

  async #startMember(first?: Topology): Promise<void> {
    // A node that is alone starts without these, which are most modules of this package.
    const { CoordinatedNode, defaultCoordinatedNodeConfig } = await import('../node/coordinated-node.js')
    const { createTopology } = await import('../coordination/create-topology.js')
    if (this.#stores.state === undefined) await this.#openState()
    const { partitions, isDurable, run, tell, sink } = this.#options
    const { passBytesPerSecond = defaultStrongConfig.passBytesPerSecond, moveLatencyMs } = this.#options
    const pace = { passBytesPerSecond, moveLatencyMs, isPassUnlimited: this.#options.passBytesPerSecond === undefined }
    const transport = this.#transport
    const { storage, store } = this.#stores.disk!
    const labels = this.#self
    // A node of the release before may be the first that joins.
    const peerProtocols = this.#earlyFrames.map(([from]) => transport.highestProtocolOf(from) ?? highestProtocol)
    // A catalog, collections, timelines, eviction and a replication factor each need a protocol, so a node without it is refused then.
    const { settings } = this
    const catalog = store.records.catalog?.value
    const isPlain = catalog === undefined && store.records.isFormatRaised !== true
    const needed = isPlain
      ? lowestProtocol
      : catalog?.history?.timelines
        ? gates.timelines.protocol
        : gates.catalog.protocol
    const protocol = Math.max(
      needed,
      catalog?.eviction ? gates.eviction.protocol : 0,
      settings.replicas === defaultSettings.replicas ? 0 : gates.replicationFactor.protocol,
      Math.min(highestProtocol, ...peerProtocols),
    )
    const history = new ClusterHistory(this, store, envOf(store.records).tasks, ({ message: reason }) =>
      sink.event('history-not-trimmed', { reason }),
    )
    this.core = new CoordinatedNode({
      ...labels,
      clusterId: transport.clusterId!,
      config: { ...defaultCoordinatedNodeConfig, node: { ...defaultNodeConfig, ...this.#options.nodeConfig } },
      etcdKey: this.#etcd?.keyOf(transport.clusterId!, (input) => {
        if (!this.isClosed) input(this.now)
        this.wake()
      }),
      random: () => this.runtime.random(),
      store: this.#stores.state!,
      seeds: [...this.#seeds.keys()],
      replaces: this.#replaces,
      health: {
        ...healthSources(this.#stores.stateStore!, sink.failed),
        clock: this.clusterClock,
        warmupBytesLeft: () => (this.records.warmupBytesLeft ?? 0) + (this.#stores.stateStore!.warmupBytesLeft ?? 0),
        ignoresCrashes: this.#options.ignoresCrashes,
      },
      isGivenUp: (id) => this.givenUp!.has(id),
      diskUse: () => diskUseOf(this.#options.directory, [this.records, this.#stores.stateStore!]),
      recordCount: () => this.records.stats().keysEstimate,
      ...(this.#seeds.size === 0 && {
        create:
          first ??
          createTopology({
            nodes: [labels],
            partitions,
            settings,
            strong: true,
            etcd: this.#etcd?.name,
            protocol,
            catalog,
          }),
      }),
      sink: {
        send: (to, frame) => {
          this.framesSent++
          this.bytesSent += frame.length
          transport.send(to, frame)
        },
        sendBulk: (to, frame) => {
          this.bytesSent += frame.length
          if (frame.length <= frameBytesMaxOf(protocolOf(this.topology ?? {}))) transport.sendBulk(to, frame)
          else this.#longRecordCheck.report((reason) => sink.event('record-not-copied', { reason }))
        },
        isFull: (to) => transport.isFull(to),
        disconnect: (peer) => transport.disconnect(peer),
        isReceiving: (from) => transport.isReceiving(from),
        reply: this.requests.reply,
        changed: this.progress.changed,
        adopted: (topology) => {
          transport.protocol = protocolOf(topology)
          this.formats.onTopology(topology)
          history.adopt(topology)
          if (this.#seeds.size > 0 && this.topology === undefined) this.#options.stranger?.clear()
          sink.adopted?.(topology)
        },
        event: sink.event,
      },
      strong: {
        config: {
          ...defaultStrongConfig,
          ...journalSizesFor(this.#stores.diskBytes),
          ...pace,
          durability: isDurable ? 'machine' : 'process',
        },
        storage,
        store,
        backlog: this.#stores.backlog,
        run,
        runInPlace: this.#options.runInPlace,
        prefetch: this.#options.prefetch,
        compilePattern: this.#options.compilePattern,
        largeRunner: this.#options.largeRunner && waking(this.#options.largeRunner, () => this.wake()),
        tell: (request) =>
          history.answer(request) ??
          handleClockRequest(request, this.clusterClock) ??
          tell?.(request) ??
          new Uint8Array(),
        told: this.progress.onResponse,
      },
    })
    this.history = history
    this.files = this.#stores.watchFiles(this.core)
    if (this.#clientAddresses !== undefined) this.core.clientAddresses = this.#clientAddresses
    for (const [from, frame] of this.#earlyFrames.splice(0)) this.#receive(from, frame)
    if (!this.isClosed) this.#finder.search()
    if (!this.isClosed) this.#stopClockPolling = pollPeerClocks(this, () => this.core?.health)
    this.wake()
  }

  /** See `staysAlone` of the options. */
  get aloneReason(): string | undefined {
    return this.#isStandalone ? this.#options.staysAlone?.(this.records.catalog?.value) : undefined
  }

  /** See `EngineStrongStore.onCollection`. It has an effect only in a cluster. */
  set onCollection(listener: KeyListener | undefined) {
    if (this.#stores.disk !== undefined) this.#stores.disk.store.onCollection = listener
  }

  /** A node that is alone becomes a cluster of one node, which has a topology. It stays alone if its disk refuses that. */
  async beginCluster(): Promise<void> {
    // Clients wait while the node changes, but need not wait for its modules.
    await import('../node/coordinated-node.js')
    if (this.#isStandalone && !this.isClosed && this.aloneReason === undefined) this.#leaveStandalone()
    await this.#leavingStandalone
  }

  #leaveStandalone(): void {
    this.#isStandalone = false
    const count = this.#stores.opened.length
    this.#leavingStandalone = this.#beginJournals().catch(async (error: unknown) => {
      // The records are as before.
      this.#options.sink.event('cluster-not-begun', { reason: String(error) })
      this.#stores.disk = undefined
      this.#stores.state = undefined
      this.#seeds = new Map()
      this.#earlyFrames = []
      await this.#stores.closeAfter(count)
      this.clusterClock.isGuarded = false
      this.clusterClock.trust()
      this.records.catalog?.takeBack()
      this.#isStandalone = true
      this.progress.stayedStandalone()
    })
  }

  async #beginJournals(): Promise<void> {
    // Clients wait now. Until now they could write what the search before has not seen.
    const isJoined = this.#seeds.size === 0 && this.#earlyFrames.length > 0
    if (isJoined && (this.#options.valueBytesMax ?? 0) + keyBytesMax > clusterRecordBytesMax) {
      const refusal = await this.#longRecordCheck.check()
      if (refusal !== undefined) throw new RangeError(refusal)
    }
    // Of an attempt that has failed. Without an identity, nobody has used them.
    await rm(join(this.#options.directory, 'journal'), { recursive: true, force: true })
    await this.#openDisk(true)
    await this.#startMember()
    // The store must now be closed before the journals, which its last flush needs.
    const { opened } = this.#stores
    opened.push(...opened.splice(opened.indexOf(this.records), 1))
  }

  // Members

  /**
   * A node that is alone and was never written to begins to join the cluster of these members. It is one of them when it has
   * a `topology`. @throws RangeError if it cannot
   */
  async join(members: readonly Address[], replaces?: MemberNumber): Promise<void> {
    const { clusterId, seeds } = await findSeed(this.#transport, this.#id, members, this.#options.partitions)
    if (!this.#isStandalone) throw new RangeError('this node is in a cluster already')
    if (this.records.stats().sequence > 0) throw new RangeError(hasRecordsMessage)
    if (this.records.catalog?.value?.users?.length) throw new RangeError(hasUsersMessage)
    this.#transport.clusterId = clusterId
    this.#seeds = seeds
    this.#replaces = replaces
    this.clusterClock.distrust()
    this.records.clock.forgetTime?.()
    this.#leaveStandalone()
  }

  /** After a restart: resolves when this node has what was written meanwhile, or leads a partition, or after this time. */
  async catchUp(timeoutMs: number): Promise<void> {
    const { signal } = this.#options
    await this.#until(
      () => signal?.aborted === true || !this.#hasRestarted || this.strong?.hasCaughtUp === true,
      timeoutMs,
    )
  }

  /**
   * Has other nodes lead what this one leads, as far as that is possible in this time: in its first half a few partitions at
   * a time, then all others. For a node that is about to stop. `signal` ends the wait.
   */
  async handOver(timeoutMs: number, signal?: AbortSignal): Promise<void> {
    for (const hasTime of [true, false])
      await this.#until(
        () => signal?.aborted === true || this.strong?.handOver(this.now, hasTime) !== false,
        timeoutMs / 2,
      )
  }

  async #until(isDone: () => boolean, timeoutMs: number): Promise<void> {
    await until(this.runtime, { timeoutMs, everyMs: pollMs }, () => {
      this.wake()
      return isDone()
    })
  }

  // Inputs

  #addressOf(id: NodeId): Address | undefined {
    if (this.givenUp?.has(id) === true) return undefined
    const text = this.core?.addressOf(id)
    return text === undefined ? this.#seeds.get(id) : addressFrom(text)
  }

  #receive(from: NodeId, frame: Uint8Array): void {
    if (this.isClosed || this.givenUp?.refuses(from, frame, this.topology) === true) return
    this.submittedAt = undefined
    const reason = this.aloneReason
    if (reason !== undefined) return void this.#options.sink.event('cluster-not-begun', { reason })
    // Another node wants to join: nobody else sends anything to a node that is alone.
    if (this.#isStandalone) void this.beginCluster()
    if (this.core !== undefined) this.core.receive(from, frame, this.now)
    else if (this.#earlyFrames.length < earlyFramesMax) this.#earlyFrames.push([from, Buffer.from(frame)])
    this.wake()
  }

  #turn(): number {
    const { now } = this
    const node = this.core
    if (node !== undefined && this.givenUp!.has(this.#id)) {
      this.#options.sink.failed(new Error(haltMessages.givenUp))
      return never
    }
    node?.onDurable(now)
    if (node !== undefined) this.requests.run(node, now)
    node?.tick(now)
    if (node?.halted !== undefined) {
      const { sink } = this.#options
      if (node.halted === 'removed' && sink.removed !== undefined) sink.removed()
      else sink.failed(new Error(node.halted === 'removed' ? haltMessages.removed : haltMessages.supplanted))
      return never
    }
    const wakeAtMs = Math.min(this.progress.onTurn(now), node?.wakeAtMs ?? never)
    this.#stalls.recordTurn(now.monotonicMs, wakeAtMs)
    if (wakeAtMs > now.monotonicMs) return wakeAtMs
    this.wake()
    return never
  }

  // Closing

  async close(): Promise<void> {
    if (this.isClosed) return
    await this.#leavingStandalone
    this.core?.announceStop(this.now)
    this.core?.tick(this.now)
    this.progress.closed()
    this.#turns.close()
    this.#stopClockPolling?.()
    this.#finder.close()
    this.files?.close()
    this.history?.close()
    if (this.#stores.records !== undefined) envOf(this.records).tasks.close()
    await this.formats.close()
    await this.#stores.closeAfter(0)
  }
}

const randomId = () => randomBytes(8).toString('hex')
