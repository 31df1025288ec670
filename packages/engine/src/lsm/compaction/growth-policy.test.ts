import { expect, test } from 'vitest'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { simulatedCompactions, simulatedRewrites } from '../../testing/simulated-rewrites.js'
import { defaultPolicy } from './compaction-policy.js'
import { memtableBytesMaxFor, policyFor, sizesFor } from './growth-policy.js'

const MiB = 2 ** 20
const defaults = { memtableBytes: 64 * MiB, memtableBytesMax: memtableBytesMaxFor(8192 * MiB), policy: defaultPolicy }

test.each([
  [10_000_000, 1.5],
  [50_000_000, 3],
])('with %i keys a write is rewritten at most %f times', (keys, rewritesMax) => {
  expect(simulatedRewrites(keys, 8192 * MiB)).toBeLessThanOrEqual(rewritesMax)
})

test('without growth it is half as often again', () => {
  expect(simulatedRewrites(10_000_000, 0)).toBeGreaterThan(1.5 * simulatedRewrites(10_000_000, 8192 * MiB))
})

test('150,000,000 keys need few rewrites, little more space than their last level, and no long job', () => {
  const { rewrites, space, largestJobBytes } = simulatedCompactions(150_000_000, 8192 * MiB)
  expect(rewrites).toBeLessThan(3.6)
  expect(space).toBeLessThan(1.35)
  expect(largestJobBytes).toBeLessThan(1024 * MiB)
})

test.each([
  [0, 8192, 64],
  [255, 8192, 64],
  [400, 8192, 192],
  [100_000, 65_536, 256],
  [100_000, 4096, 128],
  [100_000, 1024, 64],
])('%i MiB of tables and %i MiB of memory: a memtable of %i MiB', (tables, memory, memtable) => {
  const options = { ...defaults, memtableBytesMax: memtableBytesMaxFor(memory * MiB) }
  expect(sizesFor(tables * MiB, options).memtableBytes).toBe(memtable * MiB)
})

test.each([
  [0, 16 << 10],
  [32 << 10, 32 << 10],
])('with a memtableBytesMax of %i, the segments of a store grow to %i bytes', async (memtableBytesMax, expected) => {
  const storage = new PowerCutStorage({ mapped: true })
  const capacities: number[] = []
  const create = storage.createSegment.bind(storage)
  storage.createSegment = (path, capacity, allocated) => {
    if (path.endsWith('.log')) capacities.push(capacity)
    return create(path, capacity, allocated)
  }
  const store = await openInline(storage, { memtableBytes: 16 << 10, memtableBytesMax })
  for (let i = 0; i < 4000; i++) await store.put(Buffer.from(`key${i}`), Buffer.from(`${i ** 3}`.repeat(4)))
  expect([capacities[0], capacities.at(-1)]).toEqual([16 << 10, expected])
  expect([...store.scan()]).toHaveLength(4000)
  await store.close()
})

test('with staggersFlushes, only the first segment of the full size is smaller', async () => {
  const storage = new PowerCutStorage({ mapped: true })
  const capacities: number[] = []
  const create = storage.createSegment.bind(storage)
  storage.createSegment = (path, capacity, allocated) => {
    if (path.endsWith('.log')) capacities.push(capacity / MiB)
    return create(path, capacity, allocated)
  }
  let salt = 2 ** 31
  const options = { memtableBytes: 3 * MiB, tableBytes: 32 * MiB, staggersFlushes: true, salt: () => salt++ }
  const store = await openInline(storage, options)
  while (capacities.length < 4) await store.put(Buffer.from('key'), Buffer.alloc(100_000))
  expect(capacities).toEqual([1, 2, 3, 3])
  await store.close()
})

test.each([
  [0, 100, 10, 1],
  [39, 100, 10, 1],
  [40, 100, 20, 2],
  [999, 39, 30, 3],
  [999, 0, 10, 1],
])(
  '%i bytes of tables and a memtableBytesMax of %i scale the memtable to %i bytes',
  (tables, max, memtableBytes, factor) => {
    const policy = { level0Tables: 4, baseBytes: 7, growth: 4 }
    expect(sizesFor(tables, { memtableBytes: 10, memtableBytesMax: max, policy })).toEqual({
      memtableBytes,
      policy: { ...policy, baseBytes: 7 * factor },
    })
  },
)

test.each([
  [1, 4],
  [64, 256],
  [128, 256],
])('a memtable of %i MiB has the default policy with a baseBytes of %i MiB', (memtable, base) => {
  expect(policyFor(memtable * MiB)).toEqual({ level0Tables: 4, baseBytes: base * MiB, growth: 4 })
})
