import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'
import { testNode } from '../../testing/test-node.js'

const value = '123456789012'

/** Flips the last bit of the value in all files. A second call undoes that. */
function flip(directory: string): void {
  for (const name of readdirSync(directory).filter((each) => /\.(sst|log)$/.test(each))) {
    const bytes = readFileSync(join(directory, name))
    const file = openSync(join(directory, name), 'r+')
    for (let at = 0; bytes.includes(value.slice(0, -1), at);) {
      at = bytes.indexOf(value.slice(0, -1), at) + value.length - 1
      writeSync(file, Buffer.of(bytes[at]! ^ 1), 0, 1, at)
    }
    closeSync(file)
  }
}

const commands = [
  'APPEND k x',
  'INCR k',
  'SETRANGE k 0 x',
  'SETBIT k 0 1',
  'EXPIRE k 100',
  'GETEX k EX 100',
  'RENAME k other',
  'COPY k other',
  'MOVE k 1',
  'BITOP NOT other k',
  'DUMP k',
  "EVAL redis.call('SET',KEYS[2],redis.call('GET',KEYS[1])) 2 k other",
  'MULTI;GET k;APPEND k x;EXEC',
  'HSET h other 1',
  'HGET h f;HINCRBY h f 1',
  'COPY h other',
  'DUMP h',
]

test.for([
  ['lsm', true],
  ['lsm', false],
  ['bitcask', true],
] as const)('no command copies a bit that has flipped after a read (%s, flushed: %s)', async ([store, flushes]) => {
  const { node } = await testNode({ store, memtableBytes: 1 << 20 })
  const client = await redisClient(node)
  await client.all(`SET k ${value}`, `HSET h f ${value}`)
  if (flushes) await node.store.flush()
  for (const command of commands) {
    expect(await client.all('GET k', 'HGET h f')).toEqual([value, value])
    flip(node.store.directory)
    expect(await client.last(...command.split(';')), command).toContain('is damaged')
    flip(node.store.directory)
  }
})

test.for(['strong', 'multi-master'])('in a cluster, such a command runs on a sound copy: %s', async (kind) => {
  await using cluster = await createTestCluster({
    nodes: 3,
    partitions: 1,
    config: () => ({ requestTimeoutMs: 60_000 }),
  })
  const client = await redisClient(cluster.node(1).server)
  if (kind === 'multi-master') await bucketClient(cluster.node(1)).create('k')
  await client.all(`SET k ${value}`)
  const store = cluster.leaderOf('k').server.partitions!.node.files!.stores[kind === 'strong' ? 0 : 1]!
  await store.flush()
  expect(await client.last('GET k')).toBe(value)
  flip(store.directory)
  if (kind === 'strong') expect(await client.last('APPEND k x', 'GET k')).toBe(`${value}x`)
  else expect(await client.all('EXPIRE k 100', 'GET k')).toEqual([':1', value])
})
