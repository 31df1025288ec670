import { OrderClients } from '../../key-order/order-clients.js'
import type { Plan } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import { wallClockBeginsMs } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { SimulatedPorts } from './simulated-ports.js'

/** Runs the clients of `test/key-order` on simulated nodes. */
export class OrderLoad {
  readonly #world: World
  readonly #clients: OrderClients
  readonly #isCalm: boolean
  #collected = 0

  constructor(world: World, { conditions, order, faults }: Plan) {
    const random = randomStream(world.options.seed, 'order')
    this.#world = world
    this.#isCalm = faults.length === 0
    this.#clients = new OrderClients({
      ports: new SimulatedPorts(world, random),
      random,
      now: () => wallClockBeginsMs + world.nowMs,
      sleep: (ms) => new Promise((resolve) => world.after(ms, resolve)),
      prefix: () => `${random.pick(conditions!.buckets).name}:${random.pick(conditions!.tags)}`,
      skewMs: order!.skewMs,
      pauseMs: conditions!.pauseMs,
      plainShare: order!.plainShare,
      restMs: order!.restMs,
    })
    for (const [fromMs, toMs] of order!.periodsMs) {
      world.at(fromMs, () => this.#clients.start())
      world.at(toMs, () => void this.#clients.stop())
    }
  }

  get counts(): Record<string, number> {
    return { ...this.#clients.counts, collected: this.#collected }
  }

  /** Call it after the cluster has recovered. */
  async check(): Promise<string[]> {
    const world = this.#world
    const clients = this.#clients
    for (const { process } of world.nodes) this.#collected += process?.node?.repair.collection.collected ?? 0
    let violations: string[] | undefined
    world.after(0, async () => {
      await clients.stop()
      violations = await clients.check()
    })
    await world.run(world.nowMs + 60_000, () => violations !== undefined)
    const { refused, unknown } = clients.counts
    if (this.#isCalm && refused + unknown > 0)
      violations?.push(`without faults, ${refused} steps are refused, and ${unknown} are uncertain`)
    return violations ?? ['some requests were never answered']
  }
}
