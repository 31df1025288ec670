import { getEventListeners } from 'node:events'
import { connect } from '@caskade/client'
import { createTestCluster } from '@caskade/server/testing'
import { CaskadeError, open } from 'caskade'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { FaultyProxy } from './faulty-proxy.js'
import { eventually, patient, urlOf, withCode } from './test-servers.js'

const node = await createTestCluster()
// As behind NAT: clients reach only the address that they were given.
const hidden = await createTestCluster({ nodes: 3, config: { advertiseResp: '127.0.0.1:1' } })
afterAll(() => Promise.all([node.close(), hidden.close()]))

describe.concurrent.each(Object.entries({ 'one node': node, 'three nodes': hidden }))('tokens at %s', (_, cluster) => {
  test('a write whose reply is lost is made once, and has its first result', async () => {
    await using proxy = await FaultyProxy.start(cluster.port)
    await using db = await open<number>(proxy.url, patient)
    const losing = <T>(write: () => Promise<T>) => {
      proxy.nextWrite = 'lose the reply'
      return write()
    }
    expect(await losing(() => db.put('a', 1, { ifNotExists: true }))).toBe((await db.getEntry('a'))!.version)
    expect(await losing(() => db.update(Buffer.from('a'), (n = 0) => n + 1))).toBe(2)
    await losing(() =>
      db.transaction(async (tx) => {
        for (const key of ['a', 'b', 'c']) tx.put(key, ((await tx.get(key)) ?? 0) + 1)
      }),
    )
    expect(await db.getMany(['a', 'b', 'c'])).toEqual([3, 1, 1])
    expect(await losing(() => db.del('a'))).toBe(true)
    expect(proxy.writes).toBeGreaterThanOrEqual(8)
  })

  test.each(['the same', 'another'])(
    'an attempt that arrives after a later write of %s client does nothing',
    async (key) => {
      await using proxy = await FaultyProxy.start(cluster.port)
      await using db = await open(proxy.url, patient)
      await using other = await open(proxy.url, patient)
      proxy.nextWrite = 'hold'
      expect(await db.del(key)).toBe(false)
      await (key === 'another' ? other : db).put(key, 'later')
      await proxy.deliverHeld()
      expect(await db.get(key)).toBe('later')
    },
  )
})

test('the tokens of many writes take one record', async () => {
  await using db = await open(urlOf(node), patient)
  const records = () => [...node.node(1).server.store.scan()].length
  const before = records()
  for (let i = 0; i < 20; i++) await db.put('often', i)
  expect(records()).toBe(before + 2)
})

test('without `retryWrites`, a write whose reply is lost is uncertain', async () => {
  await using proxy = await FaultyProxy.start(node.port)
  await using db = await open(proxy.url, { ...patient, retryWrites: false })
  proxy.nextWrite = 'lose the reply'
  await expect(db.put('once', 1)).rejects.toMatchObject(withCode('UNCERTAIN'))
  expect([await db.get('once'), proxy.writes]).toEqual([1, 1])
})

test('calls of one turn are sent together and in order, and `close` waits for them', async () => {
  await using proxy = await FaultyProxy.start(node.port)
  const db = await open(proxy.url, patient)
  const numbers = Array.from({ length: 30 }, (_, i) => i)
  const reads = numbers.map((i) => Promise.all([db.put('turn', i), db.get('turn')]).then(([, read]) => read))
  await db.close()
  expect([await Promise.all(reads), proxy.writes]).toEqual([numbers, 1])
})

test('deadlines and signals end a call, and tell whether it may have written', async () => {
  await using proxy = await FaultyProxy.start(node.port)
  await using db = await open(proxy.url, patient)
  const reason = new Error('enough')
  const [early, late, unused] = [new AbortController(), new AbortController(), new AbortController()]
  const unsent = db.with({ signal: early.signal }).put('unsent', 1)
  early.abort(reason)
  await expect(unsent).rejects.toBe(reason)
  await expect(db.with({ signal: early.signal }).put('unsent', 1)).rejects.toBe(reason)
  expect(await db.with({ signal: unused.signal }).has('unsent')).toBe(false)
  expect(getEventListeners(unused.signal, 'abort')).toEqual([])

  proxy.nextWrite = 'hold'
  await expect(db.with({ timeoutMs: 20 }).put('held', 1)).rejects.toMatchObject(withCode('UNCERTAIN'))
  await expect(db.with({ timeoutMs: 20 }).get('held')).rejects.toMatchObject(withCode('UNAVAILABLE'))
  const view = db.with({ signal: late.signal })
  const calls = Promise.allSettled([view.put('held', 2), view.get('held')])
  await eventually(() => expect(proxy.writes).toBe(2))
  late.abort(reason)
  expect(await calls).toMatchObject([{ reason: { ...withCode('UNCERTAIN'), cause: reason } }, { reason }])
})

test('too many or too long requests are refused, and others go on', async () => {
  await using db = await open(urlOf(node), { ...patient, pendingBytesMax: 250_000 })
  const keys = ['long1', 'long2', 'long3']
  const results = await Promise.allSettled(keys.map((key) => db.put(key, 'x'.repeat(100_000))))
  expect(results).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }, { reason: withCode('OVERLOADED') }])
  await expect(db.put('long3', 'é'.repeat(5 << 20))).rejects.toMatchObject(withCode('TOO_LARGE'))
  expect(await Promise.all(keys.map((key) => db.has(key)))).toEqual([true, true, false])
})

test('in a cluster, a batch may be too long, and `getMany` reads records of that size', async () => {
  await using db = await open<Uint8Array>(urlOf(hidden), patient)
  const keys = ['{b}1', '{b}2']
  const value = new Uint8Array(6.1 * 2 ** 20)
  await expect(db.batch(keys.map((key) => ({ type: 'put', key, value })))).rejects.toMatchObject(withCode('TOO_LARGE'))
  for (const key of keys) await db.put(key, value)
  // The last key is in a higher partition, to which the other records would have to travel.
  expect((await db.getMany([...keys, '{a}'])).map((found) => found?.length)).toEqual([
    value.length,
    value.length,
    undefined,
  ])
})

test('`getMany` of values that exceed one reply returns a state that they had, or is refused', async () => {
  await using small = await createTestCluster({ config: { memoryLimitBytes: 256 << 20, valueBytesMax: 1 << 20 } })
  await using db = await open<Uint8Array>(urlOf(small), patient)
  await using client = await connect(urlOf(small))
  const keys = Array.from({ length: 70 }, (_, i) => `large:${i}`)
  for (const key of keys) await db.put(key, new Uint8Array(1e6))
  // While the client reads the keys one by one, a value moves from the last key to the first.
  const names = ['to', ...keys, 'from']
  let moves = 0
  const get = client.get.bind(client)
  using _ = vi.spyOn(client, 'get').mockImplementation(async (key, call) => {
    if (key === 'from' && moves-- > 0) {
      await get('to')
      await db.batch([
        { type: 'del', key: 'from' },
        { type: 'put', key: 'to', value: Uint8Array.of(1) },
      ])
    }
    return get(key, call)
  })
  await db.put('from', Uint8Array.of(1))
  moves = 1
  expect((await client.getMany(names)).map((found) => found?.value.length)).toEqual([
    1,
    ...keys.map(() => 1e6),
    undefined,
  ])
  moves = 3
  await expect(client.getMany(names)).rejects.toThrow('kept changing')
  await expect(db.getMany(Array(200_001).fill('to'))).rejects.toMatchObject(withCode('TOO_LARGE'))
})

test('a store whose disk is full refuses tokens too, and `del` still works', async () => {
  await using db = await open(urlOf(node), patient)
  await db.put('full', 1)
  using _ = vi.spyOn(node.node(1).server.store, 'putFrom').mockImplementation(() => {
    throw new CaskadeError('CASKADE_DISK_FULL', 'no space')
  })
  await expect(db.put('full', 2)).rejects.toMatchObject(withCode('DISK_FULL'))
  expect([await db.del('full'), await db.has('full')]).toEqual([true, false])
})

test('a watch that is not read ends, after the changes that the node has kept', async () => {
  await using db = await open<Uint8Array>(urlOf(node), patient)
  const changes = db.watch({ prefix: 'big' })
  for (let i = 0; i < 5; i++) await db.put('big', new Uint8Array(8 << 20).fill(i))
  const seen: number[] = []
  const reading = async () => {
    for await (const change of changes) if (change.type === 'put') seen.push(change.value.at(-1)!)
  }
  await expect(reading()).rejects.toMatchObject(withCode('TOO_OLD'))
  expect(seen.join('')).toMatch(/^012?$/)
})

test('passwords, and seeds that do not answer', async () => {
  const password = 'p@ss:/%'
  await using guarded = await createTestCluster({ config: { password } })
  const url = urlOf({ port: 1 }, guarded)
  await expect(open(url)).rejects.toMatchObject(withCode('UNAUTHORIZED'))
  await expect(open(url, { password: 'wrong' })).rejects.toMatchObject(withCode('UNAUTHORIZED'))
  await expect(open(urlOf({ port: 1 }))).rejects.toMatchObject(withCode('UNAVAILABLE'))
  await expect(open(node.url.replace('http', 'caskade'))).rejects.toThrow('is this the Redis port')
  await expect(open(url, { durability: 'sync' })).rejects.toThrow('no option "durability"')
  await using db = await open(url.replace('//', `//:${encodeURIComponent(password)}@`), patient)
  await db.put('a', 1)
  await guarded.kill()
  await expect(db.with({ timeoutMs: 50 }).get('a')).rejects.toMatchObject(withCode('UNAVAILABLE'))
  await expect(db.with({ timeoutMs: 50 }).put('a', 2)).rejects.toMatchObject(withCode('UNAVAILABLE'))
  expect(await Promise.all([db.get('a'), guarded.restart()])).toContain(1)
})

test('`getMany` of many keys is atomic for the strong ones, also beside multi-master keys', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4 })
  const headers = { 'content-type': 'application/json' }
  const bucket = { method: 'PUT', headers, body: '{"kind": "multi-master"}' }
  expect((await fetch(`${cluster.node(1).url}/api/v1/buckets/shared:`, bucket)).ok).toBe(true)
  await using db = await open<number>(urlOf(cluster), patient)
  const keys = Array.from({ length: 150 }, (_, i) => `key:${i}`)
  const write = (value: number) => db.batch(keys.map((key) => ({ type: 'put', key, value })))
  await Promise.all([write(0), db.put('shared:1', -1)])
  let isDone = false
  const writing = (async () => {
    for (let value = 1; !isDone; value++) await write(value)
  })()
  try {
    for (let round = 0; round < 10; round++) {
      expect(new Set(await db.getMany(keys)).size).toBe(1)
      const mixed = await db.getMany([...keys.toSpliced(1, 0, 'shared:1'), 'shared:none'])
      expect(mixed).toEqual([mixed[0], -1, ...keys.slice(1).map(() => mixed[0]), undefined])
    }
  } finally {
    isDone = true
    await writing
  }
})
