import type { PublicationStatus } from '@caskade/engine'
import { publishesChanges } from '../multi-master/changes/change-feed.js'
import { presentMembers } from '../port/topology.js'
import type { NodeRequests } from './node-requests.js'

const lagRequest = Buffer.from('{"about":"unpublished"}')
const requestTimeoutMs = 1000

/** Asks all members for the age of their oldest multi-master change that the history lacks. */
export class PublicationLag {
  readonly #node: NodeRequests

  constructor(node: NodeRequests) {
    this.#node = node
  }

  get ownMs(): number {
    return this.#node.changeFeed?.unpublishedMsAt(this.#node.now.wallMs) ?? 0
  }

  /** Returns `undefined` unless the cluster publishes such changes. */
  async status(): Promise<PublicationStatus | undefined> {
    const { topology, member: self } = this.#node
    if (topology === undefined || !publishesChanges(topology)) return undefined
    if (topology.buckets.length === 0) return { unpublishedMs: 0, unreachableNodes: 0 }
    const { ownMs } = this
    const others = [...presentMembers(topology).values()].filter(({ number }) => number !== self)
    const responses = await Promise.all(
      others.map(({ number }) => this.#node.tryAsk(number, lagRequest, requestTimeoutMs)),
    )
    const ages = responses.flatMap((response) => (response?.length ? Number(Buffer.from(response).toString()) : []))
    return { unpublishedMs: Math.max(ownMs, ...ages), unreachableNodes: others.length - ages.length }
  }

  /** Answers a peer's request. Returns `undefined` for any other request. */
  handleRequest(request: Uint8Array): Uint8Array | undefined {
    return lagRequest.equals(request) ? Buffer.from(String(this.ownMs)) : undefined
  }
}
