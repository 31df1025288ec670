import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { rounds } from '@caskade/engine/testing'
import { describe, expect, test, vi } from 'vitest'
import { nodeWithCommands, caskade as runCaskade } from '../../testing/caskade-process.js'
import {
  contentOf,
  hasRedis,
  RandomWrites,
  redisFixture,
  sourcePrograms,
  startSource,
  TestLink,
  valkey,
} from '../../testing/redis-data.js'
import type { RedisSettings } from '../../testing/redis-process.js'
import { deployments, temporaryDirectory, testNode } from '../../testing/test-node.js'

vi.setConfig({ testTimeout: 180_000 })

const packedUpTo = (count: number, bytes: number) => ({
  'hash-max-listpack-entries': count,
  'hash-max-listpack-value': bytes,
  'zset-max-listpack-entries': count,
  'zset-max-listpack-value': bytes,
  'set-max-intset-entries': count,
})

const encodings: Record<string, RedisSettings> = {
  usual: {},
  packed: {
    ...packedUpTo(100_000, 100_000),
    'list-max-listpack-size': -5,
    rdbcompression: 'no',
    'maxmemory-policy': 'allkeys-lfu',
  },
  plain: {
    ...packedUpTo(0, 0),
    'list-max-listpack-size': 2,
    'list-compress-depth': 1,
    'stream-node-max-entries': 3,
    rdbchecksum: 'no',
    'maxmemory-policy': 'allkeys-lru',
    'enable-debug-command': 'yes',
  },
}

const startWith = (file: string, program?: string) =>
  startSource({ dir: join(file, '..'), dbfilename: 'back.rdb', 'sanitize-dump-payload': 'yes' }, program)

/** Adds collections with more members than one command or one DUMP handles. */
async function addLargeCollections(link: TestLink) {
  const numbers = Array.from({ length: 2300 }, (_, i) => `${i + 1}`)
  const pairs = numbers.flatMap((n) => [n, `m${n}`])
  await link.pipeline([
    ['RPUSH', 'large:list', ...numbers],
    ['SADD', 'large:set', ...numbers],
    ['HSET', 'large:hash', ...pairs],
    ['ZADD', 'large:zset', ...pairs],
    ...numbers.slice(0, 1150).map((n) => ['XADD', 'large:stream', n, 'n', n]),
    ['XGROUP', 'CREATE', 'large:stream', 'g', '0'],
    ...numbers
      .slice(0, 60)
      .map((n) => ['XREADGROUP', 'GROUP', 'g', `c${Number(n) % 2}`, 'COUNT', '7', 'STREAMS', 'large:stream', '>']),
    ['XDEL', 'large:stream', '5', '300'],
    ['PEXPIRE', 'large:zset', '90000000'],
    ['XADD', 'empty', 'MAXLEN', '0', '5-5', 'a', 'b'],
    ['XGROUP', 'CREATE', 'new', 'g', '$', 'MKSTREAM'],
    ['XADD', 'last', '18446744073709551615-18446744073709551615', 'a', 'b'],
  ])
}

describe.for(sourcePrograms)('$name', ({ name: server, program, isInstalled }) => {
  test.skipIf(!isInstalled).for(Object.keys(encodings))(
    'a file of random commands arrives equal, and so does its export: %s',
    async (name) => {
      const { redis, link, save, url } = await startSource(encodings[name], program)
      // Elements above this threshold get their own quicklist node.
      if (name === 'plain') await link.run('DEBUG QUICKLIST-PACKED-THRESHOLD 1000')
      await link.tryPipeline(new RandomWrites(name.length + server.length).next(rounds(20_000, 3000)))
      await addLargeCollections(link)
      const expected = await contentOf(redis.port)
      expect(Object.keys(expected).length).toBeGreaterThan(100)
      const { caskade, respPort } = await nodeWithCommands(deployments[Number(name === 'usual')]!.testNode)
      expect(await caskade('import', await save())).toMatchObject({
        code: 0,
        out: expect.stringMatching(/^imported \d+ keys/),
      })
      expect(await contentOf(respPort)).toEqual(expected)
      expect(await caskade('compare', url)).toMatchObject({ code: 0, out: expect.stringMatching(/ no difference\n$/) })

      const back = join(await temporaryDirectory(), 'back.rdb')
      expect(await caskade('export', back)).toMatchObject({ code: 0 })
      expect(await contentOf((await startWith(back, program)).redis.port)).toEqual(expected)
    },
  )

  test.skipIf(!isInstalled)('a stream whose counter has overflowed keeps its entries, with a warning', async () => {
    const { link, save } = await startSource({}, program)
    await link.run('XADD s 1-0 a b', 'XSETID s 1-0 ENTRIESADDED 9223372036854775807', 'XADD s 2-0 c d')
    const { caskade, respPort } = await nodeWithCommands()
    expect(await caskade('import', await save())).toMatchObject({
      code: 0,
      err: expect.stringMatching(
        /"s": the stream's counter entries-added is too large, and is lowered to 4503599627370496/,
      ),
    })
    const entries = [
      ['1-0', ['a', 'b']],
      ['2-0', ['c', 'd']],
    ]
    expect((await contentOf(respPort))['0 s']).toHaveProperty('value', [entries, '2-0', 2 ** 52, '0-0', []])
  })

  test.skipIf(!isInstalled)('what it dumps is restored by a node, and the other way round', async () => {
    const { redis, link } = await startSource({ 'sanitize-dump-payload': 'yes' }, program)
    await link.tryPipeline(new RandomWrites(5).next(2000).filter(([name]) => name !== 'SELECT'))
    await addLargeCollections(link)
    const expected = await contentOf(redis.port)
    const { port } = (await testNode()).node.resp
    const node = new TestLink(port)
    for (const [from, to] of [
      [link, node],
      [node, link],
    ] as const) {
      await to.call('FLUSHALL')
      for (const database of ['0', '1']) {
        const [, keys] = (await from.run(`SELECT ${database}`, 'KEYS *')) as [unknown, Buffer[]]
        await to.call('SELECT', database)
        for (const key of keys) {
          const [payload, time] = (await from.pipeline([
            ['DUMP', key],
            ['PEXPIRETIME', key],
          ])) as [Buffer, number]
          await to.call('RESTORE', key, `${Math.max(0, time)}`, payload, 'ABSTTL')
        }
      }
      expect(await contentOf(to === node ? port : redis.port)).toEqual(expected)
    }
  })
})

test.skipIf(!hasRedis)('RESTORE has the replies and the events of Redis', async () => {
  const { link, redis } = await startSource()
  const [, , payload] = (await link.run('RPUSH from a b', 'PEXPIRE from 100000', 'DUMP from', 'DEL from')) as Buffer[]
  const lines = [
    'k 0 ?',
    'k 0 ?',
    'k 0 ? REPLACE',
    'k 5000000 ? replace IDLETIME 5',
    'k 1 ? REPLACE ABSTTL',
    'k 1 ? ABSTTL',
    'k -1 ?',
    'k x ?',
    'k 0 wrong',
    'k 0 ? FREQ 256',
    'k 0 ? IDLETIME -1',
    'k 0 ? FREQ 1 IDLETIME 1',
    'k 0 ? MORE',
  ]
  const outcomes = [redis.port, (await testNode()).node.resp.port].map(async (port) => {
    const [client, listener] = [new TestLink(port), new TestLink(port)]
    await listener.run('CONFIG SET notify-keyspace-events EAn', 'PSUBSCRIBE *')
    const commands = lines.flatMap((line) => [
      ['RESTORE', ...line.split(' ').map((word) => (word === '?' ? payload! : word))],
      ['LRANGE', 'k', '0', '-1'],
    ])
    const replies = await client.tryPipeline([...commands, ['DUMP', 'k'], ['PUBLISH', 'end', '']])
    const events: string[] = []
    // Each PING reads the next pub/sub message as its reply.
    while (!events.at(-1)?.includes(',end,')) events.push(`${await listener.call('PING')}`)
    return [replies.map(String), events.filter((event) => event.startsWith('pmessage'))]
  })
  const [theirs, ours] = await Promise.all(outcomes)
  expect(ours).toEqual(theirs)
  expect(`${ours![1]}`).toContain(':restore,k')
})

test.for(sourcePrograms)(
  'an element of 16,378 bytes, which they pack in different ways, arrives from $name',
  async ({ program, isInstalled }, { skip }) => {
    skip(!isInstalled)
    const { redis, link, save } = await startSource({}, program)
    for (const length of [16_377, 16_378, 16_379, 2_097_146])
      await link.call('XADD', 'stream', '*', 'f', 'x'.repeat(length))
    const { caskade, respPort } = await nodeWithCommands()
    expect((await caskade('import', await save())).code).toBe(0)
    expect(await contentOf(respPort)).toEqual(await contentOf(redis.port))
  },
)

test('files of Redis 6.2 and 7.4 have what their commands write, also from a pipe and with gzip', async () => {
  const [{ caskade, respPort, url }, { node }] = [await nodeWithCommands(), await testNode()]
  await new TestLink(node.resp.port).run(...readFileSync(redisFixture('commands.txt'), 'utf8').trim().split('\n'))
  const expected = await contentOf(node.resp.port, { isExact: false })
  const old = readFileSync(redisFixture('redis-6.2.rdb'))
  const packed = join(await temporaryDirectory(), 'no-name')
  writeFileSync(packed, gzipSync(old))
  for (const run of [
    () => caskade('import', redisFixture('redis-6.2.rdb')),
    () => caskade('import', packed),
    () => runCaskade(['import', '-', '--url', url], { input: old }),
  ]) {
    await new TestLink(respPort).run('FLUSHALL', 'SET list replaced')
    expect((await run()).code).toBe(0)
    expect(await contentOf(respPort, { isExact: false })).toEqual(expected)
  }
  await new TestLink(respPort).run('FLUSHALL')
  const { err } = await caskade('import', redisFixture('redis-7.4.rdb'), '--skip')
  expect(err.match(/^left out.*/gm)!.sort()).toEqual([
    'left out: the key "expiring:large": it has fields with their own expiry, which Caskade does not support',
    'left out: the key "expiring:small": it has fields with their own expiry, which Caskade does not support',
  ])
  expect(await contentOf(respPort, { isExact: false })).toEqual(expected)
})

test.skipIf(!hasRedis)('the encodings of Redis 2 give the same as in redis-server', async () => {
  const keys = [
    '\xfd\xff\xff\xff\x7f\x00\x07seconds\x01v',
    '\x01\x04list\x02\x01a\xc1\x00\x80',
    '\x03\x04zset\x03\x01a\x031.5\x01b\xfe\x01c\xff',
    '\x09\x06zipmap\x0d\x02\x01a\x01\x00b\x01c\x01\x01dx\xff',
    '\x0a\x07ziplist\x10\x10\0\0\0\x0d\0\0\0\x02\0\0\x01a\x03\xf3\xff',
  ]
  const file = join(await temporaryDirectory(), 'back.rdb')
  writeFileSync(file, `REDIS0002\xfe\x03${keys.join('')}\xff`, 'latin1')
  const { caskade, respPort } = await nodeWithCommands()
  expect((await caskade('import', file)).out).toBe('imported 5 keys (1 hash, 1 string, 1 zset, 2 list)\n')
  expect(await contentOf(respPort)).toEqual(await contentOf((await startWith(file)).redis.port))
})

test.skipIf(!valkey.isInstalled)(
  'what does not fit is named before anything is written, and --skip leaves it out',
  async () => {
    const { link, save } = await startSource({ databases: 20 }, 'valkey-server')
    await link.pipeline([
      ['SET', '', 'a'],
      ['FUNCTION', 'LOAD', "#!lua name=mine\nredis.register_function('f', function() end)"],
      ['RPUSH', 'long', ...Array(1500).fill('a'), 'x'.repeat(70_000)],
    ])
    await link.run('SET fits 1', 'HSET fields a 1 b 2', 'HEXPIRE fields 100000 FIELDS 1 a', 'SELECT 17', 'SET far 1')
    const file = await save()
    const { caskade, respPort } = await nodeWithCommands(() => testNode({ valueBytesMax: 65_536 }))
    const problems = [
      'the key "": a key must have 1 to 65535 bytes, got 0',
      'the key "far" in database 17: Caskade has only 16 databases',
      'the key "fields": it has fields with their own expiry, which Caskade does not support',
      'the key "long": it has a string of 70000 bytes, and the limit is 65536 (value-bytes-max)',
      'the library mine of functions: Caskade has only scripts',
    ]
    const dry = await caskade('import', file, '--dry-run')
    expect(dry).toMatchObject({ code: 1, out: 'would import 1 key (1 string); 5 would not fit\n' })
    expect(dry.err.match(/(?<=^does not fit: ).*/gm)!.sort()).toEqual(problems)
    expect(await caskade('import', file)).toMatchObject({
      code: 1,
      err: expect.stringContaining(`cannot import ${problems[4]}`),
    })
    expect(await contentOf(respPort)).toEqual({})
    const skipped = await caskade('import', file, '--skip')
    expect(skipped).toMatchObject({ code: 0, out: 'imported 1 key (1 string); 5 left out\n' })
    expect(skipped.err.match(/(?<=^left out: ).*/gm)!.sort()).toEqual(problems)
    expect(Object.keys(await contentOf(respPort))).toEqual(['0 fits'])
  },
)

test.skipIf(!hasRedis)('for each part of an append-only file, the message names the way', async () => {
  const { redis, link } = await startSource({ appendonly: 'yes', appendfsync: 'always' })
  await link.run('SET a 1')
  const inside = (name: string) => join(redis.directory, 'appendonlydir', name)
  const [base, increments] = [inside('appendonly.aof.1.base.rdb'), inside('appendonly.aof.1.incr.aof')]
  // Before Redis 7, an AOF is one file in which the commands follow the RDB preamble.
  const whole = join(redis.directory, 'appendonly.aof')
  writeFileSync(whole, Buffer.concat([redisFixture('redis-6.2.rdb'), increments].map((path) => readFileSync(path))))
  const { caskade, respPort } = await nodeWithCommands()
  for (const path of [inside(''), inside('appendonly.aof.manifest'), base, increments, whole]) {
    const { code, err } = await caskade('import', path)
    expect(err).toMatch(/\(AOF\): start redis-server with it .* "caskade import --from redis:/)
    expect(code).not.toBe(0)
  }
  expect(await contentOf(respPort)).toEqual({})
})

test('an export with a prefix has the keys of multi-master buckets and the values of HTTP', async () => {
  const { caskade, respPort } = await nodeWithCommands(deployments[1]!.testNode)
  expect((await caskade('bucket', 'put', 'a*:cart:', '--kind', 'multi-master')).code).toBe(0)
  expect((await caskade('put', 'a*:json', '{"a":1}', '--type', 'json')).code).toBe(0)
  await new TestLink(respPort).run('SET a*:cart:1 tea PXAT 4000000000000', 'SET ab 1')
  const file = join(await temporaryDirectory(), 'some.rdb.gz')
  expect((await caskade('export', file, '--prefix', 'a*')).out).toMatch(/^exported 2 records/)
  const other = await nodeWithCommands()
  expect((await other.caskade('import', file)).err).toMatch(/bucket "a\*:cart:" cannot be created: .* --records-only/)
  expect(await contentOf(other.respPort)).toEqual({})
  await other.caskade('import', file, '--records-only')
  expect(await contentOf(other.respPort)).toEqual({
    '0 a*:json': { type: 'string', expiresAt: -1, value: '{"a":1}' },
    '0 a*:cart:1': { type: 'string', expiresAt: 4e12, value: 'tea' },
  })
})
