import { describe, expect, test } from 'vitest'
import { levelsOf, mergeOf, numbersUpTo, tableOf } from '../../testing/policy-table.js'
import type { PolicyOptions, PolicyTable } from './policy-tables.js'
import { chooseIntraLevel0, chooseSmallTables, isLevel0TooSmall, smallLevel0Tables } from './small-table-policy.js'

/** Level 0 is small below 100 bytes, and other tables are small below 50 bytes. */
const options: PolicyOptions = { level0Tables: 4, baseBytes: 1600, growth: 4, tableBytes: 400 }
/** Returns adjacent tables of these sizes, numbered from 1. */
const sized = (sizes: number[]): PolicyTable[] =>
  sizes.map((fileBytes, i) => tableOf(i + 1, `k${100 + i}`, { fileBytes }))

test('small level 0 tables are merged at one and a half times the usual number', () => {
  expect([1, 3, 4].map((level0Tables) => smallLevel0Tables({ ...options, level0Tables }))).toEqual([2, 5, 6])
})

test.each<[string, number, number, number, Partial<PolicyOptions>, boolean]>([
  ['few bytes and few records', 99, 9999, 31, {}, true],
  ['a sixteenth of baseBytes', 100, 9999, 31, {}, false],
  ['less than an eighth of the deeper levels', 99, 793, 31, {}, true],
  ['an eighth of the deeper levels', 99, 792, 31, {}, false],
  ['a table with a third of the deeper records', 99, 9999, 30, {}, false],
  ['a nearly full disk', 99, 9999, 31, { isTableByTable: true }, false],
  ['a trigger of one table', 99, 9999, 31, { level0Tables: 1 }, false],
])('isLevel0TooSmall with %s', (_, bytes, bytesBelow, entriesBelow, more, expected) => {
  const levels = levelsOf({
    0: [tableOf(1, 'a', { fileBytes: bytes - 1, entries: 10 }), tableOf(2, 'a', { fileBytes: 1, entries: 4 })],
    1: [tableOf(3, 'a', { entries: 20 })],
    6: [tableOf(4, 'a', { entries: entriesBelow - 20 })],
  })
  expect(isLevel0TooSmall(levels, bytesBelow, { ...options, ...more })).toBe(expected)
})

test.each<[string, number[], Partial<PolicyOptions>, unknown]>([
  ['nothing among five tables', Array(5).fill(9), {}, undefined],
  ['six equal tables', Array(6).fill(9), {}, mergeOf(numbersUpTo(6), 0)],
  ['only enough tables to leave three', [1, 1, 1, 1, 1e6, 1e9], {}, mergeOf(numbersUpTo(4), 0)],
  ['at most the newest 32 tables', Array(40).fill(9), {}, mergeOf(numbersUpTo(32), 0)],
  ['tables that are not newer than a memtable', Array(6).fill(9), { unflushedSequence: 1 }, mergeOf(numbersUpTo(6), 0)],
  ['nothing while an older memtable is unflushed', Array(6).fill(9), { unflushedSequence: 0 }, undefined],
])('chooseIntraLevel0 chooses %s', (_, sizes, more, choice) => {
  expect(chooseIntraLevel0(sized(sizes), { ...options, ...more })).toEqual(choice)
})

describe('chooseSmallTables in the last level', () => {
  const choose = (last: PolicyTable[], more: Partial<PolicyOptions> = {}, quarantined: number[] = []) =>
    chooseSmallTables(levelsOf({ 6: last }), new Set(quarantined), { ...options, ...more }, 0)
  const merged = (...inputs: number[]) => mergeOf(inputs, 6, true)

  test.each<[string, number[], Partial<PolicyOptions>, unknown]>([
    ['four adjacent small tables', [49, 49, 49, 49], {}, merged(1, 2, 3, 4)],
    ['nothing among three', [49, 49, 49], {}, undefined],
    ['nothing across a larger table', [49, 49, 50, 49, 49], {}, undefined],
    ['the first long series', [9, 99, 9, 9, 9, 9, 99, 9, 9, 9, 9], {}, merged(3, 4, 5, 6)],
    ['at most eight', Array(10).fill(9), {}, merged(...numbersUpTo(8))],
    ['not a much larger table at the end', [1, 1, 1, 40], {}, merged(1, 2, 3)],
    ['not a much larger table at the start', [40, 1, 1, 1], {}, merged(4, 3, 2)],
    ['tables below a quarter of tableBytes', [24, 24, 24, 24], { tableBytes: 100 }, merged(1, 2, 3, 4)],
    ['none of a quarter of tableBytes', [25, 25, 25, 25], { tableBytes: 100 }, undefined],
    ['tables that fit on the disk', [9, 9, 9, 9], { jobBytesMax: 36 }, merged(1, 2, 3, 4)],
    ['none that do not fit', [9, 9, 9, 9], { jobBytesMax: 35 }, undefined],
    ['nothing on a nearly full disk', [9, 9, 9, 9], { isTableByTable: true }, undefined],
  ])('chooses %s', (_, sizes, more, choice) => {
    expect(choose(sized(sizes), more)).toEqual(choice)
  })

  test('takes no table that is quarantined, or large before compression', () => {
    const tables = sized([9, 9, 9, 9, 9])
    expect(choose(tables, {}, [1])).toEqual(merged(2, 3, 4, 5))
    expect(choose(tables.with(4, { ...tables[4]!, valueBytes: 50 }))).toEqual(merged(1, 2, 3, 4))
  })

  test('chooses nothing without tableBytes', () => {
    const { tableBytes: _, ...without } = options
    expect(chooseSmallTables(levelsOf({ 6: sized([1, 1, 1, 1]) }), new Set(), without, 0)).toBeUndefined()
  })
})

describe('chooseSmallTables in the sorted runs', () => {
  const small = (number: number, key: string) => tableOf(number, key, { fileBytes: 10 })
  // The runs have three small tables in slice a, four and a large one in slice m, and two in slice x.
  const levels = levelsOf({
    0: [small(1, 'a-z')],
    1: [small(11, 'a'), small(12, 'm'), small(13, 'x')],
    2: [small(21, 'a'), small(22, 'm'), small(23, 'x')],
    3: [small(31, 'a'), small(32, 'm')],
    4: [tableOf(42, 'm')],
    5: [small(52, 'm')],
    6: [small(61, 'a'), tableOf(62, 'm'), small(63, 'x')],
  })

  test.each<[string, number, Partial<PolicyOptions>, number[], unknown]>([
    ['nothing up to the limit', 9, {}, [], undefined],
    ['all runs of the slice with the most small tables', 8, {}, [], mergeOf([12, 22, 32, 42, 52], 5)],
    ['another slice if that one does not fit', 8, { jobBytesMax: 139 }, [], mergeOf([11, 21, 31], 5)],
    ['another slice if that one has a quarantined table', 8, {}, [42], mergeOf([11, 21, 31], 5)],
    ['no slice with only two small tables', 8, { jobBytesMax: 29 }, [], undefined],
  ])('chooses %s', (_, runTablesMax, more, quarantined, choice) => {
    expect(chooseSmallTables(levels, new Set(quarantined), { ...options, ...more }, runTablesMax)).toEqual(choice)
  })
})
