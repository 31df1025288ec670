import { afterEach, expect, test, vi } from 'vitest'
import type { IngestRecord } from '../interface/store.js'
import { InlineStoreDisk, storeDirectory } from '../testing/inline-store.js'
import { LsmBackground } from './lsm-background.js'
import { TableReader } from './table/table-reader.js'
import { LiveTable } from './version/live-table.js'

const tables = 40
const keys = 4 * tables
const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(4, '0')}`)
/** Four of these values fill one ingest batch. */
const value = Buffer.alloc(64 << 10)
const records: IngestRecord[] = Array.from({ length: keys }, (_, i) => ({ key: keyOf(i), value }))

async function filled() {
  const store = await new InlineStoreDisk({ mapped: false }).open()
  await store.ingest(records)
  expect(store.stats().details['lsm.level6.tables']).toBe(tables)
  return store
}

const long = [16 << 20, 1].map((bytes, i) => ({ key: keyOf(i), value: Buffer.alloc(bytes) }))

afterEach(() => void vi.restoreAllMocks())

test('a flush and `stats` do not visit all tables', async () => {
  await using store = await filled()
  const retained = vi.spyOn(LiveTable.prototype, 'retain')
  const spy = vi.spyOn(TableReader.prototype, 'memoryBytes', 'get')
  store.putSync(keyOf(keys), keyOf(0))
  await store.flush()
  expect(store.stats().keysEstimate).toBe(keys + 1)
  expect(retained).toHaveBeenCalledTimes(1)
  expect(spy.mock.calls.length).toBeLessThan(tables / 2)
})

test('the size of a range is that of all its tables, but asks only the two at its ends', async () => {
  const opened = vi.spyOn(TableReader, 'open')
  await using store = await filled()
  const readers: TableReader[] = opened.mock.results.map((result) => result.value)
  const spy = vi.spyOn(TableReader.prototype, 'approximateSize')
  const bounds = [0, 1, 3, 4, 5, 8, 77, keys - 1, keys, keys + 1].map(keyOf)
  for (const [i, lower] of [undefined, ...bounds].entries())
    for (const upper of [...bounds.slice(i), undefined]) {
      const expected = readers.reduce((sum, reader) => sum + reader.approximateSize({ lower, upper }), 0)
      spy.mockClear()
      expect(store.approximateSize({ gte: lower, lt: upper })).toBe(expected)
      expect(spy.mock.calls.length).toBeLessThanOrEqual(2)
    }
})

test('the end of a read looks for compactions only if it may have held one back', async () => {
  await using store = await filled()
  const scheduled = vi.spyOn(LsmBackground.prototype, 'schedule')
  await store.get(keyOf(1))
  store.snapshot().close()
  expect(scheduled).not.toHaveBeenCalled()
  const snapshot = store.snapshot()
  store.deleteRangeSync({})
  await store.flush()
  expect(store.stats().details['lsm.level6.tables']).toBe(tables)
  snapshot.close()
  expect(store.stats().details['lsm.level6.tables']).toBe(0)
})

test('a start opens its tables in steps', async () => {
  const disk = new InlineStoreDisk({ mapped: false })
  const first = await disk.open()
  await first.ingest(long)
  await first.close()
  const { open } = TableReader
  let openedBefore = 0
  const opened = vi.spyOn(TableReader, 'open').mockImplementationOnce((...args) => {
    setImmediate(() => (openedBefore = opened.mock.calls.length))
    return open(...args)
  })
  await using store = await disk.open()
  expect([openedBefore, store.stats().keysEstimate]).toEqual([1, 2])
})

test.each(['write', 'abort', 'close'])('a large ingest opens its tables in steps: %s between them', async (event) => {
  const disk = new InlineStoreDisk({ mapped: false })
  const store = await disk.open({ tables: { blockBytes: 4096, bloomBitsPerKey: 10, compression: 'none' } })
  const controller = new AbortController()
  const { open } = TableReader
  let openedBefore = 0
  const opened = vi.spyOn(TableReader, 'open').mockImplementationOnce((...args) => {
    queueMicrotask(() => {
      openedBefore = opened.mock.calls.length
      if (event === 'write') store.putSync(keyOf(0), keyOf(0))
      else if (event === 'abort') controller.abort()
      else void store.close()
    })
    return open(...args)
  })
  const ingested = store.ingest(long, { signal: controller.signal })
  if (event === 'write') {
    expect(await ingested).toBe(2)
    expect(Array.from(store.scan(), ({ sequence }) => sequence)).toEqual([2, 2])
  } else {
    await expect(ingested).rejects.toThrow()
    expect(disk.storage.list(storeDirectory).filter((name) => name.endsWith('.sst'))).toEqual([])
  }
  expect(openedBefore).toBe(1)
  await store.close()
  disk.expectNothingOpen()
})
