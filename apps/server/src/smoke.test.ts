import { expect, onTestFinished, test } from 'vitest'
import { clientOf, redis } from './testing/api-client.js'
import { createTestCluster } from './testing/test-cluster.js'
import { testNode } from './testing/test-node.js'

// The smoke test of `npm test`. behaviour.slow.test.ts and the slow tests in http/ cover all cases.

async function threeNodes() {
  const cluster = await createTestCluster()
  onTestFinished(() => cluster.close())
  expect(cluster.nodes).toHaveLength(3)
  return cluster.nodes
}

test.each([
  ['a standalone node', async () => [(await testNode()).node]],
  ['three nodes', threeNodes],
] as const)('HTTP, Redis and transactions see the same records on %s', async (_, start) => {
  const nodes = await start()
  const [writer, reader] = [clientOf(nodes[0]!), clientOf(nodes.at(-1)!)]
  // These keys cover both partitions of the cluster.
  const keys = ['a', 'b', 'c', 'd']
  const values = () => Promise.all(keys.map(async (key) => (await reader.get(key)).body.value))
  const putAll = (value: number, version: number) =>
    writer.transact([
      ...keys.map((key) => ({ type: 'put', key, value })),
      { type: 'check', key: 'guard', condition: { ifVersion: version } },
    ])

  const { version } = (await writer.put('guard', '{"value":0}')).body
  expect((await putAll(1, version)).status).toBe(200)
  expect(await values()).toEqual([1, 1, 1, 1])

  expect(await redis(nodes.at(-1)!.resp.port, 'INCR', 'guard')).toBe(':1\r\n')
  expect((await putAll(2, version)).status).toBe(412)
  expect(await values()).toEqual([1, 1, 1, 1])

  expect(await redis(nodes[0]!.resp.port, 'DEL', ...keys)).toBe(':4\r\n')
  expect((await reader.get('a')).status).toBe(404)
})
