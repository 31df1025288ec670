import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { NodeConfig } from '../../config/node-config.js'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Node } from '../../node.js'
import { createTestCluster, type TestCluster } from '../../testing/test-cluster.js'
import { testNode } from '../../testing/test-node.js'
import { PubSub } from '../pubsub/pubsub.js'
import { ScriptCache, scriptOf, sha1Of } from './script-cache.js'

const endless = "redis.call('set', KEYS[1], 'changed') while true do end"
const tooLong = /^-ERR The script has changed nothing: it did not finish within \d+ ms/
const killed = '-ERR Script killed by user with SCRIPT KILL...\r\n'
const none = '$-1\r\n'

async function connect(node: Node): Promise<RespClient> {
  const client = await RespClient.connect(node.resp.port)
  onTestFinished(() => client.close())
  return client
}

const standalone = async (config: Partial<NodeConfig> = {}) =>
  connect((await testNode({ scriptTimeoutMs: 100_000, ...config })).node)

function pipeline(client: RespClient, ...commands: string[][]): Promise<string[]> {
  client.send(Buffer.concat(commands.map(encodeCommand)))
  return client.replies(commands.length)
}

describe('limits', () => {
  test.each([
    'while true do end',
    'while true do pcall(function() while true do end end) end',
    'xpcall(error, function() while true do end end)',
    'coroutine.wrap(function() while true do end end)()',
    'local function f() return f() end f()',
    "while true do redis.pcall('nothing') end",
    "string.find(string.rep('a', 60), string.rep('a*', 30) .. 'b')",
    'local t = {} for i = 1, 60 do t = {t, t} end cjson.encode(t)',
    'local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)',
    'local t = {} t[1] = t t[2] = t return t',
  ])('time ends this, and its writes are taken back: %s', async (source) => {
    const client = await standalone({ scriptTimeoutMs: 20 })
    expect(await client.call('EVAL', `redis.call('set', 'a', 1) ${source}`, '0')).toMatch(tooLong)
    expect(await client.call('EVAL', "return redis.call('get', 'a')", '0')).toBe(none)
  })

  test.each([
    ["local s = 'x' pcall(function() while true do s = s .. s end end)", /needs more than \d+ bytes of memory/],
    ["for i = 1, 9 do redis.pcall('setrange', 'a', 8000000, i) end", /writes more than \d+ bytes/],
    ["string.find(string.rep('a', 300000), string.rep('a?', 300000))", /^-ERR Maximum call stack size exceeded/],
  ])('memory ends this, and its writes are taken back: %s', async (source, error) => {
    const client = await standalone()
    await client.call('CONFIG', 'SET', 'busy-reply-threshold', '100000')
    expect(await client.call('EVAL', `redis.call('set', 'a', 1) ${source}`, '0')).toMatch(error)
    expect(await client.call('EVAL', "return redis.call('get', 'a')", '0')).toBe(none)
  })

  test('a command of a script is no larger than one of a client', async () => {
    const client = await standalone()
    await client.call('CONFIG', 'SET', 'busy-reply-threshold', '100000')
    const call = (words: string) =>
      client.call('EVAL', `local s = 'x' for i = 1, 23 do s = s .. s end return redis.call(${words})`, '0')
    expect(await call("'set', 'a', s .. 'x'")).toMatch(/^-ERR an argument must have at most 8388608 bytes/)
    expect(await call(`'mset'${", 'a', s".repeat(9)}`)).toMatch(/^-ERR a command must have at most 67108864 bytes/)
    expect(await call("'setnx', 'a', s")).toBe(':1\r\n')
  })

  test('unpack refuses a range whose length overflows', async () => {
    const client = await standalone()
    for (const range of ['0, 2^31 - 1', '-2^31', 'nil, 2^31 - 1', '2^40 + 2^31, 1'])
      expect(await client.call('EVAL', `unpack({1}, ${range})`, '0'), range).toContain('too many results to unpack')
    expect(await client.call('EVAL', 'return {unpack({1, 2}, 2)}', '0')).toBe('*1\r\n:2\r\n')
  })

  test('a script that needs several attempts writes once, in the order of its connection', async () => {
    const client = await standalone()
    await client.call('CONFIG', 'SET', 'busy-reply-threshold', '1')
    const long = ['EVAL', "local n = redis.call('incr', 'a') for i = 1, 3e6 do end return n", '0']
    const replies = await pipeline(client, long, ['INCR', 'a'], long, ['INCR', 'a'])
    expect(replies.join('')).toBe(':1\r\n:2\r\n:3\r\n:4\r\n')
  })

  test('during an endless script others are served, do not see its writes, and can kill it', async () => {
    const { node } = await testNode({ scriptTimeoutMs: 100_000 })
    const [client, other] = [await connect(node), await connect(node)]
    const replies = pipeline(client, ['EVAL', endless, '1', 'a'], ['GET', 'a'])
    do expect(await other.call('EVAL', "return redis.call('get', 'a')", '0')).toBe(none)
    while ((await other.call('SCRIPT', 'KILL')) !== '+OK\r\n')
    expect(await replies).toEqual([killed, none])
    expect(await other.call('SCRIPT', 'KILL')).toMatch(/^-NOTBUSY/)
  })

  test('an endless script takes back its whole EXEC', async () => {
    const client = await standalone({ scriptTimeoutMs: 60 })
    const all = [['MULTI'], ['INCR', 'a'], ['EVAL', endless, '1', 'a'], ['INCR', 'a'], ['EXEC']]
    // The second EXEC must wait, because scripts are paused for a while after the first EXEC's long script.
    const replies = await pipeline(client, ...all, ...all)
    expect(replies[9]).toMatch(/^-EXECABORT .*it did not finish within 60 ms/)
    expect(await client.call('GET', 'a')).toBe(none)
  })

  test('a full cache forgets scripts of EVAL before those of SCRIPT LOAD', () => {
    const cache = new ScriptCache()
    for (let i = 0; i <= 10_000; i++) cache.add(scriptOf(`return ${i}`), i === 0)
    expect([0, 1, 2].map((i) => cache.bySource.has(`return ${i}`))).toEqual([true, false, true])
    for (let i = 0; i < 5; i++) cache.add(scriptOf(String(i).repeat(8 << 20)), true)
    expect(cache.bySha.size).toBe(4)
  })
})

test('a script is found by all of its SHA-1, in any case, until the cache forgets it', () => {
  const cache = new ScriptCache()
  const named = (sha: string) => {
    const args = new CommandArguments()
    args.bytes = Buffer.from(sha)
    args.add(0, 0)
    args.add(0, sha.length)
    return cache.named(args)
  }
  const script = scriptOf('return 1')
  const { sha } = script
  cache.add(script, false)
  expect([sha, `${sha.slice(0, -1)}x`, sha.toUpperCase(), sha].map(named)).toEqual([script, undefined, script, script])
  for (let i = 0; i < 10_000; i++) cache.add(scriptOf(`--${i}`), false)
  expect(named(sha)).toBeUndefined()
})

test('a script cannot reach the system, or change what later scripts see', async () => {
  const client = await standalone()
  for (const name of ['os', 'io', 'debug', 'require', 'package', 'newproxy'])
    expect(await client.call('EVAL', `return ${name}`, '0')).toContain('nonexistent global variable')
  expect(await client.call('EVAL', "redis.call('set', '\\0caskade\\0{1}', 1)", '0')).toMatch(/^-ERR invalid key/)
  for (const [i, change] of [
    "getmetatable('').__index.len = nil",
    "getmetatable('').__index = {}",
    "rawset(string, 'len', 1)",
    "rawget(_G, 'string').len = nil",
    'select(2, pairs(string)).len = nil',
    'getfenv(type).cjson = nil',
    'setfenv(0, {})',
    'cjson.encode_number_precision(1)',
  ].entries()) {
    await client.call('EVAL', change, '0')
    expect(await client.call('EVAL', `return cjson.encode(123):len() + string.len('') --${i}`, '0'), change).toBe(
      ':3\r\n',
    )
  }
})

test('no key expires while a script runs', async () => {
  let now = Date.now()
  const client = await standalone({ clock: () => (now += 10) })
  const source = "redis.call('set', 'a', 1, 'px', 5) redis.call('incr', 'a') return redis.call('pttl', 'a')"
  expect(await pipeline(client, ['EVAL', source, '0'], ['GET', 'a'])).toEqual([':5\r\n', none])
})

test('no key expires during an EXEC, also not after its script', async () => {
  let now = Date.now()
  const client = await standalone({ clock: () => (now += 10) })
  const queue = [
    ['SET', 'a', '1', 'PX', '5'],
    ['EVAL', 'return 1', '0'],
    ['PTTL', 'a'],
  ]
  const replies = await pipeline(client, ['MULTI'], ...queue, ['EXEC'], ['GET', 'a'])
  expect(replies.slice(-2)).toEqual(['*3\r\n+OK\r\n:1\r\n:5\r\n', none])
})

test('DBSIZE forgets what it has counted in a script that was taken back', async () => {
  const client = await standalone({ scriptTimeoutMs: 20 })
  await client.call('SET', 'a', '1')
  await client.call('EVAL', "redis.call('set', 'b', 1) redis.call('dbsize') while true do end", '0')
  expect(await pipeline(client, ['SET', 'a', '2'], ['DBSIZE'])).toEqual(['+OK\r\n', ':1\r\n'])
})

describe('in a cluster', () => {
  let cluster: TestCluster
  const clients = () => Promise.all(cluster.nodes.map(connect)) as Promise<[RespClient, RespClient, RespClient]>
  /**
   * A script that moves one unit between two counters. Its callers use the hash tags `a` and `b`, which are in
   * different partitions.
   */
  const move = "return redis.call('decr', KEYS[1]) + redis.call('incr', KEYS[2])"

  beforeAll(async () => {
    cluster = await createTestCluster()
  })
  afterAll(() => cluster.close())

  test('a script that one node has loaded runs at all nodes, atomically over two partitions', async () => {
    const all = await clients()
    await all[0].call('SCRIPT', 'LOAD', move)
    const moves = Array.from({ length: 10 }, () => ['EVALSHA', sha1Of(move), '2', '{a}from', '{b}to'])
    const replies = await Promise.all(all.map((client) => pipeline(client, ...moves)))
    expect(new Set(replies.flat())).toEqual(new Set([':0\r\n']))
    expect(await all[1].call('GET', '{b}to')).toBe('$2\r\n30\r\n')
    await all[1].call('SCRIPT', 'FLUSH')
    for (const client of all) expect(await client.call(...moves[0]!)).toMatch(/^-NOSCRIPT/)
  })

  test('a node that has lost a script gets it from the others, also for EXEC', async () => {
    const [first, , last] = await clients()
    const sha = sha1Of('return 7')
    await last.call('SCRIPT', 'LOAD', 'return 7')
    const forgetAtLeaders = () =>
      cluster.nodes[2]!.clusterParts!.localMember.peers.callOthers({ about: 'scripts', ...{ to: 'flush' } })
    await forgetAtLeaders()
    expect(await first.call('SCRIPT', 'EXISTS', sha, sha1Of(''))).toBe('*2\r\n:1\r\n:0\r\n')
    expect(await first.call('EVALSHA', sha, '0')).toBe(':7\r\n')
    await forgetAtLeaders()
    expect((await pipeline(first, ['MULTI'], ['EVALSHA', sha, '1', 'a'], ['EXEC']))[2]).toBe('*1\r\n:7\r\n')
  })

  test('WAITAOF waits for the writes of a script that its node had to get from the others', async () => {
    const [client, , other] = await clients()
    const source = "return redis.call('incr', KEYS[1])"
    const { partitions } = cluster.nodes[0]!
    const spies = cluster.nodes.map((node) => vi.spyOn(node.partitions!.node.strong!, 'copies'))
    const partitionOf = (key: string) => partitions!.of(Buffer.from(key), 0, key.length)
    // Avoid partition 0, which WAITAOF queries when the connection has no writes.
    const key = ['{a}waited', '{b}waited'].find((each) => partitionOf(each) !== 0)!
    await other.call('SCRIPT', 'LOAD', source)
    await cluster.nodes[2]!.clusterParts!.localMember.peers.callOthers({ about: 'scripts', ...{ to: 'flush' } })
    expect(await client.call('EVALSHA', sha1Of(source), '1', key)).toBe(':1\r\n')
    await client.call('WAITAOF', '1', '1', '0')
    expect(spies.flatMap(({ mock }) => mock.calls)).toContainEqual([partitionOf(key), 0])
  })

  test('a script is undone when its message has no room', async () => {
    const [client] = await clients()
    const isFull = vi.spyOn(PubSub.prototype, 'isFull', 'get').mockReturnValue(true)
    onTestFinished(() => isFull.mockRestore())
    const source = "redis.call('incr', KEYS[1]) redis.call('publish', 'c', 'm')"
    expect(await client.call('EVAL', source, '1', 'published')).toMatch(/^-ERR Too many messages/)
    expect(await client.call('GET', 'published')).toBe(none)
    expect(await client.call('PUBLISH', 'c', 'm')).toMatch(/^-TRYAGAIN Too many messages/)
  })

  test('an EXEC has the source of each script once', async () => {
    const [client] = await clients()
    const source = `return 1 --${'x'.repeat(30_000)}`
    await client.call('SCRIPT', 'LOAD', source)
    const transact = vi.spyOn(cluster.nodes[0]!.partitions!, 'transact')
    const replies = await pipeline(client, ['MULTI'], ...Array(2300).fill(['EVALSHA', sha1Of(source), '0']), ['EXEC'])
    expect(transact.mock.calls[0]![0].command.length).toBeLessThan(10 * source.length)
    expect(replies.at(-1)).toBe(`*2300\r\n${':1\r\n'.repeat(2300)}`)
  })

  test('keys that are not declared may be in any partition', async () => {
    const all = await clients()
    const [, , client] = all
    const add = "local key = 'job:' .. redis.call('incr', ARGV[1]) redis.call('set', key, 1) return key"
    const runs = all.flatMap((each, i) =>
      pipeline(each, ...Array(10).fill(['EVAL', add, ...(i === 0 ? ['0'] : ['1', 'id']), 'id'])),
    )
    const keys = Array.from({ length: 30 }, (_, i) => `job:${i + 1}`)
    expect(
      (await Promise.all(runs))
        .flat()
        .map((reply) => reply.split('\r\n')[1])
        .sort(),
    ).toEqual(keys.sort())
    expect(await client.call('EXISTS', ...keys)).toBe(':30\r\n')
    expect((await pipeline(client, ['MULTI'], ['EVAL', add, '1', 'id', 'id'], ['EXEC']))[2]).toContain('job:31')
    const many = "for i = 1, 200 do redis.call('del', 'job:' .. i) end"
    expect(await client.call('EVAL', many, '1', 'id')).toBe(none)
    expect(await client.call('EXISTS', ...keys)).toBe(':0\r\n')
    expect(await client.call('EVAL', "redis.call('flushall')", '0')).toContain('FLUSHALL uses all keys')
  })

  test.each([
    ['1', 'a'],
    ['2', 'a', 'b'],
    ['2', 'b', 'a'],
  ])('an endless script with %s keys changes nothing, and leaves none locked', async (...keys) => {
    const [, , client] = await clients()
    const replies = await pipeline(client, ['EVAL', endless, ...keys], ['EXISTS', 'a', 'b'])
    expect(replies).toEqual([expect.stringMatching(tooLong), ':0\r\n'])
  })

  test('a script runs in the database of its client, and may select others', async () => {
    const [other, , client] = await clients()
    await client.call('SELECT', '5')
    expect(await client.call('EVAL', move, '2', '{a}5', '{b}5')).toBe(':0\r\n')
    expect(await client.call('EXISTS', '{a}5', '{b}5')).toBe(':2\r\n')
    expect(await other.call('EXISTS', '{a}5', '{b}5')).toBe(':0\r\n')
    expect(await client.call('EVAL', `redis.call('select', 0) ${move}`, '2', '{a}0', '{a}1')).toBe(':0\r\n')
    expect(await other.call('EXISTS', '{a}0', '{a}1')).toBe(':2\r\n')
    await client.call('EVAL', "for i = 1, 2 do redis.call('move', KEYS[i], 7) end", '2', '{a}5', '{b}5')
    await other.call('SELECT', '7')
    expect(await other.call('EXISTS', '{a}5', '{b}5')).toBe(':2\r\n')
  })

  test('SCRIPT KILL ends a script at another node', async () => {
    const [client, , other] = await clients()
    // Repeat until the kill succeeds, because the script may reach its time limit first.
    for (let reply = ''; reply !== killed;) {
      reply = ''
      void client.call('EVAL', endless, '1', 'a').then((text) => (reply = text))
      while (reply === '') await other.call('SCRIPT', 'KILL')
    }
    expect(await other.call('GET', 'a')).toBe(none)
  })
})
