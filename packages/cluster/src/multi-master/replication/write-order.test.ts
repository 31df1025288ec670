import { expect, test } from 'vitest'
import { defaultBucket, SmallCluster, valuesOf } from '../../testing/small-cluster.js'

test('of two writes one after the other the second stays, with a late frame and clocks that differ', () => {
  const cluster = new SmallCluster()
  cluster.link = (from, to) => !(from === 1 && to === 2)
  cluster.clockErrorsMs.set(1, 30)
  expect(cluster.put(1, 'k', 'first')).toMatchObject({ status: 'ok' })
  cluster.link = () => true
  expect(cluster.put(2, 'k', 'second')).toMatchObject({ status: 'ok' })
  expect(valuesOf(cluster.get(3, 'k'))).toEqual(['second'])
})

test.each([30, 7_200_000])('a minter that has missed a write from a clock %i ms ahead mints again', (aheadMs) => {
  const cluster = new SmallCluster()
  cluster.link = (from, to) => !(from === 1 && to === 2)
  cluster.clockErrorsMs.set(1, aheadMs)
  expect(cluster.put(1, 'k', 'first')).toMatchObject({ status: 'ok' })
  cluster.isolate(1)
  expect(cluster.put(2, 'k', 'second')).toMatchObject({ status: 'ok' })
  cluster.isolate()
  expect(valuesOf(cluster.get(3, 'k', { level: 'all' }))).toEqual(['second'])
})

test('writes at the level one through different owners keep their order while one owner mints', () => {
  const cluster = new SmallCluster()
  cluster.clockErrorsMs.set(1, 30)
  cluster.put(1, 'k', 'first', { level: 'one' })
  cluster.put(2, 'k', 'second', { level: 'one' })
  expect(valuesOf(cluster.get(3, 'k', { level: 'all' }))).toEqual(['second'])
})

test('reads do not go backwards where r is half of n', () => {
  const buckets = [{ ...defaultBucket, n: 4, r: 2, w: 3 }]
  const cluster = new SmallCluster({ nodes: 4, replicas: [1, 2, 3, 4], buckets, config: { hintBytesMax: 0 } })
  cluster.put(1, 'k', 'old', { level: 'all' })
  cluster.link = (from, to) => from <= 2 === to <= 2
  expect(cluster.put(1, 'k', 'new')).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  // The read must fail although members 1 and 2 agree on the new value, because a later read from members 3 and 4 would
  // return the old one.
  expect(cluster.get(1, 'k')).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  cluster.isolate(4)
  expect(valuesOf(cluster.get(1, 'k'))).toEqual(['new'])
  expect(cluster.stored(3, 'k')).toEqual(cluster.stored(1, 'k'))
})

test('what a read of the old owners has shown during a move, the new owners have too', () => {
  const cluster = new SmallCluster({ nodes: 6, config: { repairBytesPerSecond: 0 } })
  const moves = [{ partition: 0, to: [4, 5, 6], phase: 'readOld' } as const]
  cluster.adopt({ ...cluster.topology, epoch: 2, moves, changedAt: [2] })
  cluster.link = (from, to) => from <= 3 && to <= 3
  expect(cluster.put(1, 'k', 'v')).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  cluster.isolate(1)
  expect(valuesOf(cluster.get(2, 'k'))).toEqual(['v'])
  expect(cluster.stored(4, 'k')).toEqual(cluster.stored(2, 'k'))
})

test('owners agree on the last write if the wall clock has fractions of milliseconds', () => {
  const cluster = new SmallCluster()
  for (const [i, fraction] of [0.25, 0.25, 0.5].entries()) {
    cluster.clockErrorsMs.set(1, fraction)
    cluster.put(1, 'k', `v${i}`, { level: 'one' })
  }
  cluster.run(10)
  expect(valuesOf(cluster.get(2, 'k', { level: 'one' }))).toEqual(['v2'])
  expect(cluster.stored(2, 'k')).toEqual(cluster.stored(1, 'k'))
})

test('a forwarded write that is minted again keeps its key, value and expiry', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.link = (from, to) => !(from === 1 && to === 2)
  cluster.clockErrorsMs.set(1, 30)
  expect(cluster.put(1, 'k', 'first')).toMatchObject({ status: 'ok' })
  cluster.isolate(1)
  const expiresAt = cluster.wallMs + 60_000
  expect(cluster.put(4, 'k', 'second', { expiresAt })).toMatchObject({ status: 'ok' })
  cluster.isolate()
  const read = cluster.get(3, 'k', { level: 'all' })
  expect([valuesOf(read), read]).toMatchObject([['second'], { values: [{ expiresAt }] }])
})

test('a conditional deletion does not replace a later value that its minter has missed', () => {
  const cluster = new SmallCluster()
  const { version } = cluster.put(1, 'k', 'listed', { level: 'all' }) as { version: number }
  cluster.isolate(1)
  cluster.clockErrorsMs.set(2, 1000)
  expect(cluster.put(2, 'k', 'later')).toMatchObject({ status: 'ok' })
  cluster.link = (from, to) => from !== 2 && to !== 2
  expect(
    cluster.resultOf(cluster.request(1, { type: 'delete', key: Buffer.from('k'), condition: { ifVersion: version } })),
  ).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  cluster.isolate()
  expect(valuesOf(cluster.get(3, 'k', { level: 'all' }))).toEqual(['later'])
})
