import { setTimeout as delay } from 'node:timers/promises'
import type { SeededRandom } from '@caskade/engine/testing'
import { CheckedConnection, type Outcome } from './checked-connection.js'
import { CheckedRequests } from './checked-requests.js'
import { echo, type KnownCommand } from './known-commands.js'
import { RandomPipelines } from './random-pipelines.js'
import type { ThreeNodes } from './three-nodes.js'

/** The only client of its keys. It has one pipeline in flight at a time, at any node, so every reply is known. */
export class PipelineClient {
  readonly pipelines: RandomPipelines
  readonly counts: Record<Outcome, number> = { succeeded: 0, refused: 0, uncertain: 0, disconnected: 0 }
  /** Number of pipelines in which every command has succeeded. */
  flawlessCount = 0
  /** Why `load` has ended early. */
  failure: Error | undefined
  readonly #name: string
  readonly #nodes: ThreeNodes
  /** The connections by node. */
  readonly #connections = new Map<number, CheckedConnection>()
  #requests: CheckedRequests | undefined
  #isLoading = false
  #loaded: Promise<void> | undefined

  constructor(name: string, nodes: ThreeNodes, random: SeededRandom) {
    this.#name = name
    this.#nodes = nodes
    this.pipelines = new RandomPipelines(name, random)
  }

  /** Describes the reply that the client waits for, if any. */
  get awaited(): string | undefined {
    for (const [node, { awaited }] of this.#connections) if (awaited) return `${this.#at(node)}: ${awaited()}`
    return this.#requests?.awaited?.()
  }

  #at(node: number): string {
    return `client ${this.#name} at node ${node}`
  }

  async connect(node: number): Promise<CheckedConnection> {
    if (this.#connections.get(node)?.isClosed !== false)
      this.#connections.set(node, await CheckedConnection.open(this.#nodes.at(node)))
    return this.#connections.get(node)!
  }

  async run(node: number, commands: readonly KnownCommand[]): Promise<Outcome[]> {
    return this.#count(node, (await this.connect(node)).run(commands))
  }

  /** Like `run`, for GETs and SETs as concurrent HTTP requests. */
  runOverHttp(node: number, commands: readonly KnownCommand[]): Promise<Outcome[]> {
    if (this.#requests?.node !== this.#nodes.at(node)) {
      this.#requests?.close()
      this.#requests = new CheckedRequests(this.#nodes.at(node))
    }
    return this.#count(node, this.#requests.run(commands))
  }

  async #count(node: number, running: Promise<Outcome[]>): Promise<Outcome[]> {
    const outcomes = await running.catch((error: Error) => {
      throw new Error(`${this.#at(node)}: ${error.message}`)
    })
    for (const outcome of outcomes) this.counts[outcome]++
    if (outcomes.every((outcome) => outcome === 'succeeded')) this.flawlessCount++
    return outcomes
  }

  /** Makes a command for each item, and a new one for as long as it fails. Then checks that no reply is left over. */
  async runUntilSucceeded<Item>(
    node: number,
    items: readonly Item[],
    commandOf: (item: Item) => KnownCommand,
  ): Promise<void> {
    for (let left = items; left.length > 0;) {
      const outcomes = await this.run(node, left.map(commandOf))
      left = left.filter((_, i) => outcomes[i] !== 'succeeded')
    }
    await this.run(node, [echo('the end')])
  }

  /** Sends random pipelines to a node until `stop`, every third one over HTTP. */
  load(node: number): void {
    this.#isLoading = true
    this.#loaded = this.#load(node).catch((error: Error) => {
      this.failure = error
    })
  }

  async #load(node: number): Promise<void> {
    for (let round = 1; this.#isLoading; round++) {
      const target = this.#nodes.at(node)
      const connection = await this.connect(node).catch((error: unknown) => {
        if (!target.isKilled) throw error
      })
      if (connection === undefined) await delay(20)
      else if (round % 3 === 0) await this.runOverHttp(node, this.pipelines.nextForHttp())
      else await this.run(node, this.pipelines.next())
    }
  }

  /** Resolves when the last pipeline of `load` has its replies. */
  async stop(): Promise<void> {
    this.#isLoading = false
    await this.#loaded
  }

  close(): void {
    this.#isLoading = false
    for (const connection of [...this.#connections.values(), this.#requests]) connection?.close()
  }
}
