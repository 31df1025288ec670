import type { CatalogIndex, IndexQuery } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import type { Router } from '@caskade/server/simulated'
import { conditionsBeginMs } from '../plans/condition-plans.js'
import type { Plan } from '../plans/plan.js'
import { ModelDisk } from '../world/disk.js'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'
import { wrongBucketEntry } from './bucket-entries.js'
import { requester } from './condition-load.js'
import { textOf } from './index-commands.js'
import { valuesOf } from './index-model.js'
import { ServerCalls } from './server-calls.js'

interface Document {
  readonly key: string
  /** Writes in progress or with an unknown outcome. */
  open: number
  /** When the last write began or ended. */
  changedAtMs: number
  readonly expiries: number[]
  /** The context after its first write. Later writes with it leave siblings. */
  context: string | undefined
}

/** The first one is never dropped. */
const definitions = [['color'], ['color', 'tags'], ['tags']]
const words = ['a', 'b', 'c', 'd']

/**
 * Clients write documents to multi-master buckets and query them, while an administrator creates and drops indexes. Each
 * query is compared with a full listing, and each node's entries with its records.
 */
export class BucketIndexLoad {
  readonly counts = { written: 0, ownWrites: 0, queries: 0, compared: 0, building: 0 }
  readonly #world: World
  readonly #random: SeededRandom
  readonly #prefixes: readonly string[]
  readonly #documents = new Map<string, Document>()
  readonly #calls: ServerCalls

  constructor(world: World, { seed, conditions }: Plan) {
    this.#world = world
    this.#random = randomStream(seed, 'bucket indexes')
    this.#calls = new ServerCalls(world, this.#random)
    this.#prefixes = conditions!.buckets.map(({ name }) => `${name}:`)
    // Clients do not wait for their answers, so that they go on during faults.
    world.at(conditionsBeginMs / 2, () => void this.#calls.repeat(40, () => void this.#write(this.#pickDocument())))
    world.at(conditionsBeginMs, () => {
      void this.#calls.repeat(500, () => this.#administer())
      void this.#calls.repeat(60, () => void this.#findOwnWrite())
      void this.#calls.repeat(400, () => void this.#compare(this.#indexes))
      void this.#calls.repeat(100, () => this.#checkEntries(false))
    })
  }

  get #indexes(): readonly CatalogIndex[] {
    return this.#world.topology?.catalog?.value.indexes ?? []
  }

  stop(): void {
    this.#calls.isStopped = true
  }

  /** Call it after the cluster has recovered. */
  async check(): Promise<string[]> {
    const world = this.#world
    const isBuilt = (): boolean =>
      this.#indexes.every(({ building }) => building === undefined) &&
      world.nodes.every(({ process }) => process?.node?.indexes.build.hasWork !== true)
    await world.run(world.nowMs + 60_000, isBuilt)
    if (!isBuilt()) return [...this.#calls.violations, 'after the faults, an index is not built']
    let isDone = false
    world.after(0, async () => {
      for (const index of this.#indexes) {
        const { queries } = this.counts
        // The first query may find corrupt entries.
        for (let tries = 0; tries < 3 && this.counts.queries === queries; tries++) await this.#compare([index])
        if (this.counts.queries === queries)
          this.#calls.violations.push(`after the faults, a query of ${index.name} fails`)
      }
      isDone = true
    })
    await world.run(world.nowMs + 300_000, () => isDone && isBuilt())
    this.#checkEntries(true)
    return this.#calls.violations.slice(0, 5)
  }

  /** A write with an unknown outcome leaves its key unchecked, so new keys keep coming. */
  #pickDocument(): Document {
    const random = this.#random
    const number = Math.floor(this.#world.nowMs / 1000) + random.below(12)
    const key = `${random.pick(this.#prefixes)}${random.pick(['doc', 'doc', 'doc', 'other'])}${number}`
    if (!this.#documents.has(key))
      this.#documents.set(key, { key, open: 0, changedAtMs: 0, expiries: [], context: undefined })
    return this.#documents.get(key)!
  }

  async #write(document: Document): Promise<void> {
    const random = this.#random
    const node = this.#calls.pickNode()
    if (node === undefined) return
    const tags = Array.from({ length: random.below(3) }, () => random.pick(words))
    const value = JSON.stringify({ tags, ...(random.chance(0.9) && { color: random.pick(words) }) })
    const type = random.chance(0.15) ? 'delete' : 'put'
    const expiresAt =
      type === 'put' && random.chance(0.3) ? Math.floor(node.wallMs) + random.pick([300, 1500, 50_000]) : 0
    const key = Buffer.from(document.key)
    const operation = { type, key, value: Buffer.from(value), tag: 0, expiresAt, ttlMs: 0, conditions: [] } as const
    const context = random.chance(0.4) ? document.context : undefined
    const setContext = (text: string): void => {
      document.context ??= text
    }
    document.expiries.push(expiresAt)
    document.open++
    const result = await this.#calls.request(node, `${type} ${key} ${value} ${expiresAt}`, (router) =>
      router.write(operation, {}, { ...requester, context, setContext }).then(() => true),
    )
    document.changedAtMs = this.#world.nowMs
    if (result === undefined) return
    document.open--
    this.counts.written++
  }

  /** Queries for a new record as soon as its write is acknowledged, when the fewest replicas have it. */
  async #findOwnWrite(): Promise<void> {
    const world = this.#world
    const indexes = this.#indexes.filter(({ paths }) => `${paths}` === 'color')
    if (indexes.length === 0) return
    const { name, prefix } = this.#random.pick(indexes)
    const color = `own${this.counts.ownWrites++}`
    const key = Buffer.from(prefix + color)
    const ttlMs = this.#random.pick([0, 50_000])
    const write = (type: 'put' | 'delete') => {
      const operation = { type, key, value: Buffer.from(JSON.stringify({ color })), tag: 0, expiresAt: 0, ttlMs }
      return this.#calls.request(this.#calls.pickNode(), `${type} ${key}`, (router) =>
        router.write({ ...operation, conditions: [] }, {}, requester).then(() => true),
      )
    }
    if ((await write('put')) === undefined) return
    const beganAtMs = world.nowMs
    const isMissed = await this.#calls.request(this.#calls.pickNode(), `query ${name} ${color}`, async (router) => {
      const { entries, cursor } = await router.indexes.query(name, { eq: [color] })
      if (entries.length > 0 || cursor !== undefined) return false
      // A wrong clock may have expired the record.
      return ttlMs === 0 || (await router.read(key, { consistency: 'all' }, requester)) !== undefined
    })
    if (isMissed && !world.mayHaveMissedWrites(beganAtMs, world.nowMs))
      this.#calls.violations.push(`a query of ${name} at ${beganAtMs} misses the acknowledged write of ${key}`)
    await write('delete')
  }

  async #administer(): Promise<void> {
    const random = this.#random
    const lacking = this.#prefixes.find((each) => this.#indexes.every(({ prefix }) => !prefix.startsWith(each)))
    const bucket = lacking ?? random.pick(this.#prefixes)
    const paths = lacking === undefined ? random.pick(definitions.slice(1)) : definitions[0]!
    const name = [bucket.slice(0, -1), ...paths].join('-')
    const isThere = this.#indexes.some((index) => index.name === name)
    await this.#calls.request(this.#calls.pickNode(), `${isThere ? 'drop' : 'create'} ${name}`, ({ indexes }) =>
      isThere ? indexes.drop(name) : indexes.create(name, { prefix: `${bucket}doc`, paths }),
    )
    // The first query of a new index meets the most unfinished builds.
    const created = () => this.#indexes.filter((index) => index.name === name)
    for (let polls = 0; polls < 100 && created()[0]?.building !== undefined; polls++) await this.#calls.sleep(10)
    await this.#compare(created())
  }

  /** Runs a query in pages, and then lists the bucket. The query comes first, because the listing repairs replicas. */
  async #compare(indexes: readonly CatalogIndex[]): Promise<void> {
    const [world, random] = [this.#world, this.#random]
    if (indexes.length === 0) return
    const index = random.pick(indexes)
    const [gte, lte] = [random.pick(words), random.pick(words)].sort() as [string, string]
    const query: IndexQuery = { gte, lte, reverse: random.chance(0.3), limit: random.pick([2, 5, 1000, 1000]) }
    const beganAtMs = world.nowMs
    const matches = (value: string): string[] =>
      valuesOf(index, value).flatMap((values) => (values[0]! >= gte && values[0]! <= lte ? value : []))
    await this.#calls.request(
      this.#calls.pickNode(),
      `query ${index.name} ${JSON.stringify(query)}`,
      async (router) => {
        const { clock } = router.clusterParts!.multiMaster
        const fromMs = clock.now()
        const found = await pagesOf(router, index, query)
        const listed = new Map<string, string>()
        const range = { database: 0, prefix: Buffer.from(index.prefix), limit: 1000 }
        await router.visit(range, ({ key, value }) => listed.set(textOf(key), textOf(value)).size > 0)
        this.counts.queries++
        for (const document of [...this.#documents.values()].filter(({ key }) => key.startsWith(index.prefix))) {
          const { key, expiries } = document
          const isSteady = (): boolean =>
            document.open === 0 &&
            document.changedAtMs < beganAtMs &&
            !world.mayHaveMissedWrites(beganAtMs, world.nowMs) &&
            expiries.every((each) => each < fromMs || each > clock.now())
          if (!isSteady()) continue
          this.counts.compared++
          const got = `${found.get(key) ?? []}`
          if (got === `${matches(listed.get(key) ?? '')}`) continue
          // A listing expires records by the clocks of the replicas.
          const read = await router.read(Buffer.from(key), { consistency: 'all' }, requester)
          if (isSteady() && got !== `${matches(read ? textOf(read.value) : '')}`)
            this.#calls.violations.push(
              `a query of ${index.name} at ${beganAtMs} gives [${got}] for ${key}, and a listing ${listed.get(key)}`,
            )
        }
      },
    )
  }

  #checkEntries(isFinal: boolean): void {
    for (const { index, process, disk } of this.#world.nodes) {
      const node = process?.node
      if (node === undefined || !(disk instanceof ModelDisk) || !node.local.indexes.isSettled) continue
      if (node.indexes.build.hasWork) this.counts.building++
      const indexes = process!.topology!.catalog?.value.indexes ?? []
      const wrong = wrongBucketEntry(disk.store, node.local.indexes.all, indexes, isFinal)
      if (wrong !== undefined) this.#calls.violations.push(`at ${this.#world.nowMs}, node ${index} ${wrong}`)
    }
  }
}

/** Returns the values that a query finds for each key, one for each matching entry. */
async function pagesOf(router: Router, { name }: CatalogIndex, query: IndexQuery): Promise<Map<string, string[]>> {
  const found = new Map<string, string[]>()
  let cursor: string | undefined
  do {
    const page = await router.indexes.query(name, { ...query, cursor })
    for (const { key, value } of page.entries)
      found.set(textOf(key), [...(found.get(textOf(key)) ?? []), textOf(value)])
    cursor = page.cursor
  } while (cursor !== undefined)
  return found
}
