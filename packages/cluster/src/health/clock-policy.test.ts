import { expect, test } from 'vitest'
import { clockOffsetMs } from './clock-policy.js'

const offsetOf = (others: number[], tookMs = 0) =>
  clockOffsetMs(others.map((otherMs) => ({ ownMs: 10_000, otherMs, tookMs })))

test('only the node whose clock differs from most others has an offset', () => {
  expect(offsetOf([4000, 4000])).toBe(6000)
  expect(offsetOf([15_000, 15_000, 15_000])).toBe(-5000)
  expect(offsetOf([10_000, 4000])).toBe(0)
  expect(offsetOf([10_000, 10_000, 15_000])).toBe(0)
  expect(offsetOf([])).toBe(0)
})

test('of two nodes that differ, both have an offset', () => {
  expect([offsetOf([4000]), offsetOf([16_000])]).toEqual([6000, -6000])
})

test('a slow answer is no offset', () => {
  expect(offsetOf([13_000, 14_000], 4000)).toBe(0)
})
