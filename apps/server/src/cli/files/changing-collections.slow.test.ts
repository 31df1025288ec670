import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { type Clients, nodeOn } from '../../testing/nested-buckets.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { PageSpool } from './page-spool.js'
import { RedisConnection, RedisError } from './redis-connection.js'

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const words = (from: number, to: number, word = (i: number) => `m${i}`) => range(from, to).map(word).join(' ')
const newNode = async () => nodeOn(await temporaryDirectory())
const { call } = RedisConnection.prototype

interface Case {
  readonly fill: readonly string[]
  /** The command of the export after whose replies the collection changes. */
  readonly after: RegExp
  readonly change: (step: number) => readonly string[]
  readonly read: string
  /** The members that are there throughout. */
  readonly kept: readonly number[]
}

const entries = range(0, 3000).map((i) => `XADD c ${i + 1}-0 f m${i}`)
const cases: Record<string, Case> = {
  'a queue': {
    fill: [`RPUSH c ${words(0, 3000)}`],
    after: /^LRANGE/,
    change: (step) => ['LPOP c 7', `RPUSH c ${words(0, 7, (i) => `new${step}:${i}`)}`],
    read: 'LRANGE c 0 -1',
    kept: range(500, 3000),
  },
  'a hash': {
    fill: [`HSET c ${words(0, 3000, (i) => `m${i} 1`)}`],
    after: /^hSCAN/i,
    change: (step) => [`HDEL c ${words(10 * step, 10 * step + 10)}`, `HSET c new${step} 1`],
    read: 'HKEYS c',
    kept: range(500, 3000),
  },
  'a set that becomes small': {
    fill: [`SADD c ${words(0, 3000)}`],
    after: /^sSCAN/i,
    change: () => [`SINTERSTORE c c few`],
    read: 'SMEMBERS c',
    kept: range(0, 40),
  },
  'a sorted set whose scores are reversed': {
    fill: [`ZADD c ${words(0, 3000, (i) => `${i} m${i}`)}`],
    after: /^zSCAN/i,
    change: () => ['ZUNIONSTORE c 1 c WEIGHTS -1', 'ZINCRBY c 5000 m7'],
    read: 'ZRANGE c 0 -1',
    kept: range(0, 3000),
  },
  'a stream that is trimmed and read': {
    fill: [...entries, 'XGROUP CREATE c g 0', 'XREADGROUP GROUP g first COUNT 1500 STREAMS c >'],
    after: /^(XRANGE|XINFO|XPENDING)/,
    change: (step) => [`XTRIM c MINID ${step + 2}`, `XREADGROUP GROUP g worker${step} COUNT 1 STREAMS c >`],
    read: 'XRANGE c - +',
    kept: range(500, 3000),
  },
}

/** Exports database 3, changing it after each reply to a matching command, and imports the file into a new node. */
async function copyWhileChanging(
  format: string,
  { fill, after, change }: Omit<Case, 'read' | 'kept'>,
): Promise<Clients> {
  const [from, to, file] = [await newNode(), await newNode(), join(await temporaryDirectory(), `out.${format}`)]
  await from.redis.all('SELECT 3', `SADD few ${words(0, 40)}`, ...fill)
  let steps = 0
  using _ = vi.spyOn(RedisConnection.prototype, 'call').mockImplementation(async function (
    this: RedisConnection,
    ...args
  ) {
    const reply = await call.apply(this, args)
    if (after.test(args.join(' '))) await from.redis.all(...change(steps++))
    return reply
  })
  await from.run(`export ${file}`)
  expect(steps).toBeGreaterThan(0)
  await to.run(`import ${file}`)
  await to.redis.last('SELECT 3')
  return to
}

describe.each(['ndjson', 'rdb'])('%s', (format) => {
  test.for(Object.keys(cases))('the export of %s has each member that was there throughout, once', async (name) => {
    const { read, kept, ...writes } = cases[name]!
    const members = (await (await copyWhileChanging(format, writes)).redis.last(read)).match(/\bm\d+/g)!
    const found = new Set(members)
    expect([members.length, kept.filter((i) => !found.has(`m${i}`))]).toEqual([found.size, []])
    if (name === 'a queue') expect(members).toEqual(words(3000 - members.length, 3000).split(' '))
  })

  test.for(['XINFO GROUPS', 'XINFO CONSUMERS c b'])('a group that is destroyed after %s hides no other', async (at) => {
    const groups = ['a', 'b'].flatMap((name) => [
      `XGROUP CREATE c ${name} 0`,
      `XREADGROUP GROUP ${name} x COUNT 5 STREAMS c >`,
    ])
    const writes = { fill: [...entries, ...groups], after: new RegExp(`^${at}`), change: () => ['XGROUP DESTROY c a'] }
    expect(await (await copyWhileChanging(format, writes)).redis.last('XPENDING c b')).toMatch(/^\*4 :5 1-0 5-0/)
  })

  test.for(['DEL c', 'SET c text'])('after %s, the export of a list goes on without it', async (command) => {
    const { redis } = await copyWhileChanging(format, { ...cases['a queue']!, change: () => [command] })
    expect(await redis.all('EXISTS c', 'SCARD few')).toEqual([':0', ':40'])
  })

  test('a list that is too large for one reply is exported while it is idle, and otherwise refused', async () => {
    const [node, file] = [await newNode(), join(await temporaryDirectory(), `out.${format}`)]
    await node.redis.last(`RPUSH c ${words(0, 3000)}`)
    let isBusy = false
    using _ = vi.spyOn(RedisConnection.prototype, 'call').mockImplementation(async function (
      this: RedisConnection,
      ...args
    ) {
      if (args[0] === 'LRANGE' && isBusy) await node.redis.last('LMOVE c c LEFT RIGHT')
      // A real reply limit would need a list of 256 MiB.
      if (args[0] === 'LRANGE' && (args[3] === '-1' || Number(args[3]) - Number(args[2]) >= 100))
        throw new RedisError('ERR the reply is too large')
      return call.apply(this, args)
    })
    await node.run(`export ${file}`)
    await node.run(`import ${file}`)
    expect(await node.redis.last('LRANGE c 0 -1')).toBe(`*3000 ${words(0, 3000)}`)
    isBusy = true
    const { code, err } = await node.attempt(`export ${file}`)
    expect([code, err]).toEqual([1, expect.stringContaining('the list "c" has changed while it was read')])
  })
})

test('pages beyond the memory limit come back from a file, in order and repeatedly', () => {
  using spool = new PageSpool<Buffer>()
  for (const _ of ['first', 'after clear']) {
    const pages = range(0, 12).map((i) => [Buffer.alloc(1 << 20, i), Buffer.of(i)])
    for (const page of [[], ...pages]) spool.add(page)
    const joined = (all: Iterable<Buffer[]>) => Buffer.concat([...all].flat())
    expect([spool.count, spool.pageCount, joined(spool).equals(joined(pages)), [...spool].length]).toEqual([
      24,
      12,
      true,
      12,
    ])
    spool.clear()
  }
})
