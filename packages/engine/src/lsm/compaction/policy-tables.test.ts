import { expect, test } from 'vitest'
import { levelsOf, rangeOf, tableOf } from '../../testing/policy-table.js'
import { bytesOf, hasDeletions, runBytesOf } from './policy-tables.js'

const sized = (...sizes: number[]) => sizes.map((fileBytes) => tableOf(1, 'a', { fileBytes }))

test('the size of the sorted runs includes neither level 0 nor the last level', () => {
  expect([bytesOf([]), bytesOf(sized(3, 4))]).toEqual([0, 7])
  expect(runBytesOf(levelsOf({ 0: sized(1), 1: sized(2, 4), 5: sized(8), 6: sized(16) }))).toBe(14)
})

test('a table has deletions if it has a point or range tombstone', () => {
  const tables = [{}, { tombstones: 1 }, rangeOf('a', 'b')].map((fields) => tableOf(1, 'a', fields))
  expect(tables.map(hasDeletions)).toEqual([false, true, true])
})
