import { connect } from '@caskade/client'
import { newEncryptionKey } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import { createTestCluster } from '@caskade/server/testing'
import { expect, test, vi } from 'vitest'
import { latin1, recordsOfServer } from '../support/stored-records.js'
import { contentsOf } from './contents.js'
import { compareIndexes, createIndexes } from './index-checks.js'
import { faults } from './leader-faults.js'
import { indexedPrefix } from './operations.js'

const call = { timeoutMs: 60_000 }
const names = Array.from({ length: 200 }, (_, i) => `${i * 7919}`)

test.for(Object.keys(faults))(
  'an index build, DBSIZE, KEYS and FLUSHALL survive %s, with collections, history and encryption',
  { timeout: 400_000 },
  async (fault) => {
    const config = { encryption: { keys: [newEncryptionKey()] }, requestTimeoutMs: 30_000 }
    await using cluster = await createTestCluster({ nodes: 4, partitions: 8, config })
    await using client = await connect(`caskade://${cluster.host}:${cluster.port}`, {}, call)
    // Unlike the client, it repeats nothing.
    const redis = await RespClient.connect(cluster.port)
    const history = client.history(call)
    await history.set({})
    const keys = Array.from({ length: 600 }, (_, i) => `${indexedPrefix}${i}`)
    await client.rawCommand(
      ['CASKADE.LOAD', ...keys.flatMap((key, i) => [key, `{"group":${i % 3},"tags":["x"]}`, 0, 0])],
      call,
    )
    const words = Array.from({ length: 400 }, (_, i) => `${i}`.padStart(60, '0'))
    const collections = ['RPUSH', 'HSET', 'SADD', 'ZADD']
    for (const name of collections) await redis.call(name, name, ...words)

    /** The fault strikes when the node has listed its second short page with records. */
    async function struck<T>(work: () => Promise<T>, listingNode = 2): Promise<T> {
      await vi.waitFor(() => expect(names.map((name) => cluster.leaderOf(name).number)).toContain(2), 90_000)
      await cluster.ready()
      const { scans } = cluster.node(listingNode).server.clusterParts!
      const list = scans.list.bind(scans)
      let pages = 0
      let repair: Promise<() => Promise<unknown>> | undefined
      const spy = vi.spyOn(scans, 'list').mockImplementation(async (range) => {
        const page = await list({ ...range, limit: 20 })
        if (page.records.length > 0 && ++pages === 2) repair = faults[fault]!(cluster)
        await repair
        return page
      })
      const result = await work()
      spy.mockRestore()
      expect(repair).toBeDefined()
      await (await repair!)()
      return result
    }

    await struck(() => createIndexes(client.indexes(call)))
    await compareIndexes('the cluster', client.indexes(call), contentsOf(await recordsOfServer(client)))
    expect(await struck(() => redis.call('DBSIZE'))).toBe(':604\r\n')
    const found = (await struck(() => redis.call('KEYS', '*[17]'), 1))
      .split('\r\n')
      .filter((line) => /^[^*$]/.test(line))
    expect(found).toEqual(keys.filter((key) => /[17]$/.test(key)).sort())

    const { newest: since } = (await history.status()) as { newest: string }
    const clearAndWrite = async () => [await redis.call('FLUSHALL'), await redis.call('SET', keys[0]!, '{"group":1}')]
    expect(await struck(clearAndWrite)).toEqual(['+OK\r\n', '+OK\r\n'])
    redis.close()
    const records = await recordsOfServer(client)
    expect([...records.keys()]).toEqual([keys[0]])
    await compareIndexes('the cleared cluster', client.indexes(call), contentsOf(records))
    const deleted = new Set<string>()
    await vi.waitFor(async () => {
      const { changes } = await history.read({ since, database: 0 })
      for (const { type, key } of changes) if (type === 'delete') deleted.add(latin1(key))
      expect([...deleted].sort()).toEqual([...keys, ...collections].sort())
    }, 60_000)
  },
)

test.for(Object.keys(faults))(
  'DBSIZE, KEYS and FLUSHALL of a multi-master bucket survive %s, with encryption',
  { timeout: 400_000 },
  async (fault) => {
    const config = { encryption: { keys: [newEncryptionKey()] }, requestTimeoutMs: 30_000 }
    await using cluster = await createTestCluster({ nodes: 4, partitions: 8, config })
    const redis = await RespClient.connect(cluster.port)
    await redis.call('CASKADE.BACKUP', 'BUCKET', 'm:', '{"kind":"multi-master","rule":"siblings"}')
    const keys = names.map((name) => `m:${name}`)
    expect(await redis.call('CASKADE.LOAD', ...keys.flatMap((key) => [key, 'v', '0', '0']))).toBe('+OK\r\n')
    // The fault strikes during the count, and lasts.
    const { bucketPages } = cluster.node(2).server.clusterParts!
    const next = bucketPages.next.bind(bucketPages)
    let repair: Promise<() => Promise<unknown>> | undefined
    vi.spyOn(bucketPages, 'next').mockImplementationOnce(async (bucket, range) => {
      const page = await next(bucket, { ...range, limit: 5 })
      repair = faults[fault]!(cluster)
      await repair
      return page
    })
    expect(await redis.call('DBSIZE')).toBe(`:${keys.length}\r\n`)
    expect(repair).toBeDefined()
    expect((await redis.call('KEYS', '*')).match(/m:\d+/g)!.sort()).toEqual(keys.sort())
    expect([await redis.call('FLUSHALL'), await redis.call('SET', keys[0]!, 'new')]).toEqual(['+OK\r\n', '+OK\r\n'])
    await (await repair!)()
    expect(await redis.call('DBSIZE')).toBe(':1\r\n')
    redis.close()
  },
)
