import type { DefaultBucketKind, NewNode } from '../coordination/create-topology.js'
import { type FoundingPlan, type MemberNodeInfo, membershipInfoOf, type NodeInfo } from '../node/node-info.js'
import type { StartStep } from '../node/start-policy.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { highestProtocol } from '../port/protocol.js'
import { defaultSettings, type Topology } from '../port/topology.js'
import { type Address, addressText } from './address.js'
import { ClusterBootstrap } from './cluster-bootstrap.js'
import { MemberSearch } from './member-search.js'
import type { PeerTransport, PeerTransportSink } from './peer-transport.js'
import { StrangerWatch, type StrangerWatchOptions } from './stranger-watch.js'

export interface ClusterFinderOptions extends StrangerWatchOptions {
  readonly join: readonly Address[]
  readonly partitions: number
  readonly replicas?: number | undefined
  readonly defaultBucket?: DefaultBucketKind | undefined
  readonly signal?: AbortSignal | undefined
  readonly sink: StrangerWatchOptions['sink'] & { waits?(reason: string): void }
}

/** The view of the local node that `ClusterFinder` needs. The methods return current values. */
export interface FinderNode {
  transport(): PeerTransport
  self(): NewNode
  /** Whether the node is about to become a member. */
  isJoining(): boolean
  /** The node's topology, or `undefined` if it is standalone. */
  topology(): Topology | undefined
  /** The members that are considered dead, or `undefined` if the node is not active in its cluster yet. */
  dead(): readonly MemberNumber[] | undefined
  hasLeaders(): boolean
  newMemberBytes(): number
  /**
   * Whether this node's records keep other nodes from joining it: it has one that is too large to replicate, or is
   * still checking for such records (see `LongRecordCheck`).
   */
  joinObstacle(): Pick<MemberNodeInfo, 'isChecking' | 'refusal'>
  /** Called when a member of the node's cluster is discovered at an address. */
  found(id: NodeId, address: Address): void
}

/**
 * Handles all node info exchanges for `RunningNode`, and supplies the info that this node presents.
 *
 * - Before the node is a member, `ClusterBootstrap` founds or finds its cluster.
 * - Afterwards, `MemberSearch` rediscovers members whose addresses have changed.
 * - `StrangerWatch` detects that this node runs at the address of another cluster's member.
 */
export class ClusterFinder {
  /** The latest cluster bootstrap plan that this node has agreed to and stored on disk. */
  promise: FoundingPlan | undefined
  /**
   * The reason for rejecting all joins that the most recently discovered member has reported, or `undefined` if it
   * reported none.
   */
  refusal: string | undefined
  readonly #options: ClusterFinderOptions
  readonly #node: FinderNode
  readonly #watch: StrangerWatch
  #bootstrap: ClusterBootstrap | undefined
  #search: MemberSearch | undefined

  constructor(options: ClusterFinderOptions, node: FinderNode) {
    this.#options = options
    this.#node = node
    this.#watch = new StrangerWatch(options, () => this.#memberInfo)
  }

  /** The callbacks to pass to `PeerTransport`. */
  readonly sink: Pick<PeerTransportSink, 'visited' | 'metStranger'> = {
    visited: (nodeInfo) => {
      const listener = this.#bootstrap ?? this.#watch
      listener.onNodeInfo(nodeInfo)
      const own = this.nodeInfo
      if (own.state !== 'member') return own
      // While one member is dead, all others ask every second. They do not need the figures that cover all partitions.
      const isMember = nodeInfo.state === 'member' && nodeInfo.clusterId === own.clusterId
      return {
        ...own,
        ...(!isMember && { hasLeaders: this.#node.hasLeaders(), newMemberBytes: this.#node.newMemberBytes() }),
        ...(own.members.length <= 1 && this.#node.joinObstacle()),
      }
    },
    metStranger: (id, address) => this.#search?.metStranger(id, address),
  }

  get nodeInfo(): NodeInfo {
    if (this.#bootstrap !== undefined && this.#node.transport().clusterId === undefined) return this.#bootstrap.nodeInfo
    const nodeInfo = this.#memberInfo
    if (nodeInfo === undefined) return { state: 'joining' }
    return this.#options.stranger?.isSet === true ? { state: 'stranger' } : nodeInfo
  }

  get #memberInfo(): MemberNodeInfo | undefined {
    const node = this.#node
    const { clusterId } = node.transport()
    if (clusterId === undefined || node.isJoining()) return undefined
    const members = membershipInfoOf(node.topology(), node.dead())
    return {
      state: 'member',
      clusterId,
      address: node.self().address,
      partitions: this.#options.partitions,
      ...members,
      founding: this.promise,
    }
  }

  /**
   * Runs discovery for a non-member, and resolves with the decision to bootstrap a new cluster (`found`) or to join
   * one. `persistPromise` must durably store the bootstrap plan that this node agrees to.
   */
  async bootstrap(
    etcd: string | undefined,
    persistPromise: (promise: FoundingPlan) => Promise<void>,
  ): Promise<StartStep & { do: 'found' | 'join' }> {
    const { join, partitions, sink, signal = new AbortController().signal } = this.#options
    const names = [...new Set(join.map((address) => addressText(address).toLowerCase()))].sort()
    const replicas = this.#options.replicas === defaultSettings.replicas ? undefined : this.#options.replicas
    const defaultBucket = this.#options.defaultBucket === 'strong' ? undefined : this.#options.defaultBucket
    const terms = { join: names, partitions, protocol: highestProtocol, etcd, replicas, defaultBucket }
    this.#bootstrap = new ClusterBootstrap({
      transport: this.#node.transport(),
      join,
      nodeInfo: { state: 'new', self: this.#node.self(), terms, promise: this.promise },
      persistPromise: async (promise) => {
        await persistPromise(promise)
        this.promise = promise
      },
      waits: (reason) => sink.waits?.(reason),
      event: sink.event,
    })
    try {
      const step = await this.#bootstrap.run(signal)
      if (step.do === 'found' && step.founding !== this.promise) {
        await persistPromise(step.founding)
        this.promise = step.founding
      }
      return step
    } finally {
      this.#bootstrap = undefined
    }
  }

  /** Starts the background search for members. Call it once the node has a cluster. */
  search(): void {
    const node = this.#node
    this.#search ??= new MemberSearch({
      transport: node.transport(),
      self: node.self().id,
      join: this.#options.join,
      nodeInfo: () => this.#memberInfo,
      found: (id, address, { refusal }) => {
        this.refusal = refusal
        node.found(id, address)
      },
    })
  }

  close(): void {
    this.#search?.close()
  }
}
