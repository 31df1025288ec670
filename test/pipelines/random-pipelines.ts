import { partitionOfSlot } from '@caskade/cluster'
import { slotOfKey } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { KeyModel } from './key-model.js'
import { del, get, incr, type KnownCommand, mget, set, ttl } from './known-commands.js'

export const partitions = 8

/** The multi-master buckets by prefix. Their quorums overlap, so that a read must see the last acknowledged write. */
export const buckets = {
  'lww:': { rule: 'lww' },
  'siblings:': { rule: 'siblings' },
  // Each node lacks a third of these keys.
  'two:': { rule: 'lww', n: 2, r: 1, w: 2 },
  'all:': { rule: 'siblings', n: 3, r: 3, w: 2 },
}
export const strongPrefix = 'strong:'
const prefixes = [strongPrefix, ...Object.keys(buckets)]
const keysPerPrefix = 160

function partitionOf({ key }: KeyModel): number {
  return partitionOfSlot(slotOfKey(Buffer.from(key), 0, key.length), partitions)
}

/** Generates the pipelines of one client, on keys that no other client uses. */
export class RandomPipelines {
  readonly keys: KeyModel[]
  readonly #name: string
  readonly #random: SeededRandom
  readonly #increments: KnownCommand[]
  #valueCount = 0

  constructor(name: string, random: SeededRandom) {
    this.#name = name
    this.#random = random
    this.keys = prefixes.flatMap((prefix) =>
      Array.from({ length: keysPerPrefix }, (_, i) => {
        const padding = 'k'.repeat(random.below(random.chance(0.05) ? 900 : 8))
        return new KeyModel(`${prefix}${name}:${i}${padding}`, prefix === strongPrefix)
      }),
    )
    // With `siblings`, an uncertain INCR may leave a sibling, and every later one would be rejected.
    this.#increments = [strongPrefix, 'lww:'].map((prefix) => incr(`${prefix}${name}:count`))
  }

  keysOf(prefix: string, count = keysPerPrefix): KeyModel[] {
    return this.keys.filter(({ key }) => key.startsWith(prefix)).slice(0, count)
  }

  /** Each pipeline has its own mix, because a node serves only adjacent commands of one kind together. */
  next(): KnownCommand[] {
    const random = this.#random
    const keys = this.#someKeys()
    const writes = random.pick([0, 0.3, 0.3, 0.9, 1])
    const others = random.pick([0, 0, 0.05, 0.3])
    const length = random.pick([1, 2, 16, 16, 16, random.between(3, 70), random.between(70, 200), 200])
    return Array.from({ length }, () => {
      if (random.chance(others)) return this.#otherCommand(keys)
      return random.chance(writes) ? set(random.pick(keys), this.value()) : get(random.pick(keys))
    })
  }

  /** Leaves out the buckets with siblings, where a PUT without a context would add one. */
  nextForHttp(): KnownCommand[] {
    const random = this.#random
    const keys = [strongPrefix, 'lww:', 'two:'].flatMap((prefix) =>
      this.keysOf(prefix, random.pick([2, keysPerPrefix])),
    )
    return Array.from({ length: random.between(1, 40) }, () =>
      random.chance(0.3) ? set(random.pick(keys), this.value()) : get(random.pick(keys)),
    )
  }

  /** Returns a new value. Each part of it names the write, and the longest ones exceed a block between replicas. */
  value(): string {
    const random = this.#random
    const name = `${this.#name}.${++this.#valueCount} `
    const bytesMax = random.chance(0.01) ? 80_000 : random.pick([1, 100, 100, 100, 300, 2000])
    return name.padEnd(random.below(bytesMax), name)
  }

  #someKeys(): KeyModel[] {
    const random = this.#random
    let keys = random.chance(0.3) ? this.keys : this.keysOf(random.pick([strongPrefix, 'lww:', ...prefixes]))
    // The client's node then leads all of the keys, or none.
    if (random.chance(0.4)) {
      const partition = partitionOf(random.pick(keys))
      keys = keys.filter((model) => partitionOf(model) === partition)
    }
    return random.chance(0.3) ? Array.from({ length: random.between(1, 8) }, () => random.pick(keys)) : keys
  }

  #otherCommand(keys: readonly KeyModel[]): KnownCommand {
    const random = this.#random
    const model = random.pick(keys)
    return random.pick([
      () => del(model),
      () => del(model),
      () => set(model, this.value(), 'EX'),
      () => set(model, this.value(), 'EX'),
      () => set(model, this.value(), 'GET'),
      () => ttl(model),
      () => mget([model, random.pick(keys), random.pick(keys)]),
      () => random.pick(this.#increments),
    ])()
  }
}
