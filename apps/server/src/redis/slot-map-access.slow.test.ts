import { describe, expect, test } from 'vitest'
import type { Node } from '../node.js'
import { createTestCluster } from '../test-cluster/index.js'
import { caskade } from '../testing/caskade-process.js'
import { redisClient } from '../testing/redis-client.js'
import { deployments, testNode } from '../testing/test-node.js'
import { SlotMapAccess } from './slot-map-access.js'

const stackExchange = ['SE.Redis', 'SE.Redis-DC-aspnet', 'NRedisStack(.NET_v10.0.0)']
const rueidis = ['rueidis', 'rueidis(shop_v1)', 'rueidis-shop', 'valkey', 'valkey(shop_v1)', 'valkey-go']
const others = [
  '',
  'ioredis',
  'node-redis',
  'go-redis(,go1.26)',
  'iovalkey',
  'valkey-py',
  'valkey-java',
  'valkey-glide',
]
const libraries = [...stackExchange, ...rueidis, ...others]
const questions = ['CLUSTER SLOTS', 'CLUSTER SHARDS', 'CLUSTER NODES', 'CLUSTER INFO']
const refusal = '-ERR This instance has cluster support disabled'

/** Returns the libraries that get the slot map at a port. Each must get all answers or none. */
async function grantedAt(port: number, names = libraries): Promise<string[]> {
  const granted: string[] = []
  for (const name of names) {
    const redis = await redisClient({ resp: { port } })
    const [, ...replies] = await redis.all(name ? `CLIENT SETINFO LIB-NAME ${name}` : 'PING', ...questions)
    const isGranted = replies[0] !== refusal
    expect(replies, name).toEqual(questions.map(() => (isGranted ? expect.stringMatching(/^[^-]/) : refusal)))
    if (isGranted) granted.push(name)
  }
  return granted
}

async function doctor({ http }: Pick<Node, 'http'>, topic: string): Promise<object[]> {
  const { out } = await caskade(['doctor', '--url', `http://127.0.0.1:${http.port}`, '-o', 'json'])
  return JSON.parse(out).findings.filter((finding: { topic: string }) => finding.topic === topic)
}

test('one node is no cluster to the libraries that probe, even after a bucket has made it a member', async () => {
  const { node, url } = await testNode({ peerPort: 0, partitions: 4 })
  expect(await grantedAt(node.resp.port)).toEqual(others)
  const body = JSON.stringify({ kind: 'multi-master' })
  await fetch(`${url}/api/v1/buckets/carts:`, { method: 'PUT', headers: { 'content-type': 'application/json' }, body })
  await expect.poll(() => node.partitions!.isClustered).toBe(true)
  expect(await grantedAt(node.resp.port)).toEqual(others)
  expect(await grantedAt(node.clusterClientPort)).toEqual(libraries)
  expect(await doctor(node, 'programs')).toEqual([])
})

test('with several nodes rueidis gets the map, which it needs for several addresses, and doctor says so', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const { server } = cluster.node(2)
  expect(await grantedAt(server.clusterClientPort)).toEqual(libraries)
  expect(await grantedAt(server.resp.port, [...stackExchange, ...others])).toEqual(others)
  expect(await doctor(cluster.node(1).server, 'programs')).toEqual([])
  expect(await grantedAt(server.resp.port, rueidis)).toEqual(rueidis)
  expect(await doctor(cluster.node(1).server, 'programs')).toMatchObject([
    { level: 'warning', advice: expect.stringMatching(/ForceSingleClient.*--resp-slot-map off/) },
  ])
})

describe.each(deployments)('$where', ({ testNode }) => {
  test.each([
    ['on', libraries],
    ['off', []],
  ] as const)('resp-slot-map %s holds for all libraries, and only on the Redis port', async (respSlotMap, granted) => {
    const { node } = await testNode({ respSlotMap })
    expect(await grantedAt(node.resp.port)).toEqual(granted)
    expect(await grantedAt(node.clusterClientPort)).toEqual(libraries)
    expect([await doctor(node, 'addresses'), await doctor(node, 'programs')]).toEqual([[], []])
  })
})

test('removed nodes do not count, and rueidis is forgotten after a week', () => {
  let now = 1000
  const access = new SlotMapAccess('auto', () => now)
  const topologyOf = (...states: string[]) => ({ members: states.map((state, id) => ({ id, state })) }) as never
  expect([access.grant('rueidis', topologyOf('up', 'removed')), access.rueidisSeenAt]).toEqual([false, undefined])
  expect(access.grant('rueidis', topologyOf('up', 'joining'))).toBe(true)
  now += 7 * 24 * 3_600_000 - 1
  expect(access.rueidisSeenAt).toBe(1000)
  now++
  expect(access.rueidisSeenAt).toBeUndefined()
})
