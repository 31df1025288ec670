import { hiddenPrefix, hiddenSpace, MemoryStore, type Store } from '@caskade/engine'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { expect, test, vi } from 'vitest'
import { defaultLimits } from '../resp-limits.js'
import { KeyWatch, type Watcher } from './key-watch.js'

const bytes = (text: string) => Buffer.from(text)

function start(trackedBytesMax = defaultLimits.trackedBytesMax) {
  const runtime = new SimulatedRuntime()
  const store: Store = new MemoryStore({ clock: runtime.wallMs })
  const watch = new KeyWatch(store, runtime, { ...defaultLimits, trackedBytesMax })
  const reports: string[] = []
  const [a, b] = ['a', 'b'].map(
    (name): Watcher => ({ changed: (key, writer) => reports.push(`${name}: ${key}${writer ? ` by ${writer}` : ''}`) }),
  )
  const put = (key: string, ttlMs = 0) =>
    store.putSync(bytes(key), bytes('value'), { expiresAt: ttlMs && runtime.wallMs() + ttlMs })
  const after = (ms: number) => runtime.advance(ms).then(() => reports.splice(0))
  return { runtime, store, watch, a: a!, b: b!, put, after }
}

test('a range deletion reports the keys in its range, and the last report removes the listener', async () => {
  const { store, watch, a, after } = start()
  for (const key of ['k1', 'k2', 'k3', 'k4']) watch.add(a, key)
  store.deleteRangeSync({ prefix: hiddenPrefix(hiddenSpace.page) })
  store.deleteRangeSync({ gte: bytes('k2'), lt: bytes('k4') })
  expect(await after(1)).toEqual(['a: k2', 'a: k3'])
  await store.clear()
  expect(await after(1)).toEqual(['a: k1', 'a: k4'])
  expect(store.writeListener).toBeUndefined()
})

test.each(['a clear', 'expiry'])('the keys of %s are reported over several turns', async (cause) => {
  const { runtime, store, watch, put, after } = start()
  let [reported, turns] = [0, new Set<number>()]
  let turn = 0
  const watcher = { changed: () => void [reported++, turns.add(turn)] }
  for (let i = 0; i < 5000; i++) {
    put(`k${i}`, 1000)
    watch.add(watcher, `k${i}`)
  }
  const { soon } = runtime
  Object.assign(runtime, { soon: (task: () => void) => soon(() => [turn++, task()]) })
  if (cause === 'a clear') await store.clear()
  await after(1200)
  expect([reported, turns.size, watch.size]).toEqual([5000, 3, 0])
})

test('above its memory limit, the watch reports its oldest keys', async () => {
  const { watch, a, after } = start(1000)
  for (const key of ['k1', 'k2', 'k3', 'k4', 'k5', 'k6']) watch.add(a, key)
  expect([await after(1), watch.size]).toEqual([['a: k1', 'a: k2'], 4])
})

test('a writer is named only to its own node, and only if it has made every change', async () => {
  const { watch, a, b, put, after } = start()
  const commit = (client: number) => {
    const onCommit = watch.attribute(['key', 'unwatched'], { watcher: a, client })!
    put('key')
    onCommit()
  }
  for (const [write, expected] of [
    [() => [commit(7), commit(7)], 'a: key by 7'],
    [() => [commit(7), commit(8)], 'a: key'],
    [() => [commit(7), put('key')], 'a: key'],
    // A late attribution must not cover a later write.
    [() => [watch.attribute(['key'], { watcher: a, client: 7 })!(), put('key')], 'a: key'],
  ] as const) {
    for (const watcher of [a, b]) watch.add(watcher, 'key')
    write()
    expect(await after(1)).toEqual([expected, 'b: key'])
    expect(watch.size).toBe(expected.includes('by') ? 1 : 0)
  }
})

test('a key is reported at the earliest expiry that it has had', async () => {
  const { watch, a, put, after } = start()
  put('key', 1000)
  watch.add(a, 'key')
  watch.writer = { watcher: a, client: 7 }
  put('key', 60_000)
  expect(await after(900)).toEqual(['a: key by 7'])
  expect(await after(300)).toEqual(['a: key'])
})

test('a key on disk is loaded first, and is reported if it is missing by then, or cannot be read', async () => {
  const { store, watch, a, put, after } = start()
  put('expires early', 10)
  put('expires later', 1000)
  const ends = new Map<string, (isLoaded: boolean) => void>()
  const load = (key: Uint8Array) =>
    new Promise((resolve, reject) => void ends.set(`${key}`, (isLoaded) => (isLoaded ? resolve(0) : reject())))
  Object.assign(store, { loader: { isNeeded: true, load } })
  const borrow = vi.spyOn(store, 'borrow')
  for (const key of ['expires early', 'expires later', 'unreadable']) watch.add(a, key)
  expect([await after(20), borrow.mock.calls]).toEqual([[], []])
  for (const [key, end] of ends) end(key !== 'unreadable')
  expect((await after(1)).sort()).toEqual(['a: expires early', 'a: unreadable'])
  expect(await after(1200)).toEqual(['a: expires later'])
})
