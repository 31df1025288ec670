import type { RunningNode } from '@caskade/cluster'

/** Default timeout for a request to a peer. */
const peerTimeoutMs = 1000

interface Cluster {
  readonly node: RunningNode
  readonly livingOthers: number[]
}

/** JSON requests between the servers of a cluster. Features register their handlers here, and call those of peers. */
export class PeerRequests {
  /** Handlers for peer requests, keyed by the request's `about` field. A handler returns the response. */
  readonly handlers = new Map<string, (request: never) => unknown>()
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Sends a JSON request to a peer, and returns its parsed response, or `undefined` if the peer gives none in time. */
  async callNode<Result>(
    node: number,
    request: { readonly about: string },
    timeoutMs = peerTimeoutMs,
  ): Promise<Result | undefined> {
    const response = await this.#cluster.node.ask(node, Buffer.from(JSON.stringify(request)), timeoutMs)
    return response === undefined || response.length === 0 ? undefined : JSON.parse(Buffer.from(response).toString())
  }

  /** Like `callNode`, but calls the handler directly if `member` is this node. */
  async callMember<Result>(
    member: number,
    request: { readonly about: string },
    timeoutMs = peerTimeoutMs,
  ): Promise<Result | undefined> {
    return member === this.#cluster.node.member
      ? (this.handlers.get(request.about)!(request as never) as Result)
      : this.callNode<Result>(member, request, timeoutMs)
  }

  /** Sends a request to all live peers, and returns the responses that arrive in time. */
  async callOthers<Result>(request: { readonly about: string }, timeoutMs = peerTimeoutMs): Promise<Result[]> {
    const responses = await Promise.all(
      this.#cluster.livingOthers.map((node) => this.callNode<Result>(node, request, timeoutMs)),
    )
    return responses.filter((response) => response !== undefined)
  }

  /** Returns the live peers that respond in time. They need no handler, because an unknown request gets an empty response. */
  async responding(): Promise<number[]> {
    const { node, livingOthers } = this.#cluster
    const ping = Buffer.from(JSON.stringify({ about: 'ping' }))
    const responses = await Promise.all(livingOthers.map((other) => node.ask(other, ping, peerTimeoutMs)))
    return livingOthers.filter((_, i) => responses[i] !== undefined)
  }

  /** Returns the encoded response to a peer's request, or `undefined` if it is unknown, as from a later release. */
  answer(bytes: Uint8Array): Uint8Array | undefined {
    const request = JSON.parse(Buffer.from(bytes).toString()) as { about: string }
    const response = this.handlers.get(request.about)?.(request as never)
    return response === undefined ? undefined : Buffer.from(JSON.stringify(response))
  }
}
