import { Agent, type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import type { Outcome } from './checked-connection.js'
import type { KnownCommand } from './known-commands.js'
import type { NodeProcess } from './three-nodes.js'

const methods: Record<string, string> = { GET: 'GET', SET: 'PUT' }
const connections = 8

interface Response {
  readonly key?: string
  readonly value?: string
  readonly success?: boolean
  readonly error?: { readonly code: string }
}

/** Returns the Redis reply that says the same as the response to a command's HTTP request. */
function replyOf({ args: [name, key] }: KnownCommand, response: Response): string {
  const code = response.error?.code
  if (name === 'SET') return response.success === true ? '+OK\r\n' : `-${code}`
  if (code === 'CASKADE_NOT_FOUND') return '$-1\r\n'
  return response.key === key ? `$${response.value!.length}\r\n${response.value}\r\n` : `-${code ?? response.key}`
}

/** Sends GETs and SETs as concurrent HTTP requests, and checks every response. Those of one key go one by one. */
export class CheckedRequests {
  readonly node: NodeProcess
  readonly #agent = new Agent({ keepAlive: true })
  readonly #running = new Set<KnownCommand>()

  constructor(node: NodeProcess) {
    this.node = node
  }

  /** Describes a response that the client waits for, if any. */
  get awaited(): (() => string) | undefined {
    const [command] = this.#running
    return command && (() => `the HTTP request for ${command.args[0]} ${command.args[1]!.slice(0, 30)}`)
  }

  /** Returns the outcomes in the order of their arrival. Rejects at the first wrong response. */
  async run(commands: readonly KnownCommand[]): Promise<Outcome[]> {
    const outcomes: Outcome[] = []
    const byKey = Map.groupBy(commands, ({ args }) => args[1]).values()
    const send = async (): Promise<void> => {
      for (const ofKey of byKey)
        for (const command of ofKey) {
          if (outcomes.includes('disconnected')) return
          this.#running.add(command)
          outcomes.push(await this.#outcomeOf(command))
          this.#running.delete(command)
        }
    }
    await Promise.all(Array.from({ length: connections }, send))
    return outcomes
  }

  async #outcomeOf(command: KnownCommand): Promise<Outcome> {
    const reply = await this.#send(command).then(
      (response) => replyOf(command, response),
      (error: unknown) => (this.node.isKilled ? undefined : `-${error}`),
    )
    if (reply === '-CASKADE_UNAVAILABLE') return 'refused'
    if (reply === undefined || (reply === '-CASKADE_UNCERTAIN' && command.uncertain !== undefined)) {
      command.uncertain?.()
      return reply === undefined ? 'disconnected' : 'uncertain'
    }
    if (command.accepts(reply)) return 'succeeded'
    const [name, key] = command.args
    throw new Error(`HTTP ${name} ${key} got ${reply.slice(0, 100)}, but the model has: ${command.expected()}`)
  }

  async #send({ args: [name, key, value] }: KnownCommand): Promise<Response> {
    const url = `http://127.0.0.1:${this.node.server.httpPort}/api/v1/kv/${key}`
    const headers = value === undefined ? {} : { 'content-type': 'application/json' }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(url, { method: methods[name!], headers, agent: this.#agent }, resolve)
        .on('error', reject)
        .end(value === undefined ? undefined : JSON.stringify({ value }))
    })
    return JSON.parse(await text(response))
  }

  close(): void {
    this.#agent.destroy()
  }
}
