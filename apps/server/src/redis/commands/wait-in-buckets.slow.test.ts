import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 30_000 } })
  const { create } = bucketClient(cluster.node(1))
  await create('m:')
  await create('one:', { n: 1, r: 1, w: 1 })
  await create('any:', { n: 3, r: 1, w: 1 })
  await create('all:', { n: 3, r: 1, w: 3 })
})
afterAll(() => cluster.close())

const connect = () => redisClient(cluster.node(1).server)

test.each([
  ['SET m:a 1'],
  ['INCR m:a'],
  ['SET m:new 1 NX'],
  ['EXPIRE m:a 1000'],
  ['MSET m:a 1 m:b 2'],
  ['DEL m:b strong'],
  ["EVAL return(redis.call('INCR',KEYS[1])) 1 m:a"],
  ['MULTI', 'INCR m:a', 'EXEC'],
  ['SET strong 1', 'SET m:a 1'],
])('WAITAOF syncs the multi-master stores after %s', async (...commands) => {
  const { all, last } = await connect()
  // A connection's later requests for multi-master keys take a shorter path than its first.
  await last('GET m:a')
  for (const reply of await all(...commands)) expect(reply).not.toMatch(/^-/)
  const syncs = cluster.nodes.map(({ server }) => vi.spyOn(server.partitions!.node, 'syncState'))
  try {
    expect(await last('WAITAOF 1 2 0')).toBe('*2 :1 :2')
    for (const sync of syncs) expect(sync).toHaveResolved()
    for (const sync of syncs) sync.mockClear()
    expect(await all('GET m:a', 'WAITAOF 1 2 0')).toContain('*2 :1 :2')
    for (const sync of syncs) expect(sync).not.toHaveBeenCalled()
  } finally {
    vi.restoreAllMocks()
  }
})

test.each([
  [['m:a'], 1, 2],
  [['one:a'], 0, 0],
  [['any:a'], 0, 2],
  [['all:a'], 2, 2],
  [['all:a', 'strong'], 1, 2],
  [['one:a', 'm:a', 'strong'], 0, 0],
])('writes to %j are known to have %i other copies at once, and %i in the end', async (keys, known, others) => {
  const { all, last } = await connect()
  await all(...keys.map((key) => `SET ${key} 1`))
  expect([await last('WAIT 0 0'), await last('MULTI', 'WAIT 9 0', 'EXEC')]).toEqual([`:${known}`, `*1 :${known}`])
  const replies = [`:${others}`, `*2 :1 :${others}`]
  expect(await all('WAIT 9 0', 'WAITAOF 1 9 0', 'WAIT 9 0', 'WAITAOF 1 9 0')).toEqual([...replies, ...replies])
})

test.each([
  ['FLUSHDB', ':0'],
  ['SELECT 1', ':2'],
])('a flush after %s counts the replicas of the buckets that it has written', async (first, reply) => {
  expect(await (await connect()).last(first, 'FLUSHDB', 'WAIT 9 0')).toBe(reply)
})

test('a replica whose fsync hangs has the write, but not on its disk', async () => {
  const { all } = await connect()
  using _hanging = vi.spyOn(cluster.node(3).server.partitions!.node, 'syncState').mockReturnValue(new Promise(() => {}))
  expect(await all('SET m:a 1', 'WAIT 2 0', 'WAITAOF 1 1 0', 'WAITAOF 1 2 500')).toEqual([
    '+OK',
    ':2',
    '*2 :1 :1',
    expect.not.stringMatching(/:2/),
  ])
})

test('a dead replica does not count, and a wait ends when it has returned', async () => {
  const { all, last } = await connect()
  await cluster.stop(cluster.node(3))
  expect(await all('SET m:a 2', 'SET strong 2', 'WAIT 2 100', 'WAITAOF 1 1 0')).toEqual([
    '+OK',
    '+OK',
    ':1',
    '*2 :1 :1',
  ])
  const reply = last('WAITAOF 1 2 0')
  await cluster.restart(cluster.node(3))
  expect(await reply).toBe('*2 :1 :2')
})
