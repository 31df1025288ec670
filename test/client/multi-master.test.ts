import { createTestCluster } from '@caskade/server/testing'
import { open, type RequestOptions, type UpdateOptions } from 'caskade'
import { Redis } from 'ioredis'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { FaultyProxy } from './faulty-proxy.js'
import { eventually, patient, putBucket, urlOf, withCode } from './test-servers.js'

// Each client reaches only the node in its URL.
const cluster = await createTestCluster({
  nodes: 3,
  config: { advertiseResp: '127.0.0.1:1', requestTimeoutMs: 30_000 },
})
const buckets = { 'cart:': { rule: 'siblings' }, 'seen:': {}, 'likes:': { r: 1, w: 1 }, 'read:': { r: 1, w: 3 } }
for (const [prefix, settings] of Object.entries(buckets))
  await putBucket(cluster, prefix, { kind: 'multi-master', ...settings })
const db = await open(urlOf(cluster), patient)
afterAll(() => db.close().then(() => cluster.close()))

const merge = (carts: unknown[]) => [...new Set(carts.flat())].sort()
const adding =
  (item: string) =>
  (cart: string[] = []) => [...cart, item]

test.each(['cart:', 'seen:'])('%s has put, get, del, expiry and ranges', async (prefix) => {
  const [a, b] = [`${prefix}a`, `${prefix}b`]
  await Promise.all([db.put(a, 1), db.put(a, 2, { ttl: 600_000 }), db.put(b, 'text'), db.put('z', true)])
  const { expiresAt } = (await db.getEntry(a))!
  expect(expiresAt).toBeGreaterThan(Date.now())
  await db.update<number>(a, (n = 0) => n + 1)
  expect(await db.session().getEntry(a)).toMatchObject({ value: 3, expiresAt })
  expect(await db.getMany([a, 'z', b, `${prefix}none`])).toEqual([3, true, 'text', undefined])
  expect((await db.keys().toArray()).sort()).toEqual([a, b, 'z'])
  for (const key of [a, b]) expect(await db.keys({ prefix: key, limit: 1 }).toArray()).toEqual([key])
  expect([await db.del(a), await db.del(a)]).toEqual([true, false])
  await db.clear()
  expect(await db.has(b)).toBe(false)
})

test('what needs a strong bucket is refused', async () => {
  const calls = [
    () => db.batch(['x', 'cart:x'].map((key) => ({ type: 'put', key, value: 1 }))),
    () => db.transaction((tx) => tx.get('cart:x')),
    () => db.with({ consistency: 'strong' }).get('cart:x'),
  ]
  for (const call of calls) await expect(call()).rejects.toMatchObject(withCode('WRONG_BUCKET_KIND'))
  await expect(calls[2]!()).rejects.toThrow(/--kind strong", or for a single call use the consistency quorum/)
  await expect(db.with({ consistency: 4 }).put('cart:x', 1)).rejects.toMatchObject(withCode('BAD_REQUEST'))
  expect(await db.getMany(['x', 'cart:x'])).toEqual([undefined, undefined])
  // `watch` would need the advertised addresses.
  const redis = new Redis(cluster.port)
  await expect(redis.call('CASKADE.WATCH', 'cart:', 0, 1).finally(() => redis.disconnect())).rejects.toThrow(
    'WRONGBUCKET',
  )
})

test('concurrent updates retry beyond siblingsMax and lose nothing', async () => {
  const items = Array.from({ length: 40 }, (_, i) => `${i}`)
  await Promise.all(items.map((item) => db.with({ merge }).update('cart:hot', adding(item))))
  expect(await db.with({ merge }).get('cart:hot')).toEqual(expect.arrayContaining(items))
})

test.each<[string, string, RequestOptions, UpdateOptions, isConditional: boolean]>([
  ['by default', 'seen:', {}, {}, true],
  ['under siblings', 'cart:', {}, {}, true],
  ['with merge under lww', 'seen:', { merge }, {}, true],
  ['with the level all', 'seen:', { consistency: 'all' }, {}, true],
  ['with 2 replicas', 'seen:', { consistency: 2 }, {}, true],
  ['with R = 1 and W = 3', 'read:', {}, {}, true],
  ['with a majority in a bucket with R = W = 1', 'likes:', { consistency: 2 }, {}, true],
  ['with conditional: true and the level one', 'seen:', { consistency: 'one' }, { conditional: true }, true],
  ['with conditional: false', 'seen:', {}, { conditional: false }, false],
  ['with merge under siblings', 'cart:', { merge }, {}, false],
  ['with the level one', 'seen:', { consistency: 'one' }, {}, false],
  ['with the level eventual', 'seen:', { consistency: 'eventual' }, {}, false],
  ['with 1 replica', 'seen:', { consistency: 1 }, {}, false],
  ['with R = W = 1', 'likes:', {}, {}, false],
])('whether an update notices a write after its read: %s', async (name, prefix, call, options, isConditional) => {
  for (const [key, first] of [[`${prefix}${name}, new`], [`${prefix}${name}, old`, ['first']]] as [
    string,
    string[]?,
  ][]) {
    const everywhere = db.with({ consistency: 'all' })
    if (first !== undefined) await everywhere.put(key, first)
    const seen: unknown[] = []
    const change = async (items?: string[]) => {
      if (seen.push(items) === 1) await everywhere.put(key, ['other'])
      return [...(items ?? []), 'own']
    }
    await db.with(call).update(key, change, options)
    expect(seen).toEqual(isConditional ? [first, ['other']] : [first])
    if (isConditional) expect(await db.get(key)).toEqual(['other', 'own'])
    await everywhere.del(key)
  }
})

test.each(['cart:', 'seen:'])('%s has conditions and expire', async (prefix) => {
  const key = `${prefix}seat`
  expect([await db.put(key, 0, { ifVersion: 7 }), await db.expire(key, 60_000)]).toEqual([undefined, undefined])
  const first = (await db.put(key, 1, { ifNotExists: true }))!
  expect(await db.put(key, 0, { ifNotExists: true })).toBeUndefined()
  const second = (await db.put(key, 2, { ifVersion: first }))!
  expect(await db.getEntry(key)).toMatchObject({ value: 2, version: second })
  expect(await db.put(key, 0, { ifVersion: first })).toBeUndefined()
  expect(await db.batch([{ type: 'put', key, value: 0, ifVersion: first }])).toBe(false)
  expect(await db.expire(key, 600_000, { ifVersion: first })).toBeUndefined()
  const version = (await db.expire(key, 600_000, { ifVersion: second }))!
  expect(await db.getEntry(key)).toMatchObject({ value: 2, version, expiresAt: expect.any(Number) })
  expect([await db.del(key, { ifVersion: second }), await db.del(key, { ifVersion: version })]).toEqual([false, true])
  expect(await db.del(key, { ifVersion: 0 })).toBe(false)
  expect(await db.batch([{ type: 'put', key, value: 3, ifNotExists: true }])).toBe(true)
})

test.each(['cart:', 'seen:'])('conditional updates in %s lose nothing, and keep the expiry', async (prefix) => {
  const key = `${prefix}visits`
  await using other = await open(urlOf(cluster.node(2)), { ...patient, consistency: 'one' })
  const handles = [db, other, db.session()]
  const increment = (i: number) => handles[i % 3]!.update<number>(key, (n = 0) => n + 1, { conditional: true })
  const counts = await Promise.all(Array.from({ length: 30 }, (_, i) => increment(i)))
  expect(counts.sort((a, b) => a - b)).toEqual(Array.from({ length: 30 }, (_, i) => i + 1))
  await db.update<number>(key, (n = 0) => n + 1, { conditional: true, ttl: 600_000 })
  const { expiresAt } = (await db.getEntry(key))!
  expect(expiresAt).toBeGreaterThan(Date.now())
  await increment(0)
  expect(await db.getEntry(key)).toMatchObject({ value: 32, expiresAt })
})

test('a conditional update merges siblings, also one that is added while it runs', async () => {
  const key = 'cart:merged'
  const add = (item: string) =>
    fetch(`${cluster.url}/api/v1/kv/${key}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ value: [item] }),
    })
  for (const item of ['book', 'pen']) await add(item)
  await expect(db.update(key, adding('ink'), { conditional: true })).rejects.toThrow('pass the option "merge"')
  await expect(db.with({ merge }).expire(key, 60_000)).rejects.toThrow('has siblings')
  const change = async (cart: string[] = []) => {
    if (!cart.includes('tea')) await add('tea')
    return [...cart, 'ink']
  }
  await db.with({ merge }).update(key, change, { conditional: true })
  expect(await db.with({ merge: () => 'siblings are left' }).get(key)).toEqual(['book', 'pen', 'tea', 'ink'])
})

test('an isolated node is not ready, but takes writes with W = 1 over HTTP and the Redis port', async () => {
  const { url, port } = cluster.node(3)
  const put = (path: string, body: object) =>
    fetch(`${url}/api/v1/${path}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
  await put('buckets/lww:', { kind: 'multi-master', w: 1 })
  const redis = new Redis(port)
  onTestFinished(() => {
    redis.disconnect()
    cluster.heal()
    return cluster.ready()
  })
  cluster.partition(3)
  const statusOf = async (path: string) => (await fetch(url + path)).status
  await expect.poll(() => statusOf('/readyz?scope=node'), { timeout: 60_000 }).toBe(503)
  expect([await statusOf('/readyz'), await statusOf('/livez')]).toEqual([503, 200])
  expect((await put('kv/cart:alone?consistency=one', { value: 1 })).ok).toBe(true)
  expect(await statusOf('/api/v1/kv/cart:alone?consistency=one')).toBe(200)
  expect(await redis.set('lww:alone', 1)).toBe('OK')
})

test.each([false, true])('an update whose reply is lost is uncertain, with conditional: %s', async (conditional) => {
  const key = `cart:lost-${conditional}`
  await using proxy = await FaultyProxy.start(cluster.port)
  await using other = await open(proxy.url, patient)
  proxy.nextWrite = 'lose the reply'
  await expect(other.update(key, adding('tea'), { conditional })).rejects.toMatchObject(withCode('UNCERTAIN'))
  expect(await db.with({ merge: (values) => values }).get(key)).toEqual(['tea'])
})

test('both sides of a cut network write at their levels, and the callback merges their siblings', async () => {
  const key = 'cart:ada'
  await using alone = await open(urlOf(cluster.node(3)), { ...patient, consistency: 'one' })
  await db.with({ consistency: 'all' }).put(key, ['book'])
  cluster.partition(3)
  // A write that is on its way to another node just then is uncertain.
  await eventually(() => db.with({ merge }).update(key, adding('tea')))
  await eventually(() => alone.with({ merge }).update(key, adding('pen')))
  await expect(alone.with({ consistency: 2, timeoutMs: 200 }).get(key)).rejects.toMatchObject(withCode('UNAVAILABLE'))
  cluster.heal()

  const merging = db.with({ merge, consistency: 'all' })
  expect(await merging.get(key)).toEqual(['book', 'pen', 'tea'])
  expect(await merging.entries({ prefix: key }).toArray()).toEqual([[key, ['book', 'pen', 'tea']]])
  expect(await db.get(key)).not.toEqual(expect.arrayContaining(['pen', 'tea']))
  await expect(db.update(key, adding('ink'))).rejects.toThrow('pass the option "merge"')
  await merging.update(key, adding('ink'))
  expect(await db.with({ merge: () => 'siblings are left' }).get(key)).toEqual(['book', 'pen', 'tea', 'ink'])
})
