import type { SlotsReport } from '../admin/cluster-schema.js'
import { portsFor } from '../routing/client-ports.js'
import { urlAt } from './node-address.js'
import { NodeClient } from './node-client.js'

/** An advertised address that is silent for so long counts as unreachable. */
const probeMs = 2000

/** `undefined`: the node is unreachable, or refuses this user. */
function slotsAt(client: NodeClient): Promise<SlotsReport | undefined> {
  return client
    .ask({ path: '/api/v1/cluster/slots', signal: AbortSignal.timeout(probeMs) })
    .then(({ body }) => JSON.parse(body.toString()))
    .catch(() => undefined)
}

/**
 * HTTP clients for the leaders of a cluster. An advertised address is used only after it has answered as a member of the
 * cluster behind the given URL. All other requests go to that URL, whose node passes them on.
 */
export class LeaderClients implements Disposable {
  readonly #given: NodeClient
  readonly #timeoutMs: number
  /** By address. */
  readonly #clients = new Map<string, NodeClient>()
  #bySlot: (NodeClient | undefined)[] = []

  /** The caller closes `given`. */
  constructor(given: NodeClient, timeoutMs: number) {
    this.#given = given
    this.#timeoutMs = timeoutMs
  }

  of(slot: number): NodeClient {
    return this.#bySlot[slot] ?? this.#given
  }

  /** Finds the present leaders. Call it at the start, after a failed request, and from time to time. It never rejects. */
  async refresh(): Promise<void> {
    const { nodes = [] } = (await slotsAt(this.#given)) ?? {}
    const bySlot: NodeClient[] = []
    const probes = nodes.map(async (node) => {
      const address = portsFor(node, this.#given.access.tls !== undefined)?.http
      if (node.id === undefined || address === undefined) return
      const client = this.#clientAt(address)
      if (!(await slotsAt(client))?.nodes.some(({ id }) => id === node.id)) return
      for (const [first, last] of node.slots) for (let slot = first!; slot <= last!; slot++) bySlot[slot] = client
    })
    await Promise.allSettled(probes)
    this.#bySlot = bySlot
  }

  #clientAt(address: string): NodeClient {
    const { access } = this.#given
    const client =
      this.#clients.get(address) ??
      new NodeClient({ ...access, url: urlAt(address, access.tls), timeoutMs: this.#timeoutMs })
    this.#clients.set(address, client)
    return client
  }

  [Symbol.dispose](): void {
    for (const client of this.#clients.values()) client.close()
  }
}
