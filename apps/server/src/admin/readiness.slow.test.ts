import { expect, test } from 'vitest'
import { createTestCluster } from '../test-cluster/index.js'

const pollOptions = { timeout: 30_000, interval: 100 }

test('the probe of a node fails when it is cut off, but not for dead others, even after its own restart', async () => {
  await using cluster = await createTestCluster({ nodes: 7, partitions: 32 })
  const probe = async (node: number, scope: string) =>
    (await fetch(`${cluster.node(node).url}/readyz?scope=${scope}`)).text()
  cluster.partition(3)
  await expect.poll(() => probe(3, 'node'), pollOptions).toContain('cut off')
  cluster.heal()
  await cluster.ready()

  await Promise.all([6, 7, 2].map((node) => cluster.kill(node)))
  await cluster.restart(2)
  for (const node of [1, 2, 3, 4, 5]) {
    await expect.poll(() => probe(node, 'cluster'), pollOptions).toContain('have no leader')
    await expect.poll(() => probe(node, 'node'), pollOptions).toBe('{"status":"ready"}')
  }
}, 120_000)
