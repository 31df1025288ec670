import { expect, test } from 'vitest'
import { StallTracker } from './stall-tracker.js'

test('the delay of a turn counts before it has ended, and is forgotten little by little', () => {
  const stalls = new StallTracker()
  stalls.recordTurn(1000, 1100)
  expect([1050, 1600].map((ms) => stalls.stallMs(ms))).toEqual([0, 500])
  stalls.recordTurn(1600, 9000)
  expect([1600, 2000, 2600].map((ms) => stalls.stallMs(ms))).toEqual([500, 300, 0])
})

test('the delays of a node that is always a little late do not add up', () => {
  const stalls = new StallTracker()
  for (let ms = 0; ms <= 9000; ms += 30) stalls.recordTurn(ms, 0)
  expect(stalls.stallMs(9000)).toBe(30)
})

test('a long pause is forgotten after five seconds', () => {
  const stalls = new StallTracker()
  stalls.recordTurn(0, 100)
  stalls.recordTurn(60_000, 70_000)
  expect(stalls.stallMs(65_000)).toBe(0)
})
