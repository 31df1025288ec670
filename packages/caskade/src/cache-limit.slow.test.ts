import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LimitedKeys } from '@caskade/engine/internal'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { KeyvCaskade } from './keyv.js'
import { type OpenOptions, open } from './open.js'
import caskadeDriver from './unstorage.js'

/** With its key, a record has 100 bytes. */
const value = 'v'.repeat(96)
const names = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => `${1000 + from + i}`)

function newDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), 'caskade-cache-'))
  onTestFinished(() => rmSync(path, { recursive: true, force: true }))
  return path
}

describe.each(['lsm', 'bitcask', ':memory:'] as const)('a cache in %s', (store) => {
  async function cache(options: OpenOptions = {}) {
    const runtime = new SimulatedRuntime()
    const all = { runtime, maxmemory: '10k', ...options }
    const db = await (store === ':memory:' ? open(store, all) : open(newDirectory(), { ...all, store }))
    onTestFinished(() => runtime.finish(db.close()))
    const put = (keys: string[], ttl?: number) => keys.map((key) => db.putSync(key, value, { ttl }))
    const keysLater = () => runtime.advance(2000).then(async () => (await db.keys().toArray()).sort())
    return { db, runtime, put, keysLater }
  }

  test('keeps the keys that were last written or read', async () => {
    const { db, put, keysLater } = await cache()
    put(names(0, 100))
    expect(await keysLater()).toEqual(names(0, 100))
    put(names(100, 1000))
    db.getSync('1000')
    await db.getEntry('1001')
    put(['1002'])
    expect(await keysLater()).toEqual([...names(0, 3), ...names(903, 1000)])
  })

  test('maxBytes limits each prefix by itself, and evicts no other key', async () => {
    const { db, put, keysLater } = await cache({ maxmemory: 0, maxBytes: { 1: '10k', 11: 0, 12: 1000, 3: '1mb' } })
    put([...names(0, 1500), '0', '3'])
    db.getSync('1000')
    db.getSync('1200')
    const [spared, inner] = [names(100, 200), ['1200', ...names(291, 300)]]
    expect(await keysLater()).toEqual(['0', '1000', ...spared, ...inner, ...names(901, 1500), '3'])
  })

  test.each(['volatile-lru', 'volatile-lfu', 'volatile-ttl'] as const)(
    '%s spares the keys without an expiry, and counts them',
    async (maxmemoryPolicy) => {
      const { put, keysLater } = await cache({ maxmemoryPolicy })
      put(names(0, 90))
      for (const key of names(500, 600)) put([key], 1e6 * Number(key))
      expect(await keysLater()).toEqual([...names(0, 90), ...names(590, 600)])
      put(names(90, 300))
      expect(await keysLater()).toEqual(names(0, 300))
    },
  )

  test('volatile-ttl keeps the latest expiries, whatever the order of keys, writes and reads', async () => {
    const { db, put, keysLater } = await cache({ maxmemoryPolicy: 'volatile-ttl' })
    const latestFirst = names(0, 1000).map((_, i, all) => all[(i * 377) % 1000]!)
    for (const [i, key] of latestFirst.entries()) put([key], 1e6 * (1000 - i))
    for (const key of latestFirst.slice(500)) db.getSync(key)
    expect(await keysLater()).toEqual(latestFirst.slice(0, 100).sort())
  })

  test.each(['allkeys-random', 'volatile-random'] as const)(
    '%s keeps old and new keys, and others each time',
    async (maxmemoryPolicy) => {
      const { put, keysLater } = await cache({ maxmemoryPolicy })
      put(names(0, 1000), 1e9)
      const kept = await keysLater()
      expect(kept).toHaveLength(100)
      expect(Math.abs(kept.filter((key) => key < '1500').length - 50)).toBeLessThan(25)
      put(names(0, 1000), 1e9)
      expect((await keysLater()).filter((key) => kept.includes(key)).length).toBeLessThan(30)
      put(names(1000, 1300))
      if (maxmemoryPolicy === 'volatile-random') expect(await keysLater()).toEqual(names(1000, 1300))
      else expect(await keysLater()).toHaveLength(100)
    },
  )

  test.each([{ maxmemory: 0 }, { maxmemoryPolicy: 'noeviction' }] as const)('evicts nothing with %o', async (off) => {
    const { put, keysLater } = await cache(off)
    put(names(0, 500), 1e9)
    expect(await keysLater()).toEqual(names(0, 500))
  })

  test('spares the keys that are written again during the walk', async () => {
    const { db, runtime, put, keysLater } = await cache({ maxmemoryPolicy: 'volatile-lru' })
    // Make every clock read advance the simulated time, so that each one ends an eviction step.
    const { nowMs } = runtime
    Object.assign(runtime, { nowMs: () => (runtime.work(3) as undefined) ?? nowMs() })
    put(names(0, 2000), 1e9)
    let left = names(0, 2000)
    while (left.length === 2000) left = await runtime.advance(10).then(() => db.keys().toArray())
    expect(left.length).toBeGreaterThan(1000)
    put(left)
    expect(await keysLater()).toEqual(left.sort())
  })

  test('a value above the limit goes alone', async () => {
    const { db, put, keysLater } = await cache()
    put(names(0, 50))
    db.putSync('large', value.repeat(200))
    expect(await keysLater()).toEqual(names(0, 50))
  })

  test('closes beside a writer', async () => {
    const { db, runtime, put } = await cache()
    put(names(0, 200))
    let turns = 0
    const write = () => ++turns < 20 && put(names(200 * turns, 200 * turns + 200))
    Object.assign(runtime, { nextTurn: () => runtime.sleep(0).then(write) })
    await runtime.finish(db.close())
    expect(turns).toBeLessThan(20)
  })

  test('shrinks also while all its keys are read all the time', async () => {
    const { db, runtime, put, keysLater } = await cache()
    put(names(0, 300))
    const { nextTurn } = runtime
    const readAll = () => put(['1999']).map(() => names(0, 300).map((key) => db.getSync(key)))
    Object.assign(runtime, { nextTurn: () => nextTurn().then(readAll) })
    expect(await keysLater()).toHaveLength(100)
  })
})

test('programs that end before the task begins keep the limit, and an open without it evicts nothing', async () => {
  const [base, runtime] = [newDirectory(), new SimulatedRuntime()]
  for (let run = 0; run < 30; run++) {
    const driver = caskadeDriver({ base, runtime, maxmemory: 10_000 })
    for (const key of names(10 * run, 10 * run + 10)) await driver.setItem(key, value)
    await runtime.finish(driver.dispose())
  }
  await using db = await open(base, { runtime })
  const kept = await db.keys().toArray()
  expect(kept.slice(-100)).toEqual(names(200, 300))
  expect(kept.length).toBeLessThan(150)
  for (const key of names(0, 500)) db.putSync(key, value)
  await runtime.advance(100_000)
  expect(await db.keys().toArray()).toHaveLength(500)
})

test('Keyv without key prefixes keeps what it reads, and finds nothing after a clear', async () => {
  const runtime = new SimulatedRuntime()
  const store = Object.assign(new KeyvCaskade(open(':memory:', { runtime, maxmemory: 10_000 })), { namespace: 'pages' })
  for (const key of names(0, 300)) await store.set(key, value)
  await store.get('1000')
  await runtime.advance(1000)
  expect(await store.getMany(['1000', '1001', '1299'])).toEqual([value, undefined, value])
  await store.clear()
  expect(await store.hasMany(names(0, 300))).not.toContain(true)
})

test('wrong options are refused before anything is created', async () => {
  const path = join(newDirectory(), 'new')
  for (const maxmemory of [-1, 1.5, 'much', '', null])
    await expect(open(path, { maxmemory } as OpenOptions)).rejects.toThrow('maxmemory must be a whole number of bytes')
  await expect(open(path, { maxmemory: 1, maxmemoryPolicy: 'lru' as never })).rejects.toThrow('allkeys-lru')
  await expect(open('caskade://127.0.0.1:1', { maxmemory: 1 })).rejects.toThrow('CONFIG SET maxmemory')
  expect(existsSync(path)).toBe(false)
})

test('only the LFU policies warn that LRU runs', async () => {
  const warn = vi.spyOn(process, 'emitWarning')
  onTestFinished(() => warn.mockRestore())
  for (const maxmemoryPolicy of ['allkeys-lru', 'allkeys-lfu', 'volatile-ttl', 'volatile-lfu'] as const)
    await (await open(':memory:', { maxmemory: '1mb', maxmemoryPolicy })).close()
  expect(warn.mock.calls.map(([text]) => /runs as (\S+):/.exec(`${text}`)?.[1])).toEqual([
    'allkeys-lru',
    'volatile-lru',
  ])
})

test('a pass for a prefix reads only its keys', async () => {
  const runtime = new SimulatedRuntime()
  const db = await open(newDirectory(), { runtime, maxBytes: { 10: '10k' } })
  onTestFinished(() => runtime.finish(db.close()))
  for (const key of names(0, 5000)) db.putSync(key, value)
  using has = vi.spyOn(LimitedKeys.prototype, 'has')
  await runtime.advance(300)
  expect(has).toHaveBeenCalledTimes(100)
})

test.each([
  ['100mb', TypeError, 'maxBytes must be an object with a size for each prefix'],
  [new Map([['page:', 1]]), TypeError, 'maxBytes must be an object with a size for each prefix'],
  [{ 'page:': 'much' }, RangeError, 'maxBytes of "page:" must be a whole number of bytes'],
  [{ 'page:': -1 }, RangeError, 'maxBytes of "page:" must be a whole number of bytes'],
])('open() refuses the maxBytes %j', async (maxBytes, type, message) => {
  const opening = open(':memory:', { maxBytes: maxBytes as never })
  await expect(opening).rejects.toThrow(type)
  await expect(opening).rejects.toThrow(message)
})

test('open() names the command that limits a prefix on a server', async () => {
  await expect(open('caskade://127.0.0.1:1', { maxBytes: {} } as never)).rejects.toThrow('--max-bytes')
})
