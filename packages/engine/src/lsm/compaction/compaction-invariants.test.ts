import { describe, expect, test } from 'vitest'
import { ruleBrokenBy } from '../../testing/broken-rules.js'
import { keyOf, levelsOf, rangeOf, tableOf } from '../../testing/policy-table.js'
import { checkCompaction, checkOutputs, checkSortedRuns, findOverlap } from './compaction-invariants.js'
import type { PolicyTable } from './policy-tables.js'

const at = (level: number, table: PolicyTable) => ({ ...table, level })

test.each([
  ['none', [], undefined],
  ['level 0', [at(0, tableOf(1, 'a-z')), at(0, tableOf(2, 'a-z'))], undefined],
  ['different levels', [at(1, tableOf(1, 'a-z')), at(2, tableOf(2, 'a-z'))], undefined],
  ['unsorted but disjoint', [at(1, tableOf(1, 'd-e')), at(1, tableOf(2, 'a-c'))], undefined],
  ['a range tombstone up to the next', [at(1, tableOf(1, 'a', rangeOf('a', 'c'))), at(1, tableOf(2, 'c'))], undefined],
  ['a range tombstone into the next', [at(1, tableOf(1, 'a', rangeOf('a', 'd'))), at(1, tableOf(2, 'c'))], [1, 2]],
  ['a shared key', [at(2, tableOf(1, 'c-e')), at(1, tableOf(3, 'b')), at(2, tableOf(2, 'a-c'))], [2, 1]],
])('findOverlap: %s', (_, tables, numbers) => {
  expect(findOverlap(tables)?.map(({ number }) => number)).toEqual(numbers)
})

describe('checkSortedRuns', () => {
  const levels = levelsOf({ 0: [tableOf(1, 'a-z')], 2: [tableOf(2, 'b-d'), tableOf(3, 'h-j')] })
  test.each([
    ['a table in a gap', [at(2, tableOf(9, 'e-g'))], [], undefined],
    ['any table in level 0', [at(0, tableOf(9, 'a-z'))], [], undefined],
    ['a table that replaces those it overlaps', [at(2, tableOf(9, 'a-z'))], [2, 3], undefined],
    [
      'an overlap with a remaining table',
      [at(2, tableOf(9, 'a-h'))],
      [2],
      'tables 9 and 3 of level 2 must not overlap',
    ],
    [
      'an overlap among the new tables',
      [at(3, tableOf(8, 'a-c')), at(3, tableOf(9, 'c-d'))],
      [],
      'tables 8 and 9 of level 3 must not overlap',
    ],
    ['a level that does not exist', [at(7, tableOf(9, 'a'))], [], 'level 7 of table 9 must exist'],
  ])('%s', (_, added, dropped, rule) => {
    expect(ruleBrokenBy(() => checkSortedRuns(levels, added, dropped))).toBe(rule)
  })
})

describe('checkCompaction', () => {
  const levels = levelsOf({
    0: [tableOf(1, 'a-c'), tableOf(2, 'x-z'), tableOf(3, 'c-d')],
    2: [tableOf(4, 'd-e'), tableOf(5, 'm-n')],
    6: [tableOf(6, 'e-f'), tableOf(7, 'p-q')],
  })
  const below = (older: number, input: number) =>
    `a compaction that drops tombstones must have no older table below it, but table ${older} lies below table ${input}`
  const skipped = (input: number, outputLevel: number, older: number, level: number) =>
    `a compaction must not move table ${input} to level ${outputLevel} without the older table ${older} of level ${level}`
  test.each([
    [[3], 1, false, undefined],
    [[3, 4], 2, false, undefined],
    [[1, 2], 0, false, undefined],
    [[2], 6, true, undefined],
    [[5], 2, true, undefined],
    [[1, 3, 4, 6], 6, true, undefined],
    [[], 1, false, 'a compaction must have an input'],
    [[5, 9], 3, false, 'input table 9 of a compaction must be live'],
    [[5], 1, false, 'a compaction must not move table 5 up to level 1'],
    [[1], 1, false, skipped(1, 1, 3, 0)],
    [[3], 2, false, skipped(3, 2, 4, 2)],
    [[3], 5, false, skipped(3, 5, 4, 2)],
    [[1], 0, true, below(3, 1)],
    [[3, 4], 2, true, below(6, 4)],
  ])('inputs %j into level %i, isBottommost %s', (inputs, outputLevel, isBottommost, rule) => {
    const choice = { inputs, outputLevel, isBottommost, isTrivialMove: false }
    expect(ruleBrokenBy(() => checkCompaction(levels, choice))).toBe(rule)
  })
})

describe('checkOutputs', () => {
  const inputs = [tableOf(1, 'c-f'), tableOf(2, 'e-m')]
  const outside = 'output table 9 must lie within the key range of its compaction'
  test.each([
    ['no table', [], undefined, undefined, undefined],
    ['the entire range', [tableOf(8, 'c-d'), tableOf(9, 'e-m')], undefined, undefined, undefined],
    ['the range of a subcompaction', [tableOf(9, 'e-f', rangeOf('f', 'g'))], 'e', 'g', undefined],
    ['a key before the inputs', [tableOf(9, 'b-d')], undefined, undefined, outside],
    ['a key after the inputs', [tableOf(9, 'd-n')], undefined, undefined, outside],
    ['a key before the subcompaction', [tableOf(9, 'd-f')], 'e', undefined, outside],
    ['the first key of the next subcompaction', [tableOf(9, 'e-g')], undefined, 'g', outside],
    [
      'a key in two tables',
      [tableOf(8, 'c-e'), tableOf(9, 'e-m')],
      undefined,
      undefined,
      'output table 9 of a compaction must follow the previous one in key order',
    ],
  ])('%s', (_, outputs, from, to, rule) => {
    const bound = (text: string | undefined) => (text === undefined ? undefined : keyOf(text))
    const check = (verifyInputs: () => void) => () =>
      checkOutputs(inputs, outputs, { from: bound(from), to: bound(to) }, verifyInputs)
    expect(ruleBrokenBy(check(() => {}))).toBe(rule)
    const withCorruptInput = check(() => {
      throw new Error('an input is corrupt')
    })
    if (rule === undefined) withCorruptInput()
    else expect(withCorruptInput).toThrow('an input is corrupt')
  })
})
