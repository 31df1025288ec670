import { randomBytes } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import type { Store } from '../../interface/store.js'
import type { HistoryChange } from '../../interface/store-history.js'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { rounds } from '../../testing/rounds.js'
import { SeededRandom } from '../../testing/seeded-random.js'
import { comparePositions, cursorOf, endOfTime, ordersPerCommit, positionOf } from './cursor-format.js'

const bytes = (text: string) => Buffer.from(text)
const text = (some: Uint8Array) => Buffer.from(some).toString()
const large = { memtableBytes: 256 << 10, tableBytes: 256 << 10, policy: { baseBytes: 1 << 20 } }
const waitOptions = { timeout: 60_000, interval: 5 }

/** Opens a store with history enabled, on an in-memory disk and with a clock that the test controls. */
async function start(settings = {}, storage = new PowerCutStorage({ mapped: true }), sizes = {}) {
  const time = { nowMs: Date.UTC(2030, 0) }
  const open = (disk: PowerCutStorage, directory?: string) =>
    openInline(disk, { clock: () => time.nowMs, ...sizes }, undefined, directory)
  const store = await open(storage)
  await store.catalog!.history.set(settings)
  return { storage, store, time, open, oldest: (await statusOf(store)).oldest }
}

async function statusOf({ catalog }: Store) {
  const status = await catalog!.history.status()
  return status.isOn ? status : expect.fail('history is off')
}

async function readAll({ catalog }: Store, since: string) {
  const changes: HistoryChange[] = []
  for (let end = since; ;) {
    const page = await catalog!.history.read({ since: end })
    changes.push(...page.changes)
    end = cursorOf(page.id, page.end)
    if (page.isNewest) return { changes, end }
  }
}

const shown = (changes: readonly HistoryChange[]) =>
  changes.map(
    ({ time, order, type, key, value, last }) => `${time} ${order} ${type} ${text(key)} ${text(value)} ${last}`,
  )

test('cursors sort as their positions, and give them back', () => {
  const random = new SeededRandom(1)
  const id = 'ab'.repeat(16)
  const positions = Array.from({ length: 2000 }, () => ({
    time: 2 ** 49 + random.below(10_000),
    order: random.pick([0, random.below(2 ** 16) * ordersPerCommit + random.below(9), endOfTime(0).order]),
  })).sort(comparePositions)
  const cursors = positions.map((position) => cursorOf(id, position))
  expect(cursors.map((cursor) => positionOf(id, cursor))).toEqual(positions)
  const numbers = cursors.map((cursor) => cursor.split('-').reduce((sum, part) => (sum << 64n) + BigInt(part), 0n))
  expect(numbers.every((number, i) => i === 0 || number >= numbers[i - 1]!)).toBe(true)
})

test('a reader goes on through kills and power cuts, with a clock that goes back, and misses nothing without a reset', async () => {
  let resets = 0
  for (let seed = 16; seed < 16 + rounds(12, 2); seed++) {
    const random = new SeededRandom(seed)
    const started = await start({}, new PowerCutStorage({ mapped: random.chance(0.5) }))
    const { time, open, oldest } = started
    let { store, storage } = started
    let seen: HistoryChange[] = []
    let cursor = oldest
    for (let restart = 0; restart < 8; restart++) {
      for (let step = random.below(120); step > 0; step--) {
        const key = () => bytes(`key${random.below(40)}`)
        time.nowMs += random.pick([0, 0, 1, 900])
        store.atomic(() => {
          for (let i = random.pick([1, 1, 5]); i > 0; i--)
            if (random.chance(0.8)) store.putSync(key(), bytes(`${step} `.repeat(random.below(90))))
            else store.deleteSync(key())
        })
        if (random.chance(0.9)) continue
        const { changes, end } = await readAll(store, cursor)
        seen.push(...changes)
        cursor = end
      }
      const isPowerCut = random.chance(0.4)
      storage = isPowerCut ? storage.crashClone(0.5, seed + restart) : storage.processCrashClone()
      await store.close()
      time.nowMs -= random.pick([0, 5000])
      store = await open(storage)

      const next = await readAll(store, cursor)
      const all = (await readAll(store, oldest)).changes
      expect(next.changes.some(({ type }) => type === 'reset')).toBe(isPowerCut)
      if (isPowerCut) resets++
      else expect(shown(all), `seed ${seed}`).toEqual(shown([...seen, ...next.changes]))
      expect(all.at(-1)?.last).not.toBe(false)
      const applied = new Map<string, string>()
      for (const { type, key, value } of all)
        if (type === 'put') applied.set(text(key), text(value))
        else applied.delete(text(key))
      const stored = new Map<string, string>()
      for await (const { key, value } of store.scan()) stored.set(text(key), text(value))
      expect(applied, `seed ${seed}`).toEqual(stored)
      ;[seen, cursor] = [all, next.end]
    }
    await store.close()
  }
  expect(resets).toBeGreaterThan(0)
})

test.each([
  ['age', { keepMs: 10_000, bytesMax: 8 << 20 }, 100],
  ['size', { bytesMax: 1 << 20 }, 10],
])('retention by %s frees the disk, although a reader has not read', async (_, settings, stepMs) => {
  const { store, storage, time, oldest } = await start(settings, undefined, large)
  for (let i = 0; i < 600; i++) {
    store.putSync(bytes('key'), randomBytes(10_000))
    time.nowMs += stepMs
    if (i % 10 !== 0) continue
    storage.passSecond()
    await statusOf(store)
  }
  await vi.waitUntil(() => {
    storage.passSecond()
    return store.stats().diskBytes < 3 << 20
  }, waitOptions)
  const status = await statusOf(store)
  expect(status.keptMs).toBeLessThanOrEqual(12_000)
  await expect(readAll(store, oldest)).rejects.toMatchObject({ code: 'CASKADE_TOO_OLD', oldest: status.oldest })
  expect((await readAll(store, status.oldest)).changes.length).toBeGreaterThan(50)
  await store.close()
})

test('on a full disk deletions work and are in the history, which is given up to make room', async () => {
  const storage = new PowerCutStorage({ mapped: true })
  storage.totalBytes = 3 << 20
  const { store, time, oldest } = await start({}, storage, { ...large, memtableBytes: 64 << 10 })
  let count = 0
  const fill = async () => {
    for (; ; count++) await store.put(bytes(`key${count}`), randomBytes(1000))
  }
  await expect(fill()).rejects.toMatchObject({ code: 'CASKADE_DISK_FULL' })
  time.nowMs += 60_000
  const { newest } = await statusOf(store)
  for (let i = 0; i < 50; i++) await store.delete(bytes(`key${i}`))
  expect((await readAll(store, newest)).changes.map(({ type }) => type)).toEqual(Array(50).fill('delete'))
  await vi.waitUntil(async () => {
    storage.passSecond()
    return store.put(bytes('again'), randomBytes(1000)).then(
      () => true,
      () => false,
    )
  }, waitOptions)
  await expect(readAll(store, oldest)).rejects.toMatchObject({ code: 'CASKADE_TOO_OLD' })
  await store.close()
})

test('the estimate of keys leaves the history out', async () => {
  const { store } = await start()
  for (let i = 0; i < 500; i++) store.putSync(bytes(`key${i}`), bytes('value'))
  expect(store.stats().keysEstimate).toBe(500)
  await store.compactRange({})
  expect(store.stats().keysEstimate).toBe(500)
  await store.close()
})

test('ingest is a reset, and a checkpoint refuses the cursors of its original', async () => {
  const { store, storage, open, oldest } = await start()
  store.putSync(bytes('a'), bytes('1'))
  await store.ingest([{ key: bytes('b'), value: bytes('2') }])
  expect((await readAll(store, oldest)).changes.map(({ type }) => type)).toEqual(['put', 'reset'])
  await store.checkpoint('/copy')
  const copy = await open(storage, '/copy')
  expect(copy.catalog!.value!.id).not.toBe(store.catalog!.value!.id)
  await expect(readAll(copy, oldest)).rejects.toThrow(/another database|not kept/)
  expect((await readAll(copy, (await statusOf(copy)).oldest)).changes).toEqual([])
  await Promise.all([store.close(), copy.close()])
})
