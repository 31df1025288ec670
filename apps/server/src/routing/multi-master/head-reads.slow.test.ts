import { connect } from '@caskade/client'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

const long = 'x'.repeat(2000)
let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, partitions: 2, config: { requestTimeoutMs: 60_000 } })
  await bucketClient(cluster.node(1)).create('lww:')
  await bucketClient(cluster.node(1)).create('small:', { r: 1, w: 1 })
  await cluster.ready()
})
afterAll(() => cluster?.close())
afterEach(() => void vi.restoreAllMocks())

/** Returns a list that gets, for each later read on any node, whether it is head-only. */
function watchReads(): boolean[] {
  const reads: boolean[] = []
  for (const { server } of cluster.nodes) {
    const { multiMaster } = server.clusterParts!
    const sendRead = multiMaster.sendRead.bind(multiMaster)
    vi.spyOn(multiMaster, 'sendRead').mockImplementation((bucket, key, options, ...rest) => {
      reads.push(options.isHeadOnly === true)
      sendRead(bucket, key, options, ...rest)
    })
  }
  return reads
}

test.each<[string, unknown, boolean]>([
  ['EXISTS lww:k lww:none', ':1', true],
  ['TOUCH lww:k', ':1', true],
  ['TYPE lww:k', '+string', true],
  ['TTL lww:k', expect.stringMatching(/^:\d{9,}$/), true],
  ['PEXPIRETIME lww:k', ':4000000000000', true],
  ['MSET lww:k 1 lww:other 2', '+OK', true],
  ['DEL lww:k', ':1', true],
  ['UNLINK lww:k lww:none', ':1', true],
  ['DEL small:k', ':1', true],
  ['STRLEN lww:k', ':2000', false],
  ['GETDEL lww:k', long, false],
])('%s fetches values only if it needs them', async (command, reply, isHeadOnly) => {
  const { all } = await redisClient(cluster.node(2).server)
  await all(`SET lww:k ${long} PXAT 4000000000000`, `SET small:k ${long}`)
  const reads = watchReads()
  expect([await all(command), [...new Set(reads)]]).toEqual([[reply], [isHeadOnly]])
})

test.each(['lww:k', 'small:k'])('no command of a pipeline sees a shortened value of %s', async (key) => {
  const { all } = await redisClient(cluster.node(1).server)
  // A connection begins with few commands in flight.
  await all(...Array<string>(100).fill('GET lww:none'))
  await bucketClient(cluster.node(1)).ask('PUT', `/api/v1/kv/${key}?consistency=all`, JSON.stringify({ value: long }))
  const commands = ['EXISTS', 'TTL', 'GET', 'EXISTS', 'STRLEN'].map((name) => `${name} ${key}`)
  expect(await all(...commands)).toEqual([':1', ':-1', long, ':1', ':2000'])
  expect((await all(`SET ${key} v KEEPTTL NONSENSE`, `GET ${key}`))[1]).toBe(long)
  expect(await all(`EXISTS ${key}`, `GET ${key}`, `SET ${key} ${long}`)).toEqual([':1', long, '+OK'])
  expect(await all(`GETDEL ${key}`, `DEL ${key}`)).toEqual([long, ':0'])
})

test('EXISTS counts keys with more than 12 MiB of values', async () => {
  const { all } = await redisClient(cluster.node(1).server)
  const keys = Array.from({ length: 4 }, (_, i) => `lww:large${i}`)
  await all(...keys.map((key) => `SETRANGE ${key} 4000000 x`))
  expect(await all(`EXISTS ${keys.join(' ')}`, `MGET ${keys.join(' ')}`)).toEqual([
    ':4',
    expect.stringContaining('12 MiB'),
  ])
})

test('the client checks and deletes keys without their values', async () => {
  const client = await connect(`caskade://127.0.0.1:${cluster.node(3).server.resp.port}`)
  onTestFinished(() => client.close())
  await (await redisClient(cluster.node(1).server)).all(`SET lww:k ${long}`, `SET strong ${long}`)
  const reads = watchReads()
  const found = await Promise.all(['lww:k', 'lww:none', 'strong', 'none'].map((key) => client.rawHas(key)))
  expect(found).toEqual([true, false, true, false])
  expect(await client.write([{ type: 'delete', key: 'lww:k' }])).not.toBe(0)
  expect([...new Set(reads)]).toEqual([true])
  expect(await client.rawHas('lww:k', { consistency: 'all' })).toBe(false)
})
