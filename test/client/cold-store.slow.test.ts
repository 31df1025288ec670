import type { StoreStats } from '@caskade/engine'
import { SlowDisk } from '@caskade/engine/testing'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { open, type RemoteDatabase } from 'caskade'
import { Redis } from 'ioredis'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'

/** Each record has a block of its own. All are in one partition, but those of `other`. */
const contentOf = (key: string) => key.padEnd(5000, '.')
const keys = ['{a}hot', ...Array.from({ length: 20 }, (_, i) => [`{a}cold${i}`, `{other}cold${i}`]).flat()]

describe.each([1, 3])('%i nodes with a slow disk', (nodes) => {
  let cluster: TestCluster
  let redis: Redis
  let hot: Redis
  let db: RemoteDatabase
  let used = 0
  const recordUrl = (key: string) => `${cluster.url}/api/v1/kv/${encodeURIComponent(key)}`
  const overHttp = async (key: string) => ((await (await fetch(recordUrl(key))).json()) as { value: string }).value
  const putOverHttp = async (key: string, headers = {}) =>
    (
      await fetch(recordUrl(key), {
        method: 'PUT',
        body: 'new',
        headers: { ...headers, 'content-type': 'application/octet-stream' },
      })
    ).status

  beforeAll(async () => {
    cluster = await createTestCluster({ nodes, config: { mappedBytes: 0, requestTimeoutMs: 60_000 } })
    redis = new Redis(cluster.redisUrl)
    hot = new Redis(cluster.redisUrl)
    db = await open(`caskade://${cluster.host}:${cluster.port}`, { timeoutMs: 60_000 })
    for (const key of keys) await redis.set(key, contentOf(key))
    await redis.wait(nodes - 1, 0)
    for (const { server } of cluster.nodes) {
      await vi.waitUntil(() => keys.every((key) => server.store.getSync(Buffer.from(key))), 30_000)
      await server.store.flush()
      server.store.getSync(Buffer.from('{a}hot'))
    }
  })

  afterAll(async () => {
    redis?.disconnect()
    hot?.disconnect()
    await db?.close()
    await cluster?.close()
  })

  const lastOf = async (commands: ReturnType<Redis['multi']>) => (await commands.exec())!.at(-1)![1]
  /** Each resolves to the value that `key` has had. `other` is in another partition. */
  const reads: Record<string, (key: string, other: string) => Promise<unknown>> = {
    GET: (key) => redis.get(key),
    'a pipeline': (key, other) => lastOf(redis.pipeline().set('{a}new', 1).get(other).get(key)),
    MGET: async (key, other) => (await redis.mget(other, key))[1],
    GETSET: (key) => redis.getset(key, 'new'),
    EXEC: (key, other) => lastOf(redis.multi().strlen(other).get(key)),
    WATCH: (key) => redis.watch(key).then(() => lastOf(redis.multi().get(key))),
    'a script': (key) => redis.eval("return redis.call('get', KEYS[1])", 1, key),
    'get of the client': (key) => db.get(key),
    'an eventual get of the client': (key) => db.with({ consistency: 'eventual' }).get(key),
    'a conditional put of the client': (key) => db.put(key, 'new', { ifNotExists: true }).then(() => db.get(key)),
    'GET over HTTP': overHttp,
    'a conditional PUT over HTTP': async (key) =>
      (await putOverHttp(key, { 'if-none-match': '*' })) === 412 && db.get(key),
  }

  test.each(Object.keys(reads))('%s waits for the disk, and holds up no other client', async (name) => {
    const key = `{a}cold${++used}`
    using disk = new SlowDisk()
    let isAnswered = false
    const cold = reads[name]!(key, `{other}cold${used}`).finally(() => (isAnswered = true))
    await expect.poll(() => disk.waitingReads, { timeout: 30_000 }).toBeGreaterThan(0)
    expect(await hot.get('{a}hot')).toBe(contentOf('{a}hot'))
    expect(await overHttp('{a}hot')).toBe(contentOf('{a}hot'))
    expect(await hot.incr('{a}count')).toBe(used)
    expect(isAnswered).toBe(false)
    disk.release()
    expect(await cold).toBe(contentOf(key))
    expect(disk.blockingReads).toBe(0)
  })

  test('a write that has waited is made once, and before the later commands of its connection', async () => {
    using disk = new SlowDisk()
    const replies = redis.pipeline().append('{a}cold0', 'x').set('{a}cold0', 'y').append('{a}cold0', 'z').exec()
    await expect.poll(() => disk.waitingReads, { timeout: 30_000 }).toBeGreaterThan(0)
    disk.release()
    expect((await replies)!.map(([, reply]) => reply)).toEqual([5001, 'OK', 2])
  })

  test('writes that do not look at the old record need no disk', async () => {
    using disk = new SlowDisk()
    await redis.set('{a}cold17', 'new')
    await db.put('{a}cold18', 'new')
    expect(await putOverHttp('{a}cold19')).toBeLessThan(300)
    expect([disk.waitingReads, disk.blockingReads]).toEqual([0, 0])
  })
})

test('a multi-master bucket waits for the disk, holds up no other client, and counts in the status', async () => {
  await using cluster = await createTestCluster({ nodes: 3, config: { mappedBytes: 0, requestTimeoutMs: 60_000 } })
  const api = async (url: string, path: string, method = 'GET', body?: object) => {
    const sent = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    return (await fetch(`${url}/api/v1/${path}`, { method, ...sent })).json() as Promise<{ store: StoreStats }>
  }
  await api(cluster.url, 'buckets/b:', 'PUT', { kind: 'multi-master', w: 3 })
  const [redis, hot] = [new Redis(cluster.redisUrl), new Redis(cluster.redisUrl)]
  using _ = { [Symbol.dispose]: () => void [redis, hot].map((each) => each.disconnect()) }
  for (const key of ['b:hot', 'b:read', 'b:written', 'b:z']) await redis.set(key, contentOf(key))
  for (const { server } of cluster.nodes) for (const store of server.partitions!.node.files!.stores) await store.flush()
  await hot.set('b:hot', 'new')

  using disk = new SlowDisk()
  const cold = Promise.all([redis.get('b:read'), redis.set('b:written', 'new')])
  await expect.poll(() => disk.waitingReads, { timeout: 30_000 }).toBeGreaterThan(0)
  expect(await hot.get('b:hot')).toBe('new')
  disk.release()
  expect(await cold).toEqual([contentOf('b:read'), 'OK'])
  const { details } = (await api(cluster.url, 'status')).store
  expect(details['lsm.loads']).toBeGreaterThan(0)
  expect(details['lsm.unmappedBytes']).toBeGreaterThan(20_000)
})
