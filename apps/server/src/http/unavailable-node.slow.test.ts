import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createTestCluster } from '../test-cluster/index.js'
import { clientOf } from '../testing/api-client.js'
import { temporaryDirectory } from '../testing/test-node.js'

const patience = { timeout: 30_000 }

test('a request that fails for lack of a majority is logged as a warning', async () => {
  const logFile = join(await temporaryDirectory(), 'log')
  const config = (node: number) => ({ requestTimeoutMs: 500, ...(node === 1 && { logLevel: 'warn', logFile }) })
  await using cluster = await createTestCluster({ nodes: 3, partitions: 1, config })
  const { ask, get } = clientOf(cluster.node(1).server)
  await Promise.all([cluster.kill(2), cluster.kill(3)])
  await expect.poll(async () => (await ask('GET', '/readyz')).status, patience).toBe(503)
  expect((await get('a')).body.error.code).toBe('CASKADE_UNAVAILABLE')
  await expect
    .poll(() => readFile(logFile, 'utf8'), patience)
    .toMatch(/"level":"warn".*request failed: CASKADE_UNAVAILABLE/)
})

test('/readyz of a draining member does not blame its disk', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4 })
  const { server } = cluster.node(1)
  await server.handOver()
  for (const scope of ['cluster', 'node'])
    await expect
      .poll(async () => (await clientOf(server).ask('GET', `/readyz?scope=${scope}`)).body.reasons, patience)
      .toEqual(['the node is draining'])
})
