import { SeededRandom } from '@caskade/engine/testing'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../../../test-cluster/index.js'
import { nodeWithCommands } from '../../../testing/caskade-process.js'
import type { CommandArgs } from '../../../testing/random-commands.js'
import { redisClient } from '../../../testing/redis-client.js'
import { hasRedis, startSource } from '../../../testing/redis-data.js'
import { RedisProcess } from '../../../testing/redis-process.js'
import { temporaryDirectory } from '../../../testing/test-node.js'
import { emptyValue, encodeValue, registerCount } from './hyperloglog-format.js'

const numbered = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => `${prefix}${i}`)
const bytesIn = (reply: string): Buffer => Buffer.from(reply.slice(reply.indexOf('\n') + 1, -2), 'latin1')
const sparse = (...codes: number[]): Buffer => Buffer.from([...emptyValue.subarray(0, 16), ...codes])
const withRanks = (rankAt: (index: number) => number): Buffer =>
  Buffer.from(
    encodeValue(
      Uint8Array.from({ length: registerCount }, (_, i) => rankAt(i)),
      emptyValue,
      true,
    ),
  )

describe.skipIf(!hasRedis).each([1, 3])('HyperLogLogs at %i nodes', (nodes) => {
  let redis: RedisProcess
  let cluster: TestCluster
  let theirs: RespClient
  let ours: RespClient

  beforeAll(async () => {
    redis = await RedisProcess.start()
    cluster = await createTestCluster({ nodes, partitions: 16, config: { requestTimeoutMs: 30_000 } })
    theirs = await RespClient.connect(redis.port)
    ours = await RespClient.connect(cluster.nodes[0]!.server.resp.port)
  })
  beforeEach(() => same('FLUSHALL', 'SELECT 0'))
  afterAll(async () => {
    for (const client of [theirs, ours]) client?.close()
    await Promise.all([redis?.stop(), cluster?.close()])
  })

  /** Sends the commands to both servers, and expects identical replies. */
  async function same(...commands: (string | CommandArgs)[]): Promise<void> {
    const bytes = Buffer.concat(
      commands.map((each) => encodeCommand(typeof each === 'string' ? each.split(' ') : each)),
    )
    for (const client of [theirs, ours]) client.send(bytes)
    expect(await ours.replies(commands.length)).toEqual(await theirs.replies(commands.length))
  }

  test('counts and bytes are those of Redis, from no element to 200,000', async () => {
    const random = new SeededRandom(nodes)
    const element = () => Buffer.from(Array.from({ length: random.below(36) }, () => random.below(256)))
    for (let length = 0; length < 24_000; length += 1 + (length >> 3))
      // Pass two keys to PFCOUNT, because with one key Redis would cache the cardinality in the stored value.
      await same(['PFADD', 'a', ...Array.from({ length }, element)], 'PFCOUNT a missing', 'GET a', 'PFADD a again')
    await same('PFCOUNT a')
  })

  test('ranks that only very many elements reach', async () => {
    for (const rankAt of [
      (i: number) => (i < 9 ? 32 : 0),
      (i: number) => 20 + (i % 32),
      (i: number) => (i % 9 ? 51 : 40),
    ])
      await same(['SET', 'a', withRanks(rankAt)], 'PFMERGE b a', 'GET b', 'PFCOUNT a')
    expect(withRanks((i) => (i === 5 ? 33 : 0))).toHaveLength(12_304)
    // The low half of this element's hash has no set bit above the register index, so the register's value (its rank)
    // comes from the high half.
    await same('PFADD c 632060', 'GET c')
  })

  test('a count and a merge over 800 keys, most of them dense', async () => {
    const days = numbered('day:', 800)
    await same(['PFADD', 'regulars', ...numbered('', 3000)])
    const dense = bytesIn(await ours.call('GET', 'regulars'))
    await same(...days.slice(30).map((day) => ['SET', day, dense]))
    await same(...days.map((day) => ['PFADD', day, ...numbered(day, 20)]))
    for (const keys of [[], days.slice(0, 30), days])
      await same(['PFCOUNT', 'all', ...keys], ['PFMERGE', 'all', ...keys], 'PFCOUNT all', 'STRLEN all')
  })

  test.each([50, 5000])('a value of %i elements goes both ways through DUMP, and grows on', async (count) => {
    await same(['PFADD', 'a', ...numbered('', count)], 'PFCOUNT a')
    for (const round of ['first', 'second']) {
      const dumps = [await ours.call('DUMP', 'a'), await theirs.call('DUMP', 'a')].map(bytesIn)
      for (const [i, to] of [theirs, ours].entries())
        expect(await to.call('RESTORE', 'a', '0', dumps[i]!, 'REPLACE')).toBe('+OK\r\n')
      await same('PFCOUNT a', ['PFADD', 'a', ...numbered(round, 50)], 'PFCOUNT a')
    }
  })

  test('the expiry stays, also in another database, in EXEC and in a script', async () => {
    await same('SELECT 3', 'PFADD a', 'PEXPIREAT a 4102444800000', 'PFADD a 1', 'PEXPIRETIME a')
    await same('MULTI', 'PFADD b 2', 'PFMERGE a b', 'PFCOUNT a b', 'EXEC', 'PEXPIRETIME a')
    const script =
      "redis.call('pfadd', 'c', 3) redis.call('pfmerge', KEYS[1], 'c') return redis.call('pfcount', 'a', 'b')"
    await same(['EVAL', script, '1', 'a'], 'SELECT 0', 'PFCOUNT a')
  })

  test('PFCOUNT and the PFADD of a known element write nothing', async () => {
    const [client, listener] = [
      await redisClient(cluster.nodes[0]!.server),
      await redisClient(cluster.nodes[0]!.server),
    ]
    await client.all(`PFADD dense ${numbered('', 3000).join(' ')}`, 'CONFIG SET notify-keyspace-events K$g')
    await listener.last('PSUBSCRIBE *')
    await client.all('PFADD a 1', 'WATCH a dense')
    expect(await client.last('PFADD a 1', 'PFADD dense 1', 'PFCOUNT a', 'MULTI', 'PFMERGE a', 'DEL a', 'EXEC')).toBe(
      '*2 +OK :1',
    )
    expect((await listener.read(3)).map((message) => message.split(':')[1])).toEqual(['a pfadd', 'a pfadd', 'a del'])
  })

  const aclChecks = ['PFADD bad 1', 'PFCOUNT bad', 'PFCOUNT a bad', 'PFMERGE a bad', 'PFMERGE bad a']

  test('other values get WRONGTYPE', async () => {
    await same('SADD bad 1', ...aclChecks)
    for (const value of ['', '12', 'HYLL\x01', ...['HYLL\0', 'HYLL\x02', 'HYLX\x01'].map((start) => start.padEnd(18))])
      await same(['SET', 'bad', value], ...aclChecks, 'MGET a bad')
  })

  test.each([
    ['no registers', sparse()],
    ['one too few', sparse(0x7f, 0xfe)],
    ['one too many', sparse(0x7f, 0xff, 0)],
    ['ranks beyond the end', sparse(0x7f, 0xfe, 0x83)],
    ['half a code', sparse(0x7f, 0xfe, 0x40)],
    ['impossible ranks', withRanks(() => 52)],
  ])('a damaged value gets an error, and nothing is written: %s', async (_, value) => {
    await same(['SET', 'bad', value])
    for (const use of aclChecks)
      expect(await ours.call(...use.split(' '))).toBe('-INVALIDOBJ Corrupted HLL object detected\r\n')
    await same('MGET a bad')
  })

  test('a count beyond 63 bits is an error', async () => {
    await same(['SET', 'bad', withRanks(() => 51)])
    expect(await ours.call('PFCOUNT', 'bad')).toMatch(/^-INVALIDOBJ/)
  })

  test('a multi-master bucket refuses PFMERGE, and counts values that were added to or set', async () => {
    const url = `http://127.0.0.1:${cluster.nodes[0]!.server.http.port}/api/v1/buckets/cart:`
    const headers = { 'content-type': 'application/json' }
    expect((await fetch(url, { method: 'PUT', headers, body: '{"kind":"multi-master"}' })).ok).toBe(true)
    expect(await ours.call('PFMERGE', 'cart:1', 'a')).toMatch(/^-WRONGBUCKET/)
    await same('PFADD cart:2 a b', 'PFADD cart:2 a', 'PFCOUNT cart:2')
    await same(['SET', 'cart:1', withRanks((i) => i % 3)], 'PFCOUNT cart:1 cart:2')
  })
})

test.skipIf(!hasRedis)('values go both ways through RDB files, and grow in between', async () => {
  const [source, node, dir] = [await startSource(), await nodeWithCommands(), await temporaryDirectory()]
  const adds = (prefix: string) => [50, 5000].map((count) => `PFADD ${count} ${numbered(prefix, count).join(' ')}`)
  const counts = ['PFCOUNT 50', 'PFCOUNT 5000']
  await source.link.run(...adds('a'), ...counts)
  expect((await node.caskade('import', await source.save())).code).toBe(0)
  await (await redisClient({ resp: { port: node.respPort } })).all(...adds('b'))
  await source.link.run(...adds('b'))
  expect((await node.caskade('export', `${dir}/dump.rdb`)).code).toBe(0)
  expect(await (await startSource({ dir })).link.run(...counts)).toEqual(await source.link.run(...counts))
})
