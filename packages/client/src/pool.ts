import type { CaskadeError } from '@caskade/engine'
import { Connection, replyTimeoutMs } from './connection.js'
import type { ClientOptions } from './options.js'
import type { Reply } from './resp.js'

/** The connections to one node address. Each is opened on first use, and replaced after it has failed. */
export class Pool {
  readonly address: string
  /** The node's reachability, according to the latest handshake or connection failure. */
  state: 'untried' | 'up' | 'down' = 'untried'
  /** Whether the address is known to be right: it is a seed, or a node of this cluster has responded there. */
  isConfirmed = false
  readonly #options: ClientOptions
  readonly #onHello: (pool: Pool, hello: Reply) => void
  readonly #connections: Connection[] = []

  constructor(address: string, options: ClientOptions, onHello: (pool: Pool, hello: Reply) => void) {
    this.address = address
    this.#options = options
    this.#onHello = onHello
  }

  /** The connection for short commands, which run in the order in which they are sent. */
  get main(): Connection {
    return this.#at(0)
  }

  /** The least busy of the other connections, for slow commands that would delay the commands behind them on `main`. */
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

  /** Opens a dedicated connection outside the pool. The caller must close it. */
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
