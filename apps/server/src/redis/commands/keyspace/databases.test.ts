import { databaseOfKey, databasePrefixes, slotOfKey } from '@caskade/engine'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { storedKey } from '../../../keyspace/keys.js'
import type { Node } from '../../../node.js'
import { multiMasterKind, strongKind } from '../../../testing/bucket-kinds.js'
import { redisClient } from '../../../testing/redis-client.js'
import { createTestCluster, type TestCluster } from '../../../testing/test-cluster.js'
import { testNode } from '../../../testing/test-node.js'

test('a key has the same slot in every database', () => {
  expect(storedKey(5, Buffer.from('k')).toString('hex')).toBe('006361736b616465006462057d806b')
  for (const database of databasePrefixes.keys())
    for (const key of ['a', '{user}:1', 'x}y', '{}'].map((text) => Buffer.from(text))) {
      const stored = storedKey(database, key)
      expect(slotOfKey(stored, 0, stored.length)).toBe(slotOfKey(key, 0, key.length))
      expect(databaseOfKey(stored)).toBe(database)
    }
})

test('FLUSHDB that runs in slices answers when its last deletion is durable', async () => {
  const { node } = await testNode({ store: 'bitcask' })
  const { all, last } = await redisClient(node)
  await all(...Array.from({ length: 200 }, (_, i) => `SET key${i} 1`))
  let now = performance.now()
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (now += 10))
  onTestFinished(() => clock.mockRestore())
  let durableSequence = 0
  vi.spyOn(node.store, 'durable').mockImplementation(async () => {
    durableSequence = node.store.stats().sequence
  })
  expect(await last('FLUSHDB')).toBe('+OK')
  expect(durableSequence).toBe(node.store.stats().sequence)
})

describe.each([
  ['lsm', 'strong'],
  ['bitcask', 'strong'],
  ['cluster', 'strong'],
  ['cluster', 'multi-master'],
] as const)('%s, %s', (subject, defaultBucket) => {
  const kind = defaultBucket === 'strong' ? strongKind : multiMasterKind
  let cluster: TestCluster | undefined
  beforeAll(async () => {
    if (subject === 'cluster') cluster = await createTestCluster({ defaultBucket })
  })
  afterAll(() => cluster?.close())

  async function emptyNode() {
    const node = subject === 'cluster' ? cluster!.nodes[2]! : (await testNode({ store: subject })).node
    const client = await redisClient(node)
    await client.last('FLUSHALL')
    return { node, ...client }
  }
  const listed = async ({ http }: Node, query: string) => {
    const response = await fetch(`http://127.0.0.1:${http.port}/api/v1/kv?${query}`)
    return ((await response.json()) as { items: unknown[] }).items.length
  }

  if (subject !== 'bitcask')
    test('SCAN seeks to the plain start of its pattern', async () => {
      const { all, last } = await emptyNode()
      await all('SELECT 5', ...Array.from({ length: 50 }, (_, i) => `SET key${i} 1`))
      expect(await last('SCAN 0 MATCH key42* COUNT 5')).toBe('*2 0 *1 key42')
    })

  test('commands over all keys see one database, and HTTP sees database 0', async () => {
    const { node, all, last } = await emptyNode()
    const many = Array.from({ length: 30 }, (_, i) => `key${i}`).sort()
    // In the store's key order, all keys of the other databases sort between `\0a` and `z`, the two keys of database 0.
    await all('MSET \0a 0 z 0', 'SELECT 15', 'SET z 15', 'SELECT 5', ...many.map((key) => `SET ${key} 5`))
    for (const [database, keys] of [
      [0, ['\0a', 'z']],
      [5, many],
      [15, ['z']],
    ] as const) {
      expect(await last(`SELECT ${database}`, 'DBSIZE')).toBe(`:${keys.length}`)
      expect((await last('KEYS *')).split(' ').slice(1).sort()).toEqual(keys)
      expect(keys).toContain(await last('RANDOMKEY'))
      const scanned: string[] = []
      let cursor = '0'
      do {
        const words = (await last(`SCAN ${cursor} COUNT 2`)).split(' ')
        cursor = words[1]!
        scanned.push(...words.slice(3))
      } while (cursor !== '0')
      expect(scanned.sort()).toEqual(keys)
    }
    await expect
      .poll(() => last('INFO keyspace'), { timeout: 30_000 })
      .toMatch(/db0:keys=2,.* db5:keys=30,.* db15:keys=1,/)
    expect([await listed(node, 'limit=3'), await listed(node, 'databases=true')]).toEqual([2, 33])
    const sizes = async () =>
      (await all(...[0, 5, 15].flatMap((each) => [`SELECT ${each}`, 'DBSIZE']))).filter((reply) => reply !== '+OK')
    await all('SELECT 0', 'FLUSHDB')
    expect(await sizes()).toEqual([':0', ':30', ':1'])
    await all('SELECT 0', 'SET z 0', 'SELECT 5', 'FLUSHDB')
    expect(await sizes()).toEqual([':1', ':0', ':1'])
    await last('FLUSHALL')
    expect(await sizes()).toEqual([':0', ':0', ':0'])
  })

  test('a transaction uses keys of several databases and partitions', async () => {
    const { last } = await emptyNode()
    const queue = [
      'SELECT 1',
      'MSET a 1 b 2',
      'MOVE a 2',
      'MOVE b 2',
      'SELECT 16',
      'SELECT 2',
      'COPY a b DB 3',
      'COPY b a DB 3',
    ]
    await last('MULTI', ...queue, 'EXEC')
    expect(await last('MGET a b')).toBe('*2 1 2')
    expect(await last('SELECT 3', 'MULTI', 'SELECT 4', 'DISCARD', 'MGET a b')).toBe('*2 2 1')
    expect(await last('SELECT 1', 'EXISTS a b')).toBe(':0')
    expect(await last('WATCH a', 'SELECT 2', 'SET a 5', 'MULTI', 'EXEC')).toBe('*0')
    expect(await last('WATCH a', 'SET a 6', 'SELECT 1', 'MULTI', 'EXEC')).toBe('*-1')
    expect(await last('RESET', 'CLIENT INFO')).toContain(' db=0 ')
  })

  test('keys that are too long with a prefix, or that begin with one, are refused', async () => {
    const { raw, all, last } = await emptyNode()
    const long = 'x'.repeat(65_522)
    const tooLong = '-ERR invalid key: a key must have 1 to 65521 bytes, got 65522'
    await all(`SET ${long} 1`, 'MSET a 1 b 1')
    const moved = kind.differs('sizeLimits') ? expect.stringMatching(/^-ERR invalid key: .* 32000 bytes/) : tooLong
    expect(await all(`MOVE ${long} 1`, `COPY a ${long} DB 1`, `COPY b ${long} DB 1`)).toEqual([moved, tooLong, tooLong])
    expect(await raw.call('GET', storedKey(1, Buffer.from('a')))).toMatch(/^-ERR invalid key/)
    expect(await last('SELECT 1', `GET ${long}`)).toBe(tooLong)
    expect(await last(`SET ${long.slice(1)} 1`)).toBe('+OK')
  })
})

test('INFO estimates the keys of large databases', async () => {
  const { node } = await testNode()
  for (let i = 0; i < 6000; i++) node.store.putSync(storedKey(i < 2000 ? 0 : 7, Buffer.from(`k${i}`)), Buffer.from('v'))
  expect(await (await redisClient(node)).last('INFO')).toMatch(/db0:keys=(19|20)\d\d,.* db7:keys=(39|40)\d\d,/)
})

test('string commands refuse a record of another type', async () => {
  const { node } = await testNode()
  const { all, last } = await redisClient(node)
  await last('HSET h field 1')
  for (const reply of await all('GET h', 'INCR h', 'APPEND h x', 'GETSET h x', 'SET h x GET', 'BITOP OR s h'))
    expect(reply).toMatch(/^-WRONGTYPE /)
  expect(await last('SET s 1', 'MGET h s')).toBe('*2 $-1 1')
  expect(await all('SCAN 0 TYPE hash', 'SCAN 0 TYPE string')).toEqual(['*2 0 *1 h', '*2 0 *1 s'])
  expect(await last('EXPIRE h 1000', 'RENAME h g', 'MOVE g 1', 'SELECT 1', 'TYPE g')).toBe('+hash')
  expect(await last('SET g 1', 'TYPE g')).toBe('+string')
})
