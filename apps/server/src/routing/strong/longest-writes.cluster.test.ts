import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { redisClient } from '../../testing/redis-client.js'

// This file runs alone. The nodes share one thread, which each of these writes holds for up to half a second of CPU
// time. Beside other test files, the failure detector would take that for a dead leader.

const MiB = 1 << 20

test('with history, the longest writes are committed, and copied to a new node', async () => {
  const cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => cluster.close())
  const redis = await redisClient(cluster.node(1).server)
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{}' }
  expect(await (await fetch(`${cluster.url}/api/v1/history`, request)).json()).toMatchObject({ isOn: true })
  const [long, rest] = ['x'.repeat(8 * MiB), 'y'.repeat(4 * MiB - 1000)]
  expect(await redis.last(`SET a ${long}`)).toBe('+OK')
  expect(await redis.last(`MSET a ${long} b ${rest}`)).toBe('+OK')
  expect(await redis.last(`HSET c ${rest} ${long}`)).toBe(':1')
  await cluster.add()
  await cluster.ready()
  expect(await redis.all('STRLEN a', 'HLEN c', 'DEL a b c')).toEqual([`:${8 * MiB}`, ':1', ':3'])
})
