import { expect, test, vi } from 'vitest'
import { CaskadeError } from '../../errors/errors.js'
import { batchReadsOf } from '../../interface/batch-reads.js'
import type { ReadOptions } from '../../interface/store.js'
import { diskReads } from '../../store-parts/disk-miss.js'
import { EvictionSampler } from '../../store-parts/eviction-sampler.js'
import { withPlainReads } from '../../store-parts/plain-reads.js'
import { prefetchAt, prefetchPlainAt } from '../../store-parts/prefetch-keys.js'
import { inlineRunners } from '../../testing/inline-jobs.js'
import { openInline, storeDirectory } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import type { HashIndexJob } from '../lsm-jobs.js'
import { type LsmOptions, lsmDefaults } from '../lsm-store.js'
import { Memtable } from '../memtable/memtable.js'
import { ResidencyPolicy } from '../residency-policy.js'
import { hashIndexBytes } from '../table/hash-index.js'
import { TableBlocks } from '../table/table-blocks.js'
import { BatchLookup } from './batch-lookup.js'
import { runHashIndex } from './hash-index-run.js'
import { KeyLookup } from './key-lookup.js'
import { lookupBytesFor } from './lookup-memory.js'

const keysOf = (prefix: string, length = 640) => Array.from({ length }, (_, i) => Buffer.from(`${prefix}${10_000 + i}`))
const keys = keysOf('key')
const storedValue = (key: Buffer) => Buffer.from(`value of ${key}`.padEnd(100))
const tableMemoryBytes = 1 << 20
const cacheBytes = (36 / 32) * (tableMemoryBytes / 32)

/** Opens a store with one table of `keys`. Its indexes are built only by `build`. */
async function oneTable(options: Partial<LsmOptions> = {}) {
  const storage = new PowerCutStorage({ mapped: true })
  const { warmer } = inlineRunners(storage, () => {})
  const jobs = vi.spyOn(warmer, 'run')
  const defaults = {
    memtableBytes: 4 << 20,
    tableBytes: 4 << 20,
    policy: { ...lsmDefaults.policy, level0Tables: 10 },
    tables: { ...lsmDefaults.tables, compression: 'none' },
    tableMemoryBytes,
    hotReadsMin: 64,
  } as const
  const runners = { ...inlineRunners(storage), warmer }
  const store = await openInline(storage, { ...defaults, ...options }, undefined, undefined, runners)
  const add = async (added: Buffer[]) => {
    for (const key of added) store.putSync(key, storedValue(key))
    await store.flush()
  }
  await add(keys)
  /** Reads as `getMany` does, whose first reads depend on the time since the last call. */
  const values = (wanted: Buffer[], options?: ReadOptions) =>
    wanted.map((key, i) => {
      prefetchPlainAt(store, wanted, i)
      return store.getSync(key, options)
    })
  const read = (wanted = keys.slice(0, 64)) =>
    expect(values(wanted).map(String)).toEqual(wanted.map(storedValue).map(String))
  const detail = (name: string) => store.stats().details[`lsm.${name}`]!
  return {
    store,
    storage,
    jobs,
    add,
    values,
    read,
    detail,
    build: () => warmer.pump(),
    has: () => ({ index: detail('hashIndex.bytes') > 0, rows: detail('rowCache.bytes') > 0 }),
    heat() {
      for (let round = 0; round < 4; round++) read()
      warmer.pump()
    },
    /** Flips a bit in the value of a key in the table. */
    damage(key: Buffer) {
      const bytes = storage.contentOf(
        `${storeDirectory}/${storage.list(storeDirectory).find((name) => name.endsWith('.sst'))}`,
      )
      bytes[Buffer.from(bytes).indexOf(storedValue(key)) + 50]! ^= 1
    },
    [Symbol.asyncDispose]: () => store.close(),
  }
}

test('a table gets an index after one read for eight records, and a key gets a row at its second read', async () => {
  await using of = await oneTable()
  of.read(keys.slice(0, 63))
  of.read(keys.slice(0, 16))
  expect([of.jobs.mock.calls.length, of.has()]).toEqual([0, { index: false, rows: false }])
  const before = of.store.stats().memoryBytes
  of.read(keys.slice(0, 16))
  of.read(keys.slice(100, 300))
  of.build()
  expect([of.jobs.mock.calls.length, of.has()]).toEqual([1, { index: true, rows: true }])
  expect(of.store.stats().memoryBytes - before).toBe(of.detail('hashIndex.bytes'))
  expect(of.detail('rowCache.hits')).toBe(0)
  of.read(keys.slice(0, 16))
  of.store.putSync(keys[0]!, storedValue(keys[0]!))
  of.read(keys.slice(0, 2))
  const counts = ['rowCache.hits', 'rowCache.misses', 'reads.tables', 'reads.memtables'].map(of.detail)
  expect(counts).toEqual([17, 232, 312, 1])
  of.read(keys)
  expect(of.jobs).toHaveBeenCalledOnce()
})

test('an index finds the newest of the versions that snapshots keep, also across blocks', async () => {
  await using of = await oneTable({ tables: { ...lsmDefaults.tables, blockBytes: 256, compression: 'none' } })
  const others = keysOf('other', 64)
  const snapshots = [1, 2, 3, 4, 5].map((version) => {
    for (const key of others) of.store.putSync(key, Buffer.alloc(100, version))
    return of.store.snapshot()
  })
  await of.add(others)
  of.read(others)
  of.build()
  expect(of.detail('hashIndex.bytes')).toBe(hashIndexBytes(64, 6 * 64))
  expect(of.has().index).toBe(true)
  for (let round = 0; round < 3; round++) of.read(others)
  expect(of.values(others, { snapshot: snapshots[1]! })).toEqual(others.map(() => Buffer.alloc(100, 2)))
  for (const snapshot of snapshots) snapshot.close()
})

test('reads that verify checksums build nothing, and find corruption beneath a cached row', async () => {
  await using of = await oneTable()
  for (let round = 0; round < 3; round++)
    for (const [i, key] of keys.entries()) {
      prefetchAt(of.store, keys, i)
      of.store.getEntry(key)
    }
  expect([of.jobs.mock.calls.length, of.has()]).toEqual([0, { index: false, rows: false }])
  of.heat()
  expect(of.has()).toEqual({ index: true, rows: true })
  of.damage(keys[3]!)
  expect(() => of.store.getEntry(keys[3]!)).toThrow('checksum')
  expect(of.has()).toEqual({ index: false, rows: false })
  expect(() => of.values(keys.slice(0, 8))).toThrow('checksum')
})

test('a scrub that finds corruption drops index and rows, and the repaired table starts without them', async () => {
  await using of = await oneTable()
  of.store.healing.onDamage = () => true
  of.heat()
  of.damage(keys[3]!)
  for await (const _ of of.store.healing.checkFiles());
  expect(of.has()).toEqual({ index: false, rows: false })
  await of.store.healing.discardDamagedBlocks()
  for (let round = 0; round < 40; round++) {
    expect(of.values([keys[3]!, keys[600]!])).toEqual([undefined, storedValue(keys[600]!)])
    of.build()
  }
})

test('a build that finds corruption reports it, and is not repeated', async () => {
  await using of = await oneTable()
  const onDamage = vi.fn(() => true)
  of.store.healing.onDamage = onDamage
  of.damage(keys[600]!)
  of.heat()
  expect(onDamage).toHaveBeenCalledOnce()
  expect(() => of.values(keys.slice(599, 601))).toThrow('checksum')
  of.read(keys.slice(100, 500))
  expect([of.jobs.mock.calls.length, of.has().index]).toEqual([1, false])
})

test('an index is discarded if its table was distrusted or replaced during the build, and a failed build is repeated', async () => {
  await using of = await oneTable()
  const fresh = (round: number) => of.read(keys.slice(100 * round, 100 * round + 96))
  fresh(0)
  of.damage(keys[639]!)
  expect(() => of.store.getEntry(keys[639]!)).toThrow('checksum')
  const bytes = of.storage.contentOf((of.jobs.mock.calls[0]![0] as unknown as { path: string }).path)
  bytes[Buffer.from(bytes).indexOf(`value of ${keys[639]}`) + 50]! ^= 1
  of.build()
  expect(of.has().index).toBe(false)
  of.jobs.mockImplementationOnce((_, done) => done(new CaskadeError('CASKADE_EXHAUSTED', 'no descriptor'), undefined))
  fresh(1)
  fresh(2)
  expect(of.jobs).toHaveBeenCalledTimes(3)
  await of.add(keys)
  await of.store.compactRange()
  of.build()
  expect(of.has().index).toBe(false)
})

test('when the tables grow into the memory, the index gives way, and the cache stays', async () => {
  await using of = await oneTable()
  of.heat()
  const spareBytes = () => tableMemoryBytes - of.detail('level0.bytes') - cacheBytes
  const growBy = async (name: string, bytes: number) => {
    of.store.putSync(Buffer.from(name), Buffer.alloc(bytes))
    await of.store.flush()
    of.storage.passSecond()
    of.heat()
  }
  await growBy('a', spareBytes() - 10_000)
  expect(of.has()).toEqual({ index: true, rows: true })
  await growBy('b', spareBytes() - 2000)
  expect(of.has()).toEqual({ index: false, rows: true })
  await growBy('c', 2000)
  expect(of.has()).toEqual({ index: false, rows: true })
  const before = of.store.stats().memoryBytes
  await growBy('d', tableMemoryBytes)
  expect(of.has()).toEqual({ index: false, rows: true })
  expect(Math.round((of.store.stats().memoryBytes - before) / cacheBytes)).toBe(7)
})

test('rows outlast flushes and compactions, except those of the keys that have changed', async () => {
  await using of = await oneTable()
  of.heat()
  const hitsOf = (read: () => void) => {
    const before = of.detail('rowCache.hits')
    read()
    return of.detail('rowCache.hits') - before
  }
  const [changed, kept] = [keys.slice(0, 10), keys.slice(10, 64)]
  // Keys that share a set are admitted one after the other.
  for (let round = 0; round < 8; round++) of.read()
  for (let round = 0; round < 2; round++) of.read(kept)
  const keptHits = hitsOf(() => of.read(kept))
  await of.add(changed)
  expect([hitsOf(() => of.read(kept)), hitsOf(() => of.read(changed))]).toEqual([keptHits, 0])
  for (let round = 0; round < 8; round++) of.read()
  const hits = hitsOf(of.read)
  await of.store.compactRange()
  expect([hits > 50, hitsOf(of.read)]).toEqual([true, hits])
  of.store.deleteRangeSync({ gte: keys[0]!, lt: keys[1]! })
  await of.store.flush()
  for (let round = 0; round < 3; round++) of.values(keys.slice(0, 64))
  await of.store.compactRange()
  expect(of.values(keys.slice(0, 2)).map(Boolean)).toEqual([false, true])
})

test('beyond memory, a hot key needs no table: for any read, and for the loader', async () => {
  await using of = await oneTable({ tableMemoryBytes: 2 ** 16, hotReadsMin: 1 })
  await of.add(keysOf('more'))
  const [hot, cold] = keys as [Buffer, Buffer]
  for (let read = 0; read < 2; read++) of.store.getSync(hot)
  using reads = vi.spyOn(TableBlocks.prototype, 'read')
  using _ = vi.spyOn(ResidencyPolicy.prototype, 'shouldCheck').mockReturnValue(true)
  using loads = vi.spyOn(TableBlocks.prototype, 'load')
  const useOf = async (key: Buffer) => {
    await of.store.loader.load(key, 0, key.length)
    const values = [of.store.getEntry(key)?.value, await of.store.get(key), ...(await of.store.getMany([key]))]
    expect(values.map(String)).toEqual(Array(3).fill(`${storedValue(key)}`))
    return [reads.mock.calls.length > 0, loads.mock.calls.length > 0]
  }
  expect(await useOf(hot)).toEqual([false, false])
  expect(await useOf(cold)).toEqual([true, true])
})

test('beyond memory, a row is verified when it is admitted', async () => {
  await using of = await oneTable({ tableMemoryBytes: 2 ** 16, hotReadsMin: 1 })
  of.store.getSync(keys[0]!)
  of.damage(keys[0]!)
  expect(() => of.store.getSync(keys[0]!)).toThrow('checksum')
})

test('tables are read without read-around while they exceed the memory, or their pages are evicted', async () => {
  using advice = vi.spyOn(TableBlocks.prototype, 'setRandom')
  const advised = () => advice.mock.calls.splice(0).flat()
  await using of = await oneTable({ tableMemoryBytes: 200_000 })
  expect(advised()).toEqual([false])
  const evicting = vi.spyOn(ResidencyPolicy.prototype, 'isEvicting', 'get').mockReturnValue(true)
  of.storage.passSecond()
  evicting.mockRestore()
  of.storage.passSecond()
  expect(advised()).toEqual([true, false])
  await of.add(keysOf('more', 1280))
  expect(advised()).toEqual([true, true])
})

test('the cache grows with the mapped tables', async () => {
  await using of = await oneTable({ tableMemoryBytes: 2 ** 30, hotReadsMin: 32 })
  const addedBy = (read: () => void) => {
    const before = of.store.stats().memoryBytes
    read()
    return Math.round((of.store.stats().memoryBytes - before) / 2 ** 16)
  }
  expect([addedBy(of.read), addedBy(of.read)]).toEqual([9, 0])
  await of.add(keysOf('more'))
  expect(addedBy(of.read)).toBe(9)
})

test('the stores of a memory group share the memory, and `mappedBytes` limits it too', async () => {
  const options = { memoryGroup: {}, mappedBytes: 200_000 }
  await using first = await oneTable(options)
  await using second = await oneTable(options)
  first.heat()
  second.heat()
  expect([first.has(), second.has().rows]).toEqual([{ index: true, rows: true }, false])
})

test.each([ResidencyPolicy, EvictionSampler])(
  'evictions that %o sees drop the index, and keep the cache',
  async (policy) => {
    await using of = await oneTable()
    of.heat()
    of.storage.passSecond()
    expect(of.has()).toEqual({ index: true, rows: true })
    using _ = vi.spyOn(policy.prototype, 'isEvicting', 'get').mockReturnValue(true)
    of.storage.passSecond()
    of.heat()
    expect(of.has()).toEqual({ index: false, rows: true })
  },
)

test('a result is given by its position only for the current batch, and each key is searched once', async () => {
  await using of = await oneTable({ tableMemoryBytes: 0 })
  of.store.putSync(keys[0]!, Buffer.from('new'))
  const source = Buffer.concat([keys[0]!, keys[1]!, Buffer.from('key99999'), keys[2]!])
  const bounds = Int32Array.of(0, 8, 8, 16, 16, 24, 24, 32)
  const sizeAt = (index: number, batch = bounds) => {
    const value = withPlainReads(true, () => batchReadsOf(of.store)!.readPrefetched(source, batch, index, 100))
    return typeof value === 'string' ? value : value.size
  }
  of.read(keys.slice(1))
  of.store.prefetch(source, bounds, 4)
  of.store.prefetch(source, bounds, 3)
  expect([sizeAt(0), sizeAt(1), sizeAt(2), sizeAt(3)]).toEqual([3, 100, 'absent', 'unknown'])
  expect(sizeAt(1, bounds.slice())).toBe('unknown')
  using searches = vi.spyOn(Memtable.prototype, 'find')
  of.read(keys.slice(1, 33))
  expect(searches).not.toHaveBeenCalled()
})

test.each([tableMemoryBytes, 0])(
  'with %i bytes for tables, the batch decides every key of one table',
  async (bytes) => {
    await using of = await oneTable({ tableMemoryBytes: bytes, tables: { ...lsmDefaults.tables, blockBytes: 64 } })
    of.read(keys)
    of.build()
    const wanted = keys
      .filter((_, i) => i % 10 === 0)
      .map((key, i) => (i % 8 ? key : Buffer.from(`${key}`.replace('y', 'z'))))
    const [source, bounds] = [Buffer.concat(wanted), Int32Array.from({ length: 128 }, (_, i) => 8 * ((i + 1) >> 1))]
    const outcomes = withPlainReads(true, () => {
      of.store.prefetch(source, bounds, 64)
      return wanted.map((_, i) => batchReadsOf(of.store)!.readPrefetched(source, bounds, i, 100))
    })
    expect(outcomes.map((each) => (typeof each === 'string' ? each : each.size))).toEqual(
      wanted.map((_, i) => (i % 8 ? 100 : 'absent')),
    )
  },
)

test('single reads stop comparing their keys with a batch that was read or abandoned', async () => {
  await using of = await oneTable({ tableMemoryBytes: 0 })
  of.read()
  using compared = vi.spyOn(BatchLookup.prototype, 'takeNext')
  const bounds = Int32Array.of(0, 8)
  of.store.prefetch(keys[0]!, bounds, 1)
  withPlainReads(true, () => batchReadsOf(of.store)!.readPrefetched(keys[0]!, bounds, 0, 100))
  of.store.getSync(keys[1]!)
  expect(compared).not.toHaveBeenCalled()
  of.store.prefetch(keys[0]!, bounds, 1)
  for (const key of keys.slice(1)) of.store.getSync(key)
  expect(compared).toHaveBeenCalledTimes(256)
})

test.each([
  ['beyond its file', 10, 200, 0],
  ['of a negative length', 10, 9, 0],
  ['of a negative decompressed length', 10, 20, -1],
])('a value %s is not copied', (_, valueStart, valueEnd, decompressedSize) => {
  const lookup = Object.assign(new KeyLookup(), { decompressedSize, view: new DataView(new ArrayBuffer(100)) })
  Object.assign(lookup.record, { valueBytes: new Uint8Array(100), valueStart, valueEnd })
  expect(lookup.copyTo(new DataView(new ArrayBuffer(300)), 0)).toBe(false)
})

test('a build stops when the store closes, and gives no index for another table of the same name', async () => {
  await using of = await oneTable()
  of.heat()
  const job = of.jobs.mock.calls[0]![0] as HashIndexJob
  expect(runHashIndex(of.storage, job, Int32Array.of(0))).toBeDefined()
  expect(() => runHashIndex(of.storage, job, Int32Array.of(1))).toThrow('the store is closing')
  expect(runHashIndex(of.storage, { ...job, digest: job.digest + 1 })).toBeUndefined()
})

test('a store with an index but no cache drops the index of a corrupt table once', async () => {
  await using of = await oneTable({ tableMemoryBytes: 100_000 })
  of.heat()
  expect(of.has()).toEqual({ index: true, rows: false })
  of.damage(keys[600]!)
  expect(() => of.store.getEntry(keys[600]!)).toThrow('checksum')
  await of.add(keysOf('more'))
  of.storage.passSecond()
  expect(of.has()).toEqual({ index: false, rows: false })
})

test('unmapped tables get no row cache', async () => {
  await using store = await openInline(new PowerCutStorage({ mapped: false }), { tableMemoryBytes, hotReadsMin: 1 })
  await store.put(keys[0]!, keys[0]!)
  await store.flush()
  prefetchPlainAt(store, keys, 0)
  expect(store.stats().details['lsm.rowCache.misses']).toBe(0)
})

test.each([{ tableMemoryBytes: 0 }, { mappedBytes: 0 }])('a store with %j has neither', async (options) => {
  await using of = await oneTable(options)
  of.heat()
  expect([of.jobs.mock.calls.length, of.has()]).toEqual([0, { index: false, rows: false }])
})

test('if the first reads of a batch check their pages, the other keys are prefetched afterwards', () => {
  const prefetch = vi.fn()
  for (let i = 0; i < 65; i++) {
    diskReads.checksLoaded = i < 4
    prefetchPlainAt({ prefetch }, keys.slice(0, 65), i)
  }
  expect(prefetch.mock.calls.map(([, , count]) => count)).toEqual([28, 32])
})

test('a billion records of 100 bytes need 5.8 % more memory', () => {
  expect(lookupBytesFor(0, 0)).toBe((36 << 20) + 4)
  expect(lookupBytesFor(1e9, 1e11) / 1e11).toBeCloseTo(0.0576, 3)
})
