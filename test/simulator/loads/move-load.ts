import { SeededRandom } from '@caskade/engine/testing'
import { failureOf } from '../../key-order/calls.js'
import { OrderClients } from '../../key-order/order-clients.js'
import { wallClockBeginsMs } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { SimulatedPorts } from './simulated-ports.js'

/** A simulated node orders a pipeline only on multi-master keys. */
class SerialPorts extends SimulatedPorts {
  override async redis(commands: readonly (readonly string[])[]): Promise<(string | undefined)[]> {
    const replies: (string | undefined)[] = []
    for (const words of commands) replies.push(...(await super.redis([words])))
    return replies
  }
}

/** The values that a key with one writer may have, where `null` is none. */
interface Register {
  readonly key: string
  acknowledged: string | null
  /** Writes whose outcome is unknown may take effect at any later time. */
  readonly unknown: Set<string | null>
}

const [registerCount, writers] = [60, 4]

/**
 * The clients of a prefix whose keys move. Those of `test/key-order` send every kind of request to a few keys. Others
 * write, delete and read keys all over the prefix, so that each window has some.
 */
export class MoveLoad {
  readonly counts = { answered: 0, failed: 0, longestMs: 0 }
  readonly #world: World
  readonly #random: SeededRandom
  readonly #ports: SerialPorts
  readonly #clients: OrderClients
  readonly #registers: Register[]
  readonly #violations: string[] = []
  #writing: Promise<unknown> | undefined
  #isStopped = false

  /** `prefix` must open a hash tag, because the simulator's strong store needs keys that begin with one. */
  constructor(world: World, prefix: string, seed: number, moves = 1) {
    const random = new SeededRandom(seed)
    this.#world = world
    this.#random = random
    this.#ports = new SerialPorts(world, random)
    this.#clients = new OrderClients({
      ports: this.#ports,
      random,
      now: () => wallClockBeginsMs + world.nowMs,
      sleep: (ms) => this.#sleep(ms),
      prefix: () => `${prefix}${random.below(registerCount)}}`,
      skewMs: 1000,
      pauseMs: 100,
      moves,
    })
    this.#registers = Array.from({ length: registerCount }, (_, i) => ({
      key: `${prefix}${i}}`,
      acknowledged: null,
      unknown: new Set(),
    }))
  }

  /** Writes all keys once, and then starts the clients. */
  async start(): Promise<void> {
    await this.#finish(() => Promise.all(this.#registers.map((register) => this.#write(register, 'first'))))
    this.#world.after(0, () => {
      this.#clients.start()
      this.#writing = Promise.all(Array.from({ length: writers }, (_, writer) => this.#run(writer)))
    })
  }

  /** Stops the clients, reads all keys, and returns the violations. Call it after the cluster has recovered. */
  async check(): Promise<string[]> {
    this.#isStopped = true
    const disorders = await this.#finish(async () => {
      await Promise.all([this.#clients.stop(), this.#writing])
      const { failed } = this.counts
      await Promise.all(this.#registers.map((register) => this.#read(register)))
      if (this.counts.failed > failed) this.#violations.push('after the move, a read fails')
      return this.#clients.check()
    })
    return [...this.#violations, ...disorders]
  }

  async #run(writer: number): Promise<void> {
    const random = this.#random
    const own = this.#registers.filter((_, i) => i % writers === writer)
    for (let count = 0; !this.#isStopped; await this.#sleep(40 * random.next())) {
      const register = random.pick(own)
      await this.#read(register)
      await this.#write(register, random.chance(0.3) ? null : `${count++}`)
    }
  }

  async #read({ key, acknowledged, unknown }: Register): Promise<void> {
    const found = await this.#outcomeOf(this.#ports.read([key], false))
    if (typeof found === 'string') return
    const value = found[0]?.value ?? null
    if (value !== acknowledged && !unknown.has(value))
      this.#violations.push(`at ${this.#world.nowMs}, ${key} has ${value} instead of ${acknowledged}`)
  }

  async #write(register: Register, value: string | null): Promise<void> {
    const outcome = await this.#outcomeOf(this.#ports.write([{ key: register.key, value, ttlMs: 0 }], false))
    if (outcome === 'unknown') register.unknown.add(value)
    else if (outcome !== 'refused') register.acknowledged = value
  }

  async #outcomeOf<T>(request: Promise<T>): Promise<T | 'refused' | 'unknown'> {
    const { counts } = this
    const beganMs = this.#world.nowMs
    try {
      const result = await request
      counts.answered++
      counts.longestMs = Math.max(counts.longestMs, this.#world.nowMs - beganMs)
      return result
    } catch (error) {
      const { code } = error as { code: string }
      counts.failed++
      if (failureOf(code) === undefined) this.#violations.push(`unexpected error: ${code}`)
      return failureOf(code) ?? 'unknown'
    }
  }

  async #finish<T>(work: () => Promise<T>): Promise<T> {
    const world = this.#world
    const results: T[] = []
    world.after(0, async () => results.push(await work()))
    await world.run(world.nowMs + 60_000, () => results.length > 0)
    if (results.length === 0) throw new Error('some requests were never answered')
    return results[0]!
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.after(ms, resolve))
  }
}
