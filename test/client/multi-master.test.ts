import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { Redis } from 'ioredis'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { FaultyProxy } from './faulty-proxy.js'
import { eventually, patient, urlOf, withCode } from './test-servers.js'

// Each client reaches only the node in its URL.
const cluster = await createTestCluster({
  nodes: 3,
  config: { advertiseResp: '127.0.0.1:1', requestTimeoutMs: 30_000 },
})
for (const [prefix, rule] of Object.entries({ 'cart:': 'siblings', 'seen:': 'lww' })) {
  const body = JSON.stringify({ kind: 'multi-master', rule })
  const answer = await fetch(`${cluster.url}/api/v1/buckets/${prefix}`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body,
  })
  if (!answer.ok) throw new Error(await answer.text())
}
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

test('what needs a leader is refused', async () => {
  const calls = [
    () => db.put('cart:x', 1, { ifNotExists: true }),
    () => db.batch(['x', 'cart:x'].map((key) => ({ type: 'put', key, value: 1 }))),
    () => db.transaction((tx) => tx.get('cart:x')),
    () => db.expire('cart:x', 60_000),
    () => db.with({ consistency: 'strong' }).get('cart:x'),
    () => db.keys({ reverse: true }).toArray(),
  ]
  for (const call of calls) await expect(call()).rejects.toMatchObject(withCode('WRONG_BUCKET_KIND'))
  await expect(db.with({ consistency: 4 }).put('cart:x', 1)).rejects.toMatchObject(withCode('BAD_REQUEST'))
  expect(await db.getMany(['x', 'cart:x'])).toEqual([undefined, undefined])
  // `watch` would need the advertised addresses.
  const redis = new Redis(cluster.port)
  await expect(redis.call('CASKADE.WATCH', 'cart:', 0).finally(() => redis.disconnect())).rejects.toThrow('WRONGBUCKET')
})

test('concurrent updates retry beyond siblingsMax and lose nothing, and under lww they overwrite each other', async () => {
  const items = Array.from({ length: 40 }, (_, i) => `${i}`)
  await Promise.all(items.map((item) => db.with({ merge }).update('cart:hot', adding(item))))
  expect(await db.with({ merge }).get('cart:hot')).toEqual(expect.arrayContaining(items))

  // All read before the first one writes.
  let release = () => {}
  const allHaveRead = new Promise<void>((resolve) => {
    release = resolve
  })
  let reads = 0
  const increment = (count = 0) => {
    if (++reads === 30) release()
    return allHaveRead.then(() => count + 1)
  }
  await Promise.all(Array.from({ length: 30 }, () => db.update<number>('seen:count', increment)))
  expect(await db.get('seen:count')).toBe(1)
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

test('a write whose reply is lost is uncertain, and is not made again', async () => {
  await using proxy = await FaultyProxy.start(cluster.port)
  await using other = await open(proxy.url, patient)
  proxy.nextWrite = 'lose the reply'
  await expect(other.update('cart:lost', adding('tea'))).rejects.toMatchObject(withCode('UNCERTAIN'))
  expect(await db.with({ merge: (values) => values }).get('cart:lost')).toEqual(['tea'])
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
  await expect(db.update(key, adding('ink'))).rejects.toThrow('give the option merge')
  await merging.update(key, adding('ink'))
  expect(await db.with({ merge: () => 'siblings are left' }).get(key)).toEqual(['book', 'pen', 'tea', 'ink'])
})
