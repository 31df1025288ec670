import { describe, expect, test } from 'vitest'
import { keyOf, keysOf, levelsOf, mergeOf, moveOf, rangeOf, tableOf } from '../../testing/policy-table.js'
import type { PolicyTable } from './policy-tables.js'
import {
  chooseFullestSlice,
  chooseRunMerge,
  chooseTableSplit,
  chooseTrivialMoves,
  crossesSplitKey,
  slicesOf,
  splitKeysOf,
} from './slice-policy.js'

type Tables = Record<number, PolicyTable[]>
const slices = (tables: Tables) => slicesOf(levelsOf(tables))
const none = new Set<number>()

describe('slicesOf', () => {
  const slice = (lower: string, upper: string, tables: Tables, isUpperInclusive = true) => ({
    span: { lower: keyOf(lower), upper: keyOf(upper), isUpperInclusive },
    levels: levelsOf(tables),
  })

  test('joins the tables below level 0 that overlap, also through a third one', () => {
    const [be, dg, p] = [tableOf(1, 'b-e'), tableOf(2, 'd-g'), tableOf(3, 'p')]
    const [ab, fh, mn] = [tableOf(4, 'a-b'), tableOf(5, 'f-h'), tableOf(6, 'm-n')]
    expect(slices({ 0: [tableOf(9, 'a-z')], 1: [be], 5: [dg, p], 6: [ab, fh, mn] })).toEqual([
      slice('a', 'h', { 1: [be], 5: [dg], 6: [ab, fh] }),
      slice('m', 'n', { 6: [mn] }),
      slice('p', 'p', { 5: [p] }),
    ])
  })

  test('keeps a slice open up to the end of its widest table', () => {
    const tables = { 1: [tableOf(1, 'a-z')], 6: [tableOf(2, 'b'), tableOf(3, 'x')] }
    expect(slices(tables)).toEqual([slice('a', 'z', tables)])
  })

  test('starts a new slice at the upper bound of a range tombstone', () => {
    const [deleting, next] = [tableOf(1, 'a', rangeOf('a', 'c')), tableOf(2, 'c')]
    expect(slices({ 5: [deleting], 6: [next] })).toEqual([
      slice('a', 'c', { 5: [deleting] }, false),
      slice('c', 'c', { 6: [next] }),
    ])
  })
})

/** A last level of four tables with 100 bytes each. */
const last = [...'bdfh'].map((key, i) => tableOf(61 + i, key))

test.each<[string, Tables, number, string]>([
  ['all slices fit', {}, 400, ''],
  ['the last slice does not fit', {}, 399, 'h'],
  ['two slices fit', {}, 200, 'f'],
  ['one slice fits', {}, 199, 'dfh'],
  ['no slice fits', {}, 50, 'dfh'],
  ['a slice has no last level', { 5: [tableOf(50, 'a')] }, 50, 'dfh'],
  ['a slice has twice the size', { 5: [tableOf(50, 'c-h')] }, 150, 'c'],
  ['a slice has more than twice the size', { 5: [tableOf(50, 'c-h')] }, 149, 'cfh'],
])('splitKeysOf, if %s', (_, tables, sliceBytes, keys) => {
  expect(splitKeysOf(slices({ ...tables, 6: last }), sliceBytes)).toEqual(keysOf(keys))
})

test.each([
  ['', false],
  ['ab', false],
  ['c', true],
  ['d', true],
  ['e', false],
  ['ace', true],
])('whether a table from b to d crosses one of the split keys "%s": %s', (keys, expected) => {
  expect(crossesSplitKey(tableOf(1, 'b-d'), keysOf(keys))).toBe(expected)
})

test.each<[string, Tables, unknown]>([
  ['level 0 is never moved', { 0: [tableOf(1, 'a')] }, undefined],
  ['level 1 moves to level 2', { 1: [tableOf(1, 'a')] }, moveOf([1], 2)],
  ['only tables without overlap move', { 5: [tableOf(1, 'a'), tableOf(2, 'b'), tableOf(3, 'c')] }, moveOf([1, 3], 6)],
  ['the deepest level goes first', { 1: [tableOf(1, 'a')], 3: [tableOf(3, 'a')] }, moveOf([3], 4)],
  ['tombstones do not move into the last level', { 5: [tableOf(1, 'a', { tombstones: 1 })] }, undefined],
  ['tombstones move into other levels', { 4: [tableOf(1, 'a', { tombstones: 1 })] }, moveOf([1], 5)],
])('chooseTrivialMoves: %s', (_, tables, choice) => {
  expect(chooseTrivialMoves(levelsOf({ ...tables, 6: last }))).toEqual(choice)
})

describe('chooseTableSplit', () => {
  const tables = { 2: [tableOf(20, 'b'), tableOf(21, 'c-f')], 5: [tableOf(50, 'a-h')], 6: last }
  test.each([
    ['nothing in a slice of up to twice the size', 200, [], undefined],
    ['the uppermost table that crosses a split key', 199, [], mergeOf([21], 2, false, 'dfh')],
    ['no quarantined table', 199, [21], mergeOf([50], 5, false, 'dfh')],
    ['nothing if all such tables are quarantined', 199, [21, 50], undefined],
  ])('chooses %s', (_, sliceBytes, quarantined, choice) => {
    expect(chooseTableSplit(slices(tables), new Set(quarantined), sliceBytes)).toEqual(choice)
  })

  test('skips an oversized slice that consists of one last-level table', () => {
    const huge = tableOf(60, '0-9', { fileBytes: 1000 })
    expect(chooseTableSplit(slices({ ...tables, 6: [huge, ...last] }), none, 199)).toEqual(
      mergeOf([21], 2, false, 'adfh'),
    )
  })
})

/** Returns one slice with a table of the given size in each of the levels 1 to 6. Its number is its level. */
const stack = (sizes: number[], keys = 'a-c', offset = 0): Tables =>
  Object.fromEntries(
    sizes.map((fileBytes, i) => [i + 1, fileBytes ? [tableOf(offset + i + 1, keys, { fileBytes })] : []]),
  )
const stacks = (...all: number[][]) => all.flatMap((sizes, i) => slices(stack(sizes, 'amx'[i], 10 * i)))

describe('chooseRunMerge', () => {
  test.each([
    [[0, 10, 10, 0, 0, 100], 1, [], undefined],
    [[10, 10, 21, 1, 1, 999], 1, [], mergeOf([1, 2], 2)],
    [[10, 10, 20, 41, 1, 999], 1, [], mergeOf([1, 2, 3], 3)],
    [[10, 10, 20, 40, 80, 161], 2, [], mergeOf([1, 2, 3, 4, 5], 5)],
    [[10, 10, 20, 40, 80, 160], 2, [], mergeOf([1, 2, 3, 4, 5, 6], 6, true)],
    [[10, 10, 0, 0, 0, 999], 1, [], mergeOf([1, 2], 5)],
    [[10, 10, 30, 0, 0, 100], 0.51, [], mergeOf([1, 2], 2)],
    [[10, 10, 30, 0, 0, 100], 0.5, [], mergeOf([1, 2, 3, 6], 6, true)],
    [[10, 10, 30, 0, 0, 0], 9, [], mergeOf([1, 2, 3], 6, true)],
    [[10, 10, 20, 1, 1, 999], 1, [4], mergeOf([1, 2, 3], 3)],
    [[10, 10, 99, 1, 0, 999], 0, [4, 6], mergeOf([1, 2, 3], 3)],
    [[10, 10, 20, 1, 1, 999], 1, [3], mergeOf([1, 2], 2)],
    [[10, 10, 20, 1, 1, 999], 1, [2], undefined],
  ])('with the sizes %j, the share %f and the quarantined levels %j', (sizes, share, quarantined, choice) => {
    expect(chooseRunMerge(stacks(sizes), new Set(quarantined), share)).toEqual(choice)
  })

  test('takes the first slice whose level 1 can be emptied', () => {
    const sizes = [10, 10, 99, 0, 0, 999]
    expect(chooseRunMerge(stacks(sizes, sizes, sizes), new Set([1]), 1)).toEqual(mergeOf([11, 12], 2))
  })
})

test.each([
  ['nothing up to the share', [20, 25, 25], [], undefined],
  ['the slice above the share', [20, 26, 25], [], mergeOf([15, 16], 6, true)],
  ['the fullest slice', [30, 50, 40], [], mergeOf([15, 16], 6, true)],
  ['the first of equally full slices', [50, 30, 50], [], mergeOf([5, 6], 6, true)],
  ['no slice with a quarantined table', [30, 50, 40], [16], mergeOf([25, 26], 6, true)],
])('chooseFullestSlice chooses %s', (_, runs, quarantined, choice) => {
  const all = stacks(...runs.map((bytes) => [0, 0, 0, 0, bytes, 100]))
  expect(chooseFullestSlice(all, new Set(quarantined), 0.25)).toEqual(choice)
})
