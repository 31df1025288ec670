import { encodeCommands, RespClient } from '@caskade/client/internal'
import { authCommand } from '../client/node-address.js'
import { type LoadContext, responseTimeoutMs, type TargetNode } from './load.js'

export interface Connection {
  readonly node: TargetNode
  readonly client: RespClient
}

/** `refused`: the command has not run, and never will. `uncertain`: it may or may not run. */
export type Failure = 'refused' | 'uncertain'

export function failureOf(reply: string): Failure | undefined {
  if (reply.startsWith('-UNCERTAIN ')) return 'uncertain'
  return /^-(TRYAGAIN|MISCONF|READONLY) /.test(reply) ? 'refused' : undefined
}

const idlePerNodeMax = 8
const connectMsMax = 2000

/** A pool of connections to the Redis ports of all nodes. Each connection is used by one caller at a time. */
export class RespConnections {
  readonly #context: Pick<LoadContext, 'target' | 'random' | 'late'>
  readonly #idle = new Map<number, Connection[]>()

  constructor(context: Pick<LoadContext, 'target' | 'random' | 'late'>) {
    this.#context = context
  }

  /** Returns a connection to a random one of these nodes, or `undefined` if none is reachable. */
  async acquire(nodes = this.#context.target.nodes()): Promise<Connection | undefined> {
    const left = [...nodes]
    while (left.length > 0) {
      const node = left.splice(this.#context.random.below(left.length), 1)[0]!
      const connection = this.#idleOf(node).pop() ?? (await this.#open(node))
      if (connection !== undefined) return connection
    }
    return undefined
  }

  release(connection: Connection): void {
    const idle = this.#idleOf(connection.node)
    if (idle.length < idlePerNodeMax) idle.push(connection)
    else connection.client.close()
  }

  /** Sends one pipeline. Returns fewer replies than commands if the connection closes or times out. */
  async send({ node, client }: Connection, commands: readonly (readonly string[])[]): Promise<string[]> {
    const { late, target } = this.#context
    const sentAtMs = performance.now()
    const timer = setTimeout(() => {
      const names = new Set(commands.map(([name]) => name))
      late.push({ node: node.number, sentAtMs, request: `${commands.length} of ${[...names].join(', ')}` })
      client.close()
    }, responseTimeoutMs(target))
    client.send(encodeCommands(commands))
    return client.replies(commands.length).finally(() => clearTimeout(timer))
  }

  close(): void {
    for (const { client } of [...this.#idle.values()].flat()) client.close()
  }

  #idleOf({ number }: TargetNode): Connection[] {
    const open = this.#idle.get(number)?.filter(({ client }) => client.socket.writable) ?? []
    this.#idle.set(number, open)
    return open
  }

  async #open(node: TargetNode): Promise<Connection | undefined> {
    const { user, credentials } = this.#context.target
    const { password, tls } = credentials?.() ?? this.#context.target
    const client = await RespClient.connect(node.resp.port, node.resp.host, connectMsMax, tls).catch(() => undefined)
    if (client === undefined) return undefined
    const connection = { node, client }
    const auth = authCommand({ user, password })
    if (auth === undefined || (await this.send(connection, [auth])).length > 0) return connection
    return undefined
  }
}
