import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { patient, urlOf } from './test-servers.js'

// A member that has lost its data, and was started without --join, runs alone.

test('a seed that runs alone is not used if another seed is in a cluster', async () => {
  await using standalone = await createTestCluster()
  await using cluster = await createTestCluster({ nodes: 2, partitions: 1 })
  await using db = await open(urlOf(standalone, cluster), patient)
  await db.put('key', 1)
  await using direct = await open(urlOf(cluster), patient)
  expect(await direct.get('key')).toBe(1)
})

test('a seed that runs alone gets no writes while the cluster is away', async () => {
  await using standalone = await createTestCluster()
  await using cluster = await createTestCluster({ nodes: 2, partitions: 1 })
  await standalone.stop()
  await using db = await open(urlOf(standalone, cluster), patient)
  await standalone.restart()
  await cluster.close()
  await expect(db.with({ timeoutMs: 1000 }).put('key', 1)).rejects.toThrow(/no result/)
})
