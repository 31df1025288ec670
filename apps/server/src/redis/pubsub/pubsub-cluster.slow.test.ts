import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../../node.js'
import { batchVersion } from '../../routing/member/published-message-format.js'
import { redisClient } from '../../testing/redis-client.js'
import { createTestCluster, type TestCluster } from '../../testing/test-cluster.js'
import { testNode } from '../../testing/test-node.js'

const pollOptions = { timeout: 60_000 }
let cluster: TestCluster
beforeAll(async () => {
  cluster = await createTestCluster({ clock: () => Date.now() })
})
afterAll(() => cluster?.close())

const clientAt = (node: number) => redisClient(cluster.nodes[node]!)

/** Subscribes to keyspace events, and returns a function that reads the next events, in a form such as `set a`. */
async function listen(node: Node, classes: string) {
  const { all, read } = await redisClient(node)
  await all(`CONFIG SET notify-keyspace-events E${classes}`, 'PSUBSCRIBE __keyevent@0__:*')
  return async (count: number) => (await read(count)).map((message) => message.split('__:')[2])
}

test('messages of a script arrive as they were, although the script has used their memory again', async () => {
  const [subscriber, { raw }] = await Promise.all([clientAt(1), clientAt(0)])
  await subscriber.last('SUBSCRIBE reused')
  const script = "for i = 1, 9 do redis.call('publish', 'reused', string.rep(i, 100)) collectgarbage() end"
  await raw.call('EVAL', script, '1', 'a')
  expect(await subscriber.read(9)).toEqual([...'123456789'].map((digit) => `*3 message reused ${digit.repeat(100)}`))
})

test('subscribers at all nodes get the messages of a pipeline in their order', async () => {
  const subscribers = await Promise.all([0, 1, 2].map(clientAt))
  for (const { last } of subscribers) await last('SUBSCRIBE c')
  const payloads = Array.from({ length: 2000 }, (_, i) => String(i).padEnd(i % 500 === 0 ? 300_000 : 0, 'x'))
  const { all } = await clientAt(0)
  expect(new Set(await all(...payloads.map((payload) => `PUBLISH c ${payload}`)))).toEqual(new Set([':3']))
  await all('MULTI', 'SET a 1', 'PUBLISH c last', 'EXEC')
  for (const { read } of subscribers)
    expect(await read(2001)).toEqual([...payloads, 'last'].map((payload) => `*3 message c ${payload}`))
})

test('PUBSUB refuses names that are too long for a message between nodes', async () => {
  const [subscriber, client] = [await clientAt(0), await clientAt(1)]
  const name = '\0'.repeat(2_200_000)
  await subscriber.last(`SSUBSCRIBE ${name}`)
  for (const command of ['PUBSUB SHARDCHANNELS', `PUBSUB NUMSUB ${name}`])
    expect((await client.last(command)).slice(0, 50)).toMatch(/^-ERR in a cluster, the channel names/)
  expect(await client.last('PUBSUB SHARDCHANNELS a*')).toBe('*0')
})

test('a message leaves after the writes before it in the pipeline', async () => {
  const stores = cluster.nodes.slice(0, 2).map(({ store }) => store)
  const sender = cluster.nodes[2]!.partitions!.node
  const ask = sender.ask.bind(sender)
  let wasWritten: boolean | undefined
  const spy = vi.spyOn(sender, 'ask').mockImplementation((node, request, timeoutMs) => {
    if (request[0] === batchVersion)
      wasWritten ??= stores.some((each) => each.getSync(Buffer.from('before')) !== undefined)
    return ask(node, request, timeoutMs)
  })
  onTestFinished(() => spy.mockRestore())
  await (await clientAt(2)).all('SET before 1', 'PUBLISH d m')
  expect(wasWritten).toBe(true)
})

test.each(['alone', 'in a cluster'])('writes over HTTP cause notifications: %s', async (kind) => {
  const node = kind === 'alone' ? (await testNode()).node : cluster.nodes[2]!
  const events = await listen(node, 'g$n')
  const url = `http://127.0.0.1:${node.http.port}/api/v1/kv/web`
  await fetch(url, { method: 'DELETE' })
  await fetch(url, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{"value":1,"ttlSeconds":900}',
  })
  await fetch(url, { method: 'DELETE' })
  expect(await events(4)).toEqual(['new web', 'set web', 'expire web', 'del web'])
  await (await redisClient(node)).last('MSET {a}1 1 {b}1 1')
  expect(await events(4)).toEqual(['new {a}1', 'set {a}1', 'new {b}1', 'set {b}1'])
})

test.each(['alone', 'in a cluster'])('a script publishes once, and not if it is taken back: %s', async (kind) => {
  const node = kind === 'alone' ? (await testNode({ scriptTimeoutMs: 200 })).node : cluster.nodes[2]!
  const listener = await redisClient(node)
  await listener.all('CONFIG SET notify-keyspace-events E$', 'PSUBSCRIBE *')
  const { raw, last } = await redisClient(node)
  const script = "redis.call('incr', KEYS[1]) redis.call('publish', 'news', ARGV[1]) redis.call('incr', KEYS[#KEYS])"
  await last('SELECT 4')
  // The endless script is interrupted and retried before it finally fails.
  expect(await raw.call('EVAL', `${script} while true do end`, '1', 'a', 'never')).toMatch(/did not finish/)
  expect(await raw.call('EVAL_RO', "redis.call('publish', 'news', 'never')", '0')).toMatch(/^-ERR Write commands/)
  const received = async (count: number) => (await listener.read(count)).map((message) => message.split(' * ')[1])
  await raw.call('EVAL', script, '2', 'a', 'b', 'once')
  expect(await received(3)).toEqual(['__keyevent@4__:incrby a', 'news once', '__keyevent@4__:incrby b'])
  await raw.call('EVAL', `redis.call('select', 6) ${script}`, '1', 'a', 'again')
  expect(await received(3)).toEqual(['__keyevent@6__:incrby a', 'news again', '__keyevent@6__:incrby a'])
  await raw.call('EVAL', "redis.call('publish', 'news', 'last')", '0')
  expect(await received(1)).toEqual(['news last'])
})

test('a command that meets a lock and runs again causes its notification once', async () => {
  const events = await listen(cluster.nodes[2]!, 'g$')
  const [first, second] = await Promise.all([clientAt(0), clientAt(1)])
  let count = 0
  let isDone = false
  const transactions = first.all(...Array(30).fill('MSET a 1 b 1')).then(() => {
    isDone = true
  })
  for (; !isDone; count += 2) await second.all('INCR a', 'INCR b')
  await transactions
  await second.last('DEL a b')
  const all = await events(60 + count + 2)
  expect(['set', 'incrby', 'del'].map((name) => all.filter((event) => event!.startsWith(name)).length)).toEqual([
    60,
    count,
    2,
  ])
})

test('leaders tell of expired keys, also new leaders; without a majority nothing is told', async () => {
  const events = await listen(cluster.nodes[2]!, 'x')
  const { all, last } = await clientAt(2)
  await expect.poll(() => last('MSET a 1 b 1', 'WAIT 2 0'), pollOptions).toBe(':2')
  await all('PEXPIRE a 50', 'PEXPIRE b 50')
  expect((await events(2)).sort()).toEqual(['expired a', 'expired b'])

  await all('SET {a}2 1 EX 3600', 'SET {b}2 1 EX 3600')
  await cluster.nodes[0]!.close()
  await expect.poll(() => last('MGET {a}2 {b}2'), pollOptions).toBe('*2 1 1')
  const now = Date.now
  vi.spyOn(Date, 'now').mockImplementation(() => now() + 3_600_000)
  // The new leader may repeat the event for a key that expired just before the leader change.
  const expected = new Set(['expired a', 'expired b'])
  while (expected.size < 4) expected.add((await events(1))[0]!)
  expect([...expected].slice(2).sort()).toEqual(['expired {a}2', 'expired {b}2'])

  const leader = cluster.nodes[1]!
  const later = await listen(leader, '$')
  await cluster.nodes[2]!.close()
  const writer = await redisClient(leader)
  void writer.all('SET a 1', 'SET b 1')
  await (await redisClient(leader)).last('PUBLISH __keyevent@0__:end .')
  expect(await later(1)).toEqual(['end .'])
})
