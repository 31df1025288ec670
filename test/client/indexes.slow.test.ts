import { connect } from '@caskade/client'
import { DerivedWrites, hiddenPrefix, hiddenSpace } from '@caskade/engine'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { type Database, open } from 'caskade'
import { Redis } from 'ioredis'
import { describe, expect, onTestFinished, test, vi } from 'vitest'

const patiently = { timeout: 120_000 }
const definition = { prefix: 'r:', paths: ['n'] }
const urlOf = (cluster: TestCluster) =>
  `caskade://${cluster.nodes.map(({ port }) => `${cluster.host}:${port}`).join(',')}`

async function start(nodes: number) {
  const cluster = await createTestCluster({ nodes })
  const db = await open(urlOf(cluster), { timeoutMs: 60_000 })
  const redis = new Redis(cluster.redisUrl).on('error', () => {})
  onTestFinished(async () => {
    redis.disconnect()
    await db.close()
    await cluster.close()
  })
  const http = (method: string, path: string, body?: unknown) =>
    fetch(`${cluster.url}/api/v1/${path}`, {
      method,
      ...(body !== undefined && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
    })
  return { cluster, db, redis, http }
}

const fill = (db: Database, count: number) =>
  Promise.all(Array.from({ length: count }, (_, i) => db.put(`r:${i}`, { n: i % 50 })))

function elementsOf(bytes: Uint8Array): unknown[] {
  try {
    return [...new Set([JSON.parse(Buffer.from(bytes).toString()).n ?? []].flat())]
  } catch {
    return []
  }
}

/** A query hides wrong entries, so this also has the nodes compare them with the records. */
async function expectInStep(cluster: TestCluster, db: Database): Promise<void> {
  const records = await db.entries({ prefix: 'r:', encoding: 'bytes' }).toArray()
  const expected = records.flatMap(([key, value]) => elementsOf(value).map(() => key))
  expect((await db.query('i', { encoding: 'bytes' }).toArray()).map(({ key }) => key).sort()).toEqual(expected.sort())
  await using client = await connect(urlOf(cluster))
  let [cursor, entries] = [undefined as string | undefined, 0]
  do {
    const step = await client.indexes({ timeoutMs: 60_000 }).check('i', cursor)
    expect([...step.missing, ...step.extra].map(String)).toEqual([])
    entries += step.entries
    cursor = step.cursor
  } while (cursor !== undefined)
  expect(entries).toBe(expected.length)
}

describe.each([1, 3])('%i nodes', (nodes) => {
  test('every way to write keeps an index in step', patiently, async () => {
    const { cluster, db, redis, http } = await start(nodes)
    await fill(db, 40)
    expect(await redis.call('CASKADE.INDEX', 'CREATE', 'i', 'r:', 'n')).toBe(1)
    await db.createIndex('i', definition)
    await redis.set('r:raw', '{"n":100')
    await redis.append('r:raw', '}')
    await redis.append('r:1', 'x')
    await redis.setrange('r:2', 5, '7')
    await redis.rename('r:3', 'r:renamed')
    await redis.rename('r:4', 'outside')
    await redis.copy('r:5', 'r:6', 'REPLACE')
    await redis.move('r:7', 1)
    await redis.pexpire('r:8', 600_000)
    await redis.pexpire('r:9', 1)
    await redis.getdel('r:10')
    await redis.mset('r:11', '{"n":[1,2]}', 'r:12', '{"n":null,"n":"x"}', 'r:13', 'text')
    await redis.multi().set('r:14', '{"n":-1}').del('r:15').set('r:14', '{"n":-2}').exec()
    await redis.eval(
      "redis.call('set', KEYS[1], redis.call('get', KEYS[2])) redis.call('del', KEYS[2])",
      2,
      'r:16',
      'r:17',
    )
    expect((await http('PUT', 'kv/r:18', { value: { n: 200 } })).ok).toBe(true)
    const operations = [
      { type: 'put', key: 'r:19', value: { n: 300 } },
      { type: 'delete', key: 'r:20' },
    ]
    expect((await http('POST', 'transactions', { operations })).ok).toBe(true)
    await expect.poll(() => redis.exists('r:9')).toBe(0)
    await expectInStep(cluster, db)

    const reply = (await redis.call('CASKADE.QUERY', 'i', 'GTE', '100', 'LT', '""', 'REV', 'LIMIT', '2')) as [
      string,
      ...[string][],
    ]
    expect(reply.slice(1).map(([key]) => key)).toEqual(['r:19', 'r:18'])
    const page = await http('GET', `indexes/i/records?gte=100&lt=%22%22&reverse=true&cursor=${reply[0]}`)
    expect(await page.json()).toMatchObject({ items: [{ key: 'r:raw' }] })
    await redis.flushdb()
    await expectInStep(cluster, db)
  })

  test('the ports explain a query if they are asked to', patiently, async () => {
    const { db, redis, http } = await start(nodes)
    await db.put('r:1', { n: '7' })
    await db.createIndex('i', definition)
    const hint = 'no record has the number 7 at n: ask for the string "7", with quotes'
    expect(await (await http('GET', 'indexes/i/records?eq=7')).json()).toEqual({ items: [] })
    expect(await (await http('GET', 'indexes/i/records?eq=7&explain=true')).json()).toEqual({ items: [], hint })
    expect(await redis.call('CASKADE.QUERY', 'i', 'EQ', '7', 'EXPLAIN')).toBe(hint)
    expect(await redis.call('CASKADE.QUERY', 'i', 'EQ', '"7"', 'EXPLAIN')).toBe('')
  })

  test('the ports say what is wrong', patiently, async () => {
    const { db, redis, http } = await start(nodes)
    const codeOf = async (...request: Parameters<typeof http>) => {
      const answer = await http(...request)
      return `${answer.status} ${((await answer.json()) as { error?: { code: string } }).error?.code ?? ''}`
    }
    expect(await codeOf('PUT', 'indexes/i', definition)).toBe('200 ')
    await db.createIndex('i', definition)
    expect(await codeOf('PUT', 'indexes/i', { paths: ['m'] })).toBe('409 CASKADE_INDEX_EXISTS')
    expect(await codeOf('PUT', 'indexes/j', { paths: ['a[0]'] })).toBe('400 CASKADE_BAD_REQUEST')
    for (const query of ['eq=word', 'eq={}', 'eq=[1,2]', 'startsWith=1', 'limit=0'])
      expect(await codeOf('GET', `indexes/i/records?${query}`)).toBe('400 CASKADE_BAD_REQUEST')
    expect(await codeOf('GET', 'indexes/i/records?cursor=AAAAAAAA')).toBe('400 CASKADE_BAD_CURSOR')
    for (const [method, path] of [
      ['GET', 'j'],
      ['GET', 'j/records'],
      ['GET', 'j/check'],
      ['DELETE', 'j'],
    ])
      expect(await codeOf(method!, `indexes/${path}`)).toBe('404 CASKADE_UNKNOWN_INDEX')
    await expect(redis.call('CASKADE.QUERY', 'i', 'EQ', 'word')).rejects.toThrow(/needs its quotes/)
    await expect(redis.call('CASKADE.QUERY', 'i', 'EQ')).rejects.toThrow(/expected CASKADE.QUERY <name>/)
    await expect(redis.call('CASKADE.INDEX', 'CREATE', 'j')).rejects.toThrow(
      /wrong number of arguments for 'caskade.index\|create'/,
    )
    expect(await codeOf('PUT', 'buckets/r:carts:', { kind: 'multi-master' })).toBe('200 ')
    await db.createIndex('j', { paths: ['n'] })
    expect(await codeOf('GET', 'indexes/j/records')).toBe('200 ')
  })
})

test(
  'a node alone keeps its index when it becomes a cluster, and a dropped index leaves no entry at any owner',
  patiently,
  async () => {
    const { cluster, db } = await start(1)
    await fill(db, 500)
    await db.createIndex('i', definition)
    await cluster.add()
    await db.put('r:0', { n: [7, 8] })
    await expectInStep(cluster, db)
    await db.dropIndex('i')
    const entries = () =>
      cluster.nodes.flatMap(({ server }) => [...server.store.scan({ prefix: hiddenPrefix(hiddenSpace.index) })])
    await expect.poll(() => entries().length, { timeout: 60_000 }).toBe(0)
  },
)

test(
  'a transaction whose entries would not fit into a message is refused, and changes nothing',
  patiently,
  async () => {
    const { cluster, db } = await start(3)
    await db.createIndex('i', definition)
    const value = { n: Array.from({ length: 1000 }, (_, i) => `${i}`.padEnd(200)) }
    const puts = (tag: string) =>
      Array.from({ length: 20 }, (_, i) => ({ type: 'put', key: `r:{${tag}}${i}`, value }) as const)
    await expect(db.batch([...puts('a'), ...puts('b')])).rejects.toMatchObject({ code: 'CASKADE_TOO_LARGE' })
    expect(await db.keys().toArray()).toEqual([])
    await expectInStep(cluster, db)
  },
)

/** Writers go on while the index is built, and while nodes die, come back and join. */
async function buildUnderFaults(seed: number, faults: boolean): Promise<void> {
  const { cluster, db } = await start(3)
  const random = new SeededRandom(seed)
  const records = faults ? 6000 : 300
  await fill(db, records)
  const key = () => `r:${random.below(records + 100)}`
  const writes = [
    () => db.put(key(), { n: [random.below(9), random.below(9)] }),
    () => db.put(key(), { n: random.below(9) }, { ttl: 600_000 }),
    () => db.del(key()),
    () =>
      db.batch([
        { type: 'put', key: key(), value: { n: -1 } },
        { type: 'del', key: key() },
        { type: 'put', key: key(), value: 'text' },
      ]),
  ]
  let [isOver, written] = [false, 0]
  const writers = Array.from({ length: 4 }, async () => {
    for (; !isOver; written++)
      await random
        .pick(writes)()
        .catch(() => {})
  })
  try {
    const created = db.createIndex('i', definition)
    await vi.waitUntil(async () => (await db.indexes()).length > 0, 60_000)
    if (faults) {
      // It leads the first partition, and so builds.
      const builder = cluster.nodes[0]!.server.partitions!.node.topology!.rows[0]!.at(-1)!.leader
      await cluster.kill(builder)
      await created
      await cluster.restart(builder)
      await cluster.add()
    }
    await created
    const before = written
    await vi.waitUntil(() => written > before + 200, 60_000)
  } finally {
    isOver = true
    await Promise.all(writers)
  }
  await expectInStep(cluster, db)
}

test.each([1, 2, 3].slice(0, rounds(3, 1)))(
  'the entries are those of a full scan after a build with faults (%i)',
  { timeout: 300_000 },
  (seed) => buildUnderFaults(seed, true),
)

test('that test finds it if a deletion forgets the entries', patiently, async () => {
  const bug = vi.spyOn(DerivedWrites.prototype, 'delete').mockImplementation(() => {})
  onTestFinished(() => bug.mockRestore())
  await expect(buildUnderFaults(1, false)).rejects.toThrow(/to deeply equal/)
})
