import { describe, expect, test } from 'vitest'
import type { Node } from '../node.js'
import { createTestCluster } from '../test-cluster/index.js'
import { caskade } from '../testing/caskade-process.js'
import { redisClient } from '../testing/redis-client.js'
import { deployments, testNode } from '../testing/test-node.js'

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
const refusalOf = (name: string) =>
  '-ERR This instance has cluster support disabled' +
  (rueidis.includes(name) ? ' on this port: give the client one address, or the cluster client ports of the nodes' : '')

/** Returns the libraries that get the slot map at a port. Each must get all answers or none. */
async function grantedAt(port: number): Promise<string[]> {
  const granted: string[] = []
  for (const name of libraries) {
    const redis = await redisClient({ resp: { port } })
    const [, ...replies] = await redis.all(name ? `CLIENT SETINFO LIB-NAME ${name}` : 'PING', ...questions)
    const refusal = refusalOf(name)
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

test('with several nodes, the libraries that probe get the map only on the cluster client port', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const { server } = cluster.node(2)
  expect(await grantedAt(server.clusterClientPort)).toEqual(libraries)
  expect(await grantedAt(server.resp.port)).toEqual(others)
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
