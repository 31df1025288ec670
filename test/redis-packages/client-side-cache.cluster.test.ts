import { createTestCluster } from '@caskade/server/testing'
import { createClient } from 'redis'
import { expect, onTestFinished, test } from 'vitest'

async function connect(port: number, isCaching: boolean) {
  const socket = { host: '127.0.0.1', port }
  const client = createClient({ socket, RESP: 3, ...(isCaching && { clientSideCache: {} }) }).on('error', () => {})
  await client.connect()
  onTestFinished(() => client.destroy())
  return client
}

test.each([
  { nodes: 3, replicas: 3 },
  { nodes: 5, replicas: 5 },
] as const)("node-redis's cache follows writes through a killed leader: $nodes nodes", async ({ nodes, replicas }) => {
  const cluster = await createTestCluster({ nodes, partitions: 8, replicas, config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => cluster.close())
  const keys = Array.from({ length: 40 }, (_, i) => `key:${i}`)
  const leader = cluster.leaderOf(keys[0]!)
  const [first, second] = cluster.nodes.filter((node) => node !== leader).map(({ server }) => server.resp.port)
  const [reader, writer] = [await connect(first!, true), await connect(second!, false)]
  const readAll = async () => new Set(await Promise.all(keys.map((key) => reader.get(key))))
  async function expectToFollow(value: string): Promise<void> {
    for (const key of keys) await expect.poll(() => writer.set(key, value).catch(String)).toBe('OK')
    await expect.poll(readAll).toEqual(new Set([value]))
    const hits = () => reader.clientSideCache!.stats().hitCount
    await expect.poll(async () => -hits() + (await readAll().then(hits))).toBe(keys.length)
  }

  await expectToFollow('before')
  await cluster.kill(leader)
  await expectToFollow('after the kill')
  await cluster.restart(leader)
  await cluster.ready()
  await expectToFollow('after the restart')
  for (const key of keys) {
    await reader.set(key, 'own')
    // The invalidation directly follows the reply, but may be in the next TCP segment.
    await reader.ping()
    expect(await reader.get(key)).toBe('own')
  }
})
