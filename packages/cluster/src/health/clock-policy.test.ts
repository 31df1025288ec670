import { expect, test } from 'vitest'
import { clockOffsetMs, fallbackCorrectionMs, majorityCorrectionMs } from './clock-policy.js'

const offsetOf = (others: number[], roundTripMs = 0) =>
  clockOffsetMs(others.map((peerMs) => ({ localMs: 10_000, peerMs, roundTripMs })))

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

const peer = (peerMs: number, correctionMs?: number) => ({ localMs: 0, peerMs, roundTripMs: 0, correctionMs })

test('a clock is corrected only by a majority of all members', () => {
  const correctionOf = (others: number[], members: number, isCorrected = false) =>
    majorityCorrectionMs(
      others.map((ms) => peer(ms)),
      new Array(members),
      isCorrected,
    )
  expect([correctionOf([5000, 5010], 3), correctionOf([5000, 10], 3)]).toEqual([5000, 0])
  expect([correctionOf([5000, 9000], 3), correctionOf([5000, 5000, 0], 4)]).toEqual([undefined, undefined])
  expect([correctionOf([800, 800], 3), correctionOf([800, 800], 3, true)]).toEqual([0, 800])
})

test('without a majority, a starting node takes a confirmed time, or else the earliest plausible one', () => {
  expect(fallbackCorrectionMs([peer(9000, -2000)], -60_000)).toBe(7000)
  expect([9000, -9000, -1e12].map((ms) => fallbackCorrectionMs([peer(ms)], -60_000))).toEqual([0, -9000, 0])
})

test.for([
  [1e9, 900, 0],
  [1e9, 60_000, 0],
  [1e9, 60_001, 1e9],
  [30_000, 15_000, 0],
  [30_000, 15_001, 30_000],
  [1500, 1000, 0],
  [5000, 1e9, 0],
] as const)('with a peer %i ms ahead and a journal %i ms ahead, a starting node adds %i ms', ([peerMs, minMs, ms]) => {
  expect(fallbackCorrectionMs([peer(peerMs)], minMs)).toBe(ms)
})
