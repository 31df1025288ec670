import type { NewNode } from '../coordination/create-topology.js'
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
  readonly signal?: AbortSignal | undefined
  readonly sink: StrangerWatchOptions['sink'] & { waits?(reason: string): void }
}

/** The node, as it is now. */
export interface FinderNode {
  transport(): PeerTransport
  self(): NewNode
  /** It is about to become a member. */
  isJoining(): boolean
  /** `undefined`: it is alone. */
  topology(): Topology | undefined
  /** `undefined`: it takes no part in its cluster yet. */
  dead(): readonly MemberNumber[] | undefined
  hasLeaders(): boolean
  /** See `LongRecordCheck`. */
  joinObstacle(): Pick<MemberNodeInfo, 'isChecking' | 'refusal'>
  /** A member of its cluster is there. */
  found(id: NodeId, address: Address): void
}

/** All that a node does with cards: it founds or finds its cluster, finds the members again, and notices if it is a stranger. */
export class ClusterFinder {
  /** The last one that this node has made. */
  promise: FoundingPlan | undefined
  /** Of the node that this one is joining. */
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

  /** For the transport. */
  readonly sink: Pick<PeerTransportSink, 'visited' | 'calledWithoutCard' | 'metStranger'> = {
    visited: (nodeInfo) => {
      const listener = this.#bootstrap ?? this.#watch
      listener.onNodeInfo(nodeInfo)
      const own = this.nodeInfo
      if (own.state !== 'member') return own
      return { ...own, hasLeaders: this.#node.hasLeaders(), ...(own.members.length <= 1 && this.#node.joinObstacle()) }
    },
    calledWithoutCard: (...call) => this.#watch.onLegacyCall(...call),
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

  /** For a node that is no member. Resolves when it knows how to become one. `persistPromise` puts a promise on its disk. */
  async bootstrap(
    etcd: string | undefined,
    persistPromise: (promise: FoundingPlan) => Promise<void>,
  ): Promise<StartStep & { do: 'found' | 'join' }> {
    const { join, partitions, sink, signal = new AbortController().signal } = this.#options
    const names = [...new Set(join.map((address) => addressText(address).toLowerCase()))].sort()
    const replicas = this.#options.replicas === defaultSettings.replicas ? undefined : this.#options.replicas
    const terms = { join: names, partitions, protocol: highestProtocol, etcd, replicas }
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

  /** From when the node has a cluster. */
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
