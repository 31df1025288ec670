import { Collector } from '@caskade/engine/internal'
import { SlowDisk } from '@caskade/engine/testing'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { Redis } from 'ioredis'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'

const members = Array.from({ length: 1000 }, (_, i) => `${i}`.padEnd(300, '.'))
const lastOf = async (commands: ReturnType<Redis['multi']>) => (await commands.exec())!.at(-1)![1]

/** How the key is filled, a request that needs its pages, and the result. A counter shows that nothing is done twice. */
const requests: Record<string, ['sadd' | 'rpush', (redis: Redis, key: string) => Promise<unknown>, unknown]> = {
  'a read': ['rpush', (redis, key) => redis.lindex(key, 500), members[500]],
  'a whole read': ['rpush', (redis, key) => redis.lrange(key, 0, -1), members],
  'a search from the end': ['rpush', (redis, key) => redis.lpos(key, members[0]!, 'RANK', -1), 0],
  'many members': ['sadd', (redis, key) => redis.sadd(key, 'new', ...members.slice(700)), 1],
  'random members': ['sadd', async (redis, key) => new Set(await redis.spop(key, 8)).size, 8],
  'a union': ['sadd', (redis, key) => redis.sunionstore(`${key}2`, key), 1000],
  'a copy': ['sadd', (redis, key) => redis.copy(key, `${key}2`), 1],
  'a trim': ['rpush', (redis, key) => lastOf(redis.pipeline().ltrim(key, 400, 409).llen(key)), 10],
  'a blocking pop': ['rpush', async (redis, key) => (await redis.blpop(key, 0))![1], members[0]],
  'a pipeline': [
    'rpush',
    (redis, key) => lastOf(redis.pipeline().rpush(`${key}2`, 'a', 'b').rpoplpush(`${key}2`, key).rpush(key, 'c')),
    1002,
  ],
  'a crowd of 1,200 reads': [
    'rpush',
    async (redis, key) => {
      const clients = Array.from({ length: 40 }, () => redis.duplicate())
      onTestFinished(() => {
        for (const client of clients) client.disconnect()
      })
      // A new connection submits only a few commands together.
      await Promise.all(clients.map((client) => client.hset('{a}warm', 'field', 1)))
      const reads = clients.map((client) => client.pipeline(Array(30).fill(['lindex', key, 500])).exec())
      return new Set((await Promise.all(reads)).flatMap((replies) => replies!.map(([error, reply]) => error ?? reply)))
    },
    new Set([members[500]]),
  ],
  EXEC: ['sadd', (redis, key) => lastOf(redis.multi().incr(`${key}2`).spop(key).spop(key).get(`${key}2`)), '1'],
  'a script': [
    'rpush',
    (redis, key) =>
      redis.eval("return { redis.call('incr', KEYS[2]), redis.call('rpush', KEYS[1], 1) }", 2, key, `${key}2`),
    [1, 1001],
  ],
  'a script that catches errors': [
    'rpush',
    (redis, key) =>
      redis.eval("local n repeat n = redis.pcall('rpush', KEYS[1], 1) until tonumber(n) return n", 1, key),
    1001,
  ],
}

describe.each([1, 3])('%i nodes with a slow disk', (nodes) => {
  let cluster: TestCluster
  let redis: Redis
  let other: Redis

  beforeAll(async () => {
    const config = { mappedBytes: 0, collectionCacheBytes: 64 << 10, requestTimeoutMs: 60_000 }
    cluster = await createTestCluster({ nodes, partitions: 2, config })
    // The listings of the collectors would count as blocking reads.
    const collecting = vi.spyOn(Collector.prototype, 'collectEverywhere')
    for (const { server } of cluster.nodes) await server.collectPages()
    for (const collector of collecting.mock.contexts as Collector[]) collector.stop()
    collecting.mockRestore()
    const { port } = nodes === 1 ? cluster.node(1) : cluster.leaderOf('{a}')
    redis = new Redis(port)
    other = new Redis(port)
    for (const [name, [fill]] of Object.entries(requests)) await redis[fill](`{a}${name}`, ...members)
    // At all nodes: a later flush would open its table, which counts as blocking reads too.
    for (const { server } of cluster.nodes) {
      await vi.waitUntil(() => Object.keys(requests).every((name) => server.store.getSync(Buffer.from(`{a}${name}`))))
      await server.store.flush()
    }
    // The heads are in memory again.
    for (const name of Object.keys(requests)) await redis.expire(`{a}${name}`, 100_000)
  })

  afterAll(async () => {
    redis?.disconnect()
    other?.disconnect()
    await cluster?.close()
  })

  test.each(Object.entries(requests))(
    '%s waits for its pages, and holds up no other client',
    async (name, [, request, result]) => {
      using disk = new SlowDisk()
      let isAnswered = false
      const cold = request(redis, `{a}${name}`).finally(() => (isAnswered = true))
      await expect.poll(() => disk.waitingReads, { timeout: 30_000 }).toBeGreaterThan(0)
      expect([await other.hset('{a}hot', name, 1), isAnswered]).toEqual([1, false])
      disk.release()
      expect(await cold).toEqual(result)
      expect(disk.blockingReads).toBe(0)
    },
  )
})
