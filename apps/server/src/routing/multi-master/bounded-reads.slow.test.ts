import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

const keys = Array.from({ length: 40 }, (_, i) => `doc:${i}`)
const value = JSON.stringify({ owner: 1, text: 'x'.repeat(1_000_000) })
let cluster: TestCluster

const api = (path: string, method = 'GET', body?: object) =>
  fetch(`http://127.0.0.1:${cluster.node(1).server.http.port}/api/v1/${path}`, {
    method,
    ...(body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
  }).then((response) => response.json() as Promise<{ items?: object[] }>)

beforeAll(async () => {
  // A quarter of the full sizes gives reads 32 MiB.
  const config = { requestTimeoutMs: 60_000, memoryLimitBytes: 512 << 20 }
  cluster = await createTestCluster({ nodes: 1, partitions: 2, config })
  for (const prefix of ['doc:', 'small:']) await bucketClient(cluster.node(1)).create(prefix, { n: 1, r: 1, w: 1 })
  await api('indexes/by-owner', 'PUT', { prefix: 'doc:', paths: ['owner'] })
})
afterAll(() => cluster?.close())
afterEach(() => void vi.restoreAllMocks())

/** Stores the large values, and counts the node's later reads: all of them, and the most at a time. */
async function watchReads() {
  const redis = await redisClient(cluster.node(1).server)
  if ((await redis.last('EXISTS doc:39')) === ':0') for (const key of keys) await redis.last(`SET ${key} ${value}`)
  const { requests } = cluster.node(1).server.clusterParts!.localMember.node
  const submit = requests.submit.bind(requests)
  const counts = { all: 0, running: 0, most: 0 }
  vi.spyOn(requests, 'submit').mockImplementation((request, done) => {
    counts.all++
    counts.most = Math.max(counts.most, ++counts.running)
    submit(request, (result) => {
      counts.running--
      done(result)
    })
  })
  return { redis, counts }
}

test('an MGET beyond its limit is refused before it has fetched the rest', async () => {
  const { redis, counts } = await watchReads()
  expect(await redis.last(`MGET ${keys.join(' ')}`)).toContain('a command may read at most 12 MiB')
  expect([counts.all, counts.most]).toEqual([13, 9])
})

test('a query reads only the records of its page', async () => {
  const { counts } = await watchReads()
  const query = () => api('indexes/by-owner/records?eq=1')
  await expect.poll(async () => (await query()).items?.length, { timeout: 30_000 }).toBe(2)
  counts.all = 0
  await query()
  expect(counts.all).toBe(2)
})

test('concurrent reads share the budget of the node, and all succeed', async () => {
  const { counts } = await watchReads()
  const clients = await Promise.all(keys.map(() => redisClient(cluster.node(1).server)))
  const replies = await Promise.all(clients.map(({ last }) => last('MGET doc:0 doc:1 doc:2')))
  expect(new Set(replies.map(({ length }) => length))).toEqual(new Set([3 * value.length + 5]))
  expect(counts.most).toBeLessThanOrEqual(36)
})

test('small values are read in growing rounds, once the estimate has fallen', async () => {
  const { redis, counts } = await watchReads()
  const mget = (count: number) => redis.last(`MGET ${Array.from({ length: count }, (_, i) => `small:${i}`).join(' ')}`)
  const mostOf = async (count: number) => {
    counts.most = 0
    expect(await mget(count)).toMatch(new RegExp(`^\\*${count} `))
    return counts.most
  }
  expect(await mostOf(2)).toBe(2)
  expect(await mostOf(10)).toBeLessThan(6)
  await mget(200)
  expect([await mostOf(32), await mostOf(160), await mostOf(1000)]).toEqual([32, 128, 256])
})
