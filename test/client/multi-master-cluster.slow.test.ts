import { createTestCluster } from '@caskade/server/testing'
import { Queue, QueueEvents, Worker } from 'bullmq'
import { open, type RemoteDatabase, type StreamChange, type StreamOptions } from 'caskade'
import { Redis } from 'ioredis'
import { createClient } from 'redis'
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { patient, putBucket, urlOf, withCode } from './test-servers.js'

/* Uses a cluster whose default bucket is multi-master. */

const cluster = await createTestCluster({
  nodes: 3,
  partitions: 4,
  defaultBucket: 'multi-master',
  config: { requestTimeoutMs: 30_000, keyspaceEvents: 'KEA' },
})
await putBucket(cluster, 'bull:', { kind: 'strong' })
const address = (node: number) => cluster.node(node).server.resp
const [redis, inDatabase1] = [new Redis(address(1)), new Redis({ ...address(2), db: 1 })]
beforeEach(async () => void (await redis.flushall()))
afterAll(async () => {
  for (const client of [redis, inDatabase1]) client.disconnect()
  await cluster.close()
})

const advice = /needs a strong bucket.*default bucket.*caskade bucket put PREFIX --kind strong/

test('the Node client reads, writes, lists and clears, and says how to get transactions', async () => {
  await using db = await open(urlOf(cluster), patient)
  await Promise.all([db.put('a', 1), db.put('b', 2), db.batch([{ type: 'put', key: 'c', value: 3 }])])
  await db.update<number>('a', (n = 0) => n + 10)
  await db.update<number>('b', (n = 0) => n + 10, { conditional: true })
  const both = (prefix: string) => ['x', 'y'].map((key) => ({ type: 'put' as const, key: prefix + key, value: 0 }))
  await expect(db.batch(both(''))).rejects.toThrow(advice)
  await db.batch(both('bull:'))
  expect(await db.getMany(['a', 'b', 'c', 'x', 'bull:x'])).toEqual([11, 12, 3, undefined, 0])
  expect(await db.del('a')).toBe(true)
  expect((await db.keys().toArray()).sort()).toEqual(['b', 'bull:x', 'bull:y', 'c'])
  await db.clear()
  expect(await db.keys().toArray()).toEqual([])
})

test('Redis clients use strings, scripts without keys, pub/sub and keyspace events', async () => {
  const subscriber = await createClient({ socket: address(3) }).connect()
  onTestFinished(() => subscriber.destroy())
  const heard: string[] = []
  await subscriber.subscribe(['news', '__keyspace@0__:a'], (message) => void heard.push(message))
  expect([await redis.set('a', 1), await redis.incr('a'), await redis.get('a')]).toEqual(['OK', 2, '2'])
  await redis.eval("return redis.call('publish', 'news', 'hello')", 0)
  await expect.poll(() => heard.toSorted(), { timeout: 30_000 }).toEqual(['hello', 'incrby', 'set'])
})

test('INFO keyspace and the status count multi-master keys', async () => {
  expect(await redis.info('keyspace')).not.toContain('db0')
  await redis.mset({ a: 1, b: 2, c: 3 })
  await redis.del('c')
  await expect.poll(() => redis.info('keyspace')).toContain('db0:keys=2,')
  const status = await (await fetch(`${cluster.node(1).url}/api/v1/status`)).json()
  expect(status).toMatchObject({ bucketKeysEstimate: 2 })
})

test('commands that need a strong key say how to get one', async () => {
  await redis.rpush('bull:list', 1, 2)
  await inDatabase1.set('other', 1)
  for (const line of [
    'HSET a b c',
    'SORT bull:list BY w*',
    'SORT bull:list GET w*',
    'COPY bull:list a',
    'COPY a b DB 1',
    'MOVE a 1',
  ]) {
    const [name, ...args] = line.split(' ')
    await expect(redis.call(name!, ...args), line).rejects.toThrow(advice)
  }
  await expect(redis.eval("return redis.call('get', 'a')", 0)).rejects.toThrow(advice)
  await expect(inDatabase1.move('other', 0)).rejects.toThrow(advice)
  await expect(inDatabase1.copy('other', 'a', 'DB', 0)).rejects.toThrow(advice)
})

test('the keys of other databases are strong', async () => {
  await inDatabase1.watch('list')
  const replies = await inDatabase1.multi().rpush('list', 1, 2).mset({ w1: 5, w2: 3 }).exec()
  expect(replies?.map(([, reply]) => reply)).toEqual([2, 'OK'])
  expect(await inDatabase1.sort('list', 'BY', 'w*', 'GET', 'w*')).toEqual(['3', '5'])
  expect(await inDatabase1.eval("return redis.call('incr', 'undeclared')", 0)).toBe(1)
  expect(await inDatabase1.move('w1', 2)).toBe(1)
  expect(await inDatabase1.copy('list', 'bull:list', 'DB', 0)).toBe(1)
  expect(await redis.copy('bull:list', 'back', 'DB', 1)).toBe(1)
  expect(await inDatabase1.lrange('back', 0, -1)).toEqual(['1', '2'])
})

test('BullMQ runs jobs in its strong bucket', async () => {
  const options = { connection: address(2) }
  const [queue, events] = [new Queue('mail', options), new QueueEvents('mail', options)]
  const worker = new Worker('mail', async ({ data }) => 2 * data.number, options)
  onTestFinished(async () => void (await Promise.all([worker.close(), events.close(), queue.close()])))
  await events.waitUntilReady()
  expect(await (await queue.add('double', { number: 21 })).waitUntilFinished(events)).toBe(42)
})

// The tests of streams come last, because the estimate of keys counts the tombstones of a large store.

/** Returns the events of a change stream up to the first that satisfies `isLast`. */
async function eventsOf(db: RemoteDatabase, options: StreamOptions, isLast: (event: StreamChange) => boolean) {
  const events: StreamChange[] = []
  for await (const event of db.watch(options)) if (events.push(event) && isLast(event)) break
  return events
}

test('watch delivers siblings, and a context with which put and del replace only those', async () => {
  await using db = await open(urlOf(cluster), patient)
  await putBucket(cluster, 'cart:', { kind: 'multi-master', rule: 'siblings' })
  const { newest: since } = (await db.history(true)) as { newest: string }
  for (const item of ['tea', 'milk']) await db.put('cart:ada', [item], { context: '', ttl: 600_000 })
  const changeWith = async (options: Partial<StreamOptions>, from = db) =>
    (await eventsOf(from, { prefix: 'cart:', since, ...options }, (event) => 'siblings' in event)).at(-1)!
  const expected = { type: 'put', ...(await db.getEntry('cart:ada')), siblings: [['milk'], ['tea']] }
  const change = (await changeWith({})) as StreamChange & { context: string }
  const { context } = change
  expect(change).toEqual({
    ...expected,
    context: expect.stringMatching(/^[\w-]+$/),
    cursor: expect.any(String),
    last: expect.any(Boolean),
  })
  expect(await changeWith({ since: 'snapshot' })).toEqual({ ...change, cursor: 'snapshot', last: false })
  const merging = db.with({ merge: (lists) => lists.flat() })
  expect(await changeWith({ prefix: '', multiMaster: true }, merging)).toMatchObject({
    ...expected,
    value: ['milk', 'tea'],
  })

  await db.put('cart:ada', ['unseen'], { context: '' })
  await db.put('cart:ada', ['merged'], { context })
  expect(await merging.get('cart:ada')).toEqual(['merged', 'unseen'])
  await db.del('cart:ada', { context })
  expect(await merging.get('cart:ada')).toEqual(['merged', 'unseen'])
  await db.del('cart:ada')
  const deletion = await eventsOf(db, { prefix: 'cart:', since: change.cursor }, ({ type }) => type === 'del')
  expect(deletion.at(-1)).toMatchObject({ key: 'cart:ada', context: expect.any(String) })

  await expect(db.put('cart:ada', 1, { context: 'a b' })).rejects.toThrow(
    'the option "context" must be the "context" string of an event from watch()',
  )
  await expect(db.del('cart:ada', { context, ifVersion: 1 })).rejects.toThrow('the option "context" and a condition')
  await expect(db.put('bull:a', 1, { context })).rejects.toMatchObject(withCode('BAD_REQUEST'))
  expect(() => db.watch({ multiMaster: true } as object)).toThrow('needs the option "since"')
  expect(() => db.watch({ since, multiMaster: 1 as never })).toThrow(TypeError)
})

test('a snapshot with strong and multi-master keys has the latter only on request', async () => {
  await using db = await open(urlOf(cluster), patient)
  await db.history(true)
  const keys = Array.from({ length: 2500 }, (_, i) => `b${i}`)
  await Promise.all([...keys, 'bull:1'].map((key) => db.put(key, 'x'.repeat(1000))))
  const keysOf = async (multiMaster: boolean) => {
    const events = await eventsOf(db, { prefix: 'b', since: 'snapshot', multiMaster }, ({ last }) => last)
    return new Set(events.flatMap((event) => (event.type === 'put' ? [event.key] : [])))
  }
  expect(await keysOf(false)).toEqual(new Set(['bull:1']))
  expect(await keysOf(true)).toEqual(new Set([...keys, 'bull:1']))
  expect(await db.history()).toMatchObject({ multiMaster: { unreachableNodes: 0 } })
})

test('a watch without since is refused if it would omit multi-master keys', async () => {
  await using db = await open(urlOf(cluster), patient)
  await putBucket(cluster, 'bull:log:', { kind: 'multi-master' })
  const firstOf = async (from: RemoteDatabase, options: object) => {
    const changes = from.watch(options)[Symbol.asyncIterator]()
    const [{ value }] = await Promise.all([changes.next(), from.put('bull:1', 1)])
    await changes.return!()
    return value
  }
  for (const since of [{}, { since: 'snapshot' }])
    expect(await firstOf(db, { prefix: '', multiMaster: false, ...since })).toMatchObject({ key: 'bull:1' })
  for (const prefix of ['', 'bull:'])
    await expect(firstOf(db, { prefix })).rejects.toThrow(
      /pass since, pass multiMaster: false for only the strong keys, or give/,
    )
  await expect(firstOf(db, { prefix: 'a', multiMaster: false })).rejects.toThrow(/pass since, or give/)

  // A watch must not go silent when its prefix moves into a multi-master bucket.
  const changes = db.watch({ prefix: 'bull:new:' })[Symbol.asyncIterator]()
  const ended = expect(changes.next()).rejects.toMatchObject(withCode('TOO_OLD'))
  await db.get('bull:1')
  await putBucket(cluster, 'bull:new:', { kind: 'multi-master' })
  await ended
})
