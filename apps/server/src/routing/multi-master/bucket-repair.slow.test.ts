import { expect, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'

const pollOptions = { timeout: 60_000 }

test('a bucket gets more copies; a node that stays away is reported, then removed', async () => {
  await using cluster = await createTestCluster({
    nodes: 4,
    partitions: 4,
    config: { requestTimeoutMs: 30_000, awayMaxSeconds: 1 },
  })
  const client = bucketClient(cluster.node(1))
  const topology = () => client.node.partitions!.node.topology!
  const metrics = async () => (await fetch(`${cluster.node(1).url}/metrics`)).text()
  const keys = Array.from({ length: 12 }, (_, i) => `x:${i}`)
  await client.create('x:', { n: 1, r: 1, w: 1 })
  for (const key of keys) await client.set(key, key)
  const quorums = { n: 3, r: 2, w: 2 }
  expect((await client.create('x:', quorums)).body).toMatchObject(quorums)
  await expect.poll(() => topology().buckets[0], pollOptions).toMatchObject(quorums)
  expect(await metrics()).toMatch(/^caskade_cluster_collection_stopped 0/m)

  await cluster.stop(cluster.node(4))
  await expect.poll(metrics, pollOptions).toMatch(/^caskade_cluster_collection_stopped 1/m)
  await expect.poll(() => topology().members[3]!.state, pollOptions).toBe('removed')
  await expect.poll(metrics, pollOptions).toMatch(/^caskade_cluster_collection_stopped 0/m)
  for (const key of keys) expect((await client.get(key)).body.value).toBe(key)
})
