import assert from 'node:assert/strict'
import { expect, onTestFinished, test, vi } from 'vitest'
import { hashKey } from '../../bytes/key-hash.js'
import { batchReadsOf } from '../../interface/batch-reads.js'
import type { Snapshot } from '../../interface/store.js'
import { borrowPlain, withPlainReads } from '../../store-parts/plain-reads.js'
import { prefetchAt, prefetchPlainAt } from '../../store-parts/prefetch-keys.js'
import { rounds, SeededRandom } from '../../testing/index.js'
import { InlineStoreDisk } from '../../testing/inline-store.js'
import { lsmDefaults } from '../lsm-store.js'
import { BatchLookup } from './batch-lookup.js'

type Model = Map<string, { value: string; expiresAt: number }>

const keyCount = 900
/**
 * Keys form three groups with different prefixes, so that the search structure of each block index (`KeyLayers`) has
 * several layers.
 */
const nameOf = (i: number) => `${['a', 'b'.repeat(20), 'c:'][Math.floor(i / 300)] ?? 'd'}${String(i).padStart(4, '0')}`
const textOf = (value: Uint8Array | undefined) => value && Buffer.from(value).toString()
const seeds = Array.from({ length: rounds(20, 2) }, (_, i) => i + 1)

const cases = seeds.flatMap((seed) => [[seed, 2 << 20] as const, [seed, 32 << 10] as const])

test.each(cases)('batched and single lookups agree with a model, seed %i, %i bytes of memory', async (seed, memory) => {
  const random = new SeededRandom(seed)
  const isMixed = seed % 2 === 0
  let now = 1000
  await using store = await new InlineStoreDisk({ mapped: true }).open({
    clock: () => now,
    tableBytes: 4 << 10,
    policy: { level0Tables: 2, baseBytes: 8 << 10, growth: 1 },
    tables: { ...lsmDefaults.tables, blockBytes: random.pick([64, 256]), bloomBitsPerKey: random.pick([2, 10, 10]) },
    mappedBytes: isMixed ? 50 << 10 : Infinity,
    tableMemoryBytes: memory,
    hotReadsMin: 4,
  })
  const take = vi.spyOn(BatchLookup.prototype, 'take')
  onTestFinished(() => take.mockRestore())
  const model: Model = new Map()
  const snapshots: { snapshot: Snapshot; model: Model }[] = []
  let writes = 0
  const put = (i: number) => {
    const value = `${writes++} `.repeat(random.between(1, 30))
    const expiresAt = random.chance(0.1) ? now + random.between(1, 300) : 0
    store.putSync(Buffer.from(nameOf(i)), Buffer.from(value), { expiresAt, tag: i % 3, writtenAt: i % 2 ? now : 0 })
    model.set(nameOf(i), { value, expiresAt })
  }
  const change = (i: number) => {
    if (random.chance(0.85)) return put(i)
    const count = random.chance(0.8) ? 1 : random.between(2, 10)
    if (count === 1) store.deleteSync(Buffer.from(nameOf(i)))
    else store.deleteRangeSync({ gte: Buffer.from(nameOf(i)), lt: Buffer.from(nameOf(i + count)) })
    for (let deleted = i; deleted < i + count; deleted++) model.delete(nameOf(deleted))
  }
  const expected = (from: Model, key: Buffer) => {
    const record = from.get(key.toString())
    return record?.expiresAt && record.expiresAt <= now ? undefined : record?.value
  }

  const putThird = async (third: number) => {
    for (let i = third; i < keyCount; i += 3) put(i)
    await store.flush()
  }
  let runsMax = 0
  let indexBytesMax = 0
  let knownReads = 0
  for (let step = 0; step < 80; step++) {
    // The store grows in stages, so that its tables get hash indexes before they exceed `mappedBytes`.
    if (step <= 10 && step % 5 === 0) await putThird(step / 5)
    for (let i = random.between(0, 40); i > 0; i--) change(random.between(0, keyCount))
    if (random.chance(0.15)) snapshots.push({ snapshot: store.snapshot(), model: new Map(model) })
    if (snapshots.length > 2) snapshots.shift()!.snapshot.close()
    // The share of absent keys decides whether lookups skip the oldest table's Bloom filter.
    const absentShare = random.pick([0, 0, 0.1, 0.8])
    const numbers = Array.from({ length: random.between(2, 80) }, () => random.between(0, random.pick([20, keyCount])))
    const keys = numbers.map((i) => Buffer.from(nameOf(i) + (random.chance(absentShare) ? '?' : '')))

    const prefetch = random.pick([prefetchAt, prefetchPlainAt, prefetchPlainAt])
    for (const [i, key] of keys.entries()) {
      prefetch(store, keys, i)
      if (random.chance(0.1)) change(random.pick(numbers))
      if (random.chance(0.01)) await store.flush()
      if (random.chance(0.05)) now += 5
      const record = borrowPlain(store, key, 0, key.length)
      assert.equal(textOf(record?.bytes.subarray(record.valueStart, record.valueEnd)), expected(model, key))
      const fieldsOf = (found: typeof record) => found && [found.sequence, found.expiresAt, found.tag, found.stamp]
      assert.deepEqual(fieldsOf(record), fieldsOf(store.borrow(key, 0, key.length)))
    }
    const source = Buffer.concat(keys)
    const bounds = new Int32Array(2 * keys.length)
    for (const [i, { length }] of keys.entries()) {
      const start = bounds[2 * i - 1] ?? 0
      bounds.set([start, start + length], 2 * i)
    }
    withPlainReads(true, () => store.prefetch(source, bounds, keys.length))
    for (const [i, key] of keys.entries()) {
      if (random.chance(0.1)) change(random.pick(numbers))
      if (random.chance(0.01)) await store.flush()
      if (random.chance(0.05)) now += 5
      const value = withPlainReads(true, () => batchReadsOf(store)!.readPrefetched(source, bounds, i, 100))
      if (value === 'unknown') continue
      knownReads++
      const copy = Buffer.alloc(7 + 100 + 16)
      if (value !== 'absent') assert(value.copyTo(new DataView(copy.buffer, copy.byteOffset), 7))
      assert.equal(value === 'absent' ? undefined : textOf(copy.subarray(7, 7 + value.size)), expected(model, key))
    }
    for (const view of [{ snapshot: undefined, model }, ...snapshots]) {
      const options = view.snapshot && { snapshot: view.snapshot }
      const values = keys.map((key) => expected(view.model, key))
      assert.deepEqual((await store.getMany(keys, options)).map(textOf), values)
      for (const [i, key] of keys.entries()) {
        assert.equal(textOf(store.getSync(key, options)), values[i])
        assert.equal(textOf(store.getEntry(key, options)?.value), values[i])
      }
    }
    const { details } = store.stats()
    indexBytesMax = Math.max(indexBytesMax, details['lsm.hashIndex.bytes']!)
    runsMax = Math.max(runsMax, [1, 2, 3, 4, 5].filter((level) => details[`lsm.level${level}.tables`]! > 0).length)
  }
  expect(runsMax).toBeGreaterThan(1)
  if (memory < 1 << 20) return expect(store.stats().details['lsm.rowCache.hits']).toBeGreaterThan(1000)
  expect(knownReads).toBeGreaterThan(500)
  expect(indexBytesMax).toBeGreaterThan(0)
  if (!isMixed) expect(store.stats().details['lsm.rowCache.hits']).toBeGreaterThan(100)
  expect(take.mock.results.filter(({ value }) => value).length).toBeGreaterThan(200)
  expect(store.stats().details['lsm.cache.misses']! > 0).toBe(isMixed)
})

test('a key does not get the prefetched record of another key with the same hash', async () => {
  const [stored, absent] = ['key76424', 'key215300'].map((name) => Buffer.from(name)) as [Buffer, Buffer]
  expect(hashKey(stored, 0, stored.length)).toBe(hashKey(absent, 0, absent.length))
  await using store = await new InlineStoreDisk({ mapped: true }).open({ tableMemoryBytes: 1 << 20, hotReadsMin: 1 })
  store.putSync(stored, Buffer.from('value'))
  await store.flush()
  store.getSync(stored)
  const keys = [absent, stored, stored]
  const read = (key: Buffer, i: number) => {
    prefetchPlainAt(store, keys, i)
    return textOf(store.getSync(key))
  }
  for (let round = 0; round < 4; round++)
    expect(await Promise.all(keys.map(read))).toEqual([undefined, 'value', 'value'])
  expect(store.stats().details['lsm.rowCache.hits']).toBeGreaterThan(0)
})
