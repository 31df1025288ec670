import type { Cancel } from '@caskade/engine/internal'
import type { MemberCard } from '../node/node-card.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { type Address, addressFrom } from './address.js'
import { askList } from './join-list.js'
import type { PeerTransport } from './peer-transport.js'

const searchMs = 1000
/** With a majority and no dead member, only each so many-th round takes place. */
const calmRounds = 5

export interface MemberSearchParts {
  readonly transport: PeerTransport
  readonly self: NodeId
  readonly join: readonly Address[]
  /** `undefined` until this node is a member. */
  card(): MemberCard | undefined
  /** A member of the own cluster is there. */
  found(id: NodeId, address: Address, card: MemberCard): void
}

/**
 * Looks for the other members at the addresses of `--join` while one of them is not connected: all addresses in the topology
 * may be out of date. One connection is enough, because the members then tell each other where they are.
 *
 * It also calls those addresses of `--join` at which no member is any more. New nodes there must not found a second cluster.
 */
export class MemberSearch {
  readonly #parts: MemberSearchParts
  /** The members at whose address a visit is under way. */
  readonly #visiting = new Set<NodeId>()
  /** By entry of `--join`: the member that has answered there last. */
  readonly #answered = new Map<Address, NodeId>()
  #cancelTimer: Cancel | undefined
  #round = 0
  #isClosed = false

  constructor(parts: MemberSearchParts) {
    this.#parts = parts
    if (parts.join.length > 0) void this.#search()
  }

  /** A node of another cluster, or of none, has answered at the address of `id`. It learns what it has answered for. */
  metStranger(id: NodeId, address: Address): void {
    const member = this.#parts.card()?.members.findLast((each) => each.id === id)
    if (member === undefined || this.#visiting.has(id)) return
    this.#visiting.add(id)
    const ended = () => this.#visiting.delete(id)
    this.#parts.transport.visit(address, member.number).then(ended, ended)
  }

  async #search(): Promise<void> {
    const { transport, self, join } = this.#parts
    const card = this.#parts.card()
    const missing = card?.members.filter(({ id }) => id !== self && !transport.isConnected(id))
    const isCalm = card?.hasMajority === true && missing?.every(({ isDead }) => !isDead) === true
    const asksAll = missing?.length !== 0 && (!isCalm || this.#round % calmRounds === 0)
    const hasMember = (entry: Address) => card?.members.some(({ id }) => id === this.#answered.get(entry)) === true
    const misses = missing?.find(({ isDead }) => isDead)?.number
    await Promise.all(join.filter((entry) => asksAll || !hasMember(entry)).map((entry) => this.#ask(entry, misses)))
    this.#round++
    if (!this.#isClosed) this.#cancelTimer = transport.runtime.after(searchMs, () => void this.#search())
  }

  async #ask(entry: Address, misses: MemberNumber | undefined): Promise<void> {
    const { transport, self, found } = this.#parts
    for (const answer of await askList(transport, [entry], misses)) {
      if (this.#isClosed || !('card' in answer)) continue
      if (answer.id === self) this.#answered.set(entry, self)
      else if (answer.card.state === 'member' && answer.card.clusterId === transport.clusterId) {
        this.#answered.set(entry, answer.id)
        found(answer.id, addressFrom(answer.address)!, answer.card)
      }
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer?.()
  }
}
