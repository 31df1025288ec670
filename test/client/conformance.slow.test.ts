import { randomBytes } from 'node:crypto'
import { runInNewContext } from 'node:vm'
import { connect as connectClient } from '@caskade/client'
import { RespClient } from '@caskade/loadgen/testing'
import { multiMasterKind, strongKind } from '@caskade/server/bucket-kinds'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { databaseSuite, historySuite, indexSuite, storageResults } from 'caskade/testing'
import caskadeDriver from 'caskade/unstorage'
import { Redis } from 'ioredis'
import Keyv from 'keyv-5'
import { createStorage, type StorageValue } from 'unstorage'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { keyvSuite } from '../adapters/keyv-suite.js'
import { eventually, patient, urlOf } from './test-servers.js'

const deployments = [
  ['one node', await createTestCluster(), strongKind],
  ['three nodes', await createTestCluster({ nodes: 3 }), strongKind],
  ['three multi-master nodes', await createTestCluster({ nodes: 3, defaultBucket: 'multi-master' }), multiMasterKind],
] as const

describe.each(deployments)('%s', (name, cluster, kind) => {
  afterAll(() => cluster.close())
  const connect = () => open(urlOf(cluster), patient)
  function redisClient(db = 0): Redis {
    const redis = new Redis(cluster.port, { db })
    onTestFinished(() => redis.disconnect())
    return redis
  }

  databaseSuite(name, connect, { isCluster: cluster.nodes.length > 1, kind })
  historySuite(name, connect, kind)
  indexSuite(name, connect, kind)

  async function connectEmpty() {
    const db = await connect()
    await db.clear()
    return db
  }
  keyvSuite(5, Keyv, { useKeyPrefix: { useKeyPrefix: false }, throwOnErrors: { throwOnErrors: true } }, connectEmpty)

  test('unstorage answers as with its memory driver', async () => {
    await (await connectEmpty()).close()
    const storage = createStorage({ driver: caskadeDriver({ base: urlOf(cluster), ...patient }) })
    expect(await storageResults(storage)).toEqual(await storageResults(createStorage<StorageValue>()))
    await storage.dispose()
  })

  test('a read with the consistency strong', async () => {
    await using db = await open(urlOf(cluster), { ...patient, consistency: 'strong' })
    await kind.unlessRefused('strongConsistency', () => db.get('key'))
  })

  test('Redis clients and HTTP have the same records, and see no tokens', async () => {
    await using db = await connect()
    const [redis, other, subscriber] = [redisClient(), redisClient(1), redisClient()]
    await other.set('other', 'database')
    await db.clear()
    await redis.set('a', 'text')
    const notified: string[] = []
    await redis.config('SET', 'notify-keyspace-events', 'E$')
    await subscriber.on('message', (_, key) => notified.push(key)).subscribe('__keyevent@0__:set')
    for (const n of [1, 2]) await db.put('b', { n })
    await expect.poll(() => notified, { timeout: 60_000 }).toEqual(['b', 'b'])
    expect(Object.fromEntries(await db.entries().toArray())).toEqual({ a: 'text', b: { n: 2 } })
    expect([(await redis.keys('*')).sort(), await redis.dbsize(), await other.get('other')]).toEqual([
      ['a', 'b'],
      2,
      'database',
    ])
    expect(await (await fetch(`${cluster.url}/api/v1/kv/b`)).json()).toMatchObject({ value: { n: 2 } })
  })

  test('Redis clients have collections, and keep the keys that they track in their caches', async () => {
    const redis = redisClient()
    await kind.unlessRefused('collections', () => redis.sadd('set', 'member'))
    expect(await redis.del('set')).toBe(kind.differs('collections') ? 0 : 1)
    if (cluster.nodes.length > 1 && !kind.differs('clientCaches')) return
    const client = await RespClient.connect(cluster.port)
    onTestFinished(() => client.close())
    for (const command of ['HELLO 3', 'CLIENT TRACKING ON', 'GET tracked']) await client.call(...command.split(' '))
    if (kind.differs('clientCaches')) expect((await client.replies(1))[0]).toMatch('invalidate')
    expect(await client.call('PING')).toMatch('PONG')
  })

  test('a cache evicts keys', async () => {
    const [redis, other] = [redisClient(), redisClient(1)]
    const keys = Array.from({ length: 50 }, (_, i) => `page:${i}`)
    for (const client of [redis, other]) await Promise.all(keys.map((key) => client.set(key, randomBytes(50_000))))
    await other.config('SET', 'maxmemory-policy', 'allkeys-random', 'maxmemory', '1mb')
    onTestFinished(async () => void (await redis.config('SET', 'maxmemory', 0)))
    await eventually(async () => expect(await other.exists(keys)).toBeLessThan(keys.length))
    await eventually(async () => expect((await redis.exists(keys)) === keys.length).toBe(kind.differs('eviction')))
  })

  test('the client refuses arguments of a wrong type, and takes bytes of another realm', async () => {
    await using client = await connectClient(urlOf(cluster))
    const key: Uint8Array = runInNewContext('Uint8Array.of(119)')
    const version = await client.write([{ type: 'put', key, value: key }], patient)
    const put = { type: 'put', key, value: 'new' }
    const wrongOperations = [
      ...[{ ifVersion: undefined }, { ifVersion: '' }, { replaces: undefined }, { ifNotExists: true }],
      ...[{ ttl: 1 }, { ttlMs: null }, { value: 1 }, { type: '1' }, { key: 1 }],
    ]
    const calls: [keyof typeof client, ...unknown[]][] = [
      ['clear', undefined],
      ['clear', { prefix: undefined }],
      ['clear', /^a/],
      ['clear', key],
      ['clear', { start: key }],
      ['write', put],
      ['write', [put], 5000],
      ['write', [put], { ifVersion: 0 }],
      ['get', key, { timeoutMs: '5000' }],
      ['get', key, AbortSignal.abort()],
      ['getMany', 'w'],
      ['watch', [119]],
    ]
    for (const wrong of wrongOperations) calls.push(['write', [{ ...put, ...wrong }]])
    for (const [i, [name, ...args]] of calls.entries())
      await expect((async () => Reflect.apply(client[name], client, args))(), `call ${i}`).rejects.toThrow(TypeError)
    expect(await client.get('w', patient)).toMatchObject({ version, value: Buffer.from('w') })
    await using db = await connect()
    expect(() => db.with(5000 as never)).toThrow(TypeError)
  })

  test('the commands of the client refuse wrong arguments', async () => {
    const redis = redisClient()
    const write = (...operation: string[]) => redis.call('CASKADE.WRITE', ...operation, '', '', '', '', 0)
    await expect(write('k', '15', 'v', '0', '')).rejects.toThrow('a tag must be')
    await expect(write('k', '2', '1,"admin":true', '0', '')).rejects.toThrow('is not valid JSON')
    await expect(write('k', '1', 'v', '-1', '')).rejects.toThrow('a ttl must be')
    await expect(write('k', '1', 'v', '0', 'x')).rejects.toThrow('a version must be')
    await expect(write('k', '1', 'v', '0', '', 'k2')).rejects.toThrow(
      kind.differs('transactions') ? 'a batch' : '5 arguments',
    )
    await expect(write('\0caskade\0{0}', '1', 'v', '0', '')).rejects.toThrow('invalid key')
    await expect(redis.call('CASKADE.SCAN', 'b', 'c', 'b', 1, 'forward', 'keys', 'ORDERED')).rejects.toThrow(
      'invalid start key',
    )
    // In the order of its store, any key of a multi-master bucket is a position.
    if (!kind.differs('wholeBucketOrder'))
      await expect(redis.call('CASKADE.SCAN', 'b', 'c', '\0', 1, 'forward', 'keys')).rejects.toThrow(
        'invalid start key: pass the last key of the previous page of this range',
      )
    await expect(redis.call('CASKADE.CHANGES')).rejects.toThrow('CASKADE.WATCH first')
    await expect(redisClient(1).call('CASKADE.READ', 'k', '', '')).rejects.toThrow('database 0')
    expect(await redis.exists('k')).toBe(0)
  })
})

test('a node with the store bitcask lists and clears its records', async () => {
  await using node = await createTestCluster({ config: { store: 'bitcask' } })
  await using db = await open(urlOf(node), patient)
  const keys = Array.from({ length: 1100 }, (_, i) => `k${1000 + i}`)
  await Promise.all([...keys, 'other'].map((key) => db.put(key, 1)))
  expect((await db.keys({ prefix: 'k' }).toArray()).sort()).toEqual(keys)
  await db.clear({ prefix: 'k' })
  expect(await db.keys().toArray()).toEqual(['other'])
})
