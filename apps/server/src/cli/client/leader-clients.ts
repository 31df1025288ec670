import { slotCount } from '@caskade/engine'
import type { SlotsReport } from '../../admin/cluster-schema.js'
import { portsFor } from '../../routing/member/client-ports.js'
import { urlAt } from './node-address.js'
import { NodeClient } from './node-client.js'

/** An advertised address that does not respond within this time counts as unreachable. */
const probeTimeoutMs = 2000
const refreshEveryMs = 10_000

/** Fetches a node's slot map. Returns `undefined` if the node is unreachable, or rejects this user. */
function slotsAt(client: NodeClient): Promise<SlotsReport | undefined> {
  return client
    .ask({ path: '/api/v1/cluster/slots', signal: AbortSignal.timeout(probeTimeoutMs) })
    .then(({ body }) => JSON.parse(body.toString()))
    .catch(() => undefined)
}

/**
 * Maps hash slots to HTTP clients for their leaders, so that imports and exports avoid forwarding. `Failover` refreshes
 * the map after failed requests. An advertised address is used only after it has responded as a member of the same
 * cluster as the node at `--url`. Requests for all other slots go to `fallback`, whose node forwards them.
 */
export class LeaderClients implements Disposable {
  readonly #seed: NodeClient
  readonly #timeoutMs: number
  /** Clients by HTTP address. */
  readonly #clients = new Map<string, NodeClient>()
  #bySlot: (NodeClient | undefined)[] = []
  #reachable: NodeClient[] = []
  #fallback: NodeClient
  #refreshing: Promise<void> | undefined
  #firstRefresh: Promise<void> | undefined
  #refreshedMs = 0
  #isClosed = false

  /** `seed` is the client for `--url`. The caller remains responsible for closing it. */
  constructor(seed: NodeClient, timeoutMs: number) {
    this.#seed = seed
    this.#fallback = seed
    this.#timeoutMs = timeoutMs
  }

  /** The client for `--url`, or the client for another cluster member while that node does not respond. */
  get fallback(): NodeClient {
    return this.#fallback
  }

  get reachableCount(): number {
    return Math.max(1, this.#reachable.length)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  of(slot: number): NodeClient {
    return this.#bySlot[slot] ?? this.#fallback
  }

  /**
   * Starts refreshing the map of leaders if a refresh is due. Resolves as soon as the very first refresh has finished.
   */
  refreshIfDue(): Promise<void> {
    this.#firstRefresh ??= this.refresh()
    if (performance.now() - this.#refreshedMs > refreshEveryMs) void this.refresh()
    return this.#firstRefresh
  }

  /** Rediscovers the current leaders. Call it after a failed request. It never rejects. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#discover().finally(() => {
      this.#refreshing = undefined
      this.#refreshedMs = performance.now()
    })
    return this.#refreshing
  }

  async #discover(): Promise<void> {
    for (const client of [this.#seed, ...this.#reachable]) {
      const nodes = this.#isClosed ? undefined : (await slotsAt(client))?.nodes
      if (!nodes?.length || this.#isClosed) continue
      this.#fallback = client
      return this.#probe(nodes)
    }
    this.#fallback = this.#seed
    this.#bySlot = []
  }

  async #probe(nodes: SlotsReport['nodes']): Promise<void> {
    const bySlot = new Array<NodeClient | undefined>(slotCount)
    const reachable: NodeClient[] = []
    const probes = nodes.map(async (node) => {
      const address = portsFor(node, this.#seed.access.tls !== undefined)?.http
      if (node.id === undefined || address === undefined) return
      const client = this.#clientAt(address)
      if (!(await slotsAt(client))?.nodes.some(({ id }) => id === node.id)) return
      reachable.push(client)
      for (const [first, last] of node.slots) for (let slot = first!; slot <= last!; slot++) bySlot[slot] = client
    })
    await Promise.allSettled(probes)
    this.#bySlot = bySlot
    this.#reachable = reachable
  }

  #clientAt(address: string): NodeClient {
    const { access } = this.#seed
    const client =
      this.#clients.get(address) ??
      new NodeClient({
        ...access,
        url: urlAt(address, access.tls),
        respPort: undefined,
        timeoutMs: this.#timeoutMs,
        connections: Number.POSITIVE_INFINITY,
      })
    this.#clients.set(address, client)
    return client
  }

  [Symbol.dispose](): void {
    this.#isClosed = true
    for (const client of this.#clients.values()) client.close()
  }
}
