import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Catalog,
  keyBytesMax,
  type OpenOptions,
  openRecordLog,
  openStore,
  type Store,
  type StoreEvent,
} from '@caskade/engine'
import type { NewNode } from '../coordination/create-topology.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { ChangeResult } from '../coordination/topology-change-request.js'
import type { CoordinatedNode } from '../node/coordinated-node.js'
import { dropIdentity, hasForgottenLife, storedIdentity, storedPromise, storePromise } from '../node/identity-store.js'
import type { MultiMasterNode } from '../node/multi-master-node.js'
import { partitionsRefusal } from '../node/node-card.js'
import { clusterIdOf } from '../node/start-policy.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { defaultNodeConfig, type NodeConfig } from '../port/node-config.js'
import type { Now } from '../port/now.js'
import { catalogProtocol, highestProtocol, lowestProtocol, protocolOf, timelineProtocol } from '../port/protocol.js'
import type { ClientAddresses, Topology } from '../port/topology.js'
import type { ClusterOverview } from '../rebalance/cluster-overview.js'
import { EngineReplicaStore, replicaEngineOptions } from '../store/engine-replica-store.js'
import type { ReplicaStore } from '../store/replica-store.js'
import {
  type Asker,
  Command,
  type EncodedCommand,
  type HereOutcome,
  type PrefetchCommands,
  type RunCommand,
} from '../strong/commands/command.js'
import { waitingBytesMax } from '../strong/commands/command-router.js'
import type { ListedPage } from '../strong/commands/listing.js'
import type { PageRange } from '../strong/commands/page-format.js'
import type { StrongPartitions } from '../strong/commands/strong-partitions.js'
import { type Transaction, transactionMemory } from '../strong/commands/transactions.js'
import { defaultStrongConfig } from '../strong/journal/strong-parts.js'
import { frameBytesMaxOf } from '../wire/frame-format.js'
import { type Address, addressFrom, addressText } from './address.js'
import { ClusterFinder } from './cluster-finder.js'
import { ClusterHistory } from './cluster-history.js'
import { checkState, DamagedState, knownAddresses, setMemberAside } from './damaged-state.js'
import type { KeyListener, RecordListener } from './engine-strong-store.js'
import type { EtcdClient, EtcdOptions } from './etcd/etcd-client.js'
import { openEtcd } from './etcd/open-etcd.js'
import { FormatGate } from './format-gate.js'
import { type Founder, foundedTopology } from './founding.js'
import { GivenUpNodes } from './given-up-nodes.js'
import { HoldUps } from './hold-ups.js'
import { askMembers } from './join-list.js'
import { clusterRecordBytesMax, LongRecords } from './long-records.js'
import { damageEvents, memberDiskParts } from './member-disk.js'
import { MemberFiles } from './member-files.js'
import { type Note, NoteWriter, readNote } from './member-note.js'
import { MultiMasterRequests } from './multi-master-requests.js'
import { openStrongDisk, type StrongDisk, type StrongDiskParts } from './open-strong-disk.js'
import type { PeerSecret } from './peer-tls.js'
import { PeerTransport, type PeerTransportOptions } from './peer-transport.js'
import { checkRestart, ends } from './restart-checks.js'
import { endStoredTransactions } from './stored-transactions.js'
import type { StrangerMark } from './stranger-watch.js'

export interface RunningNodeOptions {
  /** For the node's own state and its journals. */
  readonly directory: string
  /** Opens the store for the records of the strong partitions. It must be ordered. */
  readonly openRecords: StrongDiskParts['openRecords']
  /** Of that store. Absent: a member whose own state is damaged cannot move its files aside, and does not start. */
  readonly recordsDirectory?: string
  /** For the store with the node's own state and the multi-master buckets. `onEvent` and `encryption` are also for the journals. */
  readonly stateOptions?: OpenOptions
  /** All nodes of a cluster have the same one. */
  readonly secret: PeerSecret
  readonly listen: Address
  /** Where other nodes reach this one. Absent, or port 0: where it listens. */
  readonly advertise?: Address
  /**
   * Nodes of a cluster. A node without records joins it, or founds it with them if all are new and it is one of them. A
   * member looks there for the others.
   */
  readonly join: readonly Address[]
  /** Why a node that is alone and has this catalog must not become a cluster. */
  readonly staysAlone?: (catalog: Catalog | undefined) => string | undefined
  /** Ends the waits of `open`, which then rejects with its reason. */
  readonly signal?: AbortSignal | undefined
  /** Absent: the node never takes itself for a stranger. */
  readonly stranger?: StrangerMark | undefined
  /** A node without data waits until `foundTogether` is called with it and others. */
  readonly isFounder?: boolean
  /** Keeps the topology. Absent: the nodes do that themselves. */
  readonly etcd?: EtcdOptions | undefined
  readonly connect?: PeerTransportOptions['connect']
  /** Milliseconds since 1970. Absent: `Date.now`. */
  readonly clock?: () => number
  /** A node never starts in, or joins, a cluster with another number. */
  readonly partitions: number
  /** Nodes with protocol 5, which cannot tell their number of partitions, are refused. */
  readonly needsHighestProtocol?: boolean | undefined
  /** Names of the machine and of its place: two owners of a partition should differ in them. */
  readonly host: string
  readonly zone: string
  /** Acknowledged writes survive the end of the machine. */
  readonly isDurable: boolean
  /** The longest value that clients may write while the node is alone. */
  readonly valueBytesMax?: number
  /** See `StrongConfig`. */
  readonly passBytesPerSecond?: number
  /** Settings of multi-master buckets. */
  readonly nodeConfig?: Partial<NodeConfig>
  readonly run: RunCommand
  readonly prefetch?: PrefetchCommands
  /** Answers what another node has asked this one with `ask`. */
  readonly tell?: (question: Uint8Array) => Uint8Array
  readonly sink: RunningNodeSink
}

export interface RunningNodeSink {
  event(name: string, details: Readonly<Record<string, string | number>>): void
  /** What `open` waits for now. There are no addresses before the first colon. */
  waits?(reason: string): void
  /** See `CoordinatedNodeSink.adopted`. */
  adopted?(topology: Topology): void
  /** This node can take no more writes, and its process must end. */
  failed(error: unknown): void
  /** The cluster does not have this node any more, and its process should end. Absent: `failed`. */
  removed?: (() => void) | undefined
}

/** How often a node that is not a member yet looks at the deadlines of its commands. */
const earlyMs = 50
const earlyFramesMax = 16
/** So often `tick` is put off while more input arrives. More would save nothing. */
const delaysMax = 4
/** `tick` is put off for at most so long, because all answers wait for it. */
const delayMsMax = 2
/** How often a node that opens looks whether it is a member. */
const joinedMs = 20

const nothing = new Uint8Array()
const hasRecords = 'a node that joins a cluster has no records of its own: give it an empty data directory'
const hasUsers =
  'this node has users, which it would lose in a cluster: let empty nodes join it, or give it an empty data directory'
const isNoMember =
  'this data directory has records but is that of no member, as a restored backup is. To begin a new cluster with these ' +
  'records, start the node once without --join, where no member of an old cluster runs any more, and let empty nodes ' +
  `join it. Otherwise it gets its records from the others, because ${hasRecords}`

/**
 * A node of a cluster in this process: gives a `CoordinatedNode` its disk, network, clock and timers.
 *
 * The first node of a cluster is alone until another one wants to join. So long it writes no journals, and programs use
 * `records` directly. Then its records become those of the strong partitions, and only `submit` may change them.
 *
 * The node takes all inputs of a turn of the event loop, and then does its work once, in `tick`. While it is busy, it
 * takes those of several turns: then more commands share the messages to other nodes.
 */
export class RunningNode {
  /** To all other nodes. */
  framesSent = 0
  readonly requests: MultiMasterRequests = new MultiMasterRequests(() => this.#wake())
  readonly formats: FormatGate = new FormatGate((reason) => this.#options.sink.event('format-not-raised', { reason }))
  /** `undefined` while this node is alone. */
  givenUp: GivenUpNodes | undefined
  /** `undefined` while this node is alone. */
  files: MemberFiles | undefined
  /** `undefined` while this node is alone. */
  history: ClusterHistory | undefined
  readonly #options: RunningNodeOptions
  /** What is open, in the order of opening. */
  readonly #opened: { close(): Promise<void> }[] = []
  #id: NodeId = randomId()
  #transport!: PeerTransport
  readonly #finder: ClusterFinder
  /** The topology at the start. */
  #stored: Topology | undefined
  #long: LongRecords | undefined
  #records: Store | undefined
  #state: EngineReplicaStore | undefined
  #stateStore: Store | undefined
  /** From before there are `files`. */
  readonly #stateEvents: StoreEvent[] = []
  #etcd: EtcdClient | undefined
  #disk: StrongDisk | undefined
  #node: CoordinatedNode | undefined
  #onRecord: RecordListener | undefined
  #clientAddresses: ClientAddresses | undefined
  #isAlone = false
  /** It was a member before this start. */
  #hasRestarted = false
  /** It has started with `--join`, and is no member yet. */
  #isEntering = false
  #leavingAlone: Promise<void> | undefined
  /** From before this node takes part in the partitions. */
  #earlyCommands: (Command | Transaction)[] = []
  /** The memory that they take. */
  #earlyBytes = 0
  #earlyFrames: [from: NodeId, frame: Uint8Array][] = []
  /** Where the node looks for members before it is one. */
  #seeds = new Map<NodeId, Address>()
  /** By id: questions to other nodes. */
  readonly #questions = new Map<number, { to: MemberNumber; end: (answer: Uint8Array | undefined) => void }>()
  /** A late answer to an earlier process must answer no other question. */
  #questionId = Math.floor(Math.random() * 2 ** 48)
  /** By id: who waits for a change of the topology. */
  readonly #changes = new Map<number, (result: ChangeResult) => void>()
  #replaces: MemberNumber | undefined
  readonly #holdUps = new HoldUps()
  #notes: NoteWriter | undefined
  #isTurnDue = false
  /** More input has arrived since `tick` was put off. */
  #hasMore = false
  /** When the first command of this turn of the event loop was submitted. */
  #submittedAt: Now | undefined
  #timer: NodeJS.Timeout | undefined
  #timerAtMs = Number.POSITIVE_INFINITY
  #isClosed = false

  /** Resolves when the node is alone, or a member of a cluster. */
  static async open(options: RunningNodeOptions): Promise<RunningNode> {
    const note = readNote(options.directory)
    const node = new RunningNode(
      note?.step === 'moved' ? { ...options, join: knownAddresses(options.join, note) } : options,
    )
    try {
      await node.#open(note)
      return node
    } catch (error) {
      await node.close()
      if (!(error instanceof DamagedState)) throw error
      await setMemberAside(options, error)
      return RunningNode.open(options)
    }
  }

  private constructor(options: RunningNodeOptions) {
    this.#options = options
    this.#finder = new ClusterFinder(options, {
      transport: () => this.#transport,
      self: () => this.#self,
      isJoining: () => this.#isEntering || (this.#seeds.size > 0 && this.topology === undefined),
      topology: () => this.topology ?? this.#stored,
      dead: () => this.strong?.dead,
      hasLeaders: () => this.overview?.withoutLeader === 0,
      obstacle: () => (this.#records === undefined ? { isChecking: true } : this.#longRecords.obstacle),
      found: (id, address) => {
        if (this.givenUp?.has(id) === true) return
        if (this.topology === undefined) this.#seeds.set(id, address)
        this.#node?.addSeed(id)
        this.#transport.callAt(id, address)
      },
    })
  }

  /** No other node has wanted to join yet. Changes between two turns of the event loop. */
  get isAlone(): boolean {
    return this.#isAlone
  }

  /** The records of the strong partitions that this node has. */
  get records(): Store {
    return this.#records!
  }

  /** Has the records of the multi-master buckets. Only for reading. */
  get replicaStore(): ReplicaStore | undefined {
    return this.#state
  }

  /** Afterwards all that `replicaStore` has is on disk, whatever the durability is. */
  async syncState(): Promise<void> {
    await this.#stateStore?.sync()
  }

  /** `undefined` until this node is a member. */
  get repairState(): MultiMasterNode['repairState'] | undefined {
    return this.#node?.node?.repairState
  }

  /** Hears of each write to `records` while this node is not alone. */
  set onRecord(listener: RecordListener | undefined) {
    this.#onRecord = listener
    if (this.#disk !== undefined) this.#disk.store.onRecord = listener
  }

  get joinRefusal(): string | undefined {
    return this.#node?.joinRefusal ?? (this.topology === undefined ? this.#finder.refusal : undefined)
  }

  get topology(): Topology | undefined {
    return this.#node?.topology
  }

  /** `undefined` until this node takes part in them. */
  get strong(): StrongPartitions | undefined {
    return this.#node?.strong
  }

  /** `undefined` until this node takes part in the partitions. */
  get overview(): ClusterOverview | undefined {
    const [overview, etcdProblem] = [this.strong?.overview(), this.#node?.etcdProblem]
    return overview === undefined || etcdProblem === undefined ? overview : { ...overview, etcdProblem, spareNodes: 0 }
  }

  /** Where other nodes reach this one. */
  get address(): string {
    const { listen, advertise } = this.#options
    return addressText({ host: (advertise ?? listen).host, port: advertise?.port || this.port })
  }

  /** Its number. 0 while it is alone. */
  get member(): MemberNumber {
    return this.#node?.member ?? 0
  }

  /** See `CoordinatedNode.clientAddresses`. */
  set clientAddresses(addresses: ClientAddresses) {
    this.#clientAddresses = addresses
    if (this.#node !== undefined) this.#node.clientAddresses = addresses
    this.#wake()
  }

  get port(): number {
    return this.#transport.port
  }

  get now(): Now {
    return { monotonicMs: performance.now(), wallMs: this.#options.clock?.() ?? Date.now() }
  }

  /** See `HoldUps`. */
  heldUpMs(nowMs: number): number {
    return this.#holdUps.heldUpMs(nowMs)
  }

  // Opening

  async #open(note: Note | undefined): Promise<void> {
    const { directory, join: members, openRecords, isFounder } = this.#options
    await checkState(directory, note, async () => (existsSync(join(directory, 'node')) ? this.#openState() : undefined))
    const identity = this.#state && storedIdentity(this.#state)
    const promise = this.#state && storedPromise(this.#state)
    if (this.#state !== undefined && hasForgottenLife(this.#state)) throw new RangeError(ends.supplanted)
    this.#id = identity?.id ?? promise?.id ?? this.#id
    this.#finder.promise = promise?.founding
    this.#hasRestarted = identity !== undefined && identity.member !== 0
    this.#isEntering = !this.#hasRestarted && (members.length > 0 || (identity ?? promise) !== undefined)
    this.#etcd = await openEtcd(this.#options.etcd, this.#state)
    if (this.#etcd !== undefined) this.#add(this.#etcd)
    this.#stored = identity && (await import('../coordination/topology-exchange.js')).storedTopology(this.#state!)
    const mismatch = partitionsRefusal(this.#options.partitions, this.#stored?.partitions)
    if (mismatch !== undefined) throw new RangeError(mismatch)
    const lowest = this.#options.needsHighestProtocol === true ? catalogProtocol : undefined
    await this.#listen(identity?.clusterId, this.#stored ? protocolOf(this.#stored) : lowest)
    if (identity === undefined && isFounder === true) {
      this.#isEntering = false
      await this.#openState()
      await this.#openDisk(openRecords, false)
    } else if (this.#isEntering) await this.#enter(identity === undefined)
    else if (this.#hasRestarted) {
      const transport = this.#transport
      await checkRestart({ id: this.#id, topology: this.#stored, join: members, transport, givenUp: this.givenUp! })
      await this.#openDisk(openRecords, false)
      await this.#takePart()
    } else {
      this.#transport.clusterId = randomId()
      const beforeFlush = async () => this.#disk?.storage.noteStore()
      this.#records = this.#add(await openRecords({ beforeFlush, isMember: true }))
      this.#records.catalog?.takeBack()
      endStoredTransactions(this.#records)
      this.#isAlone = true
    }
  }

  /** Founds or joins the cluster of `--join`. `isNew`: it has not begun that before. */
  async #enter(isNew: boolean): Promise<void> {
    const { join: members, openRecords, stranger, signal, sink } = this.#options
    if (members.length === 0) throw new RangeError('this node was about to join a cluster: start it with --join')
    if (isNew) {
      const records = await openRecords({ isMember: true })
      const { sequence } = records.stats()
      const users = records.catalog?.value?.users ?? []
      await records.close()
      if (sequence > 0) throw new RangeError(isNoMember)
      if (users.length > 0) throw new RangeError(hasUsers)
    }
    stranger?.clear()
    if (this.#state === undefined) await this.#openState()
    const step = await this.#finder.enter(this.#etcd?.name, async (founding) => {
      storePromise(this.#state!, { id: this.#id, founding })
      await this.#stateStore!.sync()
    })
    const clusterId = step.do === 'found' ? clusterIdOf(step.founding) : step.clusterId
    if (!isNew && clusterId !== this.#transport.clusterId) dropIdentity(this.#state!)
    this.#transport.clusterId = clusterId
    if (step.do === 'join') {
      this.#seeds = new Map(step.seeds.map(({ id, address }) => [id, addressFrom(address)!]))
      this.#replaces = step.replaces
      if (step.replaces !== undefined) sink.event('replacing', { member: step.replaces })
      sink.waits?.(
        `it waits for its cluster to let it join: that needs a majority, which reaches it at ${this.address}`,
      )
    }
    await this.#openDisk(openRecords, false)
    await this.#takePart(step.do === 'found' ? foundedTopology(step.founding) : undefined)
    // Other founders follow one that says that it is a member. By then that must be on its disk.
    while (step.do === 'found' ? this.strong === undefined : this.topology === undefined) {
      if (this.joinRefusal !== undefined) throw new RangeError(this.joinRefusal)
      signal?.throwIfAborted()
      await sleep(joinedMs)
    }
    this.#isEntering = false
  }

  get #longRecords(): LongRecords {
    this.#long ??= new LongRecords(this.records)
    return this.#long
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
      begin: (clusterId, topology) => {
        this.#transport.clusterId = clusterId
        return this.#takePart(topology)
      },
    }
  }

  #add<T extends { close(): Promise<void> }>(opened: T): T {
    this.#opened.push(opened)
    return opened
  }

  async #listen(clusterId: string | undefined, protocol: number | undefined): Promise<void> {
    const { secret, listen, sink } = this.#options
    const opened = await PeerTransport.open({
      clusterId,
      protocol,
      id: this.#id,
      run: randomBytes(4).readUInt32LE(),
      secret,
      listen,
      connect: this.#options.connect,
      addressOf: (peer) => this.#addressOf(peer),
      isGivenUp: (peer) => this.givenUp?.has(peer) === true,
      card: () => this.#finder.card,
      peerBytesMax: defaultNodeConfig.peerBytesMax,
      sink: {
        ...this.#finder.sink,
        received: (from, frame) => this.#receive(from, frame),
        disconnected: (from, hasLeft) => {
          this.strong?.disconnected(from, hasLeft)
          this.#node?.node?.disconnected(from, hasLeft, this.now)
          this.#wake()
        },
        absent: (id) => {
          this.strong?.absent(id)
          this.#wake()
        },
        present: (id) => this.strong?.present(id),
        givenUp: () => {
          if (this.#isClosed) return
          this.givenUp?.add([this.#id])
          this.#wake()
        },
        writable: () => this.#wake(),
        event: sink.event,
      },
    })
    this.#transport = this.#add(opened)
  }

  async #openState(): Promise<{ engine: Store; state: ReplicaStore }> {
    const engine = this.#add(
      await openStore(join(this.#options.directory, 'node'), {
        ...this.#options.stateOptions,
        ...replicaEngineOptions,
        isMember: true,
        onEvent: (event) => {
          this.#options.stateOptions?.onEvent?.(event)
          if (this.files === undefined) this.#stateEvents.push(event)
          else this.files.onStateEvent(event)
        },
      }),
    )
    this.formats.state = engine
    this.#stateStore = engine
    const { failed } = this.#options.sink
    // A node must never forget who it is, or how it has voted. Hints are as durable as the records in them.
    const notes = new NoteWriter(this.#options.directory, engine, () => this.#noted)
    this.#notes = notes
    const mustReachDisk = (name: string) => {
      if (name.startsWith('hint/')) return false
      notes.changed()
      return true
    }
    const state = new EngineReplicaStore(engine, { onDurable: () => this.#wake(), onSyncFailed: failed, mustReachDisk })
    const close = async () => {
      try {
        await notes.close()
        state.markClosed()
        await engine.sync()
      } catch (error) {
        // For example because the disk is full. The next start takes this for the end of the machine.
        this.#options.sink.event('stop-not-noted', { reason: String(error) })
      }
    }
    this.#add({ close })
    // See `EngineReplicaStore`.
    await engine.sync()
    this.#state = state
    this.givenUp = new GivenUpNodes(state, (id) => this.#transport.disconnect(id))
    return { engine, state }
  }

  /** For the note of a member. */
  get #noted(): Omit<Note, 'sequence'> | undefined {
    const others = this.topology?.members.filter(({ id, state }) => id !== this.#id && state !== 'removed')
    return (
      others && { clusterId: this.#transport.clusterId!, id: this.#id, addresses: others.map(({ address }) => address) }
    )
  }

  /** `isAdopted`: the records were there before any journal. */
  async #openDisk(openRecords: StrongDiskParts['openRecords'], isAdopted: boolean): Promise<void> {
    const { directory, partitions, sink } = this.#options
    const { onEvent, encryption } = this.#options.stateOptions ?? {}
    const openLog: StrongDiskParts['openLog'] = async (damage) => {
      const log = await openRecordLog(join(directory, 'journal'), {
        ...damage,
        isMember: true,
        encryption,
        ...(onEvent && { onEvent }),
      })
      this.formats.journal = log
      return log
    }
    const adoptedTime = isAdopted ? await handOver(this.records) : 0
    const disk = await openStrongDisk(
      {
        openLog,
        openRecords,
        isAdopted,
        adoptedTime,
        isEmpty: this.#seeds.size > 0,
        ...(await this.#memberDiskParts()),
      },
      {
        partitions,
        onSynced: () => this.#wake(),
        onSyncFailed: sink.failed,
        ...damageEvents(sink.event),
      },
    )
    this.#disk = this.#add(disk)
    this.#records = disk.store.records
    this.formats.records = this.#records
    disk.store.onRecord = this.#onRecord
  }

  async #memberDiskParts(): Promise<Partial<StrongDiskParts>> {
    if (!this.#hasRestarted) return {}
    const { storedTopology } = await import('../coordination/topology-exchange.js')
    const state = this.#state!
    return memberDiskParts(
      join(this.#options.directory, 'journal'),
      storedTopology(state)!,
      storedIdentity(state)!.member,
    )
  }

  async #takePart(first?: Topology): Promise<void> {
    // A node that is alone starts without these, which are most modules of this package.
    const { CoordinatedNode, defaultCoordinatedNodeConfig } = await import('../node/coordinated-node.js')
    const { createTopology } = await import('../coordination/create-topology.js')
    if (this.#state === undefined) await this.#openState()
    const { partitions, isDurable, run, tell, sink } = this.#options
    const { passBytesPerSecond = defaultStrongConfig.passBytesPerSecond } = this.#options
    const transport = this.#transport
    const { storage, store } = this.#disk!
    const labels = this.#self
    // A node of the release before may be the first that joins.
    const spoken = this.#earlyFrames.map(([from]) => transport.highestProtocolOf(from) ?? highestProtocol)
    // A catalog, collections and timelines each need a protocol, so a node without it is refused then.
    const catalog = store.records.catalog?.value
    const isPlain = catalog === undefined && store.records.isFormatRaised !== true
    const needed = isPlain ? lowestProtocol : catalog?.history?.timelines ? timelineProtocol : catalogProtocol
    const protocol = Math.max(needed, Math.min(highestProtocol, ...spoken))
    const history = new ClusterHistory(this, store, (reason) => sink.event('history-not-trimmed', { reason }))
    this.#node = new CoordinatedNode({
      ...labels,
      clusterId: transport.clusterId!,
      config: { ...defaultCoordinatedNodeConfig, node: { ...defaultNodeConfig, ...this.#options.nodeConfig } },
      etcdKey: this.#etcd?.keyOf(transport.clusterId!, (input) => {
        if (!this.#isClosed) input(this.now)
        this.#wake()
      }),
      random: Math.random,
      store: this.#state!,
      seeds: [...this.#seeds.keys()],
      replaces: this.#replaces,
      ...(this.#seeds.size === 0 && {
        create:
          first ??
          createTopology({ nodes: [labels], partitions, strong: true, etcd: this.#etcd?.name, protocol, catalog }),
      }),
      sink: {
        send: (to, frame) => {
          this.framesSent++
          transport.send(to, frame)
        },
        sendBulk: (to, frame) => {
          if (frame.length <= frameBytesMaxOf(protocolOf(this.topology ?? {}))) transport.sendBulk(to, frame)
          else this.#longRecords.report((reason) => sink.event('record-not-copied', { reason }))
        },
        isFull: (to) => transport.isFull(to),
        reply: this.requests.reply,
        changed: (id, result) => this.#changes.get(id)?.(result),
        adopted: (topology) => {
          transport.protocol = protocolOf(topology)
          this.formats.follow(topology)
          history.adopt(topology)
          if (this.#seeds.size > 0 && this.topology === undefined) this.#options.stranger?.clear()
          sink.adopted?.(topology)
        },
        event: sink.event,
      },
      strong: {
        config: { ...defaultStrongConfig, passBytesPerSecond, durability: isDurable ? 'machine' : 'process' },
        storage,
        store,
        run,
        prefetch: this.#options.prefetch,
        tell: (question) => history.times.answer(question) ?? tell?.(question) ?? new Uint8Array(),
        told: (id, answer) => this.#questions.get(id)?.end(Uint8Array.from(answer)),
      },
    })
    this.history = history
    const wake = () => this.#wake()
    this.files = new MemberFiles({
      node: this.#node,
      disk: this.#disk!,
      state: this.#stateStore!,
      notes: this.#notes!,
      rewriteMeta: () => this.#state!.rewriteMeta(),
      event: sink.event,
      wake,
    })
    for (const event of this.#stateEvents.splice(0)) this.files.onStateEvent(event)
    if (this.#clientAddresses !== undefined) this.#node.clientAddresses = this.#clientAddresses
    for (const [from, frame] of this.#earlyFrames.splice(0)) this.#receive(from, frame)
    if (!this.#isClosed) this.#finder.search()
    this.#wake()
  }

  /** See `staysAlone` of the options. */
  get aloneReason(): string | undefined {
    return this.#isAlone ? this.#options.staysAlone?.(this.records.catalog?.value) : undefined
  }

  /** See `EngineStrongStore.onCollection`. It has an effect only in a cluster. */
  set onCollection(listener: KeyListener | undefined) {
    if (this.#disk !== undefined) this.#disk.store.onCollection = listener
  }

  /** A node that is alone becomes a cluster of one node, which has a topology. It stays alone if its disk refuses that. */
  async beginCluster(): Promise<void> {
    // Clients wait while the node changes, but need not wait for its modules.
    await import('../node/coordinated-node.js')
    if (this.#isAlone && !this.#isClosed && this.aloneReason === undefined) this.#leaveAlone()
    await this.#leavingAlone
  }

  #leaveAlone(): void {
    this.#isAlone = false
    const count = this.#opened.length
    this.#leavingAlone = this.#beginJournals().catch(async (error: unknown) => {
      // The records are as before.
      this.#options.sink.event('cluster-not-begun', { reason: String(error) })
      this.#disk = undefined
      this.#state = undefined
      this.#seeds = new Map()
      this.#earlyFrames = []
      await this.#closeAfter(count)
      this.records.catalog?.takeBack()
      this.#isAlone = true
      this.#earlyBytes = 0
      for (const { asker, place } of this.#earlyCommands.splice(0)) asker.answered(place, 'unavailable', nothing, 0)
    })
  }

  async #beginJournals(): Promise<void> {
    // Clients wait now. Until now they could write what the search before has not seen.
    const isJoined = this.#seeds.size === 0 && this.#earlyFrames.length > 0
    if (isJoined && (this.#options.valueBytesMax ?? 0) + keyBytesMax > clusterRecordBytesMax) {
      const refusal = await this.#longRecords.check()
      if (refusal !== undefined) throw new RangeError(refusal)
    }
    // Of an attempt that has failed. Without an identity, nobody has used them.
    await rm(join(this.#options.directory, 'journal'), { recursive: true, force: true })
    await this.#openDisk(() => Promise.resolve(this.records), true)
    await this.#takePart()
    // The store must now be closed before the journals, which its last flush needs.
    this.#opened.push(...this.#opened.splice(this.#opened.indexOf(this.records), 1))
  }

  // Members

  /**
   * A node that is alone and was never written to begins to join the cluster of these members. It is one of them when it has
   * a `topology`. @throws RangeError if it cannot
   */
  async join(members: readonly Address[], replaces?: MemberNumber): Promise<void> {
    const { clusterId, seeds } = await askMembers(this.#transport, this.#id, members, this.#options.partitions)
    if (!this.#isAlone) throw new RangeError('this node is in a cluster already')
    if (this.records.stats().sequence > 0) throw new RangeError(hasRecords)
    if (this.records.catalog?.value?.users?.length) throw new RangeError(hasUsers)
    this.#transport.clusterId = clusterId
    this.#seeds = seeds
    this.#replaces = replaces
    this.#leaveAlone()
  }

  /** Changes the topology. A node that is alone has none. */
  change(change: TopologyChange, timeoutMs: number): Promise<ChangeResult> {
    const { now } = this
    const id = ++this.#questionId
    return new Promise<ChangeResult>((resolve) => {
      this.#changes.set(id, resolve)
      if (this.#node === undefined || this.#isClosed)
        resolve({ status: 'error', code: 'CASKADE_UNAVAILABLE', message: 'this node is not a member of a cluster' })
      else this.#node.change({ id, change, deadlineMs: now.monotonicMs + timeoutMs }, now)
      this.#wake()
    }).finally(() => this.#changes.delete(id))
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
    const deadlineMs = this.now.monotonicMs + timeoutMs
    while (!isDone() && this.now.monotonicMs < deadlineMs) {
      this.#wake()
      await sleep(joinedMs)
    }
  }

  // Inputs

  /** See `CommandRouter.submit`. Commands wait until this node takes part in the partitions. A timeout of 0 refuses them. */
  submit(asker: Asker, place: number, partition: number, bytes: Uint8Array, writes: boolean, timeoutMs: number): void {
    const { strong } = this
    // Reading the clocks for each command would take longer than passing it on.
    this.#submittedAt ??= this.now
    const now = this.#submittedAt
    const command = new Command(asker, place, partition, bytes, writes, now.monotonicMs + timeoutMs)
    if (timeoutMs === 0) asker.answered(place, 'unavailable', nothing, 0)
    else if (strong !== undefined) strong.submit(command, now)
    else this.#keepEarly(command)
    this.#wake()
  }

  /** See `StrongPartitions.endHere`. */
  endHere(asker: Asker, place: number, command: EncodedCommand, writes: boolean, timeoutMs: number): HereOutcome {
    this.#wake()
    return this.strong!.endHere(asker, place, command, writes, timeoutMs)
  }

  /** See `StrongPartitions.transact`. */
  transact(transaction: Omit<Transaction, 'deadlineMs'>, timeoutMs: number): void {
    const { strong, now } = this
    const whole = { ...transaction, deadlineMs: now.monotonicMs + timeoutMs }
    if (timeoutMs === 0) whole.asker.answered(whole.place, 'unavailable', nothing, 0)
    else if (strong === undefined) this.#keepEarly(whole)
    else strong.transact(whole, now)
    this.#wake()
  }

  /** What the member `to` answers; `undefined` if it does not answer in time, or is considered dead before. */
  ask(to: MemberNumber, question: Uint8Array, timeoutMs: number): Promise<Uint8Array | undefined> {
    if (this.#isClosed) return Promise.resolve(undefined)
    const id = ++this.#questionId
    return new Promise((resolve) => {
      const end = (answer: Uint8Array | undefined) => {
        clearTimeout(timer)
        this.#questions.delete(id)
        resolve(answer)
      }
      const timer = setTimeout(end, timeoutMs, undefined)
      this.#questions.set(id, { to, end })
      this.strong?.ask(id, to, question)
      this.#wake()
    })
  }

  /** Only these members may still answer. */
  #endQuestions(living: readonly MemberNumber[]): void {
    for (const { to, end } of this.#questions.values()) if (!living.includes(to)) end(undefined)
  }

  /** See `StrongPartitions.list`. */
  async list(range: PageRange, timeoutMs: number): Promise<ListedPage | undefined> {
    const deadlineMs = this.now.monotonicMs + timeoutMs
    if (this.strong === undefined) await this.#until(() => this.#isClosed || this.strong !== undefined, timeoutMs)
    if (this.strong === undefined) return undefined
    return new Promise((resolve) => {
      this.strong!.list(range, deadlineMs, resolve, this.now)
      this.#wake()
    })
  }

  #keepEarly(command: Command | Transaction): void {
    const memory = command instanceof Command ? command.memory : transactionMemory(command)
    if (this.#earlyBytes + memory > waitingBytesMax) {
      command.asker.answered(command.place, 'unavailable', nothing, 0)
      return
    }
    this.#earlyCommands.push(command)
    this.#earlyBytes += memory
  }

  #submitEarly(now: Now): void {
    const { strong } = this
    const commands = this.#earlyCommands
    this.#earlyCommands = []
    this.#earlyBytes = 0
    for (const command of commands) {
      const { asker, place, deadlineMs } = command
      if (deadlineMs <= now.monotonicMs) asker.answered(place, 'unavailable', nothing, 0)
      else if (strong === undefined) this.#keepEarly(command)
      else if (command instanceof Command) strong.submit(command, now)
      else strong.transact(command, now)
    }
  }

  #addressOf(id: NodeId): Address | undefined {
    if (this.givenUp?.has(id) === true) return undefined
    const text = this.#node?.addressOf(id)
    return text === undefined ? this.#seeds.get(id) : addressFrom(text)
  }

  #receive(from: NodeId, frame: Uint8Array): void {
    if (this.#isClosed || this.givenUp?.refuses(from, frame, this.topology) === true) return
    this.#submittedAt = undefined
    const reason = this.aloneReason
    if (reason !== undefined) return void this.#options.sink.event('cluster-not-begun', { reason })
    // Another node wants to join: nobody else sends anything to a node that is alone.
    if (this.#isAlone) void this.beginCluster()
    if (this.#node !== undefined) this.#node.receive(from, frame, this.now)
    else if (this.#earlyFrames.length < earlyFramesMax) this.#earlyFrames.push([from, Buffer.from(frame)])
    this.#wake()
  }

  // Turns

  /** There is something to do: `tick` follows soon. */
  #wake(): void {
    this.#hasMore = true
    if (this.#isTurnDue || this.#isClosed) return
    this.#isTurnDue = true
    this.#endSoon(delaysMax, performance.now() + delayMsMax)
  }

  /** Ends the turn with that of the event loop, or up to so many later, as long as each brings more input. */
  #endSoon(delays: number, untilMs: number): void {
    this.#hasMore = false
    setImmediate(() => {
      this.#submittedAt = undefined
      if (this.#hasMore && delays > 0 && performance.now() < untilMs) this.#endSoon(delays - 1, untilMs)
      else this.#turn()
    })
  }

  #turn(): void {
    this.#isTurnDue = false
    if (this.#isClosed) return
    const { now } = this
    const node = this.#node
    if (node !== undefined && this.givenUp!.has(this.#id)) {
      this.#options.sink.failed(new Error(ends.givenUp))
      return
    }
    node?.onDurable(now)
    if (node !== undefined) this.requests.run(node, now)
    node?.tick(now)
    if (node?.halted !== undefined) {
      const { sink } = this.#options
      if (node.halted === 'removed' && sink.removed !== undefined) sink.removed()
      else sink.failed(new Error(node.halted === 'removed' ? ends.removed : ends.supplanted))
      return
    }
    if (this.#questions.size > 0) this.#endQuestions(this.strong?.livingOthers ?? [])
    if (this.#earlyCommands.length > 0) this.#submitEarly(now)
    const earlyAtMs = this.#earlyCommands.length > 0 ? now.monotonicMs + earlyMs : Number.POSITIVE_INFINITY
    const wakeAtMs = Math.min(node?.wakeAtMs ?? Number.POSITIVE_INFINITY, earlyAtMs)
    this.#holdUps.noteTurn(now.monotonicMs, wakeAtMs)
    if (wakeAtMs <= now.monotonicMs) this.#wake()
    else if (wakeAtMs < this.#timerAtMs) this.#sleepUntil(wakeAtMs)
  }

  #sleepUntil(wakeAtMs: number): void {
    clearTimeout(this.#timer)
    this.#timerAtMs = wakeAtMs
    this.#timer = setTimeout(
      () => {
        this.#timerAtMs = Number.POSITIVE_INFINITY
        this.#node?.onLoopDelay(performance.now() - wakeAtMs)
        this.#wake()
      },
      Math.max(0, wakeAtMs - performance.now()),
    )
  }

  // Closing

  async close(): Promise<void> {
    if (this.#isClosed) return
    await this.#leavingAlone
    this.#node?.announceStop(this.now)
    this.#node?.tick(this.now)
    this.#isClosed = true
    this.#endQuestions([])
    clearTimeout(this.#timer)
    this.#finder.close()
    this.#long?.close()
    this.files?.close()
    this.history?.close()
    await this.formats.close()
    await this.#closeAfter(0)
  }

  /** Closes what was opened after the first `count`, last first. */
  async #closeAfter(count: number): Promise<void> {
    for (const opened of this.#opened.splice(count).reverse()) await opened.close()
  }
}

/** Returns the latest time that the store has used. The next open must not take it for a store alone. */
async function handOver({ catalog }: Store): Promise<number> {
  const time = catalog?.handOver() ?? 0
  if (catalog?.value !== undefined) await catalog.change((same) => same)
  return time
}

const randomId = () => randomBytes(8).toString('hex')
