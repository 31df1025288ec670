import { expect, test } from 'vitest'
import { HoldUps } from './hold-ups.js'

test('the delay of a turn counts before it has ended, and is forgotten little by little', () => {
  const holdUps = new HoldUps()
  holdUps.noteTurn(1000, 1100)
  expect([1050, 1600].map((ms) => holdUps.heldUpMs(ms))).toEqual([0, 500])
  holdUps.noteTurn(1600, 9000)
  expect([1600, 2000, 2600].map((ms) => holdUps.heldUpMs(ms))).toEqual([500, 300, 0])
})

test('the delays of a node that is always a little late do not add up', () => {
  const holdUps = new HoldUps()
  for (let ms = 0; ms <= 9000; ms += 30) holdUps.noteTurn(ms, 0)
  expect(holdUps.heldUpMs(9000)).toBe(30)
})

test('a long pause is forgotten after five seconds', () => {
  const holdUps = new HoldUps()
  holdUps.noteTurn(0, 100)
  holdUps.noteTurn(60_000, 70_000)
  expect(holdUps.heldUpMs(65_000)).toBe(0)
})
