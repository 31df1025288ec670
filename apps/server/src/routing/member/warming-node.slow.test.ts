import { randomBytes } from 'node:crypto'
import { holdWarmup } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'

const pollOptions = { timeout: 30_000 }

test.skipIf(process.platform === 'win32')(
  'a warming node is ready, and leads when it is warm or another one stops',
  async () => {
    const cluster = await createTestCluster({ nodes: 3, partitions: 8, config: { requestTimeoutMs: 60_000 } })
    onTestFinished(() => cluster.close())
    const client = await RespClient.connect(cluster.node(3).port)
    for (let i = 0; i < 48; i++) await client.call('SET', `key${i}`, randomBytes(384 << 10).toString('base64'))
    client.close()
    const get = (node: number, path: string) => fetch(`${cluster.node(node).url}/${path}`)
    const text = async (node: number, path: string) => (await get(node, path)).text()
    const { member } = cluster.node(1).server.partitions!.node
    const leads = () =>
      cluster.node(3).server.partitions!.node.overview!.members.find(({ number }) => number === member)!.leads
    await expect.poll(() => cluster.node(1).server.store.stats().keysEstimate, pollOptions).toBeGreaterThanOrEqual(48)

    async function restartCold(whileWarming: () => Promise<void>) {
      await cluster.stop(1)
      using _ = holdWarmup()
      await cluster.restart(1)
      await expect.poll(async () => (await get(1, 'readyz')).status, pollOptions).toBe(200)
      await expect
        .poll(() => text(3, 'api/v1/cluster'), pollOptions)
        .toMatch(RegExp(`Any one node can fail.*Node ${member} is warming up`))
      await whileWarming()
    }

    await restartCold(async () => {
      expect(await text(1, 'metrics')).toMatch(/^caskade_store_lsm_warmup_bytes_left [1-9]/m)
      // Wait 5 seconds. A node that had finished loading its tables would lead its partitions again by then.
      const endMs = cluster.now() + 5000
      await expect.poll(() => leads() > 0 || cluster.now() > endMs, pollOptions).toBe(true)
      expect(leads()).toBe(0)
    })
    await expect.poll(leads, pollOptions).toBeGreaterThanOrEqual(2)
    expect(await text(3, 'api/v1/cluster')).not.toContain('warming')

    await restartCold(async () => {
      await cluster.stop(2)
      await expect.poll(leads, pollOptions).toBe(4)
    })
  },
)
