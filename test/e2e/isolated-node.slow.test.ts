import { createTestCluster, type TestClusterNode } from '@caskade/server/testing'
import { Redis } from 'ioredis'
import { createClient } from 'redis'
import { afterAll, expect, onTestFinished, test } from 'vitest'

// A cluster whose default bucket has R = W = 1 loses its network, and gets it back. The tests run in order.
const password = 'isolated-node-test'
const cluster = await createTestCluster({
  nodes: 3,
  partitions: 8,
  defaultBucket: 'multi-master',
  config: { password, requestTimeoutMs: 30_000 },
})
afterAll(() => cluster.close())
const [first, alone] = [cluster.node(1), cluster.node(3)]
const patiently = { timeout: 60_000 }

async function ask(node: TestClusterNode, method: string, path: string, body?: object) {
  const headers = { authorization: `Bearer ${password}`, ...(body && { 'content-type': 'application/json' }) }
  const response = await fetch(`${node.url}/api/v1/${path}`, {
    method,
    headers,
    body: body ? JSON.stringify(body) : null,
  })
  return { status: response.status, body: (await response.json()) as Record<string, unknown> }
}

function ioredisOf({ host, port }: TestClusterNode): Redis {
  const redis = new Redis({ host, port, password })
  onTestFinished(() => redis.disconnect())
  return redis
}

const listedAt = async (node: TestClusterNode, prefix: string): Promise<string[]> =>
  ((await ask(node, 'GET', `kv?prefix=${prefix}`)).body.items as { key: string }[]).map(({ key }) => key).sort()

test('small quorums must be asked for by name, and their creation says what is given up', async () => {
  const small = { kind: 'multi-master', r: 1, w: 1 }
  expect((await ask(first, 'PUT', 'buckets/', { w: 1 })).status).toBe(400)
  expect((await ask(first, 'PUT', 'buckets/', small)).body.warning).toContain('reads may miss acknowledged writes')
  await expect.poll(async () => (await ask(alone, 'GET', 'buckets/')).body.state, patiently).toBe('active')
  expect((await ask(first, 'PUT', 'buckets/cart:', { ...small, rule: 'siblings' })).status).toBe(200)
  expect((await ask(first, 'PUT', 'buckets/safe:', { kind: 'multi-master' })).body).toMatchObject({ r: 2, w: 2 })
})

test('a write at one node is seen by the next count, deletion or expiry change at another', async () => {
  const [a, b] = [ioredisOf(first), ioredisOf(alone)]
  for (let i = 0; i < 5; i++) {
    await a.set('seen', i)
    expect([await b.dbsize(), await b.expire('seen', 100), await b.del('seen'), await a.keys('*')]).toEqual([
      1,
      1,
      1,
      [],
    ])
  }
})

async function expectClientsWork(name: string): Promise<void> {
  const ioredis = ioredisOf(alone)
  const nodeRedis = await createClient({ socket: { host: alone.host, port: alone.port }, password }).connect()
  onTestFinished(() => nodeRedis.destroy())
  for (const prefix of ['', 'cart:']) {
    const [kept, gone] = [`${prefix}kept:${name}`, `${prefix}gone:${name}`]
    for (const redis of [ioredis, nodeRedis]) {
      expect([await redis.set(kept, 'v'), await redis.set(gone, 'v'), await redis.get(gone)]).toEqual(['OK', 'OK', 'v'])
      expect([await redis.del(gone), await redis.get(gone)]).toEqual([1, null])
    }
    expect((await ask(alone, 'PUT', `kv/${gone}`, { value: 1 })).status).toBe(200)
    expect((await ask(alone, 'GET', `kv/${gone}`)).body.value).toBe(1)
    expect((await ask(alone, 'DELETE', `kv/${gone}`)).status).toBe(200)
  }
}

test('clients connect, read, write and delete at a node that has just been cut off', async () => {
  cluster.partition(alone, { silent: true })
  await expectClientsWork('cut')
})

test('so do eventual writes in a bucket with W = 2', async () => {
  const operations = ['a', 'b', 'c'].map((key) => ({ key: `safe:${key}`, value: 1 }))
  const responses = [
    await ask(alone, 'POST', 'kv/batch/write?atomic=false&consistency=eventual', { operations }),
    await ask(alone, 'PUT', 'kv/safe:d?consistency=eventual&w=3', { value: 1 }),
    await ask(alone, 'DELETE', 'kv/safe:a?consistency=eventual'),
    await ask(alone, 'DELETE', 'kv/safe:b?consistency=eventual&w=2', { condition: 'ifExists' }),
  ]
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200])
})

test('the node lists its keys, changes their expiry, and stays ready for its clients', async () => {
  expect(await listedAt(alone, 'cart:')).toEqual(['cart:kept:cut'])
  expect(await ioredisOf(alone).expire('kept:cut', 1000)).toBe(1)
  const summary = async () => String((await ask(alone, 'GET', 'cluster')).body.summary)
  await expect
    .poll(summary, patiently)
    .toContain('In the default bucket and the bucket "cart:", conditional writes fail')
  await expect.poll(async () => (await fetch(`${alone.url}/readyz?scope=node`)).status, patiently).toBe(200)
})

test('the clients work again after a restart without the others', async () => {
  await cluster.restart(alone)
  await expectClientsWork('restarted')
})

test('a session read with only a session token waits for a quorum, which has its write', async () => {
  await ioredisOf(first).set('kept:other', 'v')
  const headers = { authorization: `Bearer ${password}`, 'content-type': 'application/json' }
  const written = await fetch(`${first.url}/api/v1/kv/safe:own`, { method: 'PUT', headers, body: '{"value": 1}' })
  const path = 'kv/safe:own?consistency=session'
  const session = written.headers.get('caskade-session') ?? ''
  const read = fetch(`${alone.url}/api/v1/${path}`, { headers: { ...headers, 'caskade-session': session } })
  // A new session has written nothing, so the node answers alone.
  expect((await ask(alone, 'GET', path)).status).toBe(404)
  cluster.heal()
  expect((await read).status).toBe(200)
})

test('the replicas converge when the network is back', async () => {
  const keys = ['kept:cut', 'kept:restarted', 'kept:other', 'cart:kept:cut', 'safe:c', 'safe:d']
  const deleted = ['gone:cut', 'cart:gone:restarted', 'safe:a', 'safe:b']
  for (const node of cluster.nodes) {
    const statusOf = async (key: string) => (await ask(node, 'GET', `kv/${key}?consistency=one`)).status
    await expect
      .poll(() => Promise.all([...keys, ...deleted].map(statusOf)), patiently)
      .toEqual([...keys.map(() => 200), ...deleted.map(() => 404)])
  }
})
