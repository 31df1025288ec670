import { expect, test } from 'vitest'
import { HoldUps } from './hold-ups.js'

test('delays of turns add up, also one that has not ended, and are forgotten while turns are on time', () => {
  const holdUps = new HoldUps()
  holdUps.noteTurn(1000, 1100)
  expect(holdUps.heldUpMs(1110)).toBe(0)
  expect(holdUps.heldUpMs(1600)).toBe(500)
  holdUps.noteTurn(1600, 1700)
  holdUps.noteTurn(2000, 3000)
  expect(holdUps.heldUpMs(2000)).toBe(800)
  expect(holdUps.heldUpMs(2300)).toBe(500)
  expect(holdUps.heldUpMs(2900)).toBe(0)
})

test('a long pause is forgotten after three seconds', () => {
  const holdUps = new HoldUps()
  holdUps.noteTurn(0, 100)
  holdUps.noteTurn(60_000, 70_000)
  expect(holdUps.heldUpMs(63_000)).toBe(0)
})
