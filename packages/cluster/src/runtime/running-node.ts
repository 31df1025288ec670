import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { keyBytesMax, type Store } from '@caskade/engine'
import {
  envOf,
  firstIn,
  type InvariantError,
  inTurns,
  lazyImport,
  onBrokenInvariant,
  realRuntime,
  until,
} from '@caskade/engine/internal'
import type { NewNode } from '../coordination/create-topology.js'
import { ClusterClock, canBeOutvoted } from '../health/cluster-clock.js'
import {
  dropIdentity,
  storedIdentity,
  storedPromise,
  storedRivalAddress,
  storePromise,
  wasWiped,
} from '../node/identity-store.js'
import type { MultiMasterNode } from '../node/multi-master-node.js'
import { partitionsRefusal } from '../node/node-info.js'
import { clusterIdOf } from '../node/start-policy.js'
import type { DiskSpace } from '../placement/space-policy.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { defaultNodeConfig } from '../port/node-config.js'
import { protocolOf } from '../port/protocol.js'
import { replicationFactorRefusal } from '../port/replication-factor.js'
import { type ClientAddresses, firstSettings, type Settings, type Topology } from '../port/topology.js'
import type { ClusterOverview } from '../rebalance/cluster-overview.js'
import type { SpaceReport } from '../rebalance/space-plan.js'
import type { BrokenLink } from '../relay/relay.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { clusterRecordBytesMax } from '../strong/commands/command-format.js'
import { defaultStrongConfig, journalSizesFor, waitingBytesFor } from '../strong/journal/strong-deps.js'
import { waking } from '../strong/transactions/large-run.js'
import { type Address, addressFrom, addressText } from './address.js'
import { bucketRecordListener } from './bucket-record-listener.js'
import { ClusterFinder } from './cluster-finder.js'
import { ClusterHistory } from './cluster-history.js'
import { checkState, DamagedStateError, knownAddresses, setMemberAside } from './damaged-state.js'
import { diskUseOf } from './disk-use.js'
import type { KeyListener, RecordListener } from './engine-strong-store.js'
import { hiddenKeys } from './engine-strong-store.js'
import type { EtcdClient } from './etcd/etcd-client.js'
import { openEtcd } from './etcd/open-etcd.js'
import { FormatGate } from './format-gate.js'
import { type Founder, foundedTopology } from './founding.js'
import { GivenUpNodes } from './given-up-nodes.js'
import { healthSources } from './health-sources.js'
import { findSeed } from './join-list.js'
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
import { bucketBytesOf, diskSpaceOf, newMemberBytesOf } from './space-report.js'
import { StallTracker } from './stall-tracker.js'

const loadCoordinatedNode = lazyImport(() => import('../node/coordinated-node.js'))
const loadTopologyExchange = lazyImport(() => import('../coordination/topology-exchange.js'))
const loadMigration = lazyImport(() => import('./member-migration.js'))
const loadCreateTopology = lazyImport(() => import('../coordination/create-topology.js'))

const earlyFramesMax = 16
/** Interval at which `open`, `catchUp` and `handOver` check whether they can finish. */
const pollMs = 20

const never = Number.POSITIVE_INFINITY
const hasRecordsMessage = 'a node that joins a cluster must have no records of its own: give it an empty data directory'
const hasUsersMessage =
  'this node has users, which it would lose in a cluster: let empty nodes join it, or give it an empty data directory'
const noMemberMessage =
  'this data directory has records, but does not belong to a cluster member; it may be a restored backup. To ' +
  'begin a new cluster with these records, start the node once without --join, where no member of an old ' +
  'cluster runs any more, and let empty nodes join it. ' +
  `Otherwise it gets its records from the others, because ${hasRecordsMessage}`

/**
 * A cluster node in this process. It owns the node's stores, peer connections, clock and timers, and drives the
 * replication protocols with them. Start one with `RunningNode.open`, and run commands with `submit` or `transact`.
 *
 * The first node of a cluster is standalone (`isAlone`) until another node joins it. Meanwhile it writes no journal,
 * and the program uses `records` directly. Afterwards those records belong to the strong partitions, and only commands
 * may change them.
 */
export class RunningNode extends NodeRequests {
  declare readonly clusterClock: ClusterClock
  /** Number of frames sent to other nodes, excluding bulk transfers. */
  framesSent = 0
  /** Number of bytes sent to other nodes, including bulk transfers of partitions. */
  bytesSent = 0
  /** The queue for this process's requests to multi-master buckets. */
  readonly requests: MultiMasterRequests = new MultiMasterRequests(() => this.wake())
  /** Raises the on-disk format of the node's stores when the cluster's protocol is raised. */
  readonly formats: FormatGate = new FormatGate(
    (reason) => this.#options.sink.event('format-not-raised', { reason }),
    this.runtime,
  )
  /** The nodes that an operator has declared lost, or `undefined` while this node is standalone. */
  givenUp: GivenUpNodes | undefined
  /** Verification and healing of the node's files, or `undefined` while this node is standalone. */
  files: MemberFiles | undefined
  /** The cluster's change history, or `undefined` while this node is standalone. */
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
  /** The topology that was on disk at startup. */
  #stored: Topology | undefined
  #cachedLongRecordCheck: LongRecordCheck | undefined
  #etcd: EtcdClient | undefined
  #onRecord: RecordListener | undefined
  #clientAddresses: ClientAddresses | undefined
  #isStandalone = false
  /** Whether the node was already a cluster member when this process started. */
  #hasRestarted = false
  /** Whether the node started with `--join` and is not a member yet. */
  #isBootstrapping = false
  #leavingStandalone: Promise<void> | undefined
  #earlyFrames: [from: NodeId, frame: Uint8Array][] = []
  /** The members to contact while this node is joining. */
  #seeds = new Map<NodeId, Address>()
  #replaces: MemberNumber | undefined
  readonly #stalls = new StallTracker()
  /** Whether an invariant has broken in this process. The node then sends, receives and logs nothing more. */
  #isBroken = false
  readonly #endInvariantWatch = onBrokenInvariant((error) => this.#stop(error))

  /**
   * Starts a node. Resolves when it is running standalone, or has founded, joined or reopened its cluster. Founding and
   * joining wait for the other nodes until `signal` is aborted. With `isFounder`, an empty node resolves without a
   * cluster.
   *
   * @throws RangeError if `replicas` is not 1, 3 or 5, if `partitions` or `etcd` do not match the cluster, or if a new
   * node cannot reach its etcd.
   * @throws RangeError if the node cannot join, for example because it already has records or users.
   * @throws RangeError if `defaultBucket` cannot take effect, for example because a standalone node has keys.
   * @throws RangeError if the cluster has removed or given up this node, or another process is running as this node.
   * @throws Error with the code `CASKADE_CORRUPTION` if the node's own state is corrupt, and the node knows no other
   * member or has no `recordsDirectory`.
   * @throws Error with a system code, such as `EADDRINUSE`, if the node cannot listen on its address.
   */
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
      newMemberBytes: () => newMemberBytesOf(this.topology, this.member, this.settings.replicas, this.#openStores),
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

  /**
   * Whether the node is standalone, so that it has no cluster yet and `records` can be used directly. The value changes
   * only asynchronously, between event loop turns.
   */
  get isAlone(): boolean {
    return this.#isStandalone
  }

  /**
   * The cluster's settings, such as the replication factor. A standalone node returns those that its cluster would
   * start with.
   */
  get settings(): Settings {
    return this.topology?.settings ?? firstSettings(this.#options.replicas)
  }

  /**
   * The store with this node's records of the strong partitions. Write to it directly only while the node is
   * standalone.
   */
  get records(): Store {
    return this.#stores.records!
  }

  /**
   * The store with this node's records of multi-master buckets, or `undefined` while the node is standalone. Use it
   * only for reading.
   */
  get replicaStore(): ReplicaStore | undefined {
    return this.#stores.state
  }

  /** Estimated number of records in `replicaStore`, including tombstones, hints and the node's own state. */
  get replicaRecordsEstimate(): number {
    const keys = (this.#stores.state && this.#stores.stateStore)?.stats().keysEstimate ?? 0
    return Math.round(keys / (1 + (this.indexes?.entriesPerRecord ?? 0)))
  }

  get #openStores(): Store[] {
    const { records, state, stateStore } = this.#stores
    // After a failed start of a cluster, `stateStore` is closed and `state` is unset.
    return [records, state && stateStore].filter((store) => store !== undefined)
  }

  /** The free space of this node's disk and its headroom, or `undefined` if the file system reports no size. */
  get diskSpace(): DiskSpace | undefined {
    return diskSpaceOf(this.#openStores)
  }

  /**
   * Measures the disk and both stores for `planSpace`. With `canWait`, returns `null` if that would block clients: call
   * it again in a later event loop turn.
   */
  spaceReport(canWait: boolean): SpaceReport | null {
    if (canWait && !this.#openStores.every((store) => store.prepareScan())) return null
    const { topology, member, records } = this
    return {
      disk: this.diskSpace,
      strongBytes: records.approximateSize({}),
      ...(topology && { bucketBytes: bucketBytesOf(topology, member, this.#stores.stateStore!) }),
    }
  }

  /** Fsyncs all writes in `replicaStore`, regardless of the durability setting. */
  async syncState(): Promise<void> {
    await this.#stores.stateStore?.sync()
  }

  /** Number of partitions in which this node is behind its leader, or may have forgotten multi-master writes. */
  get partitionsBehind(): number {
    return Math.max(this.strong?.partitionsBehind ?? 0, this.core?.node?.repair.verification.partitions ?? 0)
  }

  /** Status of the multi-master repair, or `undefined` until this node is a member. */
  get repairState(): MultiMasterNode['repairState'] | undefined {
    return this.core?.node?.repairState
  }

  /** How many of the multi-master requests that this node has coordinated took each path. */
  get requestPaths(): MultiMasterNode['paths'] {
    return this.core?.node?.paths ?? { packed: 0, general: 0 }
  }

  /** Sets the listener for each write of a strong or multi-master record. It is not called while the node is standalone. */
  set onRecord(listener: RecordListener | undefined) {
    this.#onRecord = listener
    if (this.#stores.disk !== undefined) this.#stores.disk.store.onRecord = listener
    if (this.#stores.state !== undefined)
      this.#stores.state.onRecord = listener && bucketRecordListener(listener, () => this.now.wallMs)
  }

  /** Why this node cannot join its cluster, such as a different etcd. `undefined` if no such reason is known. */
  get joinRefusal(): string | undefined {
    return this.core?.joinRefusal ?? (this.topology === undefined ? this.#finder.refusal : undefined)
  }

  /**
   * The cluster's members, their state, and how many may fail. `undefined` until this node participates in the strong
   * partitions.
   */
  get overview(): ClusterOverview | undefined {
    return this.core?.overview
  }

  /** The members whose messages reach this node only through a relay. */
  get brokenLinks(): BrokenLink[] {
    return this.core?.brokenLinks ?? []
  }

  /**
   * The health checks that this node fails, and that keep it from leading. Empty if it is healthy, and also if no other
   * member is healthy, so that readiness probes never take all nodes out of service.
   */
  get unfitReasons(): readonly string[] {
    const health = this.core?.health
    return health?.hasFitPeer === true ? health.reasonsOf(this.member) : []
  }

  /** How far the system clock is ahead of most other members' clocks, in milliseconds. Negative if it is behind. */
  get clockOffsetMs(): number {
    return this.core?.health?.clocks.offsetMs ?? 0
  }

  /** See `SharedOffset.stuckMs`. */
  get stuckMs(): number {
    return this.clusterClock.time.isHeld ? (this.core?.health?.offset.stuckMs ?? 0) : 0
  }

  /** How far the clock is behind the time at which this node's data stands still, or 0. */
  get stuckAheadMs(): number {
    const { time, now } = this.clusterClock
    const aheadMs = (this.core === undefined && time.isHeld ? time.latestMs : this.stuckMs) - now()
    return Math.max(0, Math.round(aheadMs))
  }

  /** The address at which other nodes reach this one, as `HOST:PORT`. */
  get address(): string {
    const { listen, advertise } = this.#options
    return addressText({ host: (advertise ?? listen).host, port: advertise?.port || this.port })
  }

  /**
   * Publishes the addresses at which clients reach this node. They are stored in the topology, so all nodes know them
   * even while this one is down.
   */
  set clientAddresses(addresses: ClientAddresses) {
    this.#clientAddresses = addresses
    if (this.core !== undefined) this.core.clientAddresses = addresses
    this.wake()
  }

  /** The port on which this node listens for other nodes. */
  get port(): number {
    return this.#transport.port
  }

  /**
   * Returns the longest recent event loop stall, in milliseconds, which estimates how long requests may have waited in
   * the kernel. `nowMs` is the current monotonic time.
   */
  heldUpMs(nowMs: number): number {
    return this.#stalls.stallMs(nowMs)
  }

  // Starting the node: standalone, as a new member, or as a restarted one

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
    this.#stored = identity && (await loadTopologyExchange()).storedTopology(this.#stores.state!)
    const mismatch = partitionsRefusal(this.#options.partitions, this.#stored?.partitions)
    if (mismatch !== undefined) throw new RangeError(mismatch)
    if (this.#isBootstrapping || (this.#stored !== undefined && canBeOutvoted(this.#stored, identity!.member)))
      this.clusterClock.distrust()
    await this.#listen(identity?.clusterId, this.#stored && protocolOf(this.#stored))
    if (identity === undefined && isFounder === true) {
      this.#isBootstrapping = false
      await this.#openState()
      await this.#openDisk()
    } else if (this.#isBootstrapping) await this.#bootstrap(identity === undefined)
    else if (this.#hasRestarted) {
      const [transport, rivalAddress] = [this.#transport, storedRivalAddress(this.#stores.state!)]
      await checkRestart({
        id: this.#id,
        topology: this.#stored,
        rivalAddress,
        join: members,
        transport,
        givenUp: this.givenUp!,
      })
      const [stores, openDisk] = [this.#stores, () => this.#openDisk()]
      await (await loadMigration()).openMigrated({ id: this.#id, transport, stores, formats: this.formats, openDisk })
      await this.#startMember()
    } else {
      this.#transport.clusterId = randomId()
      await this.#stores.openStandalone()
      if (this.#options.defaultBucket === 'multi-master') await this.#foundMultiMaster()
      else this.#isStandalone = true
    }
  }

  /** Founds a cluster of one, because a standalone node has no buckets. No node can join before the checks pass. */
  async #foundMultiMaster(): Promise<void> {
    const { records } = this
    const catalog = records.catalog?.value
    const refusal = (reason: string) => new RangeError(`--default-bucket multi-master ${reason}`)
    const afterHiddenKeys = hiddenKeys.map((byte, i) => (i === hiddenKeys.length - 1 ? byte + 1 : byte))
    let isUsed = (catalog?.indexes?.length ?? 0) > 0
    for (const range of [{ lt: hiddenKeys }, { gte: afterHiddenKeys }])
      isUsed ||= (await inTurns(this.runtime, firstIn(records, range))) !== undefined
    if (isUsed)
      throw refusal(
        'applies only to a new cluster, but this data directory has keys or indexes. Start without it, or ' +
          'with an empty data directory, into which "caskade export" and "caskade import" can move the keys',
      )
    if (catalog?.bucketLimits !== undefined)
      throw refusal(
        'applies only to a new cluster, but this data directory has buckets with size limits. Start without it',
      )
    const aloneReason = this.#options.staysAlone?.(catalog)
    if (aloneReason !== undefined) throw refusal(`needs this node to run as a one-node cluster, but ${aloneReason}`)
    await this.#beginJournals()
    while (this.strong === undefined) {
      this.#options.signal?.throwIfAborted()
      await this.runtime.sleep(pollMs)
    }
  }

  /**
   * Bootstraps a cluster with the nodes at the `--join` addresses, or joins theirs. `isNew` is false if the node is
   * resuming an interrupted join.
   */
  async #bootstrap(isNew: boolean): Promise<void> {
    const { join: members, openRecords, stranger, signal, sink } = this.#options
    if (members.length === 0)
      throw new RangeError('this node was stopped while it was joining a cluster: start it again with --join')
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
        'it is waiting for its cluster to let it join: ' +
          `that needs a majority of nodes that can reach it at ${this.address}`,
      )
    }
    await this.#openDisk()
    await this.#startMember(step.do === 'found' ? foundedTopology(step.founding) : undefined)
    // Keep reporting this node as not yet a member until its strong partitions (`strong`) are running, for two reasons.
    // First, its membership must be on disk before the report, because the other bootstrapping nodes start the cluster
    // as soon as they see a member. Second, clients' messages and requests cannot reach other nodes any earlier.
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

  /**
   * The object through which `foundTogether` makes this node an initial member of a new cluster. The node must have
   * been opened with `isFounder`.
   */
  get founder(): Founder {
    return {
      self: this.#self,
      clientAddresses: this.#clientAddresses,
      etcd: this.#etcd?.name,
      replicas: this.#options.replicas,
      defaultBucket: this.#options.defaultBucket,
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
    this.onRecord = this.#onRecord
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
    // Import lazily, so that a standalone node starts without loading most of this package.
    const { CoordinatedNode, defaultCoordinatedNodeConfig } = await loadCoordinatedNode()
    const { createTopology } = await loadCreateTopology()
    if (this.#stores.state === undefined) await this.#openState()
    const { partitions, defaultBucket, isDurable, run, tell, sink } = this.#options
    const { passBytesPerSecond = defaultStrongConfig.passBytesPerSecond, moveLatencyMs } = this.#options
    const pace = { passBytesPerSecond, moveLatencyMs, isPassUnlimited: this.#options.passBytesPerSecond === undefined }
    const transport = this.#transport
    const { storage, store } = this.#stores.disk!
    const labels = this.#self
    const { settings } = this
    const catalog = store.records.catalog?.value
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
      diskSpace: () => this.diskSpace,
      recordCount: () => this.records.stats().keysEstimate,
      ...(this.#seeds.size === 0 && {
        create:
          first ??
          createTopology({
            nodes: [labels],
            partitions,
            settings,
            defaultBucket,
            strong: true,
            etcd: this.#etcd?.name,
            catalog,
          }),
      }),
      sink: {
        send: (to, frame) => {
          if (this.#isBroken) return
          this.framesSent++
          this.bytesSent += frame.length
          transport.send(to, frame)
        },
        sendBulk: (to, frame) => {
          if (this.#isBroken) return
          this.bytesSent += frame.length
          transport.sendBulk(to, frame)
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
          ...journalSizesFor(this.#stores.diskBytes, this.#options.stateOptions?.garbageRatio),
          ...pace,
          waitingBytesMax: waitingBytesFor(this.#options.memoryLimitBytes),
          durability: isDurable ? 'machine' : 'process',
        },
        storage,
        store,
        backlog: this.#stores.backlog,
        run,
        runInPlace: this.#options.runInPlace,
        readSharing: this.#options.readSharing,
        prefetch: this.#options.prefetch,
        compilePattern: this.#options.compilePattern,
        largeRunner: this.#options.largeRunner && waking(this.#options.largeRunner, () => this.wake()),
        tell: (request, from, id) => history.answer(request) ?? tell?.(request, from, id) ?? new Uint8Array(),
        told: this.progress.onResponse,
      },
    })
    this.history = history
    this.files = this.#stores.watchFiles(this.core)
    if (this.#clientAddresses !== undefined) this.core.clientAddresses = this.#clientAddresses
    for (const [from, frame] of this.#earlyFrames.splice(0)) this.#receive(from, frame)
    if (!this.isClosed) this.#finder.search()
    this.wake()
  }

  /**
   * Why this standalone node must not become a cluster, as returned by the `staysAlone` option. `undefined` if it may,
   * or if it is not standalone.
   */
  get aloneReason(): string | undefined {
    return this.#isStandalone ? this.#options.staysAlone?.(this.records.catalog?.value) : undefined
  }

  /**
   * Sets the listener for the key of each collection (such as a hash, list or set) that is written, except for
   * deletions. Setting it has no effect while the node is standalone.
   */
  set onCollection(listener: KeyListener | undefined) {
    if (this.#stores.disk !== undefined) this.#stores.disk.store.onCollection = listener
  }

  /**
   * Turns a standalone node into a one-member cluster with a topology. The node stays standalone if it has an
   * `aloneReason`, or if a disk write fails, which is reported as the event `cluster-not-begun`. Check `isAlone`
   * afterwards.
   */
  async beginCluster(): Promise<void> {
    // Load the cluster modules in advance, because clients are blocked while the node switches from standalone to
    // cluster mode.
    await loadCoordinatedNode()
    if (this.#isStandalone && !this.isClosed && this.aloneReason === undefined) this.#leaveStandalone()
    await this.#leavingStandalone
  }

  /**
   * Starts turning this standalone node into a cluster member. `joinedId` is the id of the cluster to join. Without it,
   * the node starts a new cluster under the cluster id that it generated at startup.
   */
  #leaveStandalone(joinedId?: string): void {
    this.#isStandalone = false
    const ownId = this.#transport.clusterId
    this.#transport.clusterId = joinedId ?? ownId
    const count = this.#stores.opened.length
    this.#leavingStandalone = this.#beginJournals().catch(async (error: unknown) => {
      // Roll back to standalone. The records are unchanged.
      this.#options.sink.event('cluster-not-begun', { reason: String(error) })
      this.#stores.disk = undefined
      this.#stores.state = undefined
      this.#transport.clusterId = ownId
      this.#seeds = new Map()
      this.#replaces = undefined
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
    // From here on, clients cannot write to the store directly. They may have written records that are too long to
    // replicate since the last search for such records, so search once more.
    const isJoined = this.#seeds.size === 0 && this.#earlyFrames.length > 0
    if (isJoined && (this.#options.valueBytesMax ?? 0) + keyBytesMax > clusterRecordBytesMax) {
      const refusal = await this.#longRecordCheck.check()
      if (refusal !== undefined) throw new RangeError(refusal)
    }
    // Remove any journal that an earlier, failed switch to cluster mode has left behind. That journal was never used,
    // because the node had not stored a member identity yet.
    await rm(join(this.#options.directory, 'journal'), { recursive: true, force: true })
    await this.#openDisk(true)
    await this.#startMember()
    // `opened` is closed in reverse order. Move the record store to its end, so that the store closes before the
    // journal. The store's last flush still needs the journal.
    const { opened } = this.#stores
    opened.push(...opened.splice(opened.indexOf(this.records), 1))
  }

  // Joining a cluster, catching up after a restart, and transferring leadership before a stop

  /**
   * Makes this standalone node join the cluster of these members, optionally replacing the member `replaces`. The
   * node's store must never have been written to. Resolves when the join has started. The node is a member once it has
   * a `topology`, and `joinRefusal` reports if it cannot become one.
   *
   * @throws RangeError if this node is already in a cluster, or has records or users.
   * @throws RangeError if no member responds, the number of partitions differs, or the contacted node cannot accept
   * joins.
   * @throws what `checkSpace` throws. It gets a rough estimate of the bytes that this node would receive, unless the
   * node replaces a dead one.
   */
  async join(
    members: readonly Address[],
    replaces?: MemberNumber,
    checkSpace?: (bytes: number) => void,
  ): Promise<void> {
    const { clusterId, seeds, nodeInfo } = await findSeed(this.#transport, this.#id, members, this.#options.partitions)
    if (!this.#isStandalone)
      throw new RangeError(
        this.#options.defaultBucket === 'multi-master' && this.topology?.members.length === 1
          ? 'this node cannot join, because --default-bucket multi-master has made it a cluster of its own: ' +
              'start it with an empty data directory and without that flag'
          : 'this node is already in a cluster',
      )
    if (this.records.stats().sequence > 0) throw new RangeError(hasRecordsMessage)
    if (this.records.catalog?.value?.users?.length) throw new RangeError(hasUsersMessage)
    const replacesDead = nodeInfo.members.some(({ number, isDead }) => number === replaces && isDead)
    if (nodeInfo.newMemberBytes && !replacesDead) checkSpace?.(nodeInfo.newMemberBytes)
    this.#seeds = seeds
    this.#replaces = replaces
    this.clusterClock.distrust()
    this.records.clock.forgetTime?.()
    this.#leaveStandalone(clusterId)
  }

  /**
   * Waits until a restarted member has caught up with the writes that it missed, or leads a partition. Resolves after
   * `timeoutMs` milliseconds at the latest, and immediately if the node has not restarted.
   */
  async catchUp(timeoutMs: number): Promise<void> {
    const { signal } = this.#options
    await this.#until(
      () => signal?.aborted === true || !this.#hasRestarted || this.strong?.hasCaughtUp === true,
      timeoutMs,
    )
  }

  /**
   * Transfers leadership of this node's partitions to other replicas. Call it before `close`. During the first half of
   * `timeoutMs` (milliseconds), it transfers a few partitions at a time. After that, it transfers all remaining ones at
   * once. Resolves when it is done, at the timeout, or when `signal` is aborted.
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

  // Passing received frames and timer ticks to the node's state machine

  #addressOf(id: NodeId): Address | undefined {
    if (this.givenUp?.has(id) === true) return undefined
    const text = this.core?.addressOf(id)
    return text === undefined ? this.#seeds.get(id) : addressFrom(text)
  }

  #receive(from: NodeId, frame: Uint8Array): void {
    if (this.isClosed || this.#isBroken || this.givenUp?.refuses(from, frame, this.topology) === true) return
    this.submittedAt = undefined
    const reason = this.aloneReason
    if (reason !== undefined) return void this.#options.sink.event('cluster-not-begun', { reason })
    // A standalone node receives frames only from a node that wants to join it, so a frame makes it start a cluster.
    if (this.#isStandalone)
      this.beginCluster().catch((error: unknown) => {
        this.#options.sink.event('cluster-not-begun', { reason: String(error) })
        this.#earlyFrames = []
      })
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
      else sink.failed(new Error(haltMessages[node.halted]))
      return never
    }
    const wakeAtMs = Math.min(this.progress.onTurn(now), node?.wakeAtMs ?? never)
    this.#stalls.recordTurn(now.monotonicMs, wakeAtMs)
    if (wakeAtMs > now.monotonicMs) return wakeAtMs
    this.wake()
    return never
  }

  /** `sink.failed` is called on a new stack, so that no `catch` block around the broken invariant gets its exception. */
  #stop(error: InvariantError): void {
    this.#isBroken = true
    this.#endInvariantWatch()
    this.#turns.close()
    queueMicrotask(() => this.#options.sink.failed(error))
  }

  /**
   * Stops the node, and closes its connections and stores, including `records`. Call `handOver` first to avoid a
   * failover.
   */
  async close(): Promise<void> {
    if (this.isClosed) return
    await this.#leavingStandalone
    this.#endInvariantWatch()
    if (!this.#isBroken) {
      this.core?.announceStop(this.now)
      this.core?.tick(this.now)
    }
    this.progress.closed()
    this.#turns.close()
    this.#finder.close()
    this.files?.close()
    this.history?.close()
    if (this.#stores.records !== undefined) envOf(this.records).tasks.close()
    await this.formats.close()
    await this.#stores.closeAfter(0)
  }
}

const randomId = () => randomBytes(8).toString('hex')
