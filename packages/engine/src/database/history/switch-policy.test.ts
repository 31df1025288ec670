import { expect, test } from 'vitest'
import type { Catalog } from '../../interface/catalog.js'
import { withHistory } from './history-policy.js'
import { temporaryKeepMs, withSwitch } from './switch-policy.js'

const off: Catalog = { id: '' }
const temporary = withSwitch(off, {}, true)
const oddly = withHistory(off, { keepMs: temporaryKeepMs }, 1)

test.each<[string, boolean, Catalog]>([
  ['nobody', false, off],
  ['another backup', false, temporary],
  ['a backup of the release before', false, { ...oddly, switched: 1 }],
  ['a user, during a backup', true, withSwitch(temporary, {}, false)],
  ['a user at a node of the release before, during a backup', true, { ...temporary, switched: 2 }],
  ['a user, with any keepMs', true, withSwitch(off, { keepMs: temporaryKeepMs }, false)],
  ['a user of a node alone', true, oddly],
  ['a user of a former member', true, withHistory(temporary, {}, 1)],
])('the history was set by %s, and outlasts a backup: %s', (_, stays, catalog) => {
  expect('history' in withSwitch(withSwitch(catalog, {}, true), false, true)).toBe(stays)
})
