import { deepStrictEqual } from 'node:assert'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '@caskade/client'
import type { SeededRandom } from '@caskade/engine/testing'
import type { TargetNode } from '@caskade/server/verify'
import { type Database, open } from 'caskade'

const keyCount = 3000
const keysAtOnce = 200
/** The entry of the records that never change, so that each query must find all of them. */
const steadyValue = -1
const steadyCount = 200
const patiently = { timeoutMs: 120_000 }
/** What faults may cause. */
const passingCodes = [
  'CASKADE_UNAVAILABLE',
  'CASKADE_UNCERTAIN',
  'CASKADE_OVERLOADED',
  'CASKADE_DISK_FULL',
  'CASKADE_IO',
]

export const urlOf = (nodes: readonly TargetNode[]) =>
  `caskade://${nodes.map(({ resp }) => `${resp.host}:${resp.port}`)}`

/**
 * JSON records in one kind of bucket, with two indexes. One lasts through all faults, and the other is dropped and built
 * again and again.
 */
export class IndexedRecords {
  readonly #nodes: () => readonly TargetNode[]
  readonly #random: SeededRandom
  readonly #kind: 'strong' | 'multi-master'
  readonly #definition: { prefix: string; paths: ['n'] }
  #loops: Promise<unknown> | undefined
  #isStopped = false
  writes = 0
  builds = 0
  queries = 0

  constructor(nodes: () => readonly TargetNode[], random: SeededRandom, kind: 'strong' | 'multi-master') {
    this.#kind = kind
    this.#definition = { prefix: `indexed-${kind}:`, paths: ['n'] }
    this.#nodes = nodes
    this.#random = random
  }

  get prefix(): string {
    return this.#definition.prefix
  }

  async start(): Promise<void> {
    await using db = await open(urlOf(this.#nodes()), patiently)
    const { prefix } = this.#definition
    // All at once would silence a slow node for so long that the client gives up on its multi-master writes.
    for (let at = 0; at < keyCount; at += keysAtOnce)
      await Promise.all(Array.from({ length: keysAtOnce }, (_, i) => db.put(prefix + (at + i), { n: [(at + i) % 50] })))
    await Promise.all(Array.from({ length: steadyCount }, (_, i) => db.put(`${prefix}s${i}`, { n: [steadyValue] })))
    await db.createIndex(`lasting-${this.#kind}`, this.#definition)
    this.#loops = Promise.all([
      this.#repeat(20, (db) => this.#write(db)),
      this.#repeat(500, (db) => this.#build(db)),
      this.#repeat(200, (db) => this.#query(db)),
    ])
    this.#loops.catch(() => {})
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#loops
  }

  async #repeat(pauseMs: number, step: (db: Database) => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      try {
        await using db = await open(urlOf(this.#nodes()), { timeoutMs: 3000 })
        for (; !this.#isStopped; await delay(pauseMs)) await step(db)
      } catch (error) {
        if (!passingCodes.includes((error as { code: string }).code)) throw error
        await delay(pauseMs)
      }
    }
  }

  async #write(db: Database): Promise<void> {
    const random = this.#random
    const first = random.below(keyCount)
    const operations = Array.from({ length: 1 + random.below(3) }, (_, i) => {
      const key = this.#definition.prefix + (first + i)
      const value = { n: [random.below(50), random.below(50)] }
      return random.below(5) === 0 ? { type: 'del' as const, key } : { type: 'put' as const, key, value }
    })
    if (this.#kind === 'strong') await db.batch(operations)
    else await Promise.all(operations.map((each) => db.batch([each])))
    this.writes++
  }

  /** A query must find a record that was just written, and those that never change. */
  async #query(db: Database): Promise<void> {
    const key = `${this.#definition.prefix}new${this.#random.next()}`
    await db.put(key, { n: [key] })
    const keysWith = async (value: string | number) =>
      (await db.query(`lasting-${this.#kind}`, { eq: [value] }).toArray()).map((each) => each.key)
    deepStrictEqual(await keysWith(key), [key], 'a query of the index lasting differs from an acknowledged write')
    deepStrictEqual(
      (await keysWith(steadyValue)).length,
      steadyCount,
      'a query of the index lasting differs from its steady records',
    )
    this.queries++
  }

  async #build(db: Database): Promise<void> {
    await db.dropIndex(`rebuilt-${this.#kind}`)
    await db.createIndex(`rebuilt-${this.#kind}`, this.#definition)
    this.builds++
  }

  /** Throws unless both indexes have exactly the entries of a full scan. */
  async check(): Promise<void> {
    await using db = await open<{ n: number[] }>(urlOf(this.#nodes()), patiently)
    await using client = await connect(urlOf(this.#nodes()))
    await db.createIndex(`rebuilt-${this.#kind}`, this.#definition)
    const records = await db.entries({ prefix: this.#definition.prefix }).toArray()
    const expected = records.flatMap(([key, { n }]) => Array.from(new Set(n), () => key)).sort()
    for (const name of [`lasting-${this.#kind}`, `rebuilt-${this.#kind}`]) {
      const found = (await db.query(name).toArray()).map(({ key }) => key).sort()
      deepStrictEqual(found, expected, `a query of the index ${name} differs from a scan`)
      let cursor: string | undefined
      do {
        const step = await client.indexes(patiently).check(name, cursor)
        const wrong = [...step.missing, ...step.extra].map(String)
        deepStrictEqual(wrong, [], `the index ${name} has missing or wrong entries of ${wrong}`)
        cursor = step.cursor
      } while (cursor !== undefined)
    }
  }
}
