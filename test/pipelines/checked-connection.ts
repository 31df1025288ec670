import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import type { KnownCommand } from './known-commands.js'
import type { NodeProcess } from './three-nodes.js'

/** `refused` is `TRYAGAIN`, and `disconnected` means that the connection has closed before the reply. */
export type Outcome = 'succeeded' | 'refused' | 'uncertain' | 'disconnected'

const shortened = (text: string) => JSON.stringify(text.length > 100 ? `${text.slice(0, 100)}…` : text)
const textOf = ({ args }: KnownCommand) => args.map((arg) => arg.slice(0, 30)).join(' ')

/** A Redis connection that checks every reply of its pipelines. */
export class CheckedConnection {
  /** Describes the reply that the connection waits for, if any. */
  awaited: (() => string) | undefined
  readonly #client: RespClient
  readonly #node: NodeProcess
  #hasFailedCommand = false

  private constructor(client: RespClient, node: NodeProcess) {
    this.#client = client
    this.#node = node
  }

  static async open(node: NodeProcess): Promise<CheckedConnection> {
    return new CheckedConnection(await RespClient.connect(node.server.respPort), node)
  }

  get isClosed(): boolean {
    return this.#client.closed
  }

  /** Sends the commands before it returns. Rejects at the first wrong reply. */
  async run(commands: readonly KnownCommand[]): Promise<Outcome[]> {
    this.#client.send(Buffer.concat(commands.map(({ args }) => encodeCommand(args))))
    const outcomes: Outcome[] = []
    for (const [i, command] of commands.entries()) {
      const position = () => `command ${i + 1} of ${commands.length}, ${textOf(command)}`
      const sinceMs = performance.now()
      this.awaited = () => `${position()}, for ${Math.round(performance.now() - sinceMs)} ms`
      const [reply] = await this.#client.replies(1)
      const outcome = this.#outcomeOf(command, reply)
      if (outcome === undefined) {
        const got = reply === undefined ? 'a disconnect' : shortened(reply)
        const onKey = commands.flatMap((each, at) =>
          each.args[1] === command.args[1] ? `\n  ${at + 1}: ${textOf(each)} ${outcomes[at] ?? ''}` : [],
        )
        throw new Error(`${position()}, got ${got}, but the model has: ${command.expected()}${onKey.join('')}`)
      }
      if (outcome === 'uncertain' || outcome === 'disconnected') command.uncertain?.()
      this.#hasFailedCommand ||= outcome === 'uncertain' || outcome === 'refused'
      outcomes.push(outcome)
    }
    this.awaited = undefined
    return outcomes
  }

  /** Returns `undefined` for a wrong reply. */
  #outcomeOf(command: KnownCommand, reply: string | undefined): Outcome | undefined {
    // A node that takes itself for isolated closes the connections whose commands have failed.
    if (reply === undefined) return this.#hasFailedCommand || this.#node.isKilled ? 'disconnected' : undefined
    if (reply.startsWith('-TRYAGAIN ')) return 'refused'
    if (reply.startsWith('-UNCERTAIN ')) return command.uncertain && 'uncertain'
    return command.accepts(reply) ? 'succeeded' : undefined
  }

  close(): void {
    this.#client.close()
  }
}
