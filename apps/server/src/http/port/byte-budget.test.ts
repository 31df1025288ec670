import { takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { ByteBudget } from './byte-budget.js'

test('there is room for what fits beside the reservations of the last two seconds', () => {
  let now = 0
  const budget = new ByteBudget(100, () => now)
  const hasRoom = () => [30, 31, 60, 61, 500].map((bytes) => budget.hasRoomFor(bytes))
  budget.reserve({ bytes: 0, sinceMs: 0, abort: undefined }, 30)
  now = 1999
  budget.reserve({ bytes: 0, sinceMs: 0, abort: undefined }, 40)
  expect(hasRoom()).toEqual([true, false, false, false, false])
  now = 2000
  expect(hasRoom()).toEqual([true, true, true, false, false])
  now = 4000
  expect(hasRoom()).toEqual([true, true, true, true, true])
})

test('a byte budget cuts the client with the greatest product of bytes and time', () => {
  let now = 0
  const budget = new ByteBudget(100, () => now)
  const aborted: string[] = []
  const reservation = (name: string) => ({ bytes: 0, sinceMs: 0, abort: () => void aborted.push(name) })
  const [old, large, finished, small] = [
    reservation('old'),
    reservation('large'),
    reservation('finished'),
    reservation('small'),
  ]
  budget.reserve(old, 30)
  budget.reserve(finished, 30)
  Object.assign(finished, { abort: undefined })
  now = 100
  budget.reserve(large, 40)
  now = 110
  budget.reserve(small, 1)
  expect([aborted, budget.used]).toEqual([['old'], 71])
  budget.release(old, 30)
  budget.release(small, 1)
  budget.reserve(small, 60)
  expect([aborted, budget.used]).toEqual([['old', 'large'], 90])
  budget.reserve(small, 20)
  expect([aborted, budget.used, budget.abortedCount]).toEqual([['old', 'large', 'small'], 30, 3])
})

test('an aborted reservation holds nothing, although its owner still reserves and releases', () => {
  const budget = new ByteBudget(100)
  const reservation = { bytes: 0, sinceMs: 0, abort() {} }
  budget.reserve(reservation, 101)
  budget.reserve(reservation, 5)
  budget.release(reservation, 101)
  expect([budget.used, reservation.bytes, budget.abortedCount]).toEqual([0, 0, 1])
})

test('releasing more than was reserved breaks an invariant, and changes nothing', () => {
  const budget = new ByteBudget(5)
  const reservation = { bytes: 0, sinceMs: 0, abort: undefined }
  budget.reserve(reservation, 5)
  expect(() => budget.release(reservation, 6)).toThrow('a release of 6 bytes must not exceed the 5 reserved')
  expect([takeBrokenInvariants().length, budget.used, budget.isFull]).toEqual([1, 5, true])
})
