import { expect, test } from 'vitest'
import type { KeyRange, Store } from '../interface/store.js'
import type { LsmOptions } from '../lsm/lsm-store.js'
import { openInline } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { tableDataEnd } from './table-data-end.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const text = (value: Uint8Array) => Buffer.from(value).toString()
const keyOf = (i: number) => `key${String(i).padStart(4, '0')}`
const count = 1000
const all = Array.from({ length: count }, (_, i) => keyOf(i))
const options: Partial<LsmOptions> = { damagedTables: 'set-aside' }

/** Returns a disk with one level of single-block tables, in which the third table has a flipped bit. */
async function damagedDisk(): Promise<PowerCutStorage> {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await openInline(disk)
  for (const key of all) store.putSync(bytes(key), bytes(`value of ${key}`))
  await store.compactRange()
  await store.close()
  const table = disk.list('/store').filter((name) => name.endsWith('.sst'))[2]!
  const content = disk.contentOf(`/store/${table}`)
  content[tableDataEnd(content) >>> 1]! ^= 1
  return disk
}

function scan(store: Store, range: KeyRange = {}) {
  const damaged: KeyRange[] = []
  const keys = [...store.scan({ ...range, onDamage: (damage) => damaged.push(damage) })].map(({ key }) => text(key))
  return { keys, damaged }
}

const isWithin = (key: string, { gte, lt }: KeyRange) => key >= text(gte!) && (lt === undefined || key < text(lt))

/** Deletes the ranges and writes all their records again, as after a restore from a backup. */
function replace(store: Store, ranges: readonly KeyRange[]): void {
  for (const range of ranges)
    store.atomic(() => {
      store.deleteRangeSync(range)
      for (const key of all) if (isWithin(key, range)) store.putSync(bytes(key), bytes(`again ${key}`))
    })
}

test.each([false, true])(
  'a scan with onDamage skips a damaged block, and reports the range of its keys (reverse %s)',
  async (reverse) => {
    const store = await openInline(await damagedDisk(), options)
    expect(() => [...store.scan({ reverse })]).toThrow(expect.objectContaining({ code: 'CASKADE_CORRUPTION' }))
    const damaged: KeyRange[] = []
    const keys = [...store.scan({ reverse, onDamage: (range) => damaged.push(range) })].map(({ key }) => text(key))
    const missing = all.filter((key) => !keys.includes(key))
    expect(missing.length).toBeGreaterThan(10)
    expect(all.filter((key) => isWithin(key, damaged[0]!))).toEqual(missing)
    expect(keys).toEqual(all.filter((key) => !missing.includes(key)).sort((a, b) => (a < b !== reverse ? -1 : 1)))
    await store.close()
  },
)

test('a scan reports only damage within its range', async () => {
  const store = await openInline(await damagedDisk(), options)
  const [damage] = scan(store).damaged
  const first = all.findIndex((key) => isWithin(key, damage!))
  const range = { gte: bytes(keyOf(first + 2)), lt: bytes(keyOf(first + 4)) }
  expect(scan(store, range)).toEqual({ keys: [], damaged: [range] })
  const before = { gte: bytes(keyOf(first - 5)), lt: bytes(keyOf(first)) }
  expect([...store.scan(before)].map(({ key }) => text(key))).toEqual(all.slice(first - 5, first))
  await store.close()
})

test('a scan past a damaged block between deleted keys does not hide it from the next scan', async () => {
  const store = await openInline(await damagedDisk(), options)
  const [damage] = scan(store).damaged
  const first = all.findIndex((key) => isWithin(key, damage!))
  for (const key of all.slice(first - 3, first)) store.deleteSync(bytes(key))
  for (const key of all.filter((key) => key >= text(damage!.lt!)).slice(0, 3)) store.deleteSync(bytes(key))
  expect(scan(store).damaged).toHaveLength(1)
  expect(() => [...store.scan()]).toThrow(expect.objectContaining({ code: 'CASKADE_CORRUPTION' }))
  await store.close()
})

test('after the damaged range is deleted and written again, scans, compactions and the next open work', async () => {
  const disk = await damagedDisk()
  const store = await openInline(disk, options)
  const { damaged } = scan(store)
  const before = store.snapshot()
  replace(store, damaged)
  expect([...store.scan()].map(({ key }) => text(key))).toEqual(all)
  expect(() => [...store.scan({ snapshot: before })]).toThrow(expect.objectContaining({ code: 'CASKADE_CORRUPTION' }))
  before.close()
  await store.compactRange()
  expect((await store.verify()).errors).toEqual([])
  await store.close()
  const again = await openInline(disk)
  expect([...again.scan()].map(({ key }) => text(key))).toEqual(all)
  await again.close()
})

test('a get of an absent key fails only if a damaged block could have it and its range is not deleted', async () => {
  const store = await openInline(await damagedDisk(), options)
  const get = (key: string) => store.getSync(bytes(key))
  // These absent keys sort after all tables, and so lie outside the damaged block's key range. No read of them may
  // fail.
  const others = Array.from({ length: 2000 }, (_, i) => `zzz${i}`)
  for (const key of others) expect(get(key)).toBeUndefined()
  const [range] = scan(store).damaged
  const damaged = all.filter((key) => isWithin(key, range!))
  for (const key of damaged) expect(() => get(key)).toThrow(expect.objectContaining({ code: 'CASKADE_CORRUPTION' }))
  store.atomic(() => {
    store.deleteRangeSync(range!)
    store.putSync(bytes(damaged[3]!), bytes('again'))
  })
  expect(damaged.filter((key) => get(key) !== undefined)).toEqual([damaged[3]])
  const inside = Array.from({ length: 2000 }, (_, i) => `${damaged[3]}/${i}`)
  for (const key of inside) expect(get(key)).toBeUndefined()
  await store.flush()
  expect(text(store.getEntry(bytes(damaged[3]!), {})!.value)).toBe('again')
  expect(damaged.filter((key) => get(key) !== undefined)).toEqual([damaged[3]])
  await store.close()
})

test('after only a part of the range is written again, the rest is still damaged', async () => {
  const store = await openInline(await damagedDisk(), options)
  const [{ gte, lt }] = scan(store).damaged as [KeyRange]
  const middle = bytes(all.filter((key) => isWithin(key, { gte, lt } as KeyRange))[5]!)
  replace(store, [{ gte, lt: middle } as KeyRange])
  expect(scan(store).damaged).toEqual([{ gte, lt }])
  expect([...store.scan({ lt: middle })].map(({ key }) => text(key))).toEqual(all.filter((key) => key < text(middle)))
  await expect(store.compactRange()).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
  await store.close()
})

test('with set-aside, damage does not stop writes, and compaction goes on after the range is deleted', async () => {
  const events: string[] = []
  const store = await openInline(await damagedDisk(), { ...options, onEvent: ({ name }) => events.push(name) })
  await expect(store.compactRange()).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
  for (let round = 0; round < 8; round++) {
    for (const key of all) store.putSync(bytes(key), bytes(`newer ${round}`))
    await store.flush()
  }
  expect(events).toContain('tables-set-aside')
  expect(store.stats().readOnlyReason).toBeUndefined()
  replace(store, scan(store).damaged)
  await store.flush()
  await store.compactRange()
  expect((await store.verify()).errors).toEqual([])
  expect([...store.scan()]).toHaveLength(count)
  await store.close()
})
