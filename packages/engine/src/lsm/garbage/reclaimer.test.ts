import { describe, expect, test } from 'vitest'
import type { Store } from '../../interface/store.js'
import { openInlineBitcask } from '../../testing/inline-bitcask.js'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { SeededRandom } from '../../testing/seeded-random.js'
import { nextTurn } from '../../tools/real-timers.js'
import type { LsmOptions, LsmStore } from '../lsm-store.js'

const count = 1000
const all = Array.from({ length: count }, (_, i) => i)
const key = (i: number) => Buffer.from(`key:${String(i).padStart(6, '0')}`)
const value = (i: number, bytes = 1000) => Buffer.alloc(bytes, i)
const stat = (store: Store, name: string) => store.stats().details[`lsm.${name}`]!
const tableBytes = (store: Store) => [0, 1, 2, 3, 4, 5, 6].reduce((sum, i) => sum + stat(store, `level${i}.bytes`), 0)
const work = (store: Store) => [stat(store, 'flushes'), stat(store, 'compactions')]
const keysOf = (entries: Iterable<{ key: Uint8Array }>) => [...entries].map((entry) => Buffer.from(entry.key))

describe.each([
  ['a small store', 8 << 20],
  ['a store with slices', 128 << 10],
])('%s', (_, baseBytes) => {
  async function filled({
    softDeletes = false,
    bytesOf = (_: number): number => 1000,
    expiryOf = (_: number): number => 0,
  } = {}) {
    const storage = new PowerCutStorage({ mapped: true })
    const time = { nowMs: 0 }
    const options: Partial<LsmOptions> = {
      memtableBytes: 128 << 10,
      tableBytes: 32 << 10,
      garbageBytesMin: 16 << 10,
      policy: { level0Tables: 4, baseBytes, growth: 4 },
      tables: { blockBytes: 4096, bloomBitsPerKey: 10, compression: 'none' },
      emptyKeysMin: Infinity,
      softDeletes,
      clock: () => time.nowMs,
    }
    const open = (isServer = false) => openInline(storage, { ...options, isServer })
    const store = await open()
    for (const i of new SeededRandom(1).shuffled(all))
      await store.put(key(i), value(i, bytesOf(i)), { expiresAt: expiryOf(i) })
    await store.flush()
    const passMinute = async (current: LsmStore = store) => {
      for (let second = 0; second < 60; second++) {
        storage.passSecond()
        await current.reclaimer.running
      }
    }
    const expectIdle = async () => {
      const before = work(store)
      await store.put(Buffer.from('visits'), value(0, 1))
      await passMinute()
      expect(work(store)).toEqual(before)
    }
    return { store, storage, time, open, passMinute, expectIdle }
  }

  test.each<[string, (store: Store, i: number) => unknown]>([
    ['single keys', (store, i) => store.deleteSync(key(i))],
    ['ranges', (store, i) => i % 10 === 1 && store.deleteRangeSync({ gte: key(i), lt: key(i + 9) })],
  ])('frees the space of deleted %s, and then rests', async (_, remove) => {
    const { store, passMinute, expectIdle } = await filled()
    for (const i of all) if (i % 10 !== 0) remove(store, i)
    expect(tableBytes(store)).toBeGreaterThan(1_000_000)
    await passMinute()
    expect(tableBytes(store)).toBeLessThan(150_000)
    expect(keysOf(store.scan())).toEqual(all.filter((i) => i % 10 === 0).map(key))
    await expectIdle()
  })

  test.each([false, true])('frees a few large values among many small ones; keys reused: %s', async (isReused) => {
    const { store, passMinute } = await filled({ bytesOf: (i) => (i % 50 === 0 ? 50_000 : 10) })
    for (let i = 0; i < count; i += 50) {
      store.deleteSync(key(i))
      if (isReused) store.putSync(key(i), value(i, 10))
    }
    await passMinute()
    expect(tableBytes(store)).toBeLessThan(60_000)
  })

  test('frees large values that expire in an idle store', async () => {
    const bytesOf = (i: number) => (i % 10 === 0 ? 10_000 : 10)
    const { store, time, passMinute, expectIdle } = await filled({
      bytesOf,
      expiryOf: (i) => (i === 1 ? 1 : i % 10 === 0 ? 5000 : 0),
    })
    time.nowMs = 4999
    await expectIdle()
    time.nowMs = 5000
    await passMinute()
    expect(tableBytes(store)).toBeLessThan(60_000)
  })

  test('with softDeletes, frees records that small ones have replaced', async () => {
    const { store, passMinute, expectIdle } = await filled({ softDeletes: true })
    for (const i of all) store.putSync(key(i), value(i, 70))
    await passMinute()
    expect(tableBytes(store)).toBeLessThan(150_000)
    await expectIdle()
  })

  test('a server frees what was deleted before the store was opened', async () => {
    const { store, open, passMinute } = await filled()
    await store.compactRange()
    for (const i of all) store.deleteSync(key(i))
    await store.close()
    const reopened = await open(true)
    expect(tableBytes(reopened)).toBeGreaterThan(1_000_000)
    await passMinute(reopened)
    expect(tableBytes(reopened)).toBe(0)
  })

  test('overwrites, and deletions of absent keys or of few bytes, cause no work', async () => {
    const { store, expectIdle } = await filled({ bytesOf: (i) => (i % 10 === 0 ? 3000 : 10) })
    await store.compactRange()
    for (let i = 0; i < count; i += 10) await store.put(key(i), value(i + 1, 3000))
    for (const i of all) if (i % 2 === 1) await store.delete(i % 4 === 1 ? key(i) : Buffer.from(`${key(i)}:absent`))
    await expectIdle()
  })

  test.each([false, true])(
    'a snapshot keeps its records until it is closed; compacted meanwhile: %s',
    async (isCompacted) => {
      const { store, passMinute, expectIdle } = await filled({ bytesOf: (i) => (i % 4 === 0 ? 4000 : 1) })
      const snapshot = store.snapshot()
      for (let i = 0; i < count; i += 4) store.deleteSync(key(i))
      if (isCompacted) await store.compactRange()
      for (let scans = 0; scans < 20; scans++) expect([...store.scan()]).toHaveLength(750)
      await expectIdle()
      expect(keysOf(store.scan({ snapshot }))).toEqual(all.map(key))
      snapshot.close()
      await passMinute()
      expect(tableBytes(store)).toBeLessThan(60_000)
    },
  )

  test('tables of tombstones that are newer than a snapshot are not rewritten again and again', async () => {
    const { store, expectIdle } = await filled({ bytesOf: () => 1 })
    using _snapshot = store.snapshot()
    for (const i of all) await store.delete(Buffer.from(`${key(i)}`.padEnd(200, '.')))
    await store.compactRange()
    await expectIdle()
  })

  test('tombstones that scans skip are dropped once the scans have cost as much as that, but not under a snapshot', async () => {
    const { store, passMinute, expectIdle } = await filled()
    await store.compactRange()
    const snapshot = store.snapshot()
    const prefix = Buffer.from(`${key(500)}:job`)
    for (const i of all) store.deleteSync(Buffer.from(`${prefix}${i}`))
    const skippedBy = (scans: number) => {
      const before = stat(store, 'skippedKeys')
      for (let i = 0; i < scans; i++) expect([...store.scan({ prefix })]).toEqual([])
      return stat(store, 'skippedKeys') - before
    }
    expect(skippedBy(50)).toBe(50 * count)
    await expectIdle()
    const [before, bytes] = [stat(store, 'bytesCompacted'), tableBytes(store)]
    snapshot.close()
    await passMinute()
    expect(skippedBy(1)).toBe(0)
    expect(stat(store, 'bytesCompacted') - before).toBeLessThan(Math.min(1.1 * bytes, baseBytes))
    await expectIdle()
  })

  test('compactRange reports its progress, and ends while newer keys are written', async () => {
    const { store } = await filled()
    const seen: { doneBytes: number; totalBytes: number }[] = []
    let next = count
    await store.compactRange({
      onProgress(progress) {
        seen.push(progress)
        for (let i = 0; i < 200; i++) store.putSync(key(next++), value(i))
      },
    })
    expect(seen.length).toBeGreaterThan(Math.max(1, 1_000_000 / baseBytes))
    expect(seen[0]!.doneBytes).toBe(0)
    expect(seen[0]!.totalBytes).toBeGreaterThan(1_000_000)
    expect(seen.at(-1)!.doneBytes).toBe(seen.at(-1)!.totalBytes)
    expect([...store.scan()]).toHaveLength(next)
  })

  test.each([0, 3, 20, 34, 36, 38, 40, 45])('closes %i turns after a check has begun', async (turns) => {
    const { store, storage, open } = await filled()
    for (const i of all.slice(1)) store.deleteSync(key(i))
    for (let second = 0; second < 5; second++) {
      await store.reclaimer.running
      storage.passSecond()
    }
    for (let turn = 0; turn < turns; turn++) await nextTurn()
    await store.close()
    await store.reclaimer.running
    expect(storage.openFiles).toBe(0)
    expect(keysOf((await open()).scan())).toEqual([key(0)])
  })
})

test.each<[string, (n: number, random: SeededRandom) => [queue: number, id: number], boolean]>([
  ['random ids', (_, random) => [0, random.below(1e6)], false],
  ['random ids, from the end', (_, random) => [0, random.below(1e6)], true],
  ['40 queues', (n) => [n % 40, n], false],
])('a job skips few tombstones even before a compaction: %s', async (_, jobOf, reverse) => {
  await using store = await openInline(new PowerCutStorage({ mapped: true }), {
    memtableBytes: 1 << 20,
    emptyKeysMin: 32,
  })
  const random = new SeededRandom(1)
  const jobs = 6000
  for (let n = 0; n < jobs; n++) {
    const [queue, id] = jobOf(n, random)
    const job = Buffer.from(`${queue}:${key(id)}`)
    store.putSync(job, value(n, 1))
    expect(keysOf(store.scan({ prefix: Buffer.from(`${queue}:`), limit: 1, reverse })).join()).toBe(String(job))
    store.deleteSync(job)
  }
  expect(stat(store, 'skippedKeys') / jobs).toBeLessThan(20)
})

test('a scan joins the parts of an empty range that deleted keys had split', async () => {
  await using store = await openInline(new PowerCutStorage({ mapped: true }), {
    memtableBytes: 1 << 20,
    emptyKeysMin: 32,
  })
  const skippedByScan = () => {
    const before = stat(store, 'skippedKeys')
    expect([...store.scan()]).toEqual([])
    return stat(store, 'skippedKeys') - before
  }
  for (const i of all) store.deleteSync(key(i))
  expect([skippedByScan(), skippedByScan()]).toEqual([count, 1])
  for (const i of [500, 250, 750]) {
    store.putSync(key(i), value(i))
    store.deleteSync(key(i))
  }
  expect([skippedByScan(), skippedByScan()]).toEqual([4, 1])
})

test('a Bitcask store merges without further writes', async () => {
  const storage = new PowerCutStorage({ mapped: true })
  await using store = await openInlineBitcask(storage, { dataFileBytes: 128 << 10 })
  for (const i of all) await store.put(key(i), value(i))
  await store.flush()
  for (const i of all) store.deleteSync(key(i))
  expect(storage.usedBytes).toBeGreaterThan(2_000_000)
  storage.passSecond()
  // The limit allows for the 1 MiB file that the store keeps as spare space for a full disk.
  await expect.poll(() => storage.usedBytes).toBeLessThan(1_400_000)
})
