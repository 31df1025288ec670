import { addressText } from '@caskade/cluster'
import { ConnectionError } from '../exit-code.js'
import { urlAt } from '../node-address.js'
import { type Answer, type Ask, NodeClient } from '../node-client.js'
import { answerMsMax, type LoadContext, type TargetNode } from './load.js'

/** The statuses with which a node may answer a correct request. */
const accept = [404, 409, 500, 503, 507]

/** Connections to the HTTP ports of all nodes. */
export class HttpConnections {
  readonly #context: LoadContext
  readonly #clients = new Map<string, NodeClient>()

  constructor(context: LoadContext) {
    this.#context = context
  }

  /** `uncertain`: no answer came. Throws for a status that a correct request cannot have. */
  async ask(node: TargetNode, ask: Ask): Promise<Answer | 'uncertain'> {
    const { target, late } = this.#context
    const sentAtMs = performance.now()
    try {
      return await this.of(node).ask({ ...ask, accept: [...accept, ...(ask.accept ?? [])] })
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      if (performance.now() - sentAtMs > answerMsMax(target) - 10)
        late.push({ node: node.number, sentAtMs, request: `${ask.method ?? 'GET'} ${ask.path}` })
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
        timeoutMs: answerMsMax(target),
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
