import type { SeededRandom } from '@caskade/engine/testing'
import { conditionsBeginMs } from '../plans/condition-plans.js'
import type { Plan } from '../plans/plan.js'
import { ModelDisk } from '../world/disk.js'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'
import { wrongBucketEntry } from './bucket-entries.js'
import { requester } from './condition-load.js'
import { textOf } from './index-commands.js'
import { ServerCalls } from './server-calls.js'

/** The life of a key, which is written, perhaps overwritten, and perhaps deleted. What has not happened is at Infinity. */
interface KeyLife {
  acknowledgedAtMs: number
  deletionBeganAtMs: number
  deletedAtMs: number
}

const never = Number.POSITIVE_INFINITY
/** Two rooms are hash tags. */
const rooms = ['a', 'b', '{c}', '{d}']
/** A listing is abandoned after so many pages have failed. */
const failuresMax = 5

/**
 * Clients write and delete keys, and list ranges in key order, each page through another node. Nodes lose their key
 * indexes now and then. Each listing is compared with the acknowledged writes, and each node's entries with its records.
 */
export class KeyOrderLoad {
  readonly counts = { written: 0, listings: 0, compared: 0, rebuilds: 0 }
  readonly #world: World
  readonly #random: SeededRandom
  readonly #calls: ServerCalls
  readonly #prefixes: readonly string[]
  readonly #lives = new Map<string, KeyLife>()

  constructor(world: World, { seed, conditions }: Plan) {
    this.#world = world
    this.#random = randomStream(seed, 'key order')
    const calls = new ServerCalls(world, this.#random)
    this.#calls = calls
    this.#prefixes = conditions!.buckets.map(({ name }) => `${name}:`)
    // Clients do not wait for their answers, so that they go on during faults.
    world.at(conditionsBeginMs / 2, () => void calls.repeat(80, () => void this.#live()))
    world.at(conditionsBeginMs, () => {
      void calls.repeat(300, () => void this.#list(this.#pickPrefix()))
      void calls.repeat(200, () => this.#checkEntries(false))
      void calls.repeat(2500, () => this.#rebuild())
    })
  }

  stop(): void {
    this.#calls.isStopped = true
  }

  /** Call it after the cluster has recovered. */
  async check(): Promise<string[]> {
    const world = this.#world
    const { violations } = this.#calls
    const isBuilt = (): boolean => world.nodes.every(({ process }) => process?.node?.indexes.build.hasWork !== true)
    let isDone = false
    world.after(0, async () => {
      for (const prefix of this.#prefixes)
        if (!(await this.#list(prefix, 1000))) violations.push(`after the faults, a listing of ${prefix} fails`)
      isDone = true
    })
    await world.run(world.nowMs + 300_000, () => isDone && isBuilt())
    if (isBuilt()) this.#checkEntries(true)
    else violations.push('after the faults, a key index is not built')
    return violations.slice(0, 5)
  }

  #pickPrefix(): string {
    const random = this.#random
    return random.pick(this.#prefixes) + random.pick(['', ...rooms])
  }

  async #live(): Promise<void> {
    const [world, random] = [this.#world, this.#random]
    const key = `${random.pick(this.#prefixes)}${random.pick(rooms)}${random.below(100)}-${this.#lives.size}`
    const life: KeyLife = { acknowledgedAtMs: never, deletionBeganAtMs: never, deletedAtMs: never }
    this.#lives.set(key, life)
    const write = (type: 'put' | 'delete') => {
      const ttlMs = type === 'put' ? random.pick([0, 0, 1e9]) : 0
      const operation = { type, key: Buffer.from(key), value: Buffer.of(), tag: 0, expiresAt: 0, ttlMs }
      return this.#calls.request(this.#calls.pickNode(), `${type} ${key}`, (router) =>
        router.write({ ...operation, conditions: [] }, {}, requester).then(() => true),
      )
    }
    if (!(await write('put'))) return
    life.acknowledgedAtMs = world.nowMs
    this.counts.written++
    // Now the fewest replicas have the key.
    if (random.chance(0.3)) await this.#list(key, 1000)
    if (this.#calls.isStopped || random.chance(0.4) || !(await write('put')) || random.chance(0.4)) return
    life.deletionBeganAtMs = world.nowMs
    if (await write('delete')) life.deletedAtMs = world.nowMs
  }

  /** Lists the keys with a prefix, checks them, and returns whether the listing has reached its end. */
  async #list(prefix: string, limit = this.#random.pick([3, 10, 1000])): Promise<boolean> {
    const [world, calls] = [this.#world, this.#calls]
    const reverse = this.#random.chance(0.5)
    const range = { database: 0, prefix: Buffer.from(prefix), limit, reverse, keysOnly: this.#random.chance(0.5) }
    const beganAtMs = world.nowMs
    const keys: string[] = []
    let after: Uint8Array | undefined = Buffer.of()
    for (let failures = 0; after !== undefined;) {
      const from: Uint8Array = after
      const what = `list ${prefix} after ${textOf(from)}`
      const page = await calls.request(calls.pickNode(), what, (router) => router.list({ ...range, after: from }))
      if (page === undefined && ++failures === failuresMax) return false
      if (page === undefined) continue
      keys.push(...page.entries.map(({ key }) => textOf(key)))
      after = page.last
    }
    this.counts.listings++
    const report = (text: string) => calls.violations.push(`a listing of ${prefix} at ${beganAtMs} ${text}`)
    const ascending = reverse ? keys.toReversed() : keys
    const misplaced = ascending.find((key, i) => !key.startsWith(prefix) || (i > 0 && key <= ascending[i - 1]!))
    if (misplaced !== undefined) report(`has ${misplaced} twice, or out of order`)
    if (world.mayHaveMissedWrites(beganAtMs, world.nowMs)) return true
    const listed = new Set(keys)
    for (const [key, { acknowledgedAtMs, deletionBeganAtMs }] of this.#lives) {
      if (!key.startsWith(prefix) || acknowledgedAtMs > beganAtMs || deletionBeganAtMs <= world.nowMs) continue
      this.counts.compared++
      if (!listed.has(key)) report(`misses ${key}, which was acknowledged at ${acknowledgedAtMs}`)
    }
    for (const key of keys) {
      // A deletion may have missed a sibling, so a listing is wrong only if it differs from a read.
      if ((this.#lives.get(key)?.deletedAtMs ?? 0) >= beganAtMs) continue
      const isAbsent = await calls.request(calls.pickNode(), `get ${key}`, (router) =>
        router.read(Buffer.from(key), { consistency: 'all' }, requester).then((entry) => entry === undefined),
      )
      if (isAbsent) report(`has the deleted key ${key}`)
    }
    return true
  }

  /** Some nodes lose their entries, as after corruption. With most of them, listings must do without. */
  #rebuild(): void {
    const share = this.#random.pick([0.3, 1])
    for (const { process } of this.#world.nodes) {
      if (process?.node === undefined || !this.#random.chance(share)) continue
      process.node.local.indexes.rebuild()
      this.counts.rebuilds++
    }
  }

  #checkEntries(isFinal: boolean): void {
    for (const { index, process, disk } of this.#world.nodes) {
      const indexes = process?.node?.local.indexes
      if (!indexes?.isSettled || !(disk instanceof ModelDisk)) continue
      const wrong = wrongBucketEntry(disk.store, indexes.all, [], isFinal)
      if (wrong !== undefined) this.#calls.violations.push(`at ${this.#world.nowMs}, node ${index} ${wrong}`)
    }
  }
}
