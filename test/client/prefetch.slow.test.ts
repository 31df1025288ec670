import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { open, type RemoteDatabase } from 'caskade'
import { Redis } from 'ioredis'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'

const keys = Array.from({ length: 80 }, (_, i) => `{a}key${i}`)
const spread = keys.map((key, i) => (i % 2 === 0 ? key : `{b}key${i}`))

describe.each([
  ['a node alone', 1, true],
  ['the leader', 3, true],
  ['a follower', 3, false],
])('requests at %s', (_, nodes, isLeader) => {
  let cluster: TestCluster
  let redis: Redis
  let otherDatabase: Redis
  let db: RemoteDatabase

  beforeAll(async () => {
    cluster = await createTestCluster({ nodes, partitions: 2 })
    const leader = nodes === 1 ? cluster.node(1) : cluster.leaderOf('{a}')
    const { port } = cluster.nodes.find((node) => (node.port === leader.port) === isLeader)!
    redis = new Redis(port)
    otherDatabase = new Redis(port, { db: 3 })
    db = await open(`caskade://${cluster.host}:${port}`)
    for (const client of [redis, otherDatabase])
      await Promise.all([...keys, ...spread].map((key) => client.set(key, key)))
    for (const { server } of cluster.nodes) await server.store.flush()
  })

  afterAll(async () => {
    redis?.disconnect()
    otherDatabase?.disconnect()
    await db?.close()
    await cluster?.close()
  })

  /** Collects the test's keys, in their stored form, that any node prefetches for a read or reads. */
  function watchStores() {
    const prefetched = new Set<string>()
    const read = new Set<string>()
    const record = (into: Set<string>, source: Uint8Array, start: number, end: number) => {
      const key = Buffer.from(source.subarray(start, end)).toString('latin1')
      if (/\}key\d+$/.test(key)) into.add(key)
    }
    for (const { store } of cluster.nodes.map(({ server }) => server)) {
      const prefetch = store.prefetch.bind(store)
      vi.spyOn(store, 'prefetch').mockImplementation((source, bounds, count, isForWrites) => {
        for (let i = 0; i < count && !isForWrites; i++) record(prefetched, source, bounds[2 * i]!, bounds[2 * i + 1]!)
        prefetch(source, bounds, count, isForWrites)
      })
      store.onRead = (source, start, end) => record(read, source, start, end)
    }
    onTestFinished(() => void vi.restoreAllMocks())
    return { prefetched, read }
  }

  const pipelined = async (client: Redis, commands: string[][]) =>
    (await client.pipeline(commands).exec())!.map(([error, reply]) => error ?? reply)
  const gets = keys.map((key) => ['get', key])
  const overHttp = async (keys: string[]) => {
    const request = { method: 'POST', body: JSON.stringify({ keys }), headers: { 'content-type': 'application/json' } }
    const text = await (await fetch(`${cluster.url}/api/v1/kv/batch`, request)).text()
    return Array.from(text.matchAll(/"value":"(.*?)"/g), ([, value]) => value)
  }

  test.each<[string, string[], () => Promise<unknown>]>([
    ['a pipeline', keys, () => pipelined(redis, gets)],
    ['a pipeline in database 3', keys, () => pipelined(otherDatabase, gets)],
    ['MGET', keys, () => redis.mget(keys)],
    ['MGET in database 3', keys, () => otherDatabase.mget(keys)],
    ['MGET across partitions', spread, () => redis.mget(spread)],
    ['getMany', keys, () => db.getMany(keys)],
    ['getMany across partitions', spread, () => db.getMany(spread)],
    ['an HTTP batch', keys, () => overHttp(keys)],
    ['an HTTP batch across partitions', spread, () => overHttp(spread)],
  ])('%s prefetches the keys that it reads', async (_, values, request) => {
    const { prefetched, read } = watchStores()
    expect(await request()).toEqual(values)
    // A command that arrives by itself is not prefetched.
    expect([...read].filter((key) => prefetched.has(key)).length).toBeGreaterThan(70)
  })

  test('no node reads the keys of blind writes, or prefetches them from its tables', async () => {
    const { prefetched, read } = watchStores()
    const writes = keys.flatMap((key) => [
      ['set', key, key],
      ['set', key, key, 'EX', '1000'],
      ['setex', key, '1000', key],
      ['psetex', key, '1000000', key],
      ['mset', key, key, keys[0]!, keys[0]!],
    ])
    expect(new Set(await pipelined(redis, writes))).toEqual(new Set(['OK']))
    await Promise.all(keys.map((key) => db.put(key, key)))
    await redis.wait(nodes - 1, 0)
    expect([...prefetched, ...read]).toEqual([])
    await pipelined(
      redis,
      keys.map((key) => ['set', key, key, 'XX']),
    )
    expect([prefetched.size > 70, read.size]).toEqual([true, keys.length])
  })
})
