import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type OpenOptions, openStore, type Store } from '../index.js'
import type { LsmLoader } from './lsm-loader.js'
import { MappingBudget } from './mapping-budget.js'

test('tables are mapped up to the budget, and further ones when others are dropped', () => {
  const budget = new MappingBudget(800)
  expect(budget.tryReserve(1, 400, true)).toBe(true)
  expect(budget.tryReserve(2, 301, true)).toBe(false)
  expect(budget.tryReserve(3, 300, true)).toBe(true)
  // An eighth of the budget is reserved for the levels above the last level.
  expect(budget.tryReserve(4, 1, true)).toBe(false)
  expect(budget.tryReserve(5, 100, false)).toBe(true)
  expect(budget.tryReserve(6, 1, false)).toBe(false)
  budget.release(2)
  budget.release(1)
  budget.release(1)
  expect(budget.tryReserve(7, 401, false)).toBe(false)
  expect(budget.tryReserve(8, 400, false)).toBe(true)
})

test('a release can be undone', () => {
  const budget = new MappingBudget(800)
  expect(budget.tryReserve(1, 800, false)).toBe(true)
  const undo = budget.release(1)
  expect(budget.tryReserve(2, 500, false)).toBe(true)
  budget.release(2)
  undo()
  expect(budget.tryReserve(3, 1, false)).toBe(false)
  budget.release(1)
  expect(budget.tryReserve(4, 800, false)).toBe(true)
})

const mappedBytes = 400_000
const keyOf = (i: number): Buffer => Buffer.from(`key${String(i).padStart(5, '0')}`)
const unmapped = (store: Store): number => store.stats().details['lsm.unmappedBytes']!
const mapped = (store: Store): number => store.stats().details['lsm.level6.bytes']! - unmapped(store)

/** Returns a function that opens stores in one memory group and fills them with 1,000-byte records. */
function storeGroup() {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-group-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const sizes = { mappedBytes, warmupBytes: mappedBytes, cacheBytes: 100_000, tableBytes: 20_000 }
  const options = { ...sizes, memoryGroup: {}, mmap: 'on', compression: 'none' } as const
  return async (name: string, records = 0): Promise<Store> => {
    const store = await openStore(join(directory, name), options)
    for (let i = 0; i < records; i++) store.putSync(keyOf(i), Buffer.alloc(1000, i))
    if (records > 0) await store.compactRange()
    return store
  }
}

test('a store of a group maps what the other does not need, and gives it back when that grows', async () => {
  const open = storeGroup()
  await using first = await open('first', 350)
  await using small = await open('small', 10)
  await expect.poll(() => [unmapped(first), unmapped(small)]).toEqual([0, 0])
  await small.close()
  await using second = await open('second', 1000)
  await expect.poll(() => Math.min(mapped(first), mapped(second))).toBeGreaterThan(0.35 * mappedBytes)
  await expect.poll(() => mapped(first) + mapped(second)).toBeLessThanOrEqual(mappedBytes)
  for (const store of [first, second]) for (let i = 0; i < 350; i++) expect(store.getSync(keyOf(i))![0]).toBe(i & 0xff)
  const cached = (store: Store): number => store.stats().details['lsm.cache.bytes']!
  expect(cached(first) + cached(second)).toBeLessThanOrEqual(100_000)
  await second.close()
  await expect.poll(() => unmapped(first)).toBe(0)
})

test('a store without tables has no block to sample beside a large one', async () => {
  const open = storeGroup()
  await using _ = await open('large', 350)
  await using empty = await open('empty')
  const loader = empty.loader as LsmLoader
  expect(loader.isNeeded).toBe(false)
  expect(() => loader.sampleEvictions()).not.toThrow()
})

test('the store of a group that is opened first does not keep the whole budget', async () => {
  const open = storeGroup()
  for (const name of ['first', 'second']) await (await open(name, 380)).close()
  await using first = await open('first')
  await using second = await open('second')
  await expect.poll(() => mapped(second)).toBeGreaterThan(0.35 * mappedBytes)
  expect(mapped(first) + mapped(second)).toBeLessThanOrEqual(mappedBytes)
  await expect.poll(() => first.warmupBytesLeft).toBe(0)
  for (let i = 0; i < 380; i++) expect(first.getSync(keyOf(i))![0]).toBe(i & 0xff)
})

test('tables of cold keys take no memory from the others', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-cold-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const sizes = { mappedBytes, warmupBytes: mappedBytes, tableMemoryBytes: 1 << 30, tableBytes: 20_000 }
  const open = (more: OpenOptions) => openStore(directory, { ...sizes, mmap: 'on', compression: 'none', ...more })
  const coldKeys = { gte: keyOf(100), lt: keyOf(900) }
  {
    await using store = await open({ coldKeys })
    for (let i = 0; i < 1000; i++) store.putSync(keyOf(i), Buffer.alloc(1000, i))
    await store.compactRange()
    await expect.poll(() => unmapped(store)).toBe(0)
  }
  /** Returns the bytes that the store leaves unmapped, and those that it warms up. */
  async function reopened(more: OpenOptions): Promise<number[]> {
    const warmed: number[] = []
    const onEvent: OpenOptions['onEvent'] = ({ name, details }) => {
      if (name === 'warmup-started') warmed.push(Number(details!.bytes))
    }
    await using store = await open({ ...more, onEvent })
    for (let i = 0; i < 1000; i++) expect(store.getSync(keyOf(i))![0]).toBe(i & 0xff)
    return [unmapped(store), warmed[0] ?? 0].map((bytes) => Math.floor(bytes / 200_000))
  }
  expect(await reopened({ coldKeys })).toEqual([0, 1])
  expect(await reopened({ coldKeys, warmupBytes: 2e6 })).toEqual([0, 5])
  for (const more of [{}, { coldKeys, tableMemoryBytes: 0 }]) expect(await reopened(more)).toEqual([3, 0])
  await expect(open({ coldKeys: { gte: keyOf(1) } as never })).rejects.toThrow('the bytes gte and lt')
})
