import { EngineReplicaStore, StoreError } from '@caskade/cluster/testing'
import { valueTag } from '@caskade/engine'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../../node.js'
import { fixedNodes } from '../../testing/fixed-nodes.js'
import { redisClient } from '../../testing/redis-client.js'
import { testNode } from '../../testing/test-node.js'

/*
 * Tests requests that arrive while a standalone node is becoming a cluster, as when a second node joins it. Until the
 * node has opened its replicated logs, it is no longer standalone but has no topology yet.
 */

const incr = "return(redis.call('incr',ARGV[1]))"
const data = ['MSET a 1 b 2 c 3', 'RPUSH list a b c', 'HSET hash f 1']

const pipelines = [
  [`EVAL ${incr} 1 a b`, 'INCR b', 'INCR a'],
  [`EVAL ${incr} 1 a a`, `EVAL ${incr} 1 a b`, `EVAL ${incr} 1 a a`, 'MGET a b'],
  ["EVAL_RO return(redis.call('get',ARGV[1])) 1 a b", 'INCR b'],
  [`EVAL ${incr} 0 b`],
  [`EVAL ${incr} 2 a c b`],
  ['MULTI', `EVAL ${incr} 1 a b`, 'INCR c', 'EXEC'],
  ['WATCH a b', 'MULTI', 'INCR c', 'EXEC'],
  ['SORT list BY * DESC GET *'],
  ['SADD set 1 2', 'RENAME set a', 'SMEMBERS a'],
  ['COPY hash copy DB 1', 'SELECT 1', 'HGETALL copy'],
  ['BLMOVE list other LEFT LEFT 0'],
  ['BLPOP missing 0.01'],
  ['WAIT 0 0'],
  ['SENTINEL SENTINELS mymaster', 'ROLE', 'SUBSCRIBE +switch-master'],
  ['PUBLISH channel message'],
  ['SCAN 0 COUNT 100'],
  ['KEYS *'],
  ['DBSIZE'],
  ['FLUSHDB', 'DBSIZE'],
  ['FLUSHALL', 'DBSIZE'],
]

async function nodeWithData(): Promise<Node> {
  const { node } = await testNode({ peerPort: 0, partitions: 16, requestTimeoutMs: 60_000 })
  await (await redisClient(node)).all(...data)
  return node
}

/** Starts turning the node into a cluster, but withholds its topology until the returned function is called. */
async function holdTopology({ store, partitions }: Node): Promise<() => void> {
  const sync = store.sync.bind(store)
  const release = await new Promise<() => void>((held) => {
    vi.spyOn(store, 'sync').mockImplementationOnce(() => new Promise<void>(held).then(sync))
    void partitions!.node.beginCluster()
  })
  onTestFinished(() => release())
  return release
}

async function beforeTopology(node: Node, commands: string[]): Promise<string[]> {
  const redis = await redisClient(node)
  const release = await holdTopology(node)
  const replies = redis.all(...commands)
  // Send PING on a second connection. Its reply shows that the node has also received `commands`, which were sent
  // earlier.
  await (await redisClient(node)).all('PING')
  expect([node.partitions!.isClustered, node.partitions!.node.topology]).toEqual([true, undefined])
  release()
  return replies
}

test.each(pipelines.map((commands) => [commands.join('; '), commands] as const))('%s', async (_, commands) => {
  const [standalone, joined] = [await nodeWithData(), await nodeWithData()]
  const expected = await (await redisClient(standalone)).all(...commands)
  expect(expected.filter((reply) => reply.startsWith('-'))).toEqual([])
  expect(await beforeTopology(joined, commands)).toEqual(expected)
})

test('indexes, the history and a restore of collections are to be tried again', async () => {
  const node = await nodeWithData()
  const commands = ['CASKADE.INDEX CREATE by-n doc: n', 'CASKADE.HISTORY ON', `CASKADE.LOAD head x ${valueTag.hash} 0`]
  const release = await holdTopology(node)
  const redis = await redisClient(node)
  for (const command of commands) expect(await redis.last(command)).toMatch(/^-TRYAGAIN .*is joining a cluster/)
  release()
  expect(await redis.all('EXISTS head', ...commands)).toEqual([':0', ':1', '+OK', '+OK'])
})

function failToRecordStart(fails: () => boolean): void {
  const { putMeta } = EngineReplicaStore.prototype
  const put = vi.spyOn(EngineReplicaStore.prototype, 'putMeta')
  onTestFinished(() => put.mockRestore())
  put.mockImplementation(function (this: EngineReplicaStore, name, value) {
    if (name === 'boot' && fails()) throw new StoreError('CASKADE_DISK_FULL', 'the disk is full')
    putMeta.call(this, name, value)
  })
}

test('a member that starts with a full disk refuses what must reach all nodes', async () => {
  const { start, peer } = await fixedNodes()
  const first = await start(0)
  await (await start(1, { join: [peer(0)] })).close()
  await (await redisClient(first)).all('SUBSCRIBE channel')
  let isFull = true
  failToRecordStart(() => isFull)
  const redis = await redisClient(await start(1))
  const sha = await redis.last('SCRIPT LOAD return(7)')
  const commands = ['PUBLISH channel hello', 'PUBSUB NUMSUB channel', 'SCRIPT FLUSH']
  expect(await redis.all(...commands)).toEqual(commands.map(() => expect.stringMatching(/^-TRYAGAIN /)))
  expect(await redis.last('MULTI', 'PUBLISH channel hello', 'EXEC')).toMatch(/-.*is joining a cluster/)
  expect(await redis.last("EVAL return(redis.call('publish','channel','hello')) 0")).toMatch(/^-/)
  expect(await redis.last('SENTINEL MASTERS')).toBe('*0')
  isFull = false
  await expect.poll(() => redis.last('PUBLISH channel hello')).toBe(':1')
  // Other nodes fetch a script whose SCRIPT LOAD they missed.
  const other = await redisClient(first)
  await expect.poll(() => other.last(`EVALSHA ${sha} 0`)).toBe(':7')
})

test('the node that joins serves clients only when it can pass their messages on', async () => {
  const { start, peer } = await fixedNodes()
  const first = await start(0)
  await first.partitions!.node.beginCluster()
  await (await redisClient(first)).all('SET a 1', 'SUBSCRIBE channel')
  // A joining node gets its topology, and then writes the `boot` entry that records its startup. Make that write fail
  // twice, to prolong the time between the two.
  let failures = 2
  failToRecordStart(() => failures-- > 0)
  const redis = await redisClient(await start(1, { join: [peer(0)] }))
  expect(await redis.last('PUBLISH channel hello')).toBe(':1')
  expect(failures).toBe(-1)
})
