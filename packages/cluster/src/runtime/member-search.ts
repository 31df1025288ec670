import type { Cancel } from '@caskade/engine/internal'
import type { MemberNodeInfo } from '../node/node-info.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { type Address, addressFrom } from './address.js'
import { discoverNodes } from './join-list.js'
import type { PeerTransport } from './peer-transport.js'

const searchMs = 1000
/** With a majority and no dead member, only each so many-th round takes place. */
const stableRounds = 5

export interface MemberSearchDeps {
  readonly transport: PeerTransport
  readonly self: NodeId
  readonly join: readonly Address[]
  /** `undefined` until this node is a member. */
  nodeInfo(): MemberNodeInfo | undefined
  /** A member of the own cluster is there. */
  found(id: NodeId, address: Address, nodeInfo: MemberNodeInfo): void
}

/**
 * Looks for the other members at the addresses of `--join` while one of them is not connected: all addresses in the topology
 * may be out of date. One connection is enough, because the members then tell each other where they are.
 *
 * It also calls those addresses of `--join` at which no member is any more. New nodes there must not found a second cluster.
 */
export class MemberSearch {
  readonly #deps: MemberSearchDeps
  /** The members at whose address a visit is under way. */
  readonly #notifying = new Set<NodeId>()
  /** By entry of `--join`: the member that has answered there last. */
  readonly #lastResponders = new Map<Address, NodeId>()
  #cancelTimer: Cancel | undefined
  #round = 0
  #isClosed = false

  constructor(deps: MemberSearchDeps) {
    this.#deps = deps
    if (deps.join.length > 0) void this.#search()
  }

  /** A node of another cluster, or of none, has answered at the address of `id`. It learns what it has answered for. */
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
