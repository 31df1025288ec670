import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { map } from '@caskade/mmap'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type OpenOptions, openStore, type Store } from '../index.js'
import { SlowDisk } from '../testing/slow-disk.js'
import type { LsmStore } from './lsm-store.js'

const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(4, '0')}`)
const contentOf = (i: number) => Buffer.from(`value ${i} `.repeat(10))
const load = (store: Store, i: number) => store.loader!.load(keyOf(i), 0, keyOf(i).length)

function mappingMethods() {
  const fd = openSync(process.execPath, 'r')
  using mapping = map(fd, { length: 1 })
  closeSync(fd)
  return Object.getPrototypeOf(mapping) as typeof mapping
}

/** Opens a store in which each record has its own block, and no block has been read by this process. */
async function coldStore(options: OpenOptions, change = (_table: string) => {}) {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-loader-'))
  const filled = await openStore(directory, { blockBytes: 64 })
  for (let i = 0; i < 100; i++) filled.putSync(keyOf(i), contentOf(i))
  await filled.close()
  change(join(directory, readdirSync(directory).find((name) => name.endsWith('.sst'))!))
  const store = await openStore(directory, options)
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })))
  return store
}

test('keys in memory can be read while the disk works on others, and no read blocks', async () => {
  const store = await coldStore({ mappedBytes: 0 })
  store.getSync(keyOf(1))
  store.putSync(keyOf(2), contentOf(2))
  using disk = new SlowDisk()
  const loads = [10, 11, 12, 13].map((i) => load(store, i))
  expect(loads.every((each) => each instanceof Promise)).toBe(true)
  expect(load(store, 10)).toBe(loads[0])
  // Only two reads are in flight, which leaves the other libuv threads free for fsyncs.
  expect(disk.waitingReads).toBe(2)
  for (const i of [1, 2]) expect([load(store, i), store.getSync(keyOf(i))]).toEqual([undefined, contentOf(i)])
  disk.release()
  await Promise.all(loads)
  for (const i of [10, 11, 12, 13]) expect([load(store, i), store.getSync(keyOf(i))]).toEqual([undefined, contentOf(i)])
  expect(disk.blockingReads).toBe(0)
  expect(store.stats().details['lsm.loads']).toBe(4)
})

test('the garbage check waits for the block of each table that it searches', async () => {
  // Without filters, each lookup reads both tables. The newer one is too small to trigger a compaction.
  const store = await coldStore({
    mappedBytes: 0,
    bloomBitsPerKey: 0,
    compression: 'none',
    softDeletes: true,
    garbageRatio: Infinity,
  })
  for (let i = 0; i < 400; i++) store.putSync(keyOf(i), Buffer.alloc(12_000))
  await store.compactRange()
  for (const key of ['a', 'z']) store.putSync(Buffer.from(key), contentOf(0))
  await store.flush()
  const { reclaimer } = store as LsmStore
  using disk = new SlowDisk()
  disk.release()
  for (let second = 0; second < 10; second++) {
    reclaimer.tick()
    await reclaimer.running
  }
  expect(store.stats().details['lsm.loads']).toBeGreaterThan(0)
  expect(disk.blockingReads).toBe(0)
})

test('a block in the page cache needs no wait', async () => {
  const store = await coldStore({ mappedBytes: 0 })
  // `load` must return no promise for a cached block. That holds even on systems without non-blocking reads
  // (`RWF_NOWAIT`), because the first block is read synchronously there.
  expect(load(store, 5)).toBeUndefined()
  using disk = new SlowDisk()
  expect([store.getSync(keyOf(5)), disk.blockingReads]).toEqual([contentOf(5), 0])
})

test('a caller that asks again comes to an end, also if the cache keeps nothing', async () => {
  const store = await coldStore({ mappedBytes: 0, cacheBytes: 0 })
  using disk = new SlowDisk()
  disk.release()
  await load(store, 5)
  expect([load(store, 5), store.getSync(keyOf(5))]).toEqual([undefined, contentOf(5)])
})

test('damage is reported by the read, not by the load', async () => {
  const store = await coldStore({ mappedBytes: 0 }, (table) => {
    const bytes = readFileSync(table)
    bytes[bytes.indexOf(contentOf(5))]! ^= 1
    writeFileSync(table, bytes)
  })
  expect(load(store, 5)).toBeUndefined()
  using disk = new SlowDisk()
  disk.release()
  await load(store, 5)
  expect(load(store, 5)).toBeUndefined()
  expect(() => store.getSync(keyOf(5))).toThrow(/checksum/)
})

test('loads end when the store is closed', async () => {
  const store = await coldStore({ mappedBytes: 0 })
  using disk = new SlowDisk()
  const loads = [1, 2, 3].map((i) => load(store, i))
  await store.close()
  disk.release()
  await Promise.all(loads)
  expect(load(store, 4)).toBeUndefined()
})

test('a mapped block is waited for until the kernel has it, and a store that has been read needs no loader', async () => {
  const store = await coldStore({ mmap: 'on' })
  store.getSync(keyOf(1))
  const resident = vi.spyOn(mappingMethods(), 'resident').mockReturnValue({ residentPages: 0, pages: 1 })
  onTestFinished(() => resident.mockRestore())
  expect(load(store, 1)).toBeUndefined()
  const loading = load(store, 2)
  expect(loading).toBeInstanceOf(Promise)
  resident.mockRestore()
  await loading
  for (let i = 0; i < 100; i++) expect(load(store, i)).toBeUndefined()
  expect(store.loader!.isNeeded).toBe(false)
})
