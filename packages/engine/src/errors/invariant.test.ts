import { expect, test } from 'vitest'
import { takeBrokenInvariants } from '../testing/broken-invariants.js'
import { InvariantError, invariant, onBrokenInvariant } from './invariant.js'

test('a broken invariant throws CASKADE_INTERNAL with its rule and values', () => {
  const check = () => invariant(false, 'commit %s of %s must not exceed %s (%s)', 5, '$&', undefined, false)
  expect(check).toThrow(InvariantError)
  expect(takeBrokenInvariants()).toMatchObject([
    {
      code: 'CASKADE_INTERNAL',
      rule: 'commit 5 of $& must not exceed undefined (false)',
      message: expect.stringMatching(/^broken invariant: commit 5 of .* This is a bug in Caskade/),
    },
  ])
})

test('listeners hear of a broken invariant before it is thrown, until they are removed', () => {
  const events: string[] = []
  const remove = onBrokenInvariant(({ rule }) => events.push(rule))
  invariant(true, 'holds')
  try {
    invariant(false, 'first')
  } catch {
    events.push('caught')
  }
  remove()
  expect(() => invariant(false, 'second')).toThrow('second')
  expect(events).toEqual(['first', 'caught'])
  expect(takeBrokenInvariants().map(({ rule }) => rule)).toEqual(['first', 'second'])
})
