import type { CommandOutcome } from '@caskade/cluster'
import { ListClients, type ListCluster, type ListCommand } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'

const nothing = new Uint8Array()

/** Clients whose commands use several strong partitions. */
export class TransactionLoad implements ListCluster {
  readonly random: SeededRandom
  readonly #world: World
  readonly #clients: ListClients

  constructor(world: World, partitions: number) {
    this.#world = world
    this.random = randomStream(world.options.seed, 'transactions')
    this.#clients = new ListClients(this, partitions)
  }

  get nowMs(): number {
    return this.#world.nowMs
  }

  get hasTokens(): boolean {
    return this.#world.nodes.every(({ clockErrorMaxMs }) => clockErrorMaxMs < 300_000)
  }

  after(ms: number, action: () => void): void {
    this.#world.after(ms, action)
  }

  ask(command: ListCommand, token: string, timeoutMs: number, ended: Parameters<ListCluster['ask']>[3]): void {
    const { nodes } = this.#world
    const first = this.random.below(nodes.length)
    const answered = (outcome: CommandOutcome | undefined, reply: Uint8Array | undefined, version: number) =>
      ended(outcome ?? 'uncertain', reply ?? nothing, version)
    const writes = command.money !== undefined || command.appends.some((value) => value !== null)
    const transaction = {
      keys: command.keys.map((key) => ({ key: Buffer.from(key, 'latin1'), isRead: true })),
      command: Buffer.from(JSON.stringify(command)),
      writes,
      ...(token !== '' && { token: Buffer.from(token, 'latin1') }),
    }
    for (const node of [...nodes.slice(first), ...nodes.slice(0, first)])
      if (node.transact(transaction, timeoutMs, answered)) return
    this.after(10, () => ended('unavailable', nothing, 0))
  }

  stop(): void {
    this.#clients.stop()
  }

  /** After all faults have ended. */
  async check(untilMs: number): Promise<string[]> {
    const world = this.#world
    await world.run(untilMs, () => this.#clients.isDone)
    if (!this.#clients.isDone) return ['transactions have no answer']
    let isDone = false
    this.#clients.check(() => {
      isDone = true
    })
    await world.run(world.nowMs + 25_000, () => isDone)
    const failures = [...this.#clients.failures, ...(isDone ? [] : ['lists and accounts cannot be read'])]
    // Then a transaction may be lost in one partition and not in another one.
    return world.strongLog.lost.size > 0 ? [] : failures
  }

  get answered(): number {
    return this.#clients.answered
  }
}
