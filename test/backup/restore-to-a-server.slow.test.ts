import { backup, restore } from '@caskade/backup'
import { RespClient } from '@caskade/loadgen/testing'
import { createTestCluster, type TestClusterOptions } from '@caskade/server/testing'
import { open } from 'caskade'
import { expect, onTestFinished, test, vi } from 'vitest'
import { restoreKey as key, scratch, writeKey } from './runner.js'

async function serverOf({ config, ...options }: TestClusterOptions = {}) {
  const cluster = await createTestCluster({ ...options, config: { requestTimeoutMs: 30_000, ...config } })
  onTestFinished(() => cluster.close())
  const db = await open(`caskade://${cluster.host}:${cluster.port}`, { timeoutMs: 60_000 })
  onTestFinished(() => db.close())
  const redis = await RespClient.connect(cluster.port)
  onTestFinished(() => redis.close())
  const saved = async () => {
    const target = scratch()('target')
    await backup(db, target, { key: writeKey, once: true })
    return target
  }
  return { cluster, db, redis, saved }
}

test.each([1, 3])('the longest members of each type are restored to %i nodes with the same settings', async (nodes) => {
  const config = { valueBytesMax: 100_000 }
  const [from, to] = [await serverOf({ config }), await serverOf({ nodes, config })]
  const long = (end: number) => String(end).padStart(config.valueBytesMax, 'x')
  for (let i = 1; i <= 4; i++) {
    await from.redis.call('RPUSH', 'list', long(i))
    await from.redis.call('HSET', 'hash', long(i), long(i))
    await from.redis.call('SADD', 'set', long(i))
    await from.redis.call('ZADD', 'zset', '1', long(i))
    await from.redis.call('XADD', 'stream', `${i}-0`, long(1), long(2), long(3), long(i))
  }
  expect(await restore(await from.saved(), to.db, { key })).toMatchObject({ records: 5 })
  for (const read of ['LRANGE list 0 -1', 'HGETALL hash', 'SMEMBERS set', 'ZRANGE zset 0 -1', 'XRANGE stream - +']) {
    const [wanted, got] = [await from.redis.call(...read.split(' ')), await to.redis.call(...read.split(' '))]
    expect([got.length > 4 * config.valueBytesMax, got === wanted], read).toEqual([true, true])
  }
  expect(await to.redis.call('SET', 'a', `${long(1)}x`)).toContain('a value must have at most 100000 bytes')
  await from.redis.call('ACL', 'SETUSER', 'reader', 'on', 'nopass', '~*', '+get')
  expect(await from.redis.call('AUTH', 'reader', 'any')).toBe('+OK\r\n')
  expect(await from.redis.call('CASKADE.LOAD', 'a', `${long(1)}x`, '0', '0')).toContain('a value must have at most')
})

test('a cluster that has an index already takes records with 15 MB of entries', async () => {
  const [from, to] = [await serverOf(), await serverOf({ nodes: 2, partitions: 1 })]
  const tags = Array.from({ length: 60 }, (_, i) => i)
  for (const i of tags) await from.db.put(String(i).padStart(4000, '0'), { tags })
  const body = JSON.stringify({ paths: ['tags'] })
  const headers = { 'content-type': 'application/json' }
  expect((await fetch(`${to.cluster.url}/api/v1/indexes/tags`, { method: 'PUT', headers, body })).ok).toBe(true)
  await restore(await from.saved(), to.db, { key })
  expect(await to.redis.call('DBSIZE')).toBe(':60\r\n')
})

test.each(['lww', 'siblings'])(
  'a restore repeats multi-master records whose answer was lost, without duplicates: %s',
  async (rule) => {
    const [from, to] = [await serverOf(), await serverOf({ nodes: 3 })]
    await from.redis.call('CASKADE.BACKUP', 'BUCKET', 'key', JSON.stringify({ kind: 'multi-master', rule }))
    for (let i = 0; i < 200; i++) await from.db.put(`key${i}`, i)
    // Node 2 mints and stores its share while it is cut off, and dies without an answer.
    const { multiMaster } = to.cluster.node(2).server.clusterParts!
    const submit = multiMaster.submitWrite.bind(multiMaster)
    let killed: Promise<void> | undefined
    vi.spyOn(multiMaster, 'submitWrite').mockImplementation((bucket, name, write, deadlineMs) => {
      if (killed === undefined) to.cluster.partition(2)
      killed ??= new Promise((resolve) =>
        submit(bucket, name, { ...write, level: 'one' }, deadlineMs, () => resolve(to.cluster.kill(2))),
      )
    })
    expect(await restore(await from.saved(), to.db, { key })).toMatchObject({ records: 200 })
    expect(killed).toBeDefined()
    await killed
    to.cluster.heal()
    await to.cluster.restart(2)
    await to.cluster.ready()
    const everywhere = to.db.with({ consistency: 'all', merge: (values) => values })
    for (let i = 0; i < 200; i++) expect(await everywhere.get(`key${i}`)).toBe(i)
  },
)

test('a restore goes on when a leader dies while it has records', async () => {
  const [from, to] = [await serverOf(), await serverOf({ nodes: 3 })]
  for (let i = 0; i < 200; i++) await from.db.put(`key${i}`, 'x'.repeat(1000))
  let killed: Promise<void> | undefined
  for (const node of to.cluster.nodes) {
    const strong = node.server.partitions!.node.strong!
    const receive = strong.receive.bind(strong)
    vi.spyOn(strong, 'receive').mockImplementation((sender, type, body, ...rest) => {
      if (killed === undefined && body.length > 10_000) killed = to.cluster.kill(node)
      else receive(sender, type, body, ...rest)
    })
  }
  expect(await restore(await from.saved(), to.db, { key })).toMatchObject({ records: 200 })
  expect(killed).toBeDefined()
  await killed
  expect(await to.db.keys().toArray()).toHaveLength(200)
})
