import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { hiddenPrefix, hiddenSpace } from '@caskade/engine'
import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { pollOptions } from '../../testing/fixed-nodes.js'
import { redisClient } from '../../testing/redis-client.js'
import { testNode } from '../../testing/test-node.js'

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))

/**
 * Returns a 4 KB key. Each index entry contains the key, so a value with the 60 tags from `tagged` produces 250 KB of
 * index entries.
 */
const longKey = (i: number): string => `post:{b}:${String(i).padStart(4000, '0')}`
const tagged = (first: number): string => JSON.stringify({ tags: times(60, (i) => first + i) })

async function threeNodes() {
  const cluster = await createTestCluster({ nodes: 3, partitions: 1, config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => cluster.close())
  const ask = async (method: string, path: string, body?: object): Promise<unknown> => {
    const sent = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    return (await fetch(`${cluster.url}/api/v1/${path}`, { method, ...sent })).json()
  }
  const { server } = cluster.node(1)
  return {
    cluster,
    redis: await redisClient(server),
    createIndex: () => ask('PUT', 'indexes/tags', { prefix: 'post:', paths: ['tags'] }),
    untilIndexed: () => expect.poll(() => ask('GET', 'indexes/tags'), pollOptions).toMatchObject({ isReady: true }),
    untilEntries: (count: number) =>
      expect
        .poll(() => [...server.store.borrowRange({ prefix: hiddenPrefix(hiddenSpace.index) })].length, pollOptions)
        .toBe(count),
  }
}

test.each(['FLUSHALL', 'del --prefix'])(
  '%s deletes what an import has stored, with 25 MB of entries',
  async (variant) => {
    const { cluster, redis, untilEntries, createIndex, untilIndexed } = await threeNodes()
    await createIndex()
    await untilIndexed()
    const file = join(cluster.directory, 'posts.ndjson')
    writeFileSync(file, times(100, (i) => `{"key":"${longKey(i)}","value":${tagged(0)}}\n`).join(''))
    expect(await caskade(['import', file, '--url', cluster.url])).toMatchObject({ code: 0 })
    expect(await redis.last(`DEL ${times(100, longKey).join(' ')}`)).toContain('at most 12 MiB')
    expect(await redis.last('DBSIZE')).toBe(':100')
    await untilEntries(6000)
    if (variant.startsWith('FLUSH')) expect(await redis.last(variant)).toBe('+OK')
    else expect(await caskade(['del', '--prefix', 'post:', '--url', cluster.url])).toMatchObject({ code: 0 })
    expect(await redis.last('DBSIZE')).toBe(':0')
    await untilEntries(0)
  },
)

test('FLUSHDB at a node alone empties an index of all keys with a few writes, beside another database', async () => {
  const { node } = await testNode()
  const { store } = node
  const redis = await redisClient(node)
  await store.catalog!.indexes.create('tags', { paths: ['tags'] })
  await expect.poll(() => store.catalog!.indexes.list(), pollOptions).toMatchObject([{ isReady: true }])
  await redis.all('SELECT 1', 'SET other 1', 'SELECT 0', ...times(10, (i) => `SET ${i} ${tagged(0)}`))
  const entries = () => [...store.borrowRange({ prefix: hiddenPrefix(hiddenSpace.index) })].length
  expect(entries()).toBe(600)
  const { sequence } = store.stats()
  expect(await redis.all('FLUSHDB', 'SELECT 1', 'GET other')).toEqual(['+OK', '+OK', '1'])
  expect(entries()).toBe(0)
  expect(store.stats().sequence - sequence).toBeLessThan(10)
})
