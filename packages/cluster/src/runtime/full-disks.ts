import type { Store } from '@caskade/engine'
import { blocksWrites } from '../strong/listing/history-space-policy.js'
import type { NodeRequests } from './node-requests.js'

const diskFullRequest = Buffer.from('{"about":"disk-full"}')
const [yes, no] = [Buffer.from('true'), Buffer.from('false')]
const requestTimeoutMs = 1000

/**
 * Lets a node with a full disk ask the other members whether their disks are full too. A leader would learn that from
 * its followers' heartbeat acks. But a node with a full disk gives up leadership wherever another replica can take
 * over, so it cannot rely on those acks.
 */
export class FullDisks {
  readonly #node: NodeRequests
  readonly #records: Pick<Store, 'stats'>

  constructor(node: NodeRequests, records: Pick<Store, 'stats'>) {
    this.#node = node
    this.#records = records
  }

  get isFullHere(): boolean {
    return this.#records.stats().writesRefused !== undefined
  }

  /** Whether all partitions can still accept writes although the local disk is full. */
  async canOthersWrite(): Promise<boolean> {
    const { topology, strong, member: self } = this.#node
    if (topology === undefined || strong === undefined) return true
    const members = strong.overview().members.filter(({ number }) => number !== self)
    const others = members.map(async ({ number, deadForMs }) => {
      const response =
        deadForMs === undefined ? await this.#node.ask(number, diskFullRequest, requestTimeoutMs) : undefined
      return { number, deadForMs, isDiskFull: response !== undefined && yes.equals(response) }
    })
    return !blocksWrites(self, topology.rows, await Promise.all(others))
  }

  /** Answers a peer's request whether this disk is full. Returns `undefined` for any other request. */
  handleRequest(request: Uint8Array): Uint8Array | undefined {
    if (!diskFullRequest.equals(request)) return undefined
    return this.isFullHere ? yes : no
  }
}
