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

test('caches serve a hot multi-master key, and follow writes at other nodes, also after one is killed', async () => {
  const config = { requestTimeoutMs: 30_000 }
  const cluster = await createTestCluster({ nodes: 3, partitions: 2, defaultBucket: 'multi-master', config })
  onTestFinished(() => cluster.close())
  const portOf = (node: number) => cluster.node(node).server.resp.port
  const reader = await connect(portOf(1), true)
  // Unlike the built-in cache, this one stores a reply after the push messages that have arrived with it.
  const simple = await createClient({ socket: { host: '127.0.0.1', port: portOf(1) }, RESP: 3, emitInvalidate: true })
    .on('invalidate', () => (cached = undefined))
    .connect()
  onTestFinished(() => simple.destroy())
  let cached: string | null | undefined
  async function readBoth(): Promise<unknown[]> {
    const value = await reader.get('hot')
    cached ??= await simple.get('hot')
    return [value, cached]
  }
  async function hitsOfTen(): Promise<number> {
    const before = reader.clientSideCache!.stats().hitCount
    // Each PING lets the client see an invalidation that has followed the reply.
    for (let i = 0; i < 10; i++) await reader.get('hot').then(() => reader.ping())
    return reader.clientSideCache!.stats().hitCount - before
  }
  async function expectToFollow(node: number, value: string): Promise<void> {
    await readBoth()
    const writer = await connect(portOf(node), false)
    await expect.poll(() => writer.set('hot', value).catch(String)).toBe('OK')
    await expect.poll(readBoth).toEqual([value, value])
    await expect.poll(hitsOfTen).toBeGreaterThan(7)
  }

  await expectToFollow(2, 'before')
  await cluster.kill(cluster.node(2))
  await expectToFollow(3, 'after the kill')
  await reader.set('hot', 'own')
  await reader.ping()
  expect(await reader.get('hot')).toBe('own')
})
