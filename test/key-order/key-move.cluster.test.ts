import { createTestCluster } from '@caskade/server/testing'
import { expect, test } from 'vitest'
import { RealPorts } from './real-ports.js'

test('every command, route and call has one order while its key moves', { timeout: 240_000 }, async () => {
  const [partitions, requestTimeoutMs] = [2, 20_000]
  await using cluster = await createTestCluster({ nodes: 3, partitions, config: { requestTimeoutMs } })
  const nodes = cluster.nodes.map(({ number, host, port, url }) => ({
    number,
    resp: { host, port },
    http: { host, port: Number(new URL(url).port) },
  }))
  await using ports = await RealPorts.open({ nodes: () => nodes, partitions, requestTimeoutMs }, 1)
  const pollOptions = { timeout: 60_000 }
  async function change(prefix: string, kind: string): Promise<void> {
    const url = `${cluster.url}/api/v1/buckets/${prefix}`
    const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ kind }) }
    expect((await fetch(url, request)).status).toBe(200)
    await expect.poll(async () => (await fetch(url)).json(), pollOptions).toMatchObject({ kind, state: 'active' })
  }

  for (const [seed, kinds] of [
    ['strong', 'multi-master', 'strong'],
    ['multi-master', 'strong', 'multi-master'],
  ].entries()) {
    const prefix = `${seed}:`
    await change(prefix, kinds.shift()!)
    const clients = ports.clients(prefix, seed + 1, 5, kinds.length)
    const { counts } = clients
    async function answers(count: number): Promise<void> {
      const wanted = counts.answered + count
      await expect.poll(() => counts.answered, pollOptions).toBeGreaterThan(wanted)
    }
    clients.start()
    try {
      for (const kind of kinds) {
        await answers(200)
        await change(prefix, kind)
      }
      await answers(200)
    } finally {
      await clients.stop()
    }
    expect(await clients.check()).toEqual([])
  }
})
