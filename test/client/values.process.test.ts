import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { caskadePath } from '@caskade/server/processes'
import { createTestCluster } from '@caskade/server/testing'
import { type Database, open } from 'caskade'
import { Redis } from 'ioredis'
import { describe, expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { exactValueOf, expectedKeys, numberOf, randomDocument, randomQuery } from './random-documents.js'
import { patient, urlOf } from './test-servers.js'

// Values pass through chains of clients and copies. They must stay equal, and each query must equal a filter over a scan.

const timeout = 600_000
const paths = ['a', 'b.c']

/** Reads a record and writes it back. */
type Rewrite = (key: string) => Promise<unknown>

interface Place {
  readonly db: Database
  readonly writers: ((key: string, json: string) => Promise<unknown>)[]
  /** These keep a record's type. */
  readonly rewrites: Record<string, Rewrite>
  /** These know only bytes. */
  readonly byteRewrites: Record<string, Rewrite>
  readonly copy?: (random: SeededRandom) => Promise<unknown>
}

function temporary(name: string): string {
  const directory = new TemporaryDirectory()
  onTestFinished(() => directory[Symbol.dispose]())
  return join(directory.path, name)
}

function packageOf(db: Database, hasTransactions: boolean): Place {
  onTestFinished(() => db.close())
  const copied = (value: unknown) => (typeof value === 'string' || Buffer.isBuffer(value) ? value : { ...value! })
  return {
    db,
    writers: [
      (key, json) => db.put(key, json),
      (key, json) => db.put(key, Buffer.from(json)),
      (key, json) =>
        db.put(
          key,
          JSON.parse(json, (_, value, { source }) => (typeof value === 'number' ? numberOf(source!) : value)),
        ),
    ],
    rewrites: {
      put: async (key) => db.put(key, copied(await db.get(key))),
      update: (key) => db.update(key, copied),
      expire: (key) => db.expire(key, 3_600_000),
      scan: async (key) => db.put(key, (await db.entries({ gte: key, lte: key }).toArray())[0]![1]),
      ...(hasTransactions && { transaction: (key) => db.transaction(async (tx) => tx.put(key, await tx.get(key))) }),
    },
    byteRewrites: { bytes: async (key) => db.put(key, await db.get(key, { encoding: 'bytes' })) },
  }
}

async function serverOf(defaultBucket: 'strong' | 'multi-master') {
  const cluster = await createTestCluster({
    nodes: 3,
    partitions: 4,
    defaultBucket,
    config: { requestTimeoutMs: 60_000 },
  })
  onTestFinished(() => cluster.close())
  const { db, writers, rewrites, byteRewrites } = packageOf(
    await open(urlOf(cluster), patient),
    defaultBucket === 'strong',
  )
  const redis = new Redis(cluster.port)
  onTestFinished(() => redis.disconnect())
  async function http(key: string, type: string, body?: string | Buffer): Promise<Buffer> {
    const request =
      body === undefined ? { headers: { accept: type } } : { method: 'PUT', headers: { 'content-type': type }, body }
    const response = await fetch(`${cluster.url}/api/v1/kv/${key}`, request)
    const bytes = Buffer.from(await response.arrayBuffer())
    assert(response.ok, `${bytes}`)
    return bytes
  }
  const caskade = (...args: string[]) =>
    promisify(execFile)(process.execPath, [caskadePath, ...args, '--url', cluster.url])
  const raw = 'application/octet-stream'
  return {
    db,
    redis,
    caskade,
    writers: [
      ...writers,
      (key, json) => redis.set(key, json),
      (key, json) => http(key, 'application/json', `{"value":${json}}`),
    ],
    rewrites: {
      ...rewrites,
      async http(key) {
        const { value, encoding } = JSON.parse(`${await http(key, 'application/json')}`, (_, each, { source }) =>
          typeof each === 'number' ? JSON.rawJSON(source!) : each,
        )
        await http(key, 'application/json', JSON.stringify({ value, encoding }))
      },
      script: (key) => redis.eval("return redis.call('set', KEYS[1], redis.call('get', KEYS[1]))", 1, key),
    },
    byteRewrites: {
      ...byteRewrites,
      redis: async (key) => redis.set(key, (await redis.getBuffer(key))!),
      raw: async (key) => http(key, raw, await http(key, raw)),
    },
    async copy(random) {
      const file = temporary(`copy.${random.pick(['ndjson', 'json', 'csv'])}`)
      await caskade('export', file)
      await db.clear()
      await caskade('import', file)
    },
  } satisfies Place & Record<string, unknown>
}

const isJson = (value: unknown): boolean => typeof value !== 'string' && !Buffer.isBuffer(value)

async function runChains(place: Place, seed: number): Promise<void> {
  const { db, writers, rewrites, byteRewrites } = place
  const random = new SeededRandom(seed)
  const written = new Map<string, string>()
  const keyOf = (i: number) => `r:${i}${i % 13 === 0 ? 'k'.repeat(4200) : ''}`
  const textOf = async (key: string) => `${await db.get(key, { encoding: 'bytes' })}`
  await db.dropIndex('i')
  await db.clear()
  for (let i = 0; i < 40; i++) {
    if (i === 20) await db.createIndex('i', { prefix: 'r:', paths })
    written.set(keyOf(i), randomDocument(random))
    await random.pick(writers)(keyOf(i), written.get(keyOf(i))!)
  }
  for (let step = 0; step < 100; step++) {
    const key = keyOf(random.below(40))
    const [name, rewrite] = random.pick(Object.entries({ ...rewrites, ...byteRewrites }))
    const [before, wasJson] = [await textOf(key), isJson(await db.get(key))]
    await rewrite(key)
    const what = `seed ${seed}, step ${step}: ${name}`
    if (!wasJson || name in byteRewrites) assert.equal(await textOf(key), before, what)
    if (name in rewrites) assert.equal(isJson(await db.get(key)), wasJson, what)
    if (step === 70) await place.copy?.(random)
  }
  const scanned = new Map(
    (await db.entries({ prefix: 'r:', encoding: 'bytes' }).toArray()).map(([key, bytes]) => [
      key,
      exactValueOf(`${bytes}`),
    ]),
  )
  assert.deepEqual(scanned, new Map([...written].map(([key, json]) => [key, exactValueOf(json)])), `seed ${seed}`)
  for (let i = 0; i < 25; i++) {
    const query = randomQuery(random)
    const expected = expectedKeys(scanned, query)
    const limit = Math.max(random.pick([1, 3, 1000]), Math.ceil(expected.flat().length / 12))
    const found: string[] = []
    let cursor: string | undefined
    do {
      const page = await db.query('i', { ...query, limit, cursor }).page()
      found.push(...page.entries.map(({ key }) => key))
      cursor = page.cursor
    } while (cursor !== undefined)
    // Records with equal values may come in any order.
    const ties = expected.map((keys) => found.splice(0, keys.length).sort())
    assert.deepEqual([ties, found], [expected, []], `seed ${seed}, query ${i}`)
  }
}

test('values stay equal and queries exact in an embedded store', { timeout }, async () => {
  const place = packageOf(await open(temporary('data')), true)
  for (let seed = 1; seed <= rounds(60, 5); seed++) await runChains(place, seed)
})

describe.each(['strong', 'multi-master'] as const)('in a %s bucket', (kind) => {
  test('values stay equal and queries exact', { timeout }, async () => {
    const place = await serverOf(kind)
    for (let seed = 1; seed <= rounds(10, 1); seed++) await runChains(place, kind === 'strong' ? seed : 100 + seed)
  })

  test('a check and an explanation count the records without an entry', { timeout }, async () => {
    const { db, caskade } = await serverOf(kind)
    const values = [{ a: 1 }, { b: 1 }, 'text']
    await Promise.all(Array.from({ length: 1500 }, (_, i) => db.put(`r:${i}`, values[i % 3])))
    await db.createIndex('i', { prefix: 'r:', paths: ['a'] })
    const hint = await db.query('i').explain()
    for (const reason of ['a is missing', 'the value is not a JSON object']) {
      expect(hint).toContain(`${reason} (500 of 1500 sampled records)`)
      await expect
        .poll(async () => (await caskade('index', 'check', 'i')).stdout, { timeout: 60_000 })
        .toContain(`500 records without an entry: ${reason}`)
    }
  })

  test('counters and scripts leave JSON as JSON, and strings as strings', { timeout }, async () => {
    const { db, redis } = await serverOf(kind)
    const script = (body: string) => () => redis.eval(body, 1, 'k')
    const rewrite = (text: string) => script(`redis.call('get', KEYS[1]) return redis.call('set', KEYS[1], '${text}')`)
    const cases: [before: unknown, change: () => Promise<unknown>, after: unknown][] = [
      [5, () => redis.incr('k'), 6],
      [5, () => redis.decrby('k', 7), -2],
      [5, () => redis.incrbyfloat('k', 0.5), 5.5],
      [2 ** 53, () => redis.incr('k'), 2n ** 53n + 1n],
      ['5', () => redis.incr('k'), '6'],
      [undefined, () => redis.incr('k'), '1'],
      [{ n: 1 }, rewrite('{"n":2}'), { n: 2 }],
      [{ n: 1 }, rewrite('{"n":'), '{"n":'],
      ['{"n":1}', rewrite('{"n":2}'), '{"n":2}'],
      [12, script("return redis.call('append', KEYS[1], '3')"), 123],
      [{ n: 1 }, script("return redis.call('set', KEYS[1], '2')"), '2'],
    ]
    for (const [before, change, after] of cases) {
      await (before === undefined ? db.del('k') : db.put('k', before))
      await change()
      expect(await db.get('k')).toStrictEqual(after)
    }
  })
})
