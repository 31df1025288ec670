import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { allStates } from './all-states.js'
import { bite } from './bite.js'
import { biteConditions, firstUpgradedSeed, searchConditions } from './conditions/search.js'
import { type ConditionRule, conditionRules } from './conditions/world.js'
import { randomHistories } from './random-histories.js'
import { type Rule, rules } from './rules.js'
import { growingSchemes, hashScheme, searchVersions } from './versions.js'

test('random histories have no violation', () => {
  expect(randomHistories(1, rounds(3000, 500))).toBeUndefined()
})

test.each(Object.keys(rules) as Rule[])('a history has a violation without the rule %s, and none with it', (rule) => {
  expect(bite(rule)).toBeDefined()
})

test.each([
  ['promise-waits-for-lease', { nodes: 3, owners: 3, row: 1, beat: 1 }],
  ['power-cut-ends-whole', { nodes: 2, owners: 2, changes: true, row: 1, write: 1, powerCut: 1 }],
] as const)('the search of all states finds a violation only without the rule %s', (rule, bounds) => {
  expect(allStates(bounds).violation).toBeUndefined()
  expect(allStates(bounds, rule).violation).toBeDefined()
})

test.each([1, firstUpgradedSeed])('random histories of conditional writes have no violation, from seed %i', (seed) => {
  expect(searchConditions(seed, rounds(20_000, 1000))).toBeUndefined()
})

test.each(Object.keys(conditionRules) as ConditionRule[])('conditional writes need the rule %s', (rule) => {
  expect(biteConditions(rule)).toBeDefined()
})

test('hashes identify the values of a multi-master key, but do not grow', () => {
  expect(searchVersions(hashScheme)?.broken).toBe('grows')
  expect(searchVersions(hashScheme, 'grows')).toBeUndefined()
})

test.each(growingSchemes)('versions that consist of a $name grow, but repeat or overflow', (scheme) => {
  expect(searchVersions(scheme)?.broken).toBe(scheme.tagBits < 15 ? 'identifies the value' : 'fits into 53 bits')
})

test('the command tells its result by its exit code, and prints the history of a violation', () => {
  const main = fileURLToPath(new URL('model-main.js', import.meta.url))
  const model = (...args: string[]) => spawnSync(process.execPath, [main, ...args], { encoding: 'utf8' })
  expect(model('--histories', '10')).toMatchObject({ status: 0, stdout: expect.stringContaining('"violation":null') })
  expect(model('--without', 'promise-waits-for-lease')).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('"history":"beat 0 2, pass, row 1 0 1 2'),
  })
  expect(model('--conditions', '--without', 'mint-once')).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('takes effect twice'),
  })
  expect(model('--without', 'luck')).toMatchObject({ status: 2, stderr: expect.stringContaining("no rule 'luck'") })
})
