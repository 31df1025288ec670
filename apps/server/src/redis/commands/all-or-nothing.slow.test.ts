import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { redisClient } from '../../testing/redis-client.js'
import { CollectionCall } from './collections/collection-call.js'

const MiB = 1 << 20

/** Commands that exceed a Caskade limit, but that Redis would run. */
const beyondLimits: [command: string, error: string][] = [
  [`SETRANGE text ${8 * MiB} x`, 'exceeds maximum allowed size'],
  [`SETBIT bits ${64 * MiB} 1`, 'bit offset'],
  [`BITFIELD bits SET u8 ${64 * MiB} 1`, 'bit offset'],
  ['LCS text text', 'transient memory'],
  ['EXPIRE text 99999999999999', 'invalid expire time'],
  [`SSCAN set 0 MATCH *${'a'.repeat(2000)}*`, 'a pattern must have at most'],
  [`PUBLISH ${'c'.repeat(70_000)} message`, 'name of a channel'],
  ['SRANDMEMBER set -1000000000', 'the reply is larger'],
]

describe.each([1, 3])('with %i nodes', (nodes) => {
  /** Starts a cluster with test data and a subscriber. The keys `a` and `b` are in different partitions. */
  async function setUp() {
    const cluster = await createTestCluster({ nodes, config: { requestTimeoutMs: 60_000 } })
    onTestFinished(() => cluster.close())
    const { server } = cluster.node(nodes)
    const [redis, listener] = [await redisClient(server), await redisClient(server)]
    await redis.all('MSET a 1 b 1', `SET text ${'t'.repeat(2000)}`, 'SADD set member')
    await listener.all('SUBSCRIBE news')
    const expectNoEffect = async () => {
      expect(await redis.all('MGET a b', 'PUBLISH news end')).toEqual(['*2 1 1', ':1'])
      expect(await listener.read(1)).toEqual(['*3 message news end'])
    }
    return { redis, expectNoEffect }
  }

  test('a limit that Redis lacks undoes the EXEC, and an error that it has does not', async () => {
    const { redis, expectNoEffect } = await setUp()
    const exec = (command: string) => redis.last('MULTI', 'INCR a', 'PUBLISH news early', command, 'DEL b', 'EXEC')
    const hungry = "EVAL local\ts='x'while(1)do(pcall)(function()s=s..s;end)end 0"
    for (const [command, error] of [...beyondLimits, [hungry, 'The script has changed nothing']]) {
      expect(await exec(command!)).toMatch(new RegExp(`^-EXECABORT .*${error}`))
      await expectNoEffect()
    }
    expect(await redis.last('MULTI', 'SELECT 1', beyondLimits[0]![0], 'EXEC')).toMatch(/^-EXECABORT/)
    await expectNoEffect()
    expect(await exec('LPOP text')).toMatch(/^\*4 :2 :1 -WRONGTYPE .* :1$/)
    expect(await exec(`SETRANGE text ${512 * MiB} x`)).toMatch(/^\*4 :3 :1 -ERR string exceeds .* :0$/)
  })

  test('an error names value-bytes-max if Redis would have run the command, and is that of Redis otherwise', async () => {
    const { redis } = await setUp()
    const badOffset = '-ERR bit offset is not an integer or out of range'
    const tooLong = '-ERR string exceeds maximum allowed size (proto-max-bulk-len)'
    const hint = ': a value must have at most 8388608 bytes (setting value-bytes-max)'
    const atBit = (bit: number | string) =>
      redis.all(`SETBIT k ${bit} 1`, `GETBIT k ${bit}`, `BITFIELD k INCRBY u1 #${bit} 1`, `BITFIELD_RO k GET u1 ${bit}`)
    for (const bit of [64 * MiB, 2 ** 32 - 1]) expect(await atBit(bit)).toEqual(Array(4).fill(badOffset + hint))
    for (const bit of [2 ** 32, -1, 'x']) expect(await atBit(bit)).toEqual(Array(4).fill(badOffset))
    expect(await redis.all(...[8 * MiB, 512 * MiB - 1, 512 * MiB].map((at) => `SETRANGE k ${at} x`))).toEqual([
      tooLong + hint,
      tooLong + hint,
      tooLong,
    ])
    expect(await redis.all(`SETBIT k ${64 * MiB - 1} 1`, 'APPEND k x', 'LCS text text')).toEqual([
      ':0',
      tooLong + hint,
      `-ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len${hint}`,
    ])
    expect(await redis.last(`EVAL redis.call('set','k',('x'):rep(${8 * MiB + 1})) 1 k`)).toContain('value-bytes-max')
  })

  test('LCS of a collection fails with the text of Redis, which undoes nothing', async () => {
    const { redis } = await setUp()
    const error = '-ERR The specified keys must contain string values'
    await redis.all('RPUSH list x')
    expect(await redis.all('LCS list a', 'LCS none set', 'LCS a list junk')).toEqual([error, error, error])
    expect(await redis.last('MULTI', 'INCR a', 'LCS list b', 'EXEC')).toBe(`*2 :2 ${error}`)
  })

  test('it undoes a script, and no pcall catches it', async () => {
    const { redis, expectNoEffect } = await setUp()
    const run = (call: string, words: string) =>
      redis.last(
        `EVAL redis.call('incr','a');redis.call('publish','news','early');${call};return(redis.call('del','b')) 2 a b ${words}`,
      )
    const longKey = [`GET ${'k'.repeat(70_000)}`, 'invalid key']
    for (const call of ['redis.pcall(unpack(ARGV))', 'pcall(redis.call,unpack(ARGV))'])
      for (const [command, error] of [...beyondLimits, longKey]) {
        expect(await run(call, command!)).toMatch(new RegExp(`^-ERR .*${error}`))
        await expectNoEffect()
      }
    expect(await run('redis.pcall(unpack(ARGV))', 'LPOP text')).toBe(':1')
  })
})

test('a list whose read takes too long for a leader is deleted only with a whole reply', async () => {
  const cluster = await createTestCluster({ nodes: 2, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  const redis = await redisClient(cluster.node(1).server)
  for (let i = 0; i < 10; i++) await redis.all(`RPUSH list${` ${'x'.repeat(600)}`.repeat(500)}`)
  // Make each B-tree page access appear to take a tenth of a millisecond.
  const [{ onPage }, now] = [CollectionCall.prototype, performance.now.bind(performance)]
  let pages = 0
  const slow = vi.spyOn(CollectionCall.prototype, 'onPage').mockImplementation(function (this: CollectionCall) {
    const clock = vi.spyOn(performance, 'now').mockReturnValue(now() + ++pages / 10)
    try {
      onPage.call(this)
    } finally {
      clock.mockRestore()
    }
  })
  onTestFinished(() => slow.mockRestore())
  await redis.all('COPY list copy')
  expect(await redis.last('MULTI', 'LPOS list y', 'LLEN list', 'DEL list', 'EXEC')).toBe('*3 $-1 :5000 :1')
  expect(await redis.last("EVAL return{#redis.pcall('lrange',KEYS[1],0,-1),redis.call('del',KEYS[1])} 1 copy")).toBe(
    '*2 :5000 :1',
  )
  expect(await redis.last('EXISTS list copy')).toBe(':0')
})
