import { createHash } from 'node:crypto'
import { encodeCommand } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { ScriptCache } from './redis/scripts/script-cache.js'
import { ConditionalWrites } from './routing/multi-master/conditions/conditional-writes.js'
import { MultiMaster } from './routing/multi-master/multi-master.js'
import { createTestCluster, type TestCluster } from './test-cluster/index.js'
import { bucketClient } from './testing/bucket-client.js'
import { redisClient } from './testing/redis-client.js'

// Scripts and MULTI on one multi-master key, and the batches of conditional writes, as Redis clients see them.

const prefixes = ['lww:', 'siblings:']
const settings = { 'lww:': {}, 'siblings:': { rule: 'siblings' }, 'ttl:': { ttlSeconds: 500 } }

let cluster: TestCluster
beforeAll(async () => {
  const config = { requestTimeoutMs: 30_000, clusterSecret: { secrets: ['a secret that only the nodes know'] } }
  cluster = await createTestCluster({ nodes: 3, partitions: 4, config })
  for (const [prefix, each] of Object.entries(settings))
    expect((await bucketClient(cluster.nodes[0]!).create(prefix, each)).status).toBe(200)
  await cluster.ready()
})
afterAll(() => cluster.close())

const serverAt = (step: number) => cluster.nodes[step % 3]!.server
const clientAt = (step: number) => redisClient(serverAt(step))
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
/** Turns Lua into one word of a command. `call(` stands for `redis.call(`, and `K` for the first key. */
const lua = (source: string): string =>
  source
    .replace(/\b(p?call)\(/g, 'redis.$1(')
    .replace(/\bK\b/g, 'KEYS[1]')
    .replaceAll(' ', '\t')
const script = (source: string, key = '@', name = 'EVAL'): string => `${name} ${lua(source)} 1 ${key}`
const multi = (...commands: string[]): string[] => ['MULTI', ...commands, 'EXEC']
const shaOf = (source: string): string => createHash('sha1').update(source).digest('hex')

/** Counts the calls of a method of all nodes, until the test ends. */
function countCalls<T extends object>(prototype: T, method: keyof T): () => number {
  const spy = vi.spyOn(prototype as Record<string, () => unknown>, method as string)
  onTestFinished(() => spy.mockRestore())
  return () => spy.mock.calls.length
}

describe.each(prefixes)('in the bucket %s', (prefix) => {
  const cases: Record<string, string[]> = {
    'a lock': [
      'SET @ mine NX PXAT 9000000000000',
      ...['theirs', 'mine', 'mine'].map((id) =>
        script(`if call('get',K)=='${id}' then return call('del',K) end return 0`),
      ),
    ],
    'a rate limiter': [...multi('INCR @', 'EXPIREAT @ 9000000000 NX'), ...multi('INCR @', 'EXPIRE @ 5 NX')],
    'reads of its own writes': [
      script("call('set',K,'a') call('append',K,'b') return {call('getex',K,'exat',9e9),call('expiretime',K)}"),
      ...multi(
        'DEL @',
        'EXISTS @ @',
        'MSET @ 1',
        'INCR @',
        'MGET @ @',
        'SET @ gone PXAT 1',
        'GET @',
        'PFADD @ a',
        'PFCOUNT @',
      ),
    ],
    'a key that expires during a script': [
      script("call('set',K,'a','px',1) for i=1,3e5 do end local kept=call('get',K) call('persist',K) return kept"),
    ],
    'an error after a write': [
      script("call('set',K,'a') return call('incr',K)"),
      'GET @',
      script("call('set',K,'b') return redis.error_reply('own')"),
      ...multi('APPEND @ c', 'INCR @', 'APPEND @ d'),
    ],
    'scripts in MULTI': multi(
      script("return call('incr',K)"),
      'PING',
      'INCR @',
      script("return call('get',K)", '@', 'EVAL_RO'),
    ),
    'the same key twice': [`EVAL ${lua("return call('incr',KEYS[2])")} 2 @ @`],
    'a write in a read-only script': [
      script("return call('set',K,1)", '@', 'EVAL_RO'),
      `EVAL #!lua\tflags=no-writes\n${lua("return call('set',K,1)")} 1 @`,
    ],
    'bad scripts': [
      script('return ('),
      `EVALSHA ${'0'.repeat(40)} 1 @`,
      `EVALSHA_RO ${'0'.repeat(40)} 1 @`,
      'EVALSHA 0 1 @',
    ],
    RESP3: ['HELLO 3', script("redis.setresp(3) return {map={a=call('get',K)==nil}}"), ...multi('GET @', 'GETSET @ 1')],
    'a mixed pipeline': [
      'INCR @',
      'EXPIREAT @ 9000000000',
      'GET @',
      'INCRBY @ x',
      script("return call('incr',K)"),
      'SET @ 7',
      'DECR @',
    ],
  }

  test.each(Object.keys(cases).map((name, i) => [name, i] as const))('%s: as with a strong key', async (name, i) => {
    const run = async (key: string) => {
      const commands = [...cases[name]!, 'GET @', 'EXPIRETIME @']
      const replies = await (await clientAt(i)).all(...commands.map((each) => each.replaceAll('@', key)))
      return replies.filter((reply) => !reply.includes('proto'))
    }
    expect(await run(`${prefix}same${i}`)).toEqual(await run(`strong-${prefix}same${i}`))
  })

  test.each([
    "call('get',K..'2')",
    "call('set','strong',1)",
    "pcall('incr',K..'2')",
    "call('select',1) call('set',K,1)",
    "call('mget',K,'strong')",
    "call('move',K,1)",
    "call('hset','strong','a',1)",
    "call('del',K) pcall('lpush',K,1)",
    "pcall('keys','strong*')",
    "call('flushall')",
  ])('%s aborts a script without effect', async (source) => {
    const key = `${prefix}other`
    const [{ all }, subscriber] = [await clientAt(source.length), await clientAt(0)]
    await subscriber.all('SUBSCRIBE news')
    const aborted = script(`call('set',K,'new') call('publish','news','early') ${source}`, key)
    const replies = await all(`SET ${key} old`, aborted, ...multi(`APPEND ${key} er`, aborted))
    expect([replies[1], replies.at(-1)]).toEqual(Array(2).fill(expect.stringMatching(/^-WRONGBUCKET /)))
    expect(await all(`MGET ${key} ${key}2 strong`, 'SELECT 1', `GET ${key}`, 'SELECT 0')).toEqual([
      '*3 old $-1 $-1',
      '+OK',
      '$-1',
      '+OK',
    ])
    await all(script("call('publish','news','late') call('set',K,1)", key))
    expect(await subscriber.read(1)).toEqual(['*3 message news late'])
  })

  test.each([
    [['MULTI', 'SET @ 1', 'SET @2 1'], 'MULTI with several keys'],
    [['MULTI', 'SET strong 1', 'SET @ 1'], 'MULTI with several keys'],
    [['MULTI', 'SET @ 1', 'PING', 'GET strong'], 'MULTI with several keys'],
    [['MULTI', 'SET @ 1', 'SELECT 1', 'SET @ 1'], 'MULTI with several keys'],
    [['MULTI', 'DEL @ @2'], 'MULTI with several keys'],
    [['WATCH strong', 'MULTI', 'SET @ 1'], 'MULTI after WATCH'],
    [['MULTI', 'SET @ 1', 'LPUSH @ 1'], 'LPUSH'],
    [['MULTI', 'SET @ 1', 'CASKADE.READ @  '], 'CASKADE.READ in MULTI or a script'],
    [['MULTI', 'EVAL return(1) 2 @ strong'], 'A script with several keys'],
  ])('%j is refused', async (commands, what) => {
    const key = `${prefix}refused`
    const { all } = await clientAt(1)
    const replies = await all(...[...commands, 'EXEC', 'MGET @ @2 strong'].map((each) => each.replaceAll('@', key)))
    expect(replies.slice(-3)).toEqual([
      expect.stringMatching(`^-WRONGBUCKET ${what}.* needs a strong bucket`),
      expect.stringMatching(/^-EXECABORT/),
      '*3 $-1 $-1 $-1',
    ])
  })

  test('a script with several keys, or an undeclared one, is advised to get a hash tag too', async () => {
    const { all } = await clientAt(1)
    const key = `${prefix}advised`
    for (const reply of await all(`EVAL return(1) 2 ${key} ${key}2`, script("call('get',K..2)", key)))
      expect(reply).toMatch(/WRONGBUCKET .*--kind strong.* databases 1 to 15.* one hash tag.*'{mail}'/)
  })

  test('concurrent commands, scripts and EXECs on one counter each count once', async () => {
    const key = `${prefix}counter`
    const ways = [[`INCR ${key}`], [script("return call('incr',K)", key)], multi(`INCR ${key}`, `EXPIRE ${key} 500`)]
    const clients = await Promise.all(range(9).map(clientAt))
    const counts = await Promise.all(
      clients.map(async ({ all }, i) => {
        const replies = await all(...range(20).flatMap(() => ways[Math.floor(i / 3)]!))
        return replies.flatMap((reply) => /:(\d+)/.exec(reply)?.slice(1).map(Number) ?? [])
      }),
    )
    for (const own of counts) expect(own).toEqual(own.toSorted((a, b) => a - b))
    expect(counts.flat().sort((a, b) => a - b)).toEqual(range(180).map((i) => i + 1))
    expect(await clients[0]!.last(`GET ${key}`)).toBe('180')
  })

  test("a connection's pipeline on one key takes one write", async () => {
    const key = `${prefix}pipeline`
    const writes = countCalls(MultiMaster.prototype, 'submitWrite')
    // A new connection has at most four commands in flight.
    const commands = [`EXPIRE ${key} 500`, `INCR ${key}`, script("return call('incr',K)", key), `EXPIRE ${key} 600`]
    for (const node of range(3)) {
      const replies = await (await clientAt(node)).all(...commands)
      expect(replies).toEqual([Math.min(node, 1), 2 * node + 1, 2 * node + 2, 1].map((each) => `:${each}`))
    }
    expect(writes()).toBe(3)
  })
})

test('only scripts that may write, and EXECs with a write, go to the leader', async () => {
  const { all, last } = await clientAt(0)
  await all('SET lww:read tea')
  const atLeader = countCalls(ConditionalWrites.prototype, 'run')
  const source = lua("return call('get',K)")
  const readOnly = `#!lua\tflags=no-writes\n${source}`
  const reads = [`EVAL_RO ${source}`, `EVALSHA_RO ${shaOf(source)}`, `EVAL ${readOnly}`, `EVALSHA ${shaOf(readOnly)}`]
  expect(await all(...reads.map((each) => `${each} 1 lww:read`))).toEqual(Array(4).fill('tea'))
  expect(await last(...multi('PTTL lww:read', 'GET lww:read', `${reads[2]} 1 lww:read`))).toBe('*3 :-1 tea tea')
  expect(atLeader()).toBe(0)
  expect([await last(`EVAL ${source} 1 lww:read`), atLeader()]).toEqual(['tea', 1])
})

test('a tracked read in MULTI or a script is invalidated later, and an own write with its reply', async () => {
  for (const read of [multi('PTTL @', 'GET @'), [script("return call('get',K)")]]) {
    const key = `lww:tracked${read.length}`
    const { all, last, read: next } = await clientAt(0)
    await all('HELLO 3', `SET ${key} tea`, 'CLIENT TRACKING ON')
    expect(await last(...read.map((each) => each.replace('@', key)))).toMatch(/tea$/)
    expect(await next(1)).toEqual([`>2 invalidate *1 ${key}`])
    await all(script("call('get',K) return call('append',K,'s')", key))
    expect(await last('PING')).toBe(`>2 invalidate *1 ${key}`)
  }
})

test('a script that only one node has runs at any node', async () => {
  const { all } = await clientAt(0)
  for (const [node, name] of range(3).flatMap((i) => ['EVALSHA', 'EVALSHA_RO'].map((each) => [i, each] as const))) {
    const source = lua(`return ${node} + (call('${name === 'EVALSHA' ? 'incr' : 'strlen'}',K) or 0)`)
    // The other nodes miss the broadcast.
    const { add } = ScriptCache.prototype
    const spy = vi
      .spyOn(ScriptCache.prototype, 'add')
      .mockImplementation(() => {})
      .mockImplementationOnce(add)
    await (await clientAt(node)).all(`SCRIPT LOAD ${source}`).finally(() => spy.mockRestore())
    expect(await all('WATCH strong', `${name} ${shaOf(source)} 1 lww:sha${node}`)).toEqual(['+OK', `:${node + 1}`])
  }
})

test("a script has its user's permissions at the leader", async () => {
  const { all } = await clientAt(0)
  await all('ACL SETUSER limited on nopass ~lww:* +@all -del')
  for (const node of range(3)) {
    const user = await clientAt(node)
    await expect.poll(() => user.last('AUTH limited any')).toBe('+OK')
    const denied = script("call('incr',K) return call('del',K)", 'lww:acl')
    expect(await user.last(denied)).toMatch(/^-NOPERM .*'del'/)
    expect(await user.last(...multi(denied))).toMatch(/^\*1 -NOPERM .*'del'/)
  }
  expect(await all('GET lww:acl')).toEqual(['6'])
})

test('a long script takes effect once, and one beyond the time limit not at all', async () => {
  const clients = await Promise.all(range(3).map(clientAt))
  const configure = (ms: number) => Promise.all(clients.map(({ all }) => all(`CONFIG SET busy-reply-threshold ${ms}`)))
  await configure(1)
  onTestFinished(async () => void (await configure(50)))
  const { all } = clients[0]!
  const long = script("local n=call('incr',K) for i=1,1e6 do end return n", 'lww:long')
  const endless = script("call('incr',K) while true do end", 'lww:long')
  expect(
    await all(
      'INCR lww:long',
      long,
      endless,
      'INCR lww:long',
      script("for i=1,1e6 do end return call('get',K)", 'lww:long', 'EVAL_RO'),
    ),
  ).toEqual([
    ':1',
    ':2',
    expect.stringContaining('The script has changed nothing: it did not finish within 200 ms'),
    ':3',
    '3',
  ])
})

test('a value beyond the limit of the bucket rolls back the script', async () => {
  const { all } = await clientAt(0)
  expect(
    await all(script("call('set',K,1) pcall('setrange',K,300000,'x')", 'siblings:large'), 'GET siblings:large'),
  ).toEqual([expect.stringContaining('must have at most 262144 bytes'), '$-1'])
})

test("a script sees the bucket's expiry", async () => {
  expect(await (await clientAt(0)).last(script("call('set',K,1) return call('pttl',K)", 'ttl:a'))).toBe(':500000')
})

test('with siblings, only what reads the latest or replaces them all works', async () => {
  const key = 'siblings:two'
  const { all, last } = await clientAt(0)
  const hasSiblings = expect.stringMatching(/^-ERR the key has siblings/)
  for (const value of ['1', '2']) await bucketClient(cluster.nodes[0]!).set(key, value)
  expect(await last(script("return call('get',K)", key, 'EVAL_RO'))).toBe('2')
  expect(await last(...multi(`SETNX ${key} 0`, `EXPIRE ${key} 500`))).toEqual(hasSiblings)
  expect(await last(...multi(`INCR ${key}`, `SET ${key} 0`))).toEqual(hasSiblings)
  expect(await all(`SETNX ${key} 0`, script('return 1', key), `INCR ${key}`, `GETSET ${key} 5`, `INCR ${key}`)).toEqual(
    [':0', hasSiblings, hasSiblings, '2', ':6'],
  )
  await bucketClient(cluster.nodes[0]!).set(key, '7')
  expect(await last(...multi(`SET ${key} 8`, `INCR ${key}`))).toBe('*2 +OK :9')
})

test('an EXEC is checked again if its bucket is created after its commands were queued', async () => {
  const clients = await Promise.all(range(3).map(() => clientAt(0)))
  const queued = [['SET late:a 1', 'SET late:b 1'], ['HSET late:a b 1'], ['INCR late:a']]
  for (const [i, { all }] of clients.entries()) await all('MULTI', ...queued[i]!)
  await bucketClient(cluster.nodes[0]!).create('late:')
  const refused = expect.stringMatching(/^-WRONGBUCKET/)
  expect(await Promise.all(clients.map(({ last }) => last('EXEC')))).toEqual([refused, refused, '*1 :1'])
})

test('arguments and replies may be larger than a value', async () => {
  const { raw } = await clientAt(0)
  const megabytes = Array(20).fill('x'.repeat(1 << 20))
  for (const key of ['lww:{a}', 'lww:{b}']) {
    raw.send(encodeCommand(['EVAL', lua("call('incr',K) return ARGV"), '1', key, ...megabytes]))
    expect((await raw.replies(1))[0]!.length).toBeGreaterThan(20 << 20)
  }
})
