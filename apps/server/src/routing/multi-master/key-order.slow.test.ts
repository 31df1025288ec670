import { connect } from '@caskade/client'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { type Clients, clientsOf, emptyCluster, linesOf, nestedCluster, nodeOn } from '../../testing/nested-buckets.js'
import { temporaryDirectory } from '../../testing/test-node.js'

const pollOptions = { timeout: 60_000, interval: 20 }
const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${100 + i}`)
const store = ({ run }: Clients, keys: readonly string[]): Promise<string> =>
  run('import -', linesOf(keys.map((key) => ({ key, value: 1 }))))
const keysIn = (lines: string): string[] =>
  lines.split('\n').flatMap((line) => (line === '' ? [] : (JSON.parse(line).key ?? [])))

async function pagesOf({ server }: Clients) {
  const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  onTestFinished(() => client.close())
  return async (options: Parameters<typeof client.pages>[0]): Promise<string[]> =>
    (await Array.fromAsync(client.pages(options))).flat().map(({ key }) => Buffer.from(key).toString())
}

async function scanAll({ redis }: Clients, options: string, cursor = '0'): Promise<string[]> {
  const [, next, , ...keys] = (await redis.last(`SCAN ${cursor} ${options}`)).split(' ')
  return next === '0' ? keys : [...keys, ...(await scanAll({ redis } as Clients, options, next))]
}

test.each([
  ['a node alone', async () => nodeOn(await temporaryDirectory())],
  ['strong partitions', () => emptyCluster({ nodes: 3 })],
  ['nested buckets of both kinds', () => nestedCluster({ nodes: 3 })],
])('HTTP and the command line list ranges of %s in both directions', async (_, start) => {
  const clients = await start()
  const { http, redis, run } = clients
  const prefixes = ['\0a', '\0z', '', 'a:', 'b', 'lock:', 'lock:cart:', 'lock:z', 'z']
  const keys = prefixes.flatMap((prefix) => numbered(prefix, 5)).sort()
  await store(clients, keys)
  // The keys of other databases lie between the first two prefixes.
  await redis.all('SELECT 3', ...numbered('SET three', 40).map((each) => `${each} 1`), 'SELECT 0')
  const ranges: Record<string, string>[] = [
    {},
    { prefix: 'lock:' },
    { gt: 'a:102', lte: 'lock:cart:101' },
    { gte: 'a:102', lt: 'lock:cart:101' },
    { prefix: 'lock:', gt: 'b', lt: 'lock:z102' },
    { gt: 'z', lt: 'a' },
    { lt: 'z'.repeat(9000) },
  ]
  for (const range of ranges) {
    const { prefix = '', gt = '', gte = '', lt = '~', lte = '~' } = range
    const expected = keys.filter((key) => key.startsWith(prefix) && key > gt && key >= gte && key < lt && key <= lte)
    for (const limit of ['4', '1000']) {
      const query = `${new URLSearchParams({ ...range, limit })}`
      expect(await http.keys(query), query).toEqual(expected)
      expect(await http.keys(`${query}&reverse=true&values=false`), query).toEqual(expected.toReversed())
      expect((await http.keys(`${query}&unordered=true`)).sort(), query).toEqual(expected)
    }
  }
  const withDatabases = await http.keys('databases=true&limit=7')
  expect([withDatabases.length, await http.keys('databases=true&limit=7&reverse=true')]).toEqual([
    keys.length + 40,
    withDatabases.toReversed(),
  ])
  const scan = async (flags: string) => keysIn(await run(`scan -o ndjson ${flags}`))
  expect(await scan('--prefix a: --gt a:100 --lte a:103 --reverse --limit 2')).toEqual(['a:103', 'a:102'])
  expect(await scan('--gte a:104 --lt b101')).toEqual(['a:104', 'b100'])
  expect(keysIn(await run('export --prefix lock:cart:1'))).toEqual(numbered('lock:cart:', 5))
  expect(keysIn(await run('export --prefix a: --limit 3'))).toEqual(numbered('a:', 3))
})

test('a cursor is refused with parameters that contradict its order', async () => {
  const clients = await nestedCluster()
  await store(clients, numbered('k', 5))
  const list = async (query: string) => (await clients.http.ask('GET', `/api/v1/kv?limit=1&${query}`)).body
  const [ordered, unordered] = [(await list('')).cursor, (await list('unordered=true')).cursor]
  for (const [query, message] of [
    [`cursor=${ordered}&slots=0-9`, 'other parameters'],
    [`cursor=${unordered}&reverse=true`, 'other parameters'],
    ['slots=0-9&reverse=true', 'cannot have "reverse"'],
    ['cursor=k.', '"cursor" is invalid'],
    ['cursor=x.aYQ', '"cursor" is invalid'],
  ])
    expect((await list(query!)).error, query).toMatchObject({ message: expect.stringContaining(message!) })
})

describe.each([
  ['strong', 'multi-master', 'create'],
  ['multi-master', 'strong', 'create'],
  ['multi-master', 'multi-master', 'create'],
  ['strong', 'multi-master', 'delete'],
  ['multi-master', 'strong', 'delete'],
  ['multi-master', 'multi-master', 'delete'],
] as const)('in a %s default bucket, with a %s bucket to %s at the last key', (defaultBucket, kind, action) => {
  test('each listing continues', async () => {
    const clients = await emptyCluster({ defaultBucket })
    const { http, redis } = clients
    const [lasting, passing] = [[...numbered('a', 20), ...numbered('z', 20)], numbered('m', 8)]
    if (action === 'delete') await http.create('m', { kind })
    // An empty bucket gives the strong keys an order of the stores too.
    await http.create('y')
    await store(clients, [...lasting, ...passing])
    const overHttp = (query: string) => async (cursor: string) => {
      const { body } = await http.ask('GET', `/api/v1/kv?limit=1&${query}${cursor && `&cursor=${cursor}`}`)
      return [body.cursor ?? '', body.items[0]?.key]
    }
    const client = await connect(`caskade://127.0.0.1:${clients.server.resp.port}`)
    onTestFinished(() => client.close())
    const steps: Record<string, (cursor: string) => Promise<(string | undefined)[]>> = {
      ascending: overHttp(''),
      descending: overHttp('reverse=true'),
      unordered: overHttp('unordered=true'),
      async SCAN(cursor) {
        const [, next, , key] = (await redis.last(`SCAN ${cursor || 0} COUNT 1`)).split(' ')
        return [next === '0' ? '' : next, key]
      },
      async 'CASKADE.SCAN'(cursor) {
        const reply = await redis.last(['CASKADE.SCAN', '', '', cursor, '1 forward keys UNORDERED'].join(' '))
        expect(reply).toMatch(/^\*/)
        const [, next = '', , key] = reply.split(' ')
        return [next, key]
      },
    }
    const listings = Object.entries(steps).map(([name, step]) => ({ name, step, cursor: '', keys: [] as string[] }))
    async function listUntil(isEnough: (keys: string[]) => boolean): Promise<void> {
      for (const listing of listings)
        do {
          const [cursor, key] = await listing.step(listing.cursor)
          listing.cursor = cursor!
          if (key !== undefined) listing.keys.push(key)
          expect(listing.keys.length, listing.name).toBeLessThan(50)
        } while (listing.cursor !== '' && !isEnough(listing.keys))
    }
    await listUntil((keys) => passing.includes(keys.at(-1)!))
    await redis.all(...passing.map((key) => `DEL ${key}`))
    const change = () => (action === 'create' ? http.create('m', { kind }) : http.drop('m'))
    await vi.waitFor(async () => expect((await change()).status).toBe(200), pollOptions)
    await listUntil(() => false)
    for (const { name, keys } of listings) {
      const found = keys.filter((key) => !passing.includes(key))
      const ascending = name === 'ascending' ? found : name === 'descending' ? found.reverse() : found.sort()
      expect(ascending, name).toEqual(lasting)
    }
  })
})

describe('among 5,000 other keys', () => {
  let cluster: TestCluster
  const room = numbered('room:', 30)
  const stores = () => cluster.nodes.map(({ server }) => server.partitions!.node.replicaStore!)

  beforeAll(async () => {
    const config = { requestTimeoutMs: 60_000, repairIntervalSeconds: 3600 }
    cluster = await createTestCluster({ nodes: 3, partitions: 4, defaultBucket: 'multi-master', config })
  })
  afterAll(() => cluster.close())

  /** Returns the result of `run`, after checking that its scans have visited few records and entries. */
  async function cheaply<T>(run: () => Promise<T>): Promise<T> {
    const visited = { count: 0 }
    const spies = stores().flatMap((each) => {
      const [visit, visitRange] = [each.visit.bind(each), each.visitRange.bind(each)]
      const counted =
        (visitor: Parameters<typeof visit>[3]): typeof visitor =>
        (key, record) =>
          ++visited.count > 0 && visitor(key, record)
      return [
        vi
          .spyOn(each, 'visit')
          .mockImplementation((a, b, c, visitor, skips) => visit(a, b, c, counted(visitor), skips)),
        vi
          .spyOn(each, 'visitRange')
          .mockImplementation((a, b, visitor, skips) => visitRange(a, b, counted(visitor), skips)),
      ]
    })
    const result = await run().finally(() => spies.map((spy) => spy.mockRestore()))
    expect(visited.count).toBeLessThan(1000)
    return result
  }

  test('whatever has a prefix or a bound costs what it finds', async () => {
    const clients = await clientsOf(cluster.node(1).server)
    const { http, redis, run } = clients
    await store(clients, [...numbered('a', 2500), ...room, ...numbered('z', 2500)])
    await http.ask('PUT', '/api/v1/history', '{}')
    const list = await pagesOf(clients)
    const prefix = Buffer.from('room:')
    expect(await cheaply(() => list({ prefix, reverse: true, limit: 5 }))).toEqual(room.slice(-5).reverse())
    expect(await cheaply(() => list({ gte: prefix, lt: Buffer.from('s'), unordered: true }))).toEqual(room)
    expect(await cheaply(() => http.keys('prefix=room:&limit=7'))).toEqual(room)
    expect(await cheaply(() => scanAll(clients, 'MATCH room:* COUNT 7'))).toEqual(room)
    expect(await cheaply(() => redis.last('KEYS room:12*'))).toBe(['*10', ...room.slice(20)].join(' '))
    expect(keysIn(await cheaply(() => run('export --prefix room:')))).toEqual(room)
    expect(await cheaply(() => run('del --prefix room: --dry-run'))).toContain('30')
    expect(await cheaply(() => run('watch --prefix room: --since snapshot --limit 30 -o ndjson'))).toContain('room:129')
    await cheaply(() => run('index put by-v v --prefix room:'))
    await run('index del by-v')
    expect(await cheaply(() => http.createEmpty('room:'))).toBe('CASKADE_BUCKET_NOT_EMPTY')
    await cheaply(() => run('del --prefix room:1'))
    expect((await cheaply(() => http.create('room:'))).status).toBe(200)
    expect(await redis.last('DBSIZE')).toBe(':5000')
  })

  test('listings, counts and clears stay right while the key indexes cannot be built', async () => {
    const clients = await clientsOf(cluster.node(1).server)
    const { http, run } = clients
    const keys = numbered('q', 30)
    await store(clients, keys)
    // The first node keeps its index, so that it also starts jobs in key order.
    const others = cluster.nodes.slice(1).map(({ server }) => server.partitions!.node)
    for (const node of others) {
      const paused = vi.spyOn(node, 'buildIndexes').mockReturnValue(undefined)
      onTestFinished(() => paused.mockRestore())
      Reflect.get(node, 'core').node.local.indexes.rebuild()
    }
    const list = await pagesOf(clients)
    const prefix = Buffer.from('q')
    expect([await http.keys('prefix=q&limit=7'), await list({ prefix })]).toEqual([keys, keys])
    expect(await http.keys('prefix=q&limit=7&reverse=true&values=false')).toEqual(keys.toReversed())
    expect(await list({ prefix, reverse: true, limit: 3 })).toEqual(keys.slice(-3).reverse())
    expect(await scanAll(clients, 'MATCH q* COUNT 7')).toEqual(keys)
    expect(await http.createEmpty('q')).toBe('CASKADE_BUCKET_NOT_EMPTY')
    await run('del --prefix q11')
    expect(await run('del --prefix q --dry-run')).toContain('20')
  })
})
