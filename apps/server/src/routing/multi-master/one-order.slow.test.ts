import { connect } from '@caskade/client'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { type Clients, clientsOf } from '../../testing/nested-buckets.js'

// Two clients of different nodes race on a healthy cluster.

let cluster: TestCluster
const rounds = Array.from({ length: 30 }, (_, i) => i)
const clients = () => Promise.all([1, 2].map((number) => clientsOf(cluster.node(number).server)))

beforeAll(async () => {
  const config = { requestTimeoutMs: 60_000 }
  cluster = await createTestCluster({ nodes: 3, partitions: 4, defaultBucket: 'multi-master', config })
})
afterAll(() => cluster.close())

async function deleteWithClient({ server }: Clients, key: string): Promise<number> {
  const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  const version = await client.write([{ type: 'delete', key }]).finally(() => client.close())
  return Number(version !== 0)
}

const batch = ({ http }: Clients, operations: object[]) =>
  fetch(`${http.url}/api/v1/kv/batch/write?atomic=false`, {
    method: 'POST',
    headers: { 'content-type': 'application/x-ndjson' },
    body: operations.map((each) => JSON.stringify(each)).join('\n'),
  })

test.each<[string, (client: Clients, key: string) => Promise<number | boolean>]>([
  ['DEL', async ({ redis }, key) => (await redis.last(`DEL ${key}`)) === ':1'],
  ['UNLINK of several keys', async ({ redis }, key) => (await redis.last(`UNLINK none ${key} ${key}`)) === ':1'],
  ['the client', deleteWithClient],
  [
    'If-Match',
    async ({ http }, key) =>
      (await fetch(`${http.url}/api/v1/kv/${key}`, { method: 'DELETE', headers: { 'if-match': '*' } })).ok,
  ],
  ['a batch', async (client, key) => (await batch(client, [{ type: 'delete', key, condition: 'ifExists' }])).ok],
])('one client is told that it has deleted a key with %s', async (_, remove) => {
  const both = await clients()
  for (const round of rounds) {
    await both[0]!.redis.last(`SET token${round} 1`)
    const told = await Promise.all(both.map((client) => remove(client, `token${round}`)))
    expect(told.map(Number).sort()).toEqual([0, 1])
  }
})

test('a deletion of many keys counts them all', async () => {
  const [{ redis }] = (await clients()) as [Clients]
  const keys = Array.from({ length: 700 }, (_, i) => `many${i}`)
  const commands = [`MSET ${keys.join(' 1 ')} 1`, `DEL none ${keys.join(' ')}`, `EXISTS ${keys.join(' ')}`]
  expect(await redis.all(...commands)).toEqual(['+OK', ':700', ':0'])
})

test('SET KEEPTTL keeps the expiry of a concurrent EXPIRE, and its own value', async () => {
  const [a, b] = (await clients()) as [Clients, Clients]
  for (const round of rounds) {
    const key = `kept${round}`
    await a.redis.last(`SET ${key} old`)
    await Promise.all([a.redis.last(`SET ${key} new KEEPTTL`), b.redis.last(`PEXPIREAT ${key} 4102444800000`)])
    expect(await a.redis.all(`GET ${key}`, `PEXPIRETIME ${key}`)).toEqual([
      expect.stringContaining('new'),
      ':4102444800000',
    ])
  }
})

const mset = ({ redis }: Clients, keys: string[], value: string) =>
  redis.last(`MSET ${keys.join(` ${value} `)} ${value}`)
const putEach = async (client: Clients, keys: string[], value: string) =>
  (
    await batch(
      client,
      keys.map((key) => ({ key, value })),
    )
  ).ok && '+OK'

test.each([
  ['MSETs', mset, mset],
  ['batches', putEach, putEach],
  ['an MSET and a batch', mset, putEach],
])('concurrent %s have one winner on all their keys, and a later one replaces it', async (_, first, second) => {
  const [a, b] = (await clients()) as [Clients, Clients]
  const keys = ['name', 'password', 'mail', 'phone']
  const namesIn = async () => (await a.redis.last(`MGET ${keys.join(' ')}`)).match(/ada|bob|eve/g)
  for (const _ of rounds) {
    expect(await Promise.all([first(a, keys, 'ada'), second(b, keys.toReversed(), 'bob')])).toEqual(['+OK', '+OK'])
    expect([Array(4).fill('ada'), Array(4).fill('bob')]).toContainEqual(await namesIn())
    await first(a, keys, 'eve')
    expect(await namesIn()).toEqual(Array(4).fill('eve'))
  }
})

test('constant plain writes do not starve conditional ones', async () => {
  const [a, b] = (await clients()) as [Clients, Clients]
  const writer = { isDone: false }
  const writing = (async () => {
    while (!writer.isDone) expect(await a.redis.last('SET hot 1')).toBe('+OK')
  })()
  for (const _ of rounds)
    expect(await b.redis.all('INCR hot', 'DEL hot')).toEqual(Array(2).fill(expect.stringMatching(/^:/)))
  writer.isDone = true
  await writing
})
