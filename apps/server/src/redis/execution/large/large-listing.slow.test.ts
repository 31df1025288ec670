import fs from 'node:fs'
import { devNull } from 'node:os'
import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../../../node.js'
import { createTestCluster, type TestCluster } from '../../../test-cluster/index.js'
import { testNode } from '../../../testing/test-node.js'

let cluster: TestCluster

beforeAll(async () => {
  // A request that scans 3,200 keys, or reads the entire list, is offloaded to the worker thread.
  vi.stubEnv('CASKADE_TEST_LEADER_PAGES', '100')
  cluster = await createTestCluster({ nodes: 3, partitions: 1, config: { requestTimeoutMs: 60_000 } })
  vi.unstubAllEnvs()
})
afterAll(() => cluster.close())

const follower = () => cluster.nodes.find((node) => node !== cluster.leaderOf('a'))!.server
const keys = Array.from({ length: 5000 }, (_, i) => `key:${i}`)
const beLarge = "redis.call('lrange', 'list', 0, -1)"
const script = (source: string, ...args: string[]) => ['EVAL', source, '0', ...args]

async function connect(node: Node) {
  const client = await RespClient.connect(node.resp.port)
  onTestFinished(() => client.close())
  return (...commands: string[][]) => {
    client.send(Buffer.concat(commands.map(encodeCommand)))
    return client.replies(commands.length)
  }
}

async function filled(node: Node) {
  const send = await connect(node)
  await send(
    ['CONFIG', 'SET', 'script-timeout-ms', '60000'],
    ['FLUSHALL'],
    ['MSET', ...keys.flatMap((key) => [key, '1'])],
    ['RPUSH', 'list', ...Array.from({ length: 200 }, (_, i) => `${i}`.padEnd(600))],
  )
  return send
}

// This test comes first, because the thread must not be running yet.
test('a large command is refused while its thread cannot start, and runs afterwards', async () => {
  const send = await connect(follower())
  await send(['CONFIG', 'SET', 'script-timeout-ms', '60000'], script('return 0'))
  for (let i = 0; i < 20; i++) await send(['RPUSH', 'list', ...new Array(10).fill('x'.repeat(600))])
  const { openSync } = fs
  const spy = vi.spyOn(fs, 'openSync').mockImplementation((path, ...rest) => {
    if (path === devNull) throw Object.assign(new Error('too many open files'), { code: 'EMFILE' })
    return openSync(path, ...rest)
  })
  onTestFinished(() => spy.mockRestore())
  const command = script(`${beLarge} return 1`)
  expect(await send(command)).toEqual([expect.stringMatching(/^-MISCONF CASKADE_EXHAUSTED/)])
  spy.mockRestore()
  expect(await send(command)).toEqual([':1\r\n'])
})

test('large scripts and EXECs list keys, with the replies of a node alone', async () => {
  const commands = [
    script(
      `${beLarge} redis.call('set', 'key:10a', 1) redis.call('del', 'key:100') return redis.call('keys', 'key:10*')`,
    ),
    script(`${beLarge} return redis.call('exists', redis.call('randomkey'))`),
    script(
      `${beLarge} redis.call('select', 2) redis.call('set', 'far', 1) return {redis.call('keys', 'f*'), redis.call('dbsize')}`,
    ),
    ['MULTI'],
    ['DBSIZE'],
    ['RENAME', 'list', 'renamed'],
    ['SET', 'a', '1'],
    ['KEYS', '*'],
    ['CLUSTER', 'COUNTKEYSINSLOT', '15495'],
    ['EXEC'],
    script("for _, key in ipairs(redis.call('keys', '*7')) do redis.call('del', key) end return redis.call('dbsize')"),
    script(`local cursor, count = '0', 0 repeat
      local page = redis.call('scan', cursor, 'match', 'key:*') cursor = page[1]
      for _, key in ipairs(page[2]) do count = count + redis.call('del', key) end until cursor == '0' return count`),
    script("return redis.call('keys', '*')"),
  ]
  const wanted = await (await filled((await testNode()).node))(...commands)
  expect([wanted.at(-2), stringsIn(wanted.at(-1)!)]).toEqual([':4500\r\n', ['a', 'renamed']])
  for (const node of [follower(), cluster.leaderOf('a').server])
    expect(await (await filled(node))(...commands)).toEqual(wanted)
})

test('a cursor goes from large scripts to small ones and to SCAN, and back', async () => {
  const send = await filled(follower())
  const scan = "return redis.call('scan', ARGV[1], 'count', 500)"
  const large = (cursor: string) => script(`${beLarge} ${scan}`, cursor)
  const variants = [
    large,
    (cursor: string) => script(scan, cursor),
    large,
    (cursor: string) => ['SCAN', cursor, 'COUNT', '500'],
  ]
  const found: unknown[] = []
  for (let [cursor, step] = ['0', 0]; cursor !== '0' || step === 0; step++) {
    const [reply] = await send(variants[step % variants.length]!(cursor))
    expect(reply).toMatch(/^\*2/)
    const [next, ...page] = stringsIn(reply!)
    found.push(...page)
    cursor = next!
  }
  expect(found).toEqual([...keys, 'list'].sort())
})

test('a large script counts the keys of one moment, and the writes beside it all succeed', async () => {
  const [send, other] = [await filled(follower()), await connect(cluster.leaderOf('a').server)]
  let isDone = false
  const counting = script("return redis.call('dbsize') - (redis.call('get', 'added') or -1)")
  await send(['SET', 'added', '0'])
  const counted = send(counting, counting, counting).finally(() => {
    isDone = true
  })
  const adding = script("return redis.call('set', 'a' .. redis.call('incr', 'added'), 1)")
  while (!isDone) expect(await other(adding)).toEqual(['+OK\r\n'])
  expect(await counted).toEqual(Array(3).fill(':5002\r\n'))
})
