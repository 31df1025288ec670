import { slotCount } from '@caskade/engine'
import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { LeaderClients } from './leader-clients.js'
import { NodeClient } from './node-client.js'

test('a leader whose address leads to another cluster, or that is dead, is replaced by the given URL', async () => {
  await using other = await createTestCluster({ nodes: 2, partitions: 4 })
  const config = (node: number) => (node === 3 ? { advertiseHttp: new URL(other.url).host } : {})
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config })
  const seed = new NodeClient({ url: new URL(cluster.url), password: undefined, timeoutMs: 30_000 })
  onTestFinished(() => seed.close())
  using leaders = new LeaderClients(seed, 30_000)
  const used = async () => {
    await leaders.refresh()
    return new Set(Array.from({ length: slotCount }, (_, slot) => leaders.of(slot).url.origin))
  }
  await expect.poll(used, { timeout: 30_000 }).toEqual(new Set([cluster.url, cluster.node(2).url]))
  await cluster.kill(2)
  expect(await used()).toEqual(new Set([cluster.url]))
})
