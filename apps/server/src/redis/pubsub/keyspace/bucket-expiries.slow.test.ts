import { expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../../test-cluster/index.js'
import { bucketClient } from '../../../testing/bucket-client.js'
import { redisClient } from '../../../testing/redis-client.js'

const pollOptions = { timeout: 60_000 }
const hourMs = 3_600_000
const numbered = (prefix: string) => Array.from({ length: 12 }, (_, i) => `${prefix}${i}`)
const start = () =>
  createTestCluster({ nodes: 3, partitions: 8, defaultBucket: 'multi-master', config: { requestTimeoutMs: 30_000 } })

/** Subscribes at node 1. `expired` lets time pass, and returns the keys that have expired since its last call. */
async function listen(cluster: TestCluster) {
  const [listener, redis] = [await redisClient(cluster.node(1).server), await redisClient(cluster.node(1).server)]
  await listener.all('CONFIG SET notify-keyspace-events Ex', 'SUBSCRIBE __keyevent@0__:expired')
  const read = async (count: number) => (await listener.read(count)).map((message) => message.split(' ').at(-1)).sort()
  const expired = async (count: number, ms = hourMs) => {
    cluster.advance(ms)
    const keys = await read(count)
    // A duplicate or a false event would come before the events of keys that expire later.
    await redis.all(...numbered('end:').map((key) => `SET ${key} 1 PX 300`))
    await vi.waitFor(async () => {
      cluster.advance(100)
      expect(await redis.last('EXISTS end:11')).toBe(':0')
    }, pollOptions)
    cluster.advance(200)
    expect(await read(12)).toEqual(numbered('end:').sort())
    return keys
  }
  return { redis, expired }
}

test('each multi-master key that really expires has one event, whatever its N', async () => {
  await using cluster = await start()
  const http = bucketClient(cluster.node(2))
  for (const [prefix, settings] of [
    ['one:', { n: 1 }],
    ['session:', { n: 2, ttlSeconds: 3000 }],
    ['cart:', { rule: 'siblings' }],
  ] as const)
    expect((await http.create(prefix, settings)).status).toBe(200)
  const before = await redisClient(cluster.node(3).server)
  await before.all(...numbered('old:').map((key) => `SET ${key} 1 EX 3000`))
  const { redis, expired } = await listen(cluster)
  const keys = [...numbered('one:'), ...numbered('new:')]
  await redis.all(...[...keys, 'deleted', 'kept', 'renewed', 'replaced'].map((key) => `SET ${key} 1 EX 3000`))
  await redis.all(...numbered('session:').map((key) => `SET ${key} 1`))
  await redis.all('DEL deleted', 'PERSIST kept', 'EXPIRE renewed 6000', 'SET replaced 2')
  for (const ttlSeconds of [3000, 6000]) await http.put('cart:two?w=3', JSON.stringify({ value: 1, ttlSeconds }))
  for (const ttlSeconds of [3000, undefined]) await http.put('cart:kept?w=3', JSON.stringify({ value: 1, ttlSeconds }))
  const first = [...numbered('old:'), ...keys, ...numbered('session:')].sort()
  expect(await expired(first.length)).toEqual(first)
  expect(await expired(2)).toEqual(['cart:two', 'renewed'])
})

test('other replicas take over from one that is cut off', async () => {
  await using cluster = await start()
  const { redis, expired } = await listen(cluster)
  const [deleted, expiring] = [numbered('deleted:'), numbered('expiring:')]
  const http = bucketClient(cluster.node(1))
  for (const key of [...deleted, ...expiring]) await http.put(`${key}?w=3`, '{"value": 1, "ttlSeconds": 3000}')
  cluster.partition(3)
  await cluster.ready()
  for (const key of deleted) expect(await redis.last(`DEL ${key}`)).toBe(':1')
  expect(await expired(expiring.length)).toEqual(expiring.sort())
})
