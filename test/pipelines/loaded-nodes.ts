import { setTimeout as delay } from 'node:timers/promises'
import type { SeededRandom } from '@caskade/engine/testing'
import { expect } from 'vitest'
import type { Outcome } from './checked-connection.js'
import { get } from './known-commands.js'
import { PipelineClient } from './pipeline-client.js'
import { buckets, partitions } from './random-pipelines.js'
import { nodeIndexes, ThreeNodes } from './three-nodes.js'

const clientsPerNode = 3
/** Ends a wait for a reply that never comes. */
const waitMsMax = 90_000

/** Three nodes under random pipelines. Every wait fails as soon as a client or a node has found a problem. */
export class LoadedNodes implements AsyncDisposable {
  readonly nodes = new ThreeNodes([
    ...['--partitions', `${partitions}`],
    ...['--memtable-bytes', '1MiB'],
    ...['--request-timeout-ms', '600'],
  ])
  /** The clients that send all the time, by node. */
  readonly clients: PipelineClient[][]
  /** A client that sends only what the test tells it to. */
  readonly visitor: PipelineClient
  readonly #all: PipelineClient[]

  constructor(random: SeededRandom) {
    const clientOf = (name: string) => new PipelineClient(name, this.nodes, random.fork())
    this.clients = nodeIndexes.map((node) => Array.from({ length: clientsPerNode }, (_, i) => clientOf(`c${node}${i}`)))
    this.visitor = clientOf('visitor')
    this.#all = [...this.clients.flat(), this.visitor]
  }

  async start(): Promise<void> {
    const { nodes } = this
    await nodes.start(0)
    for (const [prefix, settings] of Object.entries(buckets)) {
      const response = await nodes.request(0, `buckets/${prefix}`, { kind: 'multi-master', ...settings })
      expect(await response.json()).toMatchObject({ state: 'active', ...settings })
    }
    await Promise.all([nodes.start(1), nodes.start(2)])
    await this.complete()
    for (const node of nodeIndexes) for (const client of this.clients[node]!) client.load(node)
  }

  count(outcome: Outcome): number {
    return this.#all.reduce((sum, { counts }) => sum + counts[outcome], 0)
  }

  #check(): void {
    const failures = this.#all.flatMap(({ failure }) => failure?.message ?? [])
    const problems = [...this.nodes.problems(), ...failures]
    if (problems.length > 0) throw new Error(problems.slice(0, 5).join('\n'))
  }

  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    for (const endMs = performance.now() + waitMsMax; ; await delay(25)) {
      this.#check()
      if (await condition()) return
      if (performance.now() < endMs) continue
      const awaited = this.#all.flatMap((client) => client.awaited ?? [])
      throw new Error(`waited in vain until ${what}. These have no reply:\n${awaited.join('\n')}`)
    }
  }

  async finish<Result>(what: string, work: Promise<Result>): Promise<Result> {
    let hasEnded = false
    void Promise.allSettled([work]).then(() => (hasEnded = true))
    await this.until(what, () => hasEnded)
    return work
  }

  /** Waits until every node leads partitions, and all partitions have their replicas. */
  async complete(): Promise<void> {
    for (const node of nodeIndexes)
      await this.until(`node ${node} finds the cluster complete`, async () => {
        const { nodes, withoutLeader, withFewerCopies } = await this.nodes.status(node)
        return withoutLeader + withFewerCopies === 0 && nodes.filter(({ leads }) => leads > 0).length === 3
      })
  }

  /** Waits until each client has had `count` more pipelines without a failed command. */
  async progress(count: number): Promise<void> {
    const clients = this.clients.flat()
    const goals = clients.map(({ flawlessCount }) => flawlessCount + count)
    await this.until('all clients are served', () => clients.every((client, i) => client.flawlessCount >= goals[i]!))
  }

  /** Ends the load, and reads every key at every node. */
  async checkAllKeys(): Promise<void> {
    const readAll = async (client: PipelineClient) => {
      await client.stop()
      this.#check()
      for (const node of nodeIndexes) await client.runUntilSucceeded(node, client.pipelines.keys, get)
    }
    await this.finish('all keys are read', Promise.all(this.#all.map(readAll)))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#all) client.close()
    await this.nodes[Symbol.asyncDispose]()
  }
}
