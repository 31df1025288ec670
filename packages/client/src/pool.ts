import type { CaskadeError } from '@caskade/engine'
import { Connection, replyTimeoutMs } from './connection.js'
import type { ClientOptions } from './options.js'
import type { Reply } from './resp.js'

/** The connections to one address. They are opened when they are needed. */
export class Pool {
  readonly address: string
  /** By what has happened last to a connection. */
  state: 'untried' | 'up' | 'down' = 'untried'
  /** The user has named the address, or a node of the cluster has answered there. */
  isConfirmed = false
  readonly #options: ClientOptions
  readonly #onHello: (pool: Pool, hello: Reply) => void
  readonly #connections: Connection[] = []

  constructor(address: string, options: ClientOptions, onHello: (pool: Pool, hello: Reply) => void) {
    this.address = address
    this.#options = options
    this.#onHello = onHello
  }

  /** For short commands. They run in the order in which they are sent. */
  get main(): Connection {
    return this.#at(0)
  }

  /** For a command that would hold up those after it. */
  get secondary(): Connection {
    const { poolSize = 4 } = this.#options
    let best = this.#at(Math.min(1, poolSize - 1))
    for (let i = 2; i < poolSize && best.pendingCount > 0; i++)
      if ((this.#connections[i]?.pendingCount ?? 0) < best.pendingCount) best = this.#at(i)
    return best
  }

  #at(index: number): Connection {
    const connections = this.#connections
    if (connections[index] === undefined || connections[index].error !== undefined)
      connections[index] = this.open(replyTimeoutMs)
    return connections[index]
  }

  /** A connection beside the pool. The caller closes it. */
  open(replyTimeoutMs: number): Connection {
    return new Connection(this.address, {
      replyTimeoutMs,
      isUnconfirmed: !this.isConfirmed,
      client: this.#options,
      onHello: (hello) => this.#onHello(this, hello),
      onFailure: () => {
        this.state = 'down'
      },
    })
  }

  close(error: CaskadeError): void {
    for (const connection of this.#connections) connection?.close(error)
  }
}
