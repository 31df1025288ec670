import { hiddenPrefix, hiddenSpace } from '@caskade/engine'
import { expect, test, vi } from 'vitest'
import { numberedKeys, TrackingRig } from '../../testing/tracking-rig.js'
import { defaultLimits } from '../resp-limits.js'
import { KeyWatch, type Watcher } from './key-watch.js'

const bytes = (text: string) => Buffer.from(text)

function start(trackedBytesMax = defaultLimits.trackedBytesMax) {
  const rig = new TrackingRig()
  const { runtime, store } = rig
  const watch = new KeyWatch(store, runtime, { ...defaultLimits, trackedBytesMax })
  const reports: string[] = []
  const [a, b] = ['a', 'b'].map(
    (name): Watcher => ({ changed: (key, writer) => reports.push(`${name}: ${key}${writer ? ` by ${writer}` : ''}`) }),
  )
  const put = rig.put.bind(rig)
  const after = (ms: number) => runtime.advance(ms).then(() => reports.splice(0))
  return { rig, runtime, store, watch, a: a!, b: b!, put, after, reports }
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

test('each of two watchers is told once, unless it has removed its watch before the report', async () => {
  const { watch, a, b, put, after } = start()
  for (const key of ['k1', 'k2', 'k3']) for (const watcher of [a, b, a]) watch.add(watcher, key)
  watch.remove(a, 'k1')
  watch.remove(a, 'unwatched')
  for (const key of ['k1', 'k2', 'k2', 'k3']) put(key)
  watch.remove(b, 'k3')
  expect([await after(1), watch.size]).toEqual([['b: k1', 'a: k2', 'b: k2', 'a: k3'], 0])
})

test('a watch that is removed and added again between a write and its report stays, and is not told', async () => {
  const { watch, a, put, after } = start()
  watch.add(a, 'key')
  put('key', 500)
  put('key')
  watch.remove(a, 'key')
  watch.add(a, 'key')
  expect([await after(1000), watch.size]).toEqual([[], 1])
  put('key')
  expect(await after(1)).toEqual(['a: key'])
})

test('report() tells at most 2,000 keys in a turn, however often it is called', async () => {
  const { rig, store, watch, a, reports } = start()
  for (const key of numberedKeys('k', 4500)) watch.add(a, key)
  store.deleteRangeSync({ prefix: bytes('k') })
  watch.report()
  watch.report()
  const counts = [reports.length]
  for (let i = 0; i < 2; i++) counts.push(await rig.turn().then(() => reports.length))
  expect(counts).toEqual([2000, 4000, 4500])
})

test('one timer runs while keys are watched, and a turn has one callback for all its writes', async () => {
  const { rig, store, watch, a, put, after } = start()
  for (let round = 0; round < 2; round++) {
    for (const key of ['k1', 'k2', 'k3']) watch.add(a, key)
    watch.report()
    expect([rig.timerCount, store.writeListener]).toEqual([1, watch])
    for (const key of ['k1', 'k2']) put(key)
    expect([rig.timerCount, await after(1)]).toEqual([2, ['a: k1', 'a: k2']])
    watch.remove(a, 'k3')
    expect([rig.timerCount, store.writeListener]).toEqual([0, undefined])
  }
})

test('a written key is taken from the middle of a borrowed buffer', async () => {
  const { watch, a, after } = start()
  for (const key of ['k\xff', 'k']) watch.add(a, key)
  const source = Buffer.from('..k\xff.', 'latin1').subarray(1)
  watch.onKey(source, 1, 3, 0)
  source.fill('k')
  expect(await after(1)).toEqual(['a: k\xff'])
})

test.each([
  ['begins', { gte: hiddenPrefix(hiddenSpace.page), lt: bytes('l') }, 'a: k'],
  ['begins, and has no end,', { gte: hiddenPrefix(hiddenSpace.page), lt: undefined }, 'a: k'],
  ['ends', { gte: Buffer.of(0), lt: hiddenPrefix(hiddenSpace.page) }, 'a: \0a'],
])('a range that %s among hidden keys reports the other keys in it', async (_, { gte, lt }, expected) => {
  const { watch, a, after } = start()
  for (const key of ['\0a', 'k']) watch.add(a, key)
  watch.onRange(gte, lt)
  expect(await after(1)).toEqual([expected])
})

test('the memory limit counts only the keys that are still watched, and an eviction frees 2 % of it', () => {
  const { watch, a, reports } = start(100 * (4 + 250))
  const keys = numberedKeys('k', 202).map((key) => key.padEnd(4, '.'))
  for (const key of keys.splice(0, 100)) {
    watch.add(a, key)
    watch.remove(a, key)
  }
  for (const key of keys.slice(0, 101)) watch.add(a, key)
  expect(reports).toEqual([])
  watch.add(a, keys[101]!)
  expect([reports, watch.size]).toEqual([['a: k100', 'a: k101', 'a: k102'], 99])
})

test('no key is evicted while changed keys await their report', async () => {
  const { watch, a, put, after } = start(500)
  for (const key of ['k1', 'k2']) watch.add(a, key)
  put('k2')
  watch.add(a, 'k3')
  expect(await after(1)).toEqual(['a: k2'])
})

test('a write with an earlier expiry brings the report forward, and one without an expiry does not cancel it', async () => {
  const { watch, a, put, after } = start()
  put('key', 60_000)
  watch.add(a, 'key')
  watch.writer = { watcher: a, client: 7 }
  put('key', 1000)
  put('key')
  expect([await after(999), await after(2), watch.size]).toEqual([['a: key by 7'], ['a: key'], 0])
})

test('a key whose watch ends after it has expired is not reported, and the others of that moment are', async () => {
  const { watch, a, put, after } = start()
  for (const key of ['k1', 'k2']) {
    put(key, 100)
    watch.add(a, key)
  }
  // The timer has run, and the report follows in the next turn.
  expect(await after(100)).toEqual([])
  watch.remove(a, 'k1')
  expect(await after(1)).toEqual(['a: k2'])
})

test('a key that the store cannot read is reported, and the others stay watched', async () => {
  const { store, watch, a, after } = start()
  watch.add(a, 'k1')
  vi.spyOn(store, 'borrow').mockImplementationOnce(() => {
    throw new Error('a corrupt block')
  })
  for (const key of ['k2', 'k3']) watch.add(a, key)
  expect([await after(1), watch.size]).toEqual([['a: k2'], 2])
})

test('a load that ends after its watch has been removed schedules no expiry for a later watch', async () => {
  const { store, watch, a, put, after } = start()
  put('key', 500)
  const loader = { isNeeded: true, load: () => Promise.resolve() }
  Object.assign(store, { loader })
  watch.add(a, 'key')
  watch.remove(a, 'key')
  await after(1)
  loader.isNeeded = false
  put('key')
  watch.add(a, 'key')
  expect(await after(1000)).toEqual([])
})

test('attribute() returns nothing for writes of unwatched keys', () => {
  const { watch, a } = start()
  watch.add(a, 'key')
  expect(watch.attribute(['other'], { watcher: a, client: 7 })).toBeUndefined()
})
