import { getEventListeners } from 'node:events'
import { connect } from '@caskade/client'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { Redis } from 'ioredis'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { advertised, eventually, patient, urlOf, withCode } from './test-servers.js'

const [node, cluster] = [await createTestCluster(), await createTestCluster({ nodes: 3 })]
await advertised(cluster)
afterAll(() => Promise.all([node.close(), cluster.close()]))

function redisOf(port: number): Redis {
  const redis = new Redis(port)
  onTestFinished(() => redis.disconnect())
  return redis
}

test("a client's watchers share one connection to each leader, which closes with the last of them", async () => {
  await using db = await open(urlOf(cluster), patient)
  const redis = redisOf(cluster.port)
  const polling = async () => String(await redis.client('LIST')).match(/cmd=caskade\.(changes|watch)/g)?.length
  const prefixes = ['user:', ...Array.from({ length: 200 }, (_, i) => `user:${i >> 1}:`)]
  await db.put('user:0:before', 0)
  const [all, ...others] = prefixes.map((prefix) => db.watch({ prefix })[Symbol.asyncIterator]())
  for (let i = 0; i < 100; i++) await db.put(`user:${i}:inbox`, i)
  for (const [i, changes] of others.entries()) expect((await changes.next()).value).toMatchObject({ value: i >> 1 })
  expect(await polling()).toBe(3)
  for (const changes of others) await changes.return!()

  const late = db.watch({ prefix: 'user:' })[Symbol.asyncIterator]()
  await db.put('user:7:late', 100)
  expect((await late.next()).value).toMatchObject({ key: 'user:7:late' })
  const values = new Set<unknown>()
  while (values.size < 101) values.add((await all!.next()).value.value)
  await Promise.all([all!.return!(), late.return!()])
  await eventually(async () => expect(await polling()).toBeUndefined())
})

test('a slow watcher fails by itself, and delays no other', async () => {
  await using client = await connect(urlOf(node))
  const [slow, fast, idle] = ['big:', 'big:', 'small:'].map((prefix) =>
    client.watch(prefix, patient)[Symbol.asyncIterator](),
  )
  const value = Buffer.alloc(1 << 20)
  for (let i = 0; i < 18; i++) {
    await client.write([{ type: 'put', key: 'big:1', value }], patient)
    expect((await fast!.next()).value.value).toHaveLength(value.length)
  }
  await client.write([{ type: 'put', key: 'small:1', value: 'text' }], patient)
  expect((await idle!.next()).value).toMatchObject({ key: Buffer.from('small:1') })
  for (let i = 0; i < 16; i++) expect((await slow!.next()).done).toBe(false)
  await expect(slow!.next()).rejects.toMatchObject({
    ...withCode('TOO_OLD'),
    message: expect.stringContaining('16 MiB'),
  })
})

test('a change of leader ends all watchers, and a new one gets new connections', async () => {
  await using db = await open(urlOf(cluster), patient)
  const ended = ['a', 'b'].map((prefix) =>
    expect(db.watch({ prefix })[Symbol.asyncIterator]().next()).rejects.toMatchObject(withCode('TOO_OLD')),
  )
  await db.get('a')
  await cluster.kill(3)
  await Promise.all(ended)
  await eventually(async () => {
    const [{ value }] = await Promise.all([db.watch({ prefix: 'a' })[Symbol.asyncIterator]().next(), db.put('a', 1)])
    expect(value).toMatchObject({ key: 'a' })
  })
})

test.each(['strong', 'multi-master'] as const)(
  'the change streams of a client share a few connections, and survive a killed node: %s',
  async (defaultBucket) => {
    const cluster = await createTestCluster({ nodes: 3, defaultBucket })
    onTestFinished(() => cluster.close())
    await advertised(cluster)
    await using db = await open(urlOf(cluster), patient)
    await db.history(true)
    const stop = new AbortController()
    const streams = Array.from({ length: 100 }, (_, i) =>
      db.watch({ prefix: `user:${i}:`, since: 'snapshot', signal: stop.signal })[Symbol.asyncIterator](),
    )
    const nextKeys = (name: string) =>
      streams.map(async (changes, i) => {
        for (let key: string | undefined; key !== `user:${i}:${name}`;) key = (await changes.next()).value.key
      })
    const putAll = (name: string) => streams.map((_, i) => eventually(() => db.put(`user:${i}:${name}`, i)))
    await Promise.all([...nextKeys('first'), ...putAll('first')])

    const waiting = nextKeys('second')
    const redis = redisOf(cluster.port)
    const list = String(await redis.client('LIST'))
    redis.disconnect()
    expect(list.match(/cmd=caskade\.history/g)!.length).toBeLessThanOrEqual(5)
    await cluster.kill(1)
    await Promise.all([...waiting, ...putAll('second')])
    const ended = Promise.allSettled(nextKeys('never'))
    expect(getEventListeners(stop.signal, 'abort').length).toBeLessThanOrEqual(1)
    stop.abort('stopped')
    expect(await ended).toEqual(streams.map(() => ({ status: 'rejected', reason: 'stopped' })))
  },
)
