import { type Cancel, every, type Runtime } from '@caskade/engine/internal'
import type { LocalMember } from '../../routing/member/local-member.js'

/** The HOST:PORT addresses of a node's Sentinel ports. */
export interface SentinelAddresses {
  plain?: string
  tls?: string
}

interface AddressRequest {
  readonly about: typeof topic
  readonly from: number
  readonly addresses: SentinelAddresses
}

const topic = 'sentinel-ports'
const checkEveryMs = 250
/**
 * Interval at which each peer is asked again for its Sentinel port addresses, because it may have restarted without
 * that port.
 */
const refreshMs = 10_000

/**
 * Exchanges Sentinel port addresses with the other nodes in the background, so that `SENTINEL SENTINELS` never waits
 * for a peer. Nodes without a Sentinel port, and nodes of earlier releases, send an empty response.
 */
export class SentinelAddressExchange {
  readonly #localMember: LocalMember
  readonly #own: SentinelAddresses
  readonly #known = new Map<number, SentinelAddresses>()
  readonly #requestedAtMs = new Map<number, number>()
  readonly stop: Cancel

  constructor(localMember: LocalMember, runtime: Runtime, own: SentinelAddresses) {
    this.#localMember = localMember
    this.#own = own
    localMember.peers.handlers.set(topic, ({ from, addresses }: AddressRequest) => {
      this.#known.set(from, addresses)
      return own
    })
    this.stop = every(runtime, checkEveryMs, () => this.#refresh(runtime.nowMs()))
    this.#refresh(runtime.nowMs())
  }

  of(node: number): SentinelAddresses | undefined {
    return this.#known.get(node)
  }

  #refresh(nowMs: number): void {
    for (const node of this.#localMember.livingOthers) {
      if (nowMs - (this.#requestedAtMs.get(node) ?? -Infinity) < refreshMs) continue
      this.#requestedAtMs.set(node, nowMs)
      void this.#request(node)
    }
  }

  async #request(node: number): Promise<void> {
    const localMember = this.#localMember
    const before = this.#known.get(node)
    const request: AddressRequest = { about: topic, from: localMember.node.member, addresses: this.#own }
    const response = await localMember.peers.callNode<SentinelAddresses>(node, request)
    if (response !== undefined) this.#known.set(node, response)
    // A live peer that returns no addresses has no Sentinel port, so forget its addresses, unless a request from that
    // peer has just updated them. Dead peers stay listed.
    else if (localMember.livingOthers.includes(node) && this.#known.get(node) === before) this.#known.delete(node)
  }
}
