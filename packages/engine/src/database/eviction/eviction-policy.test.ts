import { expect, test } from 'vitest'
import { SeededRandom } from '../../testing/seeded-random.js'
import { CensusBuilder, idleMsAfter, isWithinCutoff, nextWalk, planEviction, writeShareOf } from './eviction-policy.js'

const limit = 1_000_000
const times: Record<string, (i: number) => number> = {
  'in the order of their age': (i) => i,
  'old and new in turn': (i) => (i % 2) * 1e7 + i,
  'all of one time': () => 7,
}

test.each(Object.keys(times).flatMap((order) => [1.1, 10].map((size) => ({ order, size }))))(
  'of $size times the limit in three parts, with keys $order, about the limit is left',
  ({ order, size }) => {
    const random = new SeededRandom(1)
    const keys = Array.from({ length: (size * limit) / 50 }, (_, i) => [times[order]!(i), random.next()] as const)
    const builders = [0, 1, 2].map(() => new CensusBuilder(limit, () => random.next()))
    for (const [i, key] of keys.entries()) builders[Math.floor(3 * (i / keys.length) ** 4)]!.add(...key, 50)
    const parts = builders.map((builder) => builder.finish())
    const { bytes, cutoff } = planEviction(parts, limit)
    expect(bytes).toBe(50 * keys.length)
    expect((50 * keys.filter((key) => !isWithinCutoff(cutoff!, ...key)).length) / limit).toBeCloseTo(1, 1)
    for (const { samples } of parts) expect(samples.length).toBeLessThan(5000)
  },
)

test('nothing goes at the limit, and something with one byte more', () => {
  const builder = new CensusBuilder(limit, () => 0.5)
  builder.addExempt(limit - 1000)
  for (let i = 0; i < 1000; i++) builder.add(i, 0, 1)
  expect(planEviction([builder.finish()], limit).cutoff).toBeUndefined()
  builder.addExempt(1)
  expect(planEviction([builder.finish()], limit).cutoff).toEqual([0, 0])
})

test('reads are ignored only after a large excess has stayed, and only for one cutoff', () => {
  const request = { settings: { maxmemory: limit, policy: 'allkeys-lru' }, cutoff: [1, 0] } as const
  const plan = (size: number, chosenBytes = 0) => ({ ...request, bytes: size * limit, targetBytes: limit, chosenBytes })
  expect(nextWalk(request, plan(3), plan(1.01))!.ignoresReads).toBeUndefined()
  expect(nextWalk(request, plan(3, limit), plan(3))!.ignoresReads).toBeUndefined()
  expect(nextWalk(request, plan(3), plan(3))!.ignoresReads).toBe(true)
  expect(nextWalk({ ...request, ignoresReads: true }, plan(3, limit), plan(3))).toBeUndefined()
})

test('keys that cannot be evicted are no reason to walk all the time', () => {
  const plan = planEviction([{ bytes: 50 * limit, sparedBytes: 50 * limit, chosenBytes: 0, samples: [] }], limit)
  expect([0, limit, 11 * limit].map((written) => idleMsAfter(plan, written, 1000))).toEqual([100_000, 20_000, 0])
})

test('only the share of writes that makes a prefix grow starts a round at once', () => {
  const planOf = (bytes: number) => ({ bytes, chosenBytes: 0, targetBytes: 1000, cutoff: undefined })
  const shareAfter = (bytes: number) => writeShareOf(planOf(900), planOf(bytes), 1000)
  expect([800, 900, 950, 2000].map(shareAfter)).toEqual([0, 0, 0.1, 1])
  expect([0, 0.1, 0.5].map((share) => idleMsAfter(planOf(1000), 1000, 5, share))).toEqual([100, 100, 0])
})
