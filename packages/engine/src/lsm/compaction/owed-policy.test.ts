import { describe, expect, test } from 'vitest'
import { levelsOf, mergeOf, moveOf, numbersUpTo, tableOf } from '../../testing/policy-table.js'
import { chooseCompaction, compactionDebt, defaultPolicy } from './compaction-policy.js'
import { chooseOwed, hasManySmallTables, owesFlushes } from './owed-policy.js'
import type { PolicyOptions, PolicyTable } from './policy-tables.js'

const options = { ...defaultPolicy, tableBytes: 32 << 20 }
let numbers = 0

/** Creates `count` tables that cover the same keys, with 1 KiB records. */
const tables = (count: number, fileBytes: number, more: Partial<PolicyTable> = {}): PolicyTable[] =>
  Array.from({ length: count }, () => ({
    number: ++numbers,
    fileBytes,
    entries: fileBytes >> 10,
    tombstones: 0,
    smallestSequence: 1,
    largestSequence: 9,
    smallestKey: Uint8Array.of(0),
    largestKey: Uint8Array.of(99),
    ...more,
  }))
const owed = (levels: Record<number, PolicyTable[]>) => chooseOwed(levelsOf(levels), new Set(), options)
const last = tables(1, 20 << 20)

test('tiny tables of level 0 are no debt, and from six on are merged without the larger ones', () => {
  const five = levelsOf({ 0: tables(5, 1024), 6: last })
  expect([compactionDebt(five, options), chooseCompaction(five, new Set(), options)]).toEqual([0, undefined])
  const tiny = tables(5, 1024)
  const inputs = tiny.map(({ number }) => number)
  expect(owed({ 0: [...tiny, ...tables(1, 1 << 20)], 6: last })).toMatchObject({
    inputs,
    outputLevel: 0,
    isBottommost: false,
  })
})

test('level 0 goes down once it has many bytes or many keys', () => {
  for (const large of [tables(1, 3 << 20), tables(1, 1 << 20, { entries: 10_000 })])
    expect(owed({ 0: [...tables(5, 1024), ...large], 6: last })).toMatchObject({ outputLevel: 6, isBottommost: true })
})

test('the full tables of a writer at full speed are not owed before there are sixteen', () => {
  expect(owed({ 0: tables(15, 60 << 20), 6: last })).toBeUndefined()
  expect(owed({ 0: tables(16, 60 << 20), 6: last })).toMatchObject({ outputLevel: 6 })
})

test('runs are owed when they are larger than the last level', () => {
  expect(owed({ 5: tables(1, 15 << 20), 6: last })).toBeUndefined()
  expect(owed({ 4: tables(1, 15 << 20), 5: tables(1, 15 << 20), 6: last })).toMatchObject({ outputLevel: 6 })
})

test('small tables of level 0 do not wait until a large store has freed level 1', () => {
  const tiny = tables(6, 1024)
  const levels = { 0: [...tiny, ...tables(4, 60 << 20)], 1: tables(1, 200 << 20), 6: tables(1, 2 ** 30) }
  expect(owed(levels)).toMatchObject({ inputs: tiny.map(({ number }) => number), outputLevel: 0 })
})

test.each([
  [0, true, false],
  [1, true, true],
  [3, false, false],
  [4, false, true],
])('with %i replayed memtables and wasIdle %s, owesFlushes is %s', (replayed, wasIdle, expected) => {
  expect(owesFlushes(replayed, wasIdle)).toBe(expected)
})

describe('with tables that are small below 100 bytes', () => {
  const base = { level0Tables: 4, baseBytes: 800, growth: 4 }
  const level0 = (count: number, fileBytes: number, first = 1) =>
    numbersUpTo(count).map((i) => tableOf(first + i - 1, 'a-z', { fileBytes, entries: fileBytes }))
  const one = (number: number, fields: Partial<PolicyTable> = {}) => [tableOf(number, 'a-z', fields)]
  const mixed = [...level0(6, 99), ...level0(1, 100, 7), ...level0(1, 99, 8)]
  const intoLast = (count: number) => mergeOf([...numbersUpTo(count), 60], 6, true)

  test('a server waits from ten small level 0 tables on', () => {
    const cases = [level0(9, 99), level0(10, 99), level0(10, 100)]
    expect(cases.map((tables) => hasManySmallTables(levelsOf({ 0: tables }), base))).toEqual([false, true, false])
  })

  test.each<[string, Record<number, PolicyTable[]>, Partial<PolicyOptions>, number[], unknown]>([
    ['not five small tables', { 0: level0(5, 99) }, {}, [], undefined],
    ['six small tables', { 0: level0(6, 99) }, {}, [], intoLast(6)],
    ['not 15 larger tables', { 0: level0(15, 100) }, {}, [], undefined],
    ['16 larger tables', { 0: level0(16, 100) }, {}, [], intoLast(16)],
    ['not runs as large as the last level', { 5: one(50) }, {}, [], undefined],
    ['larger runs', { 5: one(50, { fileBytes: 101 }) }, {}, [], mergeOf([50, 60], 6, true)],
    ['the newest small tables above level 1', { 0: mixed, 1: one(10) }, {}, [], mergeOf(numbersUpTo(6), 0)],
    ['small tables after a full disk', { 0: level0(6, 99) }, { isTableByTable: true }, [], mergeOf(numbersUpTo(6), 0)],
    [
      'level 1 if the newest table is large',
      { 0: [...level0(1, 100, 9), ...mixed], 1: one(10) },
      {},
      [],
      moveOf([10], 2),
    ],
    ['level 1 while space is short', { 0: mixed, 1: one(10) }, { level0Tables: 1 }, [], moveOf([10], 2)],
    ['level 1 while a table is quarantined', { 0: mixed, 1: one(10) }, {}, [1], moveOf([10], 2)],
    [
      'small tables of the last level',
      { 6: [...'abcd'].map((key, i) => tableOf(61 + i, key, { fileBytes: 1 })) },
      { tableBytes: 100 },
      [],
      mergeOf([61, 62, 63, 64], 6, true),
    ],
  ])('chooseOwed chooses %s', (_, tables, more, quarantined, choice) => {
    expect(chooseOwed(levelsOf({ 6: one(60), ...tables }), new Set(quarantined), { ...base, ...more })).toEqual(choice)
  })

  test('chooseOwed keeps the tombstones that a snapshot needs', () => {
    const levels = levelsOf({ 0: level0(6, 1), 6: one(60, { tombstones: 60 }) })
    const choose = (snapshot: number) => chooseOwed(levels, new Set(), { ...base, unflushedSequence: 0 }, snapshot)
    expect([choose(0), choose(1)]).toEqual([undefined, mergeOf([60], 6, true)])
  })
})
