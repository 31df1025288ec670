import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { canReachQuorum, countBits, intersectsReadQuorums, isQuorum, majority, responsesNeeded } from './quorum.js'

test('a quorum needs enough members of each set', () => {
  expect([0b0001, 0b0101, 0b1001].map((responded) => isQuorum([0b0111], responded, 2))).toEqual([false, true, false])
  expect([0b0011, 0b0110, 0b1011].map((responded) => isQuorum([0b0111, 0b1110], responded, 2))).toEqual([
    false,
    true,
    true,
  ])
})

const mask = fc.integer({ min: 0, max: 2 ** 30 - 1 })

test('count is the number of bits', async () => {
  await fc.assert(fc.property(mask, (m) => countBits(m) === m.toString(2).replaceAll('0', '').length))
})

test('two majorities overlap, and a read overlaps with the holders that met() accepts', async () => {
  const replicaCount = fc.integer({ min: 1, max: 9 })
  await fc.assert(
    fc.property(replicaCount, mask, mask, (n, a, b) => {
      const set = [(1 << n) - 1]
      if (isQuorum(set, a, majority(n)) && isQuorum(set, b, majority(n))) expect(a & b & set[0]!).not.toBe(0)
    }),
  )
  await fc.assert(
    fc.property(replicaCount, replicaCount, mask, mask, (n, r, held, queried) => {
      fc.pre(r <= n)
      const set = [(1 << n) - 1]
      if (intersectsReadQuorums(set, held, r) && isQuorum(set, queried, r)) expect(held & queried & set[0]!).not.toBe(0)
    }),
  )
})

test('a set that is smaller than the required number needs all of its members', () => {
  expect(isQuorum([0b1], 0b1, 2)).toBe(true)
  expect(isQuorum([0b1, 0b111], 0b001, 2)).toBe(false)
  expect(isQuorum([0b1, 0b111], 0b101, 2)).toBe(true)
  expect(intersectsReadQuorums([0b1], 0b1, 2)).toBe(true)
  expect(intersectsReadQuorums([0b11], 0b1, 2)).toBe(true)
  expect(intersectsReadQuorums([0b111], 0b1, 2)).toBe(false)
})

test('a quorum is reachable until too many have failed', () => {
  expect(canReachQuorum([0b111], 0b001, 2)).toBe(true)
  expect(canReachQuorum([0b111], 0b011, 2)).toBe(false)
  expect(canReachQuorum([0b0111, 0b1110], 0b1001, 2)).toBe(true)
  expect(canReachQuorum([0b0111, 0b1110], 0b1010, 2)).toBe(false)
})

test.each([
  [1, [1], 1],
  [2, [1, 2], 2],
  [3, [1, 2, 3], 2],
  [4, [1, 3, 3, 4], 3],
  [5, [1, 4, 3, 4, 5], 3],
])('with n = %i, reads with r from 1 to n query %j replicas, and a majority is %i', (n, needed, most) => {
  expect([needed.map((_, i) => responsesNeeded({ n, r: i + 1, w: n })), majority(n)]).toEqual([needed, most])
})

test('a read of a minority queries only r replicas if the quorums do not overlap', () => {
  expect([1, 2, 3, 4].map((w) => responsesNeeded({ n: 5, r: 2, w }))).toEqual([2, 2, 2, 4])
})

test.each([
  [[0b0111], 0b0011, 2, true],
  [[0b0111], 0b1001, 2, false],
  [[0b0111], 0b0001, 3, true],
  [[0b0111], 0b0011, 1, false],
  [[0b0011], 0b0001, 3, true],
  [[0b0011], 0b0100, 3, false],
  [[0b0111, 0b1110], 0b0110, 2, true],
  [[0b0111, 0b1110], 0b0011, 2, false],
  [[0b0111, 0b1110], 0b1100, 2, false],
])('in the sets %j, the holders %i meet every read of %i: %s', (sets, holders, r, expected) => {
  expect(intersectsReadQuorums(sets, holders, r)).toBe(expected)
})
