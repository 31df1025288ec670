import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { loadConfig } from '../../config/load-config.js'
import { nodeConfigFrom } from '../../config/node-config.js'
import { type Node, startNode } from '../../node.js'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'
import { sha1Of } from '../scripts/script-cache.js'
import { Scripts } from '../scripts/scripts.js'

let cluster: TestCluster
let leader: Node
let follower: Node

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, partitions: 1, config: { requestTimeoutMs: 30_000 } })
  const number = cluster.node(1).server.partitions!.node.topology!.rows[0]!.at(-1)!.leader
  leader = cluster.node(number).server
  follower = cluster.node((number % 3) + 1).server
})
afterAll(() => cluster.close())

async function connect(node: Node) {
  const client = await RespClient.connect(node.resp.port)
  onTestFinished(() => client.close())
  const pipeline = (...commands: string[][]) => {
    client.send(Buffer.concat(commands.map(encodeCommand)))
    return client.replies(commands.length)
  }
  return { call: client.call.bind(client), pipeline }
}

test('scripts and EXEC use any key and list keys, with the replies of a node alone', async () => {
  const scanAll = `local cursor, all = '0', {} repeat
    local page = redis.call('scan', cursor, 'match', 'k*', 'count', 2) cursor = page[1]
    for _, key in ipairs(page[2]) do all[#all + 1] = key end until cursor == '0' return all`
  // The commands are pipelined, so that most KEYS, SCAN and DBSIZE calls see writes that are not committed yet.
  const commands = [
    ['MSET', 'k1', 'a', 'k3', 'b', 'k5', 'c', 'other', 'd'],
    ['RPUSH', 'list', ...Array.from({ length: 500 }, (_, i) => `element ${i}`)],
    [
      'EVAL',
      "redis.call('set', 'k2', redis.call('get', 'k1')) redis.call('del', 'k3') return redis.call('keys', '*')",
      '0',
    ],
    ['SET', 'k4', 'e'],
    ['DEL', 'k1'],
    ['EVAL_RO', scanAll, '0'],
    [
      'EVAL',
      "redis.call('select', 2) redis.call('set', 'far', 1) return {redis.call('dbsize'), redis.call('randomkey')}",
      '1',
      'k1',
    ],
    ['MULTI'],
    ['SET', 'k0', 'f'],
    ['DBSIZE'],
    ['DEL', 'k5'],
    ['PING'],
    ['KEYS', 'k*'],
    ['SCAN', '0', 'COUNT', '100', 'TYPE', 'list'],
    ['SELECT', '2'],
    ['KEYS', '*'],
    ['SELECT', '0'],
    ['EXEC'],
    ['MULTI'],
    ['DBSIZE'],
    ['EXEC'],
    ['DEL', 'list'],
    ['FLUSHALL'],
  ]
  const wanted = await (await connect((await testNode()).node)).pipeline(...commands)
  expect(stringsIn(wanted[5]!)).toEqual(['k2', 'k4', 'k5'])
  for (const node of [follower, leader]) expect(await (await connect(node)).pipeline(...commands)).toEqual(wanted)
  expect(await (await connect(follower)).call('EVAL', "redis.call('flushall')", '0')).toContain('uses all keys')
})

test('EVALSHA carries no source, and a leader that lacks it gets it without a change of the order', async () => {
  const { call, pipeline } = await connect(follower)
  const source = `return redis.call('append', KEYS[1], ARGV[1]) -- ${'long '.repeat(2000)}`
  const sha = sha1Of(source)
  await call('SCRIPT', 'LOAD', source)
  const submit = vi.spyOn(follower.partitions!, 'submit')
  const pass = vi.spyOn(follower.partitions!, 'forward')
  const added = vi.spyOn(Scripts.prototype, 'add')
  onTestFinished(() => void vi.restoreAllMocks())
  await follower.clusterParts!.localMember.peers.callNode(
    leader.partitions!.node.member,
    { about: 'scripts', ...{ to: 'flush' } },
    30_000,
  )
  const append = (text: string) => ['EVALSHA', sha, '1', 'text', text]
  const replies = await pipeline(append('a'), ['APPEND', 'text', 'b'], append('c'), ['GET', 'text'])
  expect(replies).toEqual([':1\r\n', ':2\r\n', ':3\r\n', '$3\r\nabc\r\n'])
  expect(submit.mock.calls.map(([, , , bytes]) => bytes.length < 200)).toEqual([true, true])
  expect(pass.mock.calls.map(([, , , { start, end }]) => end - start < 200)).toEqual([true, true])
  expect(added).not.toHaveBeenCalled()
  expect(await call('EVALSHA', sha1Of('unknown'), '0')).toMatch(/^-NOSCRIPT/)
})

test('CLIENT LIST has the clients of all nodes, with ids that end no other connection', async () => {
  const [here, there] = [await connect(follower), await connect(leader)]
  await there.call('CLIENT', 'SETNAME', 'worker')
  await expect.poll(() => here.call('CLIENT', 'LIST'), { timeout: 30_000 }).toContain('name=worker')
  const [, id] = await vi.waitUntil(
    async () => /id=(\d+) .* name=worker/.exec(await here.call('CLIENT', 'LIST', 'TYPE', 'normal')),
    30_000,
  )
  expect(await here.call('CLIENT', 'KILL', 'ID', id!, 'SKIPME', 'no')).toBe(':0\r\n')
  expect(await here.call('CLIENT', 'LIST', 'TYPE', 'pubsub')).not.toContain('worker')
  expect(await here.call('CLIENT', 'LIST', 'TYPE', 'wrong')).toMatch(/^-ERR Unknown client type/)
  expect(await here.call('INFO', 'memory')).toMatch(/used_memory_peak_human:\d/)
})

test('a node with another number of partitions neither joins nor starts again', async () => {
  const refusal = 'the cluster has 1 partition, and this node is set to 2: start it with --partitions 1'
  const members = [`127.0.0.1:${leader.peers!.port}`]
  const config = { respPort: 0, httpPort: 0, peerPort: 0, partitions: 2 }
  await expect(startNode({ ...config, dataDir: await temporaryDirectory(), join: members })).rejects.toThrow(refusal)
  const { url } = await testNode(config)
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ members }) }
  expect(await (await fetch(`${url}/api/v1/cluster/join`, init)).text()).toContain(refusal)
  expect(leader.partitions!.node.topology!.members).toHaveLength(3)

  const stopped = cluster.nodes.find(({ server }) => server === follower)!
  await cluster.stop(stopped.number)
  await expect(startNode({ ...config, dataDir: follower.config.dataDir })).rejects.toThrow(refusal)
  await cluster.restart(stopped.number)
})

test('the setting takes a power of two', async () => {
  const read = async (text: string) => nodeConfigFrom(await loadConfig({}, { CASKADE_PARTITIONS: text }), 'silent')
  expect(await read('1')).toMatchObject({ partitions: 1 })
  await expect(read('3')).rejects.toThrow('a power of two')
})

test('scripts and EXEC refuse a listing that would omit multi-master keys, without effect', async () => {
  await using buckets = await createTestCluster({ partitions: 1, defaultBucket: 'multi-master' })
  const headers = { 'content-type': 'application/json' }
  await fetch(`${buckets.url}/api/v1/buckets/job:`, { method: 'PUT', headers, body: '{"kind": "strong"}' })
  const client = await connect(buckets.node(1).server)
  const ways =
    /^WRONGBUCKET \w+ in a script or MULTI would omit.*default bucket: send it by itself.*--kind strong.*1 to 15/
  const script = "redis.call('incr', KEYS[1]) return redis.pcall(unpack(ARGV))"
  const repliesTo = async (...command: string[]) => {
    const replies = await client.pipeline(
      ['MULTI'],
      ['INCR', 'job:count'],
      command,
      ['EXEC'],
      ['EVAL', script, '1', 'job:count', ...command],
    )
    return replies.slice(-2).map((reply) => (reply[0] === '-' ? reply.slice(1) : stringsIn(reply).join()))
  }
  await client.call('SET', 'page:1', '1')
  expect(await client.call('EVAL', "return redis.call('randomkey')", '0')).toMatch(/WRONGBUCKET/)
  for (const command of ['KEYS *', 'KEYS job*', 'KEYS page:*', 'DBSIZE', 'SCAN 0', 'SCAN 0 MATCH job:* MATCH *'])
    for (const reply of await repliesTo(...command.split(' '))) expect(reply, command).toMatch(ways)
  expect(await client.call('GET', 'job:count')).toBe('$-1\r\n')
  for (const command of ['KEYS job:*', 'SCAN 0 MATCH job:*', 'RANDOMKEY'])
    for (const reply of await repliesTo(...command.split(' '))) expect(reply, command).toMatch(/job:count$/)
  await client.call('SELECT', '1')
  expect(await repliesTo('KEYS', '*')).toEqual(['job:count', 'job:count'])
})
