import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

afterEach(() => vi.restoreAllMocks())

async function start() {
  const cluster = await createTestCluster({ nodes: 3, partitions: 1, config: { requestTimeoutMs: 120_000 } })
  onTestFinished(() => cluster.close())
  const leader = cluster.leaderOf('a')
  const { server } = leader
  const client = await redisClient(server)
  const puts = vi.spyOn(server.partitions!, 'putHere')
  const directCount = () => puts.mock.results.filter(({ value }) => value === 'ran').length
  await vi.waitFor(async () => {
    await client.last('SET a 0')
    expect(directCount()).toBeGreaterThan(0)
  }, 60_000)
  puts.mockClear()
  return { cluster, leader, server, client, puts, directCount }
}

/** A TTL reply in units of 1,000 seconds, so that the test's own duration does not count. */
const rounded = (reply: string) => (reply === ':-1' ? 'none' : Math.round(Number(reply.slice(1)) / 1000))

test('only a SET without options, or with a valid EX or PX, skips its handler', async () => {
  const { client, directCount } = await start()
  for (const [command, reply, ttl, isDirect] of [
    ['SET a 1 EX 5000', '+OK', 5, true],
    ['set a 2 px 7000000', '+OK', 7, true],
    ['SET a 3 KEEPTTL', '+OK', 7, false],
    ['SET a 4 EX 0', expect.stringMatching(/^-ERR invalid expire time/), 7, false],
    ['SET a 4 PX x', expect.stringMatching(/^-ERR value is not an integer/), 7, false],
    ['SET a 4 EX 9223372036854775807', expect.stringMatching(/^-ERR invalid expire time/), 7, false],
    ['SET a 4 EX 5000 NX', '$-1', 7, false],
    ['SET a 4 XY 5000', '-ERR syntax error', 7, false],
    ['SET a 5', '+OK', 'none', true],
  ] as const) {
    const before = directCount()
    const [own, left] = await client.all(command, 'TTL a')
    expect([own, rounded(left!), directCount() > before], command).toEqual([reply, ttl, isDirect])
  }
  expect(await client.last('INFO commandstats')).toMatch(/cmdstat_set:calls=\d\d,/)
})

test('a direct SET replaces a large collection, and later commands of the pipeline see it', async () => {
  const { client, directCount } = await start()
  await client.last(`RPUSH list ${Array(300).fill('x'.repeat(100)).join(' ')}`)
  expect(await client.all('SET list 1', 'INCR list', 'GET list', 'DBSIZE')).toEqual(['+OK', ':2', '2', ':2'])
  expect(directCount()).toBe(1)
})

test('the handler runs for a long value, another database, a bucket and keyspace notifications', async () => {
  const { server, client, directCount } = await start()
  const { status } = await bucketClient({ server }).create('brief:', { kind: 'strong', ttlSeconds: 9000 })
  expect(status).toBe(200)
  expect(await client.all(`SET a ${'x'.repeat((1 << 20) + 1)}`, 'STRLEN a')).toEqual(['+OK', `:${(1 << 20) + 1}`])
  expect(await client.all('SELECT 1', 'SET b 1', 'SELECT 0', 'GET b')).toEqual(['+OK', '+OK', '+OK', '$-1'])
  expect(rounded(await client.last('SET brief:a 1', 'TTL brief:a'))).toBe(9)
  const subscriber = await redisClient(server)
  await subscriber.all('CONFIG SET notify-keyspace-events E$', 'SUBSCRIBE __keyevent@0__:set')
  await client.last('SET c 1')
  expect(await subscriber.read(1)).toEqual(['*3 message __keyevent@0__:set c'])
  expect(directCount()).toBe(0)
})

test('a direct SET that its leader refuses gets an error instead of OK, between the replies of the others', async () => {
  const { client, puts } = await start()
  puts.mockReturnValueOnce('refused')
  const replies = await client.all('INCR b', 'SET a 1', 'SET c 2', 'GET a')
  expect(replies).toEqual([':1', expect.stringMatching(/^-MISCONF /), '+OK', '0'])
})

test('the next leader runs the direct SETs whose entries it has discarded, in order and with their expiries', async () => {
  const { cluster, leader, client, directCount } = await start()
  const other = await redisClient(cluster.nodes.find((node) => node !== leader)!.server)
  cluster.partition(leader, { silent: true })
  const replies = client.all('SET a 1', 'SET b 2 EX 5000', 'SET a 3')
  await vi.waitFor(async () => expect(await other.all('SET c 4', 'GET a')).toEqual(['+OK', '0']), 60_000)
  cluster.heal()
  expect([await replies, directCount()]).toEqual([['+OK', '+OK', '+OK'], 3])
  const [a, b, ttlOfA, ttlOfB] = await other.all('GET a', 'GET b', 'TTL a', 'TTL b')
  expect([a, b, rounded(ttlOfA!), rounded(ttlOfB!)]).toEqual(['3', '2', 'none', 5])
})
