import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { FaultStorage } from './fault-storage.js'
import { openInline, storeDirectory } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'

const count = 160
const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(3, '0')}`)
const values = Array.from({ length: count }, () => randomBytes(128 << 10))

/**
 * Returns a store in the middle of a compaction. The compaction has written its ten output tables of 2 MiB, but the
 * store has not yet opened all of them.
 */
async function halfInstalled() {
  const disk = new PowerCutStorage({ mapped: true })
  const storage = new FaultStorage(disk)
  const options = {
    memtableBytes: 32 << 20,
    tableBytes: 2 << 20,
    policy: { level0Tables: 4, baseBytes: 1 << 30, growth: 4 },
  }
  const store = await openInline(storage, options)
  // Write a single batch, because a batch always stays in one log segment, and so is flushed to one table.
  store.writeSync(values.map((value, i) => ({ type: 'put', key: keyOf(i), value })))
  await store.flush()
  const tables = () => disk.list(storeDirectory).filter((name) => name.endsWith('.sst'))
  const [input] = tables()
  const compacted = store.compactRange().then(
    () => undefined,
    (error: unknown) => error,
  )
  for (let turn = 0; turn < 100 && tables().length === 1; turn++) await Promise.resolve()
  for (let turn = 0; turn < 10; turn++) await Promise.resolve()
  expect(store.stats().details['lsm.compactions']).toBe(0)
  expect(tables().length).toBeGreaterThan(8)
  const reopen = () => openInline(disk, options)
  return { disk, storage, store, compacted, tables, input: input!, reopen }
}

function expectAll(store: { getSync(key: Uint8Array): Uint8Array | undefined }): void {
  for (const [i, value] of values.entries()) expect(Buffer.compare(store.getSync(keyOf(i))!, value)).toBe(0)
}

test('the tables of a compaction are opened a few at a time, and replace the old ones together', async () => {
  const { disk, store, compacted, tables, input } = await halfInstalled()
  expectAll(store)
  store.putSync(keyOf(count), Buffer.from('meanwhile'))
  expect(await compacted).toBeUndefined()
  expect(store.stats().details['lsm.compactions']).toBe(1)
  expectAll(store)
  expect(Buffer.from(store.getSync(keyOf(count))!).toString()).toBe('meanwhile')
  await store.close()
  expect(tables()).not.toContain(input)
  expect(disk.openFiles).toBe(0)
})

test('if the caller never yields to the event loop, its writes run the steps', async () => {
  const { store } = await halfInstalled()
  for (let i = 0; i < 16; i++) store.putSync(keyOf(i), values[i]!)
  expect(store.stats().details['lsm.compactions']).toBe(1)
  expectAll(store)
  await store.close()
})

test('a clear meanwhile removes the new tables too', async () => {
  const { disk, store, compacted, tables } = await halfInstalled()
  await store.clear()
  expect(await compacted).toBeUndefined()
  expect(store.getSync(keyOf(1))).toBeUndefined()
  await store.close()
  expect(tables()).toEqual([])
  expect(disk.openFiles).toBe(0)
})

test('a close meanwhile keeps the old tables', async () => {
  const { disk, store, compacted, tables, input, reopen } = await halfInstalled()
  await store.close()
  expect(await compacted).toMatchObject({ code: 'CASKADE_CLOSED' })
  expect(disk.openFiles).toBe(0)
  const again = await reopen()
  expectAll(again)
  expect(tables()).toEqual([input])
  await again.close()
})

test('if a new table cannot be opened, the store becomes read-only, and nothing is lost', async () => {
  const { disk, storage, store, compacted, reopen } = await halfInstalled()
  storage.rule = ({ operation, kind }) => (operation === 'open' && kind === 'table' ? 'EIO' : undefined)
  expect(await compacted).toMatchObject({ code: 'CASKADE_IO' })
  storage.rule = () => undefined
  expectAll(store)
  expect(() => store.putSync(keyOf(0), values[0]!)).toThrow()
  await store.close().catch(() => {})
  expect(disk.openFiles).toBe(0)
  const again = await reopen()
  expectAll(again)
  await again.close()
})
