import type { SeededRandom } from '@caskade/engine/testing'
import type { SimulatedServer } from '@caskade/server/simulated'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'

/** How long a cached value may outlive a newer read, in the running time of its node: a poll and two timeouts. */
const staleMsMax = 2500
const stepMs = 100
/** The simulator's store needs a hash tag. */
const keys = Array.from({ length: 24 }, (_, i) => `{${i}}cached`)

interface Cached {
  readonly reply: string
}

interface CachingClient {
  readonly server: SimulatedServer
  readonly cache: Map<string, Cached>
}

/**
 * Clients that cache every reply to GET until its invalidation arrives, while other clients write, delete and let keys
 * expire. If a later read at any node returns another value, the cached one must soon be invalidated.
 */
export class TrackingLoad {
  readonly violations: string[] = []
  readonly counts = { cached: 0, confirmed: 0, outdated: 0, invalidations: 0, ownWrites: 0 }
  readonly #world: World
  readonly #random: SeededRandom
  readonly #clients = new Set<CachingClient>()
  #values = 0

  constructor(world: World) {
    this.#world = world
    this.#random = randomStream(world.options.seed, 'tracking')
    const connected = new WeakSet<SimulatedServer>()
    this.#repeat(100, (server) => {
      if (connected.has(server)) return
      connected.add(server)
      for (const id of [1, 2]) this.#connect(server, id)
    })
    this.#repeat(400, (server) => server.call(this.#write(this.#random.pick(keys)), () => {}))
    this.#repeat(40, (server) => this.#audit(server))
  }

  #repeat(pauseMsMax: number, step: (server: SimulatedServer) => void): void {
    this.#world.after(this.#random.next() * pauseMsMax, () => {
      const server = this.#random.pick(this.#world.nodes).process?.server
      if (server !== undefined) step(server)
      this.#repeat(pauseMsMax, step)
    })
  }

  #write(key: string): string[] {
    const random = this.#random
    const value = `v${this.#values++}`
    return random.pick([
      ['SET', key, value],
      ['SET', key, value, 'NX'],
      ['SET', key, value, 'PX', `${random.between(50, 3000)}`],
      ['PEXPIRE', key, `${random.between(50, 3000)}`],
      ['DEL', key],
      ['MSET', key, value, random.pick(keys), value],
    ])
  }

  /** The second client of a node sets NOLOOP, and caches what it has written to a cached key. */
  #connect(server: SimulatedServer, id: number): void {
    const random = this.#random
    const cache = new Map<string, Cached>()
    this.#clients.add({ server, cache })
    let words: string[] = []
    const next = () =>
      this.#world.after(random.next() * 200, () => {
        const key = random.pick(keys)
        if (!cache.has(key)) words = ['GET', key]
        else if (random.chance(0.05)) words = ['SET', key, `v${this.#values++}`, random.pick(['NX', 'XX'])]
        else return next()
        // A write that may have failed makes the cached value unknown.
        if (words[3] === 'XX') cache.set(key, unknown)
        if (!server.member.isClosed) send(words)
      })
    const send = server.trackingClient(id, id === 2, (text) => {
      if (text.startsWith('>')) return this.#invalidate(cache, text)
      const [name, key = '', value = '', condition] = words
      if (name === 'GET' && text.startsWith('$')) {
        this.counts.cached++
        cache.set(key, { reply: text })
      } else if (condition === 'XX' && text === '+OK\r\n' && cache.has(key)) {
        this.counts.ownWrites++
        cache.set(key, { reply: `$${value.length}\r\n${value}\r\n` })
      } else if (name === 'SET' && !(condition === 'NX' && text === '$-1\r\n')) cache.delete(key)
      next()
    })
    next()
  }

  #invalidate(cache: Map<string, Cached>, messages: string): void {
    for (const [, key] of messages.matchAll(/invalidate\r\n(?:_|\*1\r\n\$\d+\r\n(.*))\r\n/g)) {
      this.counts.invalidations++
      if (key === undefined) cache.clear()
      else cache.delete(key)
    }
  }

  #audit(server: SimulatedServer): void {
    const key = this.#random.pick(keys)
    const before = Array.from(this.#clients, (client) => [client, client.cache.get(key)] as const)
    server.call(['GET', key], (reply) => {
      if (!reply?.startsWith('$')) return
      for (const [client, cached] of before) {
        if (client.server.member.isClosed) this.#clients.delete(client)
        else if (cached?.reply === reply) this.counts.confirmed++
        else if (cached !== undefined && cached !== unknown) this.#expectInvalidation(client, key, cached)
      }
    })
  }

  #expectInvalidation({ server, cache }: CachingClient, key: string, cached: Cached): void {
    const atMs = Math.round(this.#world.nowMs)
    this.counts.outdated++
    server.use(async ({ runtime }) => {
      for (let ms = 0; ms < staleMsMax && cache.get(key) === cached; ms += stepMs) await runtime.sleep(stepMs)
      if (cache.get(key) === cached)
        this.violations.push(
          `member ${server.member.member} left ${key} = ${JSON.stringify(cached.reply)} at ${atMs} ms`,
        )
    })
  }
}

const unknown: Cached = { reply: '' }
