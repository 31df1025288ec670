import { addressText } from '@caskade/cluster/internal'
import { urlAt } from '../client/node-address.js'
import { type HttpRequest, type HttpResponse, NodeClient } from '../client/node-client.js'
import { ConnectionError } from '../exit-code.js'
import { type LoadContext, responseTimeoutMs, type TargetNode } from './load.js'

/** Error statuses that a node may return for a valid request. */
const accept = [404, 409, 500, 503, 507]

/** Connections to the HTTP ports of all nodes. */
export class HttpConnections {
  readonly #context: Pick<LoadContext, 'target' | 'late'>
  readonly #clients = new Map<string, NodeClient>()

  constructor(context: Pick<LoadContext, 'target' | 'late'>) {
    this.#context = context
  }

  /**
   * Sends a request. Returns `uncertain` if no response arrives, and throws for a status that a valid request must
   * never get.
   */
  async request(node: TargetNode, request: HttpRequest): Promise<HttpResponse | 'uncertain'> {
    const { target, late } = this.#context
    const sentAtMs = performance.now()
    try {
      return await this.of(node).ask({ ...request, accept: [...accept, ...(request.accept ?? [])] })
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      if (performance.now() - sentAtMs > responseTimeoutMs(target) - 10)
        late.push({ node: node.number, sentAtMs, request: `${request.method ?? 'GET'} ${request.path}` })
      return 'uncertain'
    }
  }

  of({ http }: TargetNode): NodeClient {
    const { target } = this.#context
    const address = addressText(http)
    const client =
      this.#clients.get(address) ??
      new NodeClient({
        url: urlAt(address, target.tls),
        tls: target.tls,
        timeoutMs: responseTimeoutMs(target),
        user: target.user,
        password: target.password,
        credentials: target.credentials,
        connections: 256,
      })
    this.#clients.set(address, client)
    return client
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }
}
