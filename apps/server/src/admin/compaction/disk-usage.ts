import type { Store } from '@caskade/engine'
import { allocatedBytes } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import type { DiskUsageReport } from './compaction-schema.js'
import { checkNodeNumber, nodeNumbers, ownNumber } from './node-numbers.js'

type Usage = Omit<DiskUsageReport, 'nodes'>

/**
 * A peer must reply at once, but measures in the thread pool. So its first response has a `ticket`, with which the
 * request is repeated until the response also has `usage` or `failure`.
 */
interface DiskUsagePeerRequest {
  readonly about: 'disk-usage'
  readonly ticket?: number | undefined
}

interface DiskUsagePeerResponse {
  readonly ticket: number
  readonly usage?: Usage
  readonly failure?: string
}

const peerTimeoutMs = 5000
const pollMs = 10

/** Measures the data directory of this node, and collects the figures of the other nodes. */
export class DiskUsage {
  readonly #directory: string
  readonly #store: Store
  readonly #localMember: LocalMember | undefined
  /** The ticket of the measurement that peers have requested last. */
  #ticket = 0
  /** The finished measurement with the highest ticket. It also answers lower tickets, which were issued before it. */
  #latest: DiskUsagePeerResponse = { ticket: 0 }

  constructor(directory: string, store: Store, localMember: LocalMember | undefined) {
    this.#directory = directory
    this.#store = store
    this.#localMember = localMember
    localMember?.peers.handlers.set('disk-usage', (request: DiskUsagePeerRequest) => this.#handleRequest(request))
  }

  /** Measures one node, or all. It fails if a node gives no figures, because a partial sum would look like the total. */
  async measure(only?: number): Promise<DiskUsageReport> {
    const localMember = this.#localMember
    if (only !== undefined) checkNodeNumber(localMember, only)
    const nodes = await Promise.all(
      (only === undefined ? nodeNumbers(localMember) : [only]).map(async (node) => ({
        node,
        ...(await (node === ownNumber(localMember) ? this.#measureHere() : this.#measurePeer(node))),
      })),
    )
    const total = (name: keyof Usage): number => nodes.reduce((sum, each) => sum + each[name], 0)
    return { diskBytes: total('diskBytes'), liveBytes: total('liveBytes'), nodes }
  }

  async #measureHere(): Promise<Usage> {
    const stores = this.#localMember?.node.files?.stores ?? [this.#store]
    const liveBytes = Math.round(stores.reduce((sum, store) => sum + store.liveBytes, 0))
    const diskBytes = await allocatedBytes(this.#directory)
    return { diskBytes, liveBytes: Math.min(liveBytes, diskBytes) }
  }

  async #measurePeer(node: number): Promise<Usage> {
    const localMember = this.#localMember!
    for (let ticket: number | undefined; ; await localMember.runtime.sleep(pollMs)) {
      const request: DiskUsagePeerRequest = { about: 'disk-usage', ticket }
      const bytes = localMember.livingOthers.includes(node)
        ? await localMember.node.ask(node, Buffer.from(JSON.stringify(request)), peerTimeoutMs)
        : undefined
      if (bytes === undefined || bytes.length === 0)
        throw new RequestError(
          'CASKADE_UNAVAILABLE',
          `node ${node} does not answer, so its disk usage is unknown: start it, or remove it from the cluster`,
        )
      const response: DiskUsagePeerResponse = JSON.parse(Buffer.from(bytes).toString())
      if (response.failure !== undefined) throw new RequestError('CASKADE_IO', `node ${node}: ${response.failure}`)
      if (response.usage !== undefined) return response.usage
      ticket = response.ticket
    }
  }

  #handleRequest({ ticket: given }: DiskUsagePeerRequest): DiskUsagePeerResponse {
    // A ticket above the last one was issued before a restart.
    if (given !== undefined && given <= this.#ticket)
      return given <= this.#latest.ticket ? this.#latest : { ticket: given }
    const ticket = ++this.#ticket
    const finish = (result: Omit<DiskUsagePeerResponse, 'ticket'>): void => {
      if (ticket > this.#latest.ticket) this.#latest = { ticket, ...result }
    }
    this.#measureHere().then(
      (usage) => finish({ usage }),
      ({ message }: Error) => finish({ failure: message }),
    )
    return { ticket }
  }
}
