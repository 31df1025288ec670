import { expect, test } from 'vitest'
import { ruleBrokenBy, takeBrokenRules } from '../testing/broken-rules.js'
import { brokenInvariant, invariant } from './invariant.js'
import { exposingInvariants, InvariantGuard } from './invariant-guard.js'

const other = new Error('another error')
const throwOther = (): never => {
  throw other
}

test('exposingInvariants passes on results and ordinary errors, also after an earlier invariant has broken', () => {
  brokenInvariant('an earlier rule must hold')
  takeBrokenRules()
  expect(exposingInvariants(() => 7)).toBe(7)
  expect(() => exposingInvariants(throwOther)).toThrow(other)
})

test.each([
  ['throws', () => invariant(false, 'a rule must hold')],
  ['ignores', () => brokenInvariant('a rule must hold')],
  ['replaces', () => brokenInvariant('a rule must hold') && throwOther()],
])('exposingInvariants throws a broken invariant whose error the code %s', (_, action) => {
  expect(ruleBrokenBy(() => exposingInvariants<unknown>(action))).toBe('a rule must hold')
})

test('a guard reports broken invariants instead of throwing them, and throws all other errors', () => {
  const reported: string[] = []
  const guard = new InvariantGuard(({ rule }) => reported.push(rule))
  guard.contain(() => {})
  expect(() => guard.contain(throwOther)).toThrow(other)
  guard.contain(() => invariant(false, 'a rule must hold'))
  expect(reported).toEqual(['a rule must hold'])
  expect(takeBrokenRules()).toEqual(reported)
})
