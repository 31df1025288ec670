import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { biteHistory, searchHistories } from './search.js'
import { type HistoryRule, historyRules } from './world.js'

test('random steps have no violation', () => {
  expect(searchHistories(1, rounds(20_000, 3000))).toBeUndefined()
})

test.each(Object.keys(historyRules) as HistoryRule[])('there is a violation without the rule %s', (rule) => {
  expect(biteHistory(rule)).toBeDefined()
})
