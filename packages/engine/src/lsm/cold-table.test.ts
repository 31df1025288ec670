import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { map } from '@caskade/mmap'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openStore, type Store } from '../index.js'
import { prefetchAt } from '../store-parts/prefetch-keys.js'
import { SlowDisk } from '../testing/slow-disk.js'
import type { LsmLoader } from './lsm-loader.js'
import { TableReader } from './table/table-reader.js'

const keysOf = (prefix: string) => Array.from({ length: 640 }, (_, i) => Buffer.from(`${prefix}${1000 + i}`))
const warmKeys = keysOf('warm')
const coldKeys = keysOf('cold')
const load = (store: Store, key: Buffer) => store.loader!.load(key, 0, key.length)

/** Opens a store with a mapped table and a newer table that is too large to be mapped. */
async function mixedStore(mappedBytes = 100_000) {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-cold-table-'))
  const store = await openStore(directory, { mmap: 'on', mappedBytes, blockBytes: 64, compression: 'none' })
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })))
  for (const key of warmKeys) store.putSync(key, key)
  await store.flush()
  for (const key of coldKeys) store.putSync(key, Buffer.alloc(1000))
  await store.flush()
  for (const key of warmKeys) store.getSync(key)
  const fd = openSync(process.execPath, 'r')
  using mapping = map(fd, { length: 1 })
  closeSync(fd)
  const mincore = vi.spyOn(Object.getPrototypeOf(mapping) as typeof mapping, 'resident')
  const searches = vi.spyOn(TableReader.prototype, 'findInBlock')
  onTestFinished(() => void vi.restoreAllMocks())
  return { store, mincore, searches }
}

test('beside an unmapped table, the keys of a mapped one are searched once and need no system call', async () => {
  const { store, mincore, searches } = await mixedStore()
  using disk = new SlowDisk()
  const cold = load(store, coldKeys[300]!)
  for (const [i, key] of warmKeys.entries()) {
    prefetchAt(store, warmKeys, i)
    expect([load(store, key), store.getSync(key)]).toEqual([undefined, key])
  }
  // The limits are slightly above the ideal, because a sample of the reads checks the page cache with `mincore`, and
  // Bloom filter false positives cause extra block searches.
  expect(mincore.mock.calls.length).toBeLessThan(0.06 * warmKeys.length)
  expect(searches.mock.calls.length).toBeLessThan(1.15 * warmKeys.length)
  expect(await store.getMany(warmKeys)).toEqual(warmKeys)
  expect(disk.waitingReads).toBe(1)
  disk.release()
  await cold
  expect([store.getSync(coldKeys[300]!)?.length, disk.blockingReads]).toEqual([1000, 0])
})

test('once a sample finds an evicted block, every load asks the system and no block is prefetched', async () => {
  const { store, mincore, searches } = await mixedStore()
  load(store, warmKeys[0]!)
  mincore.mockReturnValue({ residentPages: 0, pages: 1 })
  const loads = warmKeys.slice(0, 100).map((key) => load(store, key))
  expect(loads.slice(32)).not.toContain(undefined)
  searches.mockClear()
  prefetchAt(store, warmKeys, 0)
  expect(searches).not.toHaveBeenCalled()
  mincore.mockRestore()
  await Promise.all(loads)
})

test.for([
  [1e6, true],
  [1e8, false],
] as const)(
  'with all tables within %i mapped bytes, the search for evictions finds them: %s',
  async ([bytes, finds]) => {
    const { store, mincore } = await mixedStore(bytes)
    const loader = store.loader as LsmLoader
    for (const key of coldKeys) store.getSync(key)
    expect(loader.isNeeded).toBe(false)
    loader.sampleEvictions()
    expect(loader.isNeeded).toBe(false)
    mincore.mockReturnValue({ residentPages: 0, pages: 1 })
    loader.sampleEvictions()
    const loading = load(store, warmKeys[5]!)
    expect([loader.isNeeded, loading !== undefined]).toEqual([finds, finds])
    mincore.mockRestore()
    await loading
  },
)
