import { expect, test } from 'vitest'
import {
  allowedGarbageFor,
  defaultSizingLimits,
  garbageDelayPerMiB,
  isIdleRate,
  isOversized,
  rateBytesOf,
  segmentBytesFor,
  segmentGarbageFor,
  segmentGarbageMinFor,
} from './sizing-policy.js'

const MiB = 1 << 20
const limits = defaultSizingLimits

test.each([
  [0, 0, 0],
  [10 * MiB, 100, 10 * MiB + 40_000],
  [200 * MiB, 200, 16 * MiB + 80_000],
  [40 * MiB, 300_000, 16 * MiB + 120e6],
])('%i bytes in %i writes a second need a segment of %i bytes', (bytes, writes, expected) => {
  expect(rateBytesOf(bytes, writes, limits)).toBe(expected)
})

test.each([
  [0, 4],
  [2048, 4],
  [2049, 8],
  [2 ** 30, 128],
])('a store that retains %i MiB of its log has segments of at least %i MiB', (changes, segment) => {
  expect(segmentGarbageMinFor(changes * MiB)).toBe(segment * MiB)
})

test('a store is idle below a rate of 256 KiB', () => {
  expect([0, (256 << 10) - 1, 256 << 10].map((rate) => isIdleRate(rate, limits))).toEqual([true, true, false])
})

test.each([
  [0, 0.7, 4],
  [5, 0.7, 4],
  [320, 0.7, 40],
  [320, 0.35, 20],
  [320, 1.4, 80],
])('with %i MiB of data and a ratio of %f, a segment holds %i MiB of garbage', (live, garbageRatio, garbage) => {
  expect(segmentGarbageFor(live * MiB, 1 / 8, { ...limits, garbageRatio })).toBe(garbage * MiB)
})

test.each([
  [4, 0, 4],
  [5.9, 0, 4],
  [40, 0.5, 80],
  [40, 0.75, 160],
  [4, 1, Infinity],
])('%f MiB of garbage and a share of %f new data fill a segment of %f MiB', (garbage, share, segment) => {
  expect(segmentBytesFor(garbage * MiB, share, limits)).toBe(segment * MiB)
})

test.each([
  [5, 8, false],
  [5.1, 8, true],
  [0, 8.1, true],
])('a segment with %f MiB used and %f allocated is too large for 4 MiB: %s', (used, allocated, expected) => {
  expect(isOversized(used * MiB, allocated * MiB, 4 * MiB)).toBe(expected)
})

test.each([
  [5, 4, 48],
  [5, 20, 100],
  [1000, 125, 700],
])('%i MiB of data in segments of %i MiB may have %i MiB of garbage', (live, segment, allowed) => {
  expect(allowedGarbageFor(live * MiB, segment * MiB, limits)).toBeCloseTo(allowed * MiB)
})

test.each([
  [0, 0],
  [159, 0],
  [160, 4],
  [170, 8],
  [200, 64],
  [1e9, 1000],
])('%i of 160 allowed bytes of garbage delay writers by %i ms per MiB', (garbage, delay) => {
  expect(garbageDelayPerMiB(garbage, 160)).toBe(delay)
})
