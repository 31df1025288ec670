import type { Cancel } from '@caskade/engine/internal'
import type { MemberNodeInfo } from '../node/node-info.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { type Address, addressFrom } from './address.js'
import { discoverNodes } from './join-list.js'
import type { PeerTransport } from './peer-transport.js'

const searchMs = 1000
/**
 * While the cluster looks healthy (a live majority and no dead member), the search for disconnected members probes all
 * `--join` addresses only in one of this many rounds.
 */
const stableRounds = 5

export interface MemberSearchDeps {
  readonly transport: PeerTransport
  readonly self: NodeId
  readonly join: readonly Address[]
  /** Returns this node's info, or `undefined` until it is a member. */
  nodeInfo(): MemberNodeInfo | undefined
  /** Called when a member of this node's cluster responds at an address. */
  found(id: NodeId, address: Address, nodeInfo: MemberNodeInfo): void
}

/**
 * Probes the `--join` addresses while any member is disconnected, because all addresses in the topology may be stale.
 * Reaching one member is enough, since gossip then spreads the current addresses of all. `ClusterFinder` starts the
 * search once the node has a cluster.
 *
 * It also probes the `--join` addresses at which no current member has responded. New nodes at those addresses thereby
 * learn of this cluster, and do not bootstrap a second one.
 */
export class MemberSearch {
  readonly #deps: MemberSearchDeps
  /**
   * Members at whose address a node from outside this cluster has answered. A member stays in the set while the
   * notification to that outside node (see `metStranger`) is in flight.
   */
  readonly #notifying = new Set<NodeId>()
  /** The member that last responded at each `--join` address. */
  readonly #lastResponders = new Map<Address, NodeId>()
  #cancelTimer: Cancel | undefined
  #round = 0
  #isClosed = false

  constructor(deps: MemberSearchDeps) {
    this.#deps = deps
    if (deps.join.length > 0) void this.#search()
  }

  /**
   * Handles a node of another cluster, or of none, that responded at the address of member `id`. Notifies that node of
   * which member was expected there.
   */
  metStranger(id: NodeId, address: Address): void {
    const member = this.#deps.nodeInfo()?.members.findLast((each) => each.id === id)
    if (member === undefined || this.#notifying.has(id)) return
    this.#notifying.add(id)
    const ended = () => this.#notifying.delete(id)
    this.#deps.transport.exchangeNodeInfo(address, member.number).then(ended, ended)
  }

  async #search(): Promise<void> {
    const { transport, self, join } = this.#deps
    const nodeInfo = this.#deps.nodeInfo()
    const missing = nodeInfo?.members.filter(({ id }) => id !== self && !transport.isConnected(id))
    const isStable = nodeInfo?.hasMajority === true && missing?.every(({ isDead }) => !isDead) === true
    const probesAll = missing?.length !== 0 && (!isStable || this.#round % stableRounds === 0)
    const hasMember = (entry: Address) =>
      nodeInfo?.members.some(({ id }) => id === this.#lastResponders.get(entry)) === true
    const misses = missing?.find(({ isDead }) => isDead)?.number
    await Promise.all(join.filter((entry) => probesAll || !hasMember(entry)).map((entry) => this.#probe(entry, misses)))
    this.#round++
    if (!this.#isClosed) this.#cancelTimer = transport.runtime.after(searchMs, () => void this.#search())
  }

  async #probe(entry: Address, misses: MemberNumber | undefined): Promise<void> {
    const { transport, self, found } = this.#deps
    for (const result of await discoverNodes(transport, [entry], misses)) {
      if (this.#isClosed || !('nodeInfo' in result)) continue
      if (result.id === self) this.#lastResponders.set(entry, self)
      else if (result.nodeInfo.state === 'member' && result.nodeInfo.clusterId === transport.clusterId) {
        this.#lastResponders.set(entry, result.id)
        found(result.id, addressFrom(result.address)!, result.nodeInfo)
      }
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer?.()
  }
}
