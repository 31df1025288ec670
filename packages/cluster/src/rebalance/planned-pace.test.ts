import { expect, test } from 'vitest'
import { PlannedPace } from './planned-pace.js'

function limits(hasClients: boolean, isSlow: boolean): number[] {
  const pace = new PlannedPace()
  return [1, 2, 3, 4, 5, 6, 7].map((plan) =>
    pace.next({ commands: hasClients ? plan : 0, slowAnswers: isSlow ? plan : 0 }),
  )
}

test('a leader without clients begins all changes at once', () => {
  expect(limits(false, true)).toEqual(Array(7).fill(Number.POSITIVE_INFINITY))
})

test('a leader with clients begins some at a time', () => {
  expect(limits(true, false)).toEqual(Array(7).fill(64))
})

test('it pauses while heartbeats are answered late, but not for ever', () => {
  expect(limits(true, true)).toEqual([0, 0, 0, 0, 0, 64, 0])
})
