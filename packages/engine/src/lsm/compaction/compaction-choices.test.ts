import { describe, expect, test } from 'vitest'
import { keyOf, levelsOf, mergeOf, moveOf, numbersUpTo, rangeOf, tableOf } from '../../testing/policy-table.js'
import { RangeTombstones } from '../range/range-tombstones.js'
import { checkCompaction } from './compaction-invariants.js'
import {
  chooseCompaction,
  chooseCovered,
  chooseExpired,
  chooseLevel0ForManualCompaction,
  chooseManualCompaction,
  chooseSmallBelowLevel0,
  compactionDebt,
  expiresSoon,
  isSliced,
  nextExpiry,
  sliceBytesOf,
} from './compaction-policy.js'
import type { CompactionChoice, PolicyOptions, PolicyTable } from './policy-tables.js'

// Tables of cases for compaction-policy.ts. The tables of level 0 are numbered from 1, newest first. The numbers of the
// other tables begin with their level.

type Tables = Record<number, PolicyTable[]>
interface Setting extends Partial<PolicyOptions> {
  quarantined?: number[]
  oldestSnapshot?: number
}
type Case = [title: string, tables: Tables, setting: Setting, choice: CompactionChoice | undefined]

const options: PolicyOptions = { level0Tables: 2, baseBytes: 1000, growth: 4 }
const now = 1000
const soonMs = 10 * 60_000

const level0 = (count: number, fields: Partial<PolicyTable> = {}, keys = 'a-l'): Tables => ({
  0: numbersUpTo(count).map((number) => tableOf(number, keys, fields)),
})
const tiny = { fileBytes: 1, entries: 1 }
/** The last level of a small store. */
const small: Tables = { 6: [tableOf(60, 'a-l')] }
/** The last level of a large store: four slices of 500 bytes, above which the sorted runs may have 500 bytes. */
const large = (first: Partial<PolicyTable> = {}): Tables => ({
  6: ['a-c', 'd-f', 'g-i', 'j-l'].map((keys, i) => tableOf(61 + i, keys, { fileBytes: 500, ...(i === 0 && first) })),
})
const at = (level: number, fields: Partial<PolicyTable> = {}, keys = 'a-c'): Tables => ({
  [level]: [tableOf(10 * level, keys, fields)],
})
const run = (fileBytes: number, keys?: string): Tables => at(5, { fileBytes }, keys)
/** One table of the given size in each of the levels 1 to 5. */
const runs = (...sizes: number[]): Tables => Object.assign({}, ...sizes.map((fileBytes, i) => at(i + 1, { fileBytes })))
const newRun = (...inputs: number[]): CompactionChoice => mergeOf(inputs, 1, false, 'dgj')
const intoLast = (...inputs: number[]): CompactionChoice => mergeOf(inputs, 6, true)

function testCases(cases: Case[]): void {
  test.each(cases)('%s', (_, tables, { quarantined, oldestSnapshot, ...more }, expected) => {
    const levels = levelsOf(tables)
    const choice = chooseCompaction(levels, new Set(quarantined), { ...options, ...more }, oldestSnapshot, now)
    expect(choice).toEqual(expected)
    if (choice !== undefined) checkCompaction(levels, choice)
  })
}

describe('chooseCompaction in a small store', () => {
  const single = { level0Tables: 1 }
  testCases([
    ['waits for the trigger of level 0', { ...level0(1), ...small }, {}, undefined],
    ['merges level 0 into the last level', { ...level0(2), ...small }, {}, intoLast(1, 2, 60)],
    ['takes the oldest 16 tables', { ...level0(17), ...small }, {}, intoLast(...numbersUpTo(17).slice(1), 60)],
    ['takes at most level0InputsMax tables', { ...level0(2), ...small }, { level0InputsMax: 1 }, intoLast(2, 60)],
    ['rewrites several tables that overlap nothing', { ...level0(2, {}, 'x'), ...small }, {}, intoLast(1, 2)],
    ['moves one table that overlaps nothing', { ...level0(1, {}, 'x'), ...small }, single, moveOf([1], 6, true)],
    [
      'rewrites such a table to drop tombstones',
      { ...level0(1, { tombstones: 1 }, 'x'), ...small },
      single,
      intoLast(1),
    ],
    ['empties the sorted runs first', { ...level0(3), ...run(100), ...small }, {}, intoLast(50, 60)],
    ['never skips a sorted run', { ...level0(4), ...run(100), ...small }, {}, mergeOf([1, 2, 3, 4], 1, false, '')],
    ['leaves a few tiny tables in level 0', { ...level0(2, tiny), ...small }, {}, undefined],
    ['merges more tiny tables within level 0', { ...level0(3, tiny), ...small }, {}, mergeOf([1, 2, 3], 0)],
    ['works below a tiny level 0', { ...level0(2, tiny), ...at(1), ...small }, {}, moveOf([10], 2)],
    [
      'compares level 0 with all deeper levels',
      { ...level0(3, { ...tiny, fileBytes: 7 }), ...run(69), ...small },
      {},
      mergeOf([1, 2, 3], 0),
    ],
    [
      'merges small tables if nothing else is due',
      { 6: [...'abcd'].map((key, i) => tableOf(61 + i, key, tiny)) },
      { tableBytes: 100 },
      intoLast(61, 62, 63, 64),
    ],
  ])
})

describe('chooseCompaction in a large store', () => {
  const oneTable = { level0InputsMax: 1 }
  testCases([
    ['makes a sorted run of level 0', { ...level0(2), ...large() }, {}, newRun(1, 2)],
    ['takes the oldest tables that fit', { ...level0(3), ...large() }, { jobBytesMax: 200 }, newRun(2, 3)],
    ['takes one table even if it does not fit', { ...level0(3), ...large() }, { jobBytesMax: 1 }, newRun(3)],
    [
      'prefers level0InputsMax to jobBytesMax',
      { ...level0(3), ...large() },
      { jobBytesMax: 1, level0InputsMax: 2 },
      newRun(2, 3),
    ],
    [
      'moves a table that lies within one slice',
      { ...level0(2, { tombstones: 1 }, 'a-b'), ...large() },
      oneTable,
      { ...newRun(2), isTrivialMove: true },
    ],
    ['rewrites one with range tombstones', { ...level0(2, rangeOf('a', 'b'), 'a-b'), ...large() }, oneTable, newRun(2)],
    ['leaves sorted runs up to their share', { ...run(500), ...large() }, {}, undefined],
    ['merges the fullest slice beyond that', { ...run(501), ...large() }, {}, intoLast(50, 61)],
    ['prefers runs that are further over their limit', { ...level0(3), ...run(751), ...large() }, {}, intoLast(50, 61)],
    ['prefers level 0 if both are equally far', { ...level0(3), ...run(750), ...large() }, {}, newRun(1, 2, 3)],
    [
      'splits a table that spans many slices',
      { ...level0(3), ...run(9, 'a-l'), ...large() },
      {},
      mergeOf([50], 5, false, 'dgj'),
    ],
    [
      'prefers a level 0 of twice the trigger',
      { ...level0(4), ...run(9999, 'a-l'), ...large() },
      {},
      newRun(1, 2, 3, 4),
    ],
    ['empties level 1 even then', { ...level0(4), ...runs(10, 10, 30, 60, 139), ...large() }, {}, mergeOf([10, 20], 2)],
    [
      'merges all levels of a slice with twice the share',
      { ...runs(10, 10, 30, 60, 140), ...large() },
      {},
      intoLast(10, 20, 30, 40, 50, 61),
    ],
  ])
})

describe('chooseCompaction on a nearly full disk', () => {
  const full = { isTableByTable: true }
  testCases([
    ['does nothing without debt', { ...run(500), ...large() }, full, undefined],
    ['takes level 0 before the sorted runs', { ...level0(2), ...run(999), ...large() }, full, newRun(1, 2)],
    ['takes one table of level 1', { ...runs(100, 100, 100, 100, 100), ...large() }, full, mergeOf([10, 20], 2)],
    [
      'takes the deepest run if the runs are too large',
      { ...runs(100, 100, 100, 100, 101), ...large() },
      full,
      intoLast(50, 61),
    ],
  ])
})

describe('chooseCompaction around quarantined tables', () => {
  const all = runs(100, 100, 100, 100, 100)
  const without = (...quarantined: number[]): Setting => ({ quarantined })
  testCases([
    ['does nothing without debt', { ...level0(1), ...at(4), ...large() }, without(40), undefined],
    ['takes only older level 0 tables', { ...level0(4), ...small }, without(1, 2), intoLast(3, 4, 60)],
    ['moves the oldest level 0 table down', { ...level0(2), ...small }, without(1, 2), moveOf([2], 1)],
    ['stays above the last level', { ...level0(2), ...small }, without(60), mergeOf([1, 2], 1, false, '')],
    [
      'does not wait for a tiny level 0 to grow',
      { ...level0(2, tiny), ...small },
      without(60),
      mergeOf([1, 2], 1, false, ''),
    ],
    ['takes level 0 if the runs are blocked', { ...level0(2), ...run(501), ...large() }, without(61), newRun(1, 2)],
    ['still waits for the trigger of level 0', { ...level0(1), ...run(501), ...large() }, without(61), undefined],
    ['takes the runs if level 0 is blocked', { ...level0(3), ...run(750), ...large() }, without(3), intoLast(50, 61)],
    ['takes no runs within their share', { ...level0(2), ...run(500), ...large() }, without(2), moveOf([2], 1)],
    ['clears the level below the table', { ...all, ...small }, without(10), mergeOf([20, 30], 3)],
    ['clears the level below two tables', { ...all, ...small }, without(10, 20), mergeOf([30, 40], 4)],
    ['clears the level below a deep table', { ...at(4), ...at(5), ...small }, without(40), intoLast(50, 60)],
    ['does nothing above the last level', { ...at(5), ...small }, without(50), undefined],
    ['does nothing if all ways are blocked', { ...at(4), ...at(5), ...small }, without(40, 60), undefined],
    [
      'compacts single tables in the blocked slice only',
      {
        ...at(4, { fileBytes: 200 }, 'd-f'),
        5: [tableOf(50, 'a-c'), tableOf(51, 'd-f', { fileBytes: 201 })],
        ...large(),
      },
      without(62),
      mergeOf([40, 51], 5),
    ],
  ])
})

describe('chooseCompaction for tombstones', () => {
  const dense = { tombstones: 51, largestSequence: 5 }
  testCases([
    ['ignores level 0', { ...level0(1, dense), ...large() }, {}, undefined],
    [
      'ignores a table with half tombstones',
      { ...at(5, { tombstones: 50, olderVersions: 9 }), ...large() },
      {},
      undefined,
    ],
    [
      'takes one with more, whatever snapshots',
      { ...at(5, dense), ...large() },
      { oldestSnapshot: 0 },
      intoLast(50, 61),
    ],
    ['moves one towards the last level', { ...at(4, dense), ...large() }, {}, moveOf([40], 5)],
    ['rewrites three records per tombstone', { ...at(5, dense), ...large({ entries: 153 }) }, {}, intoLast(50, 61)],
    ['rewrites no more than that', { ...at(5, dense), ...large({ entries: 154 }) }, {}, undefined],
    [
      'does so on a full disk',
      { ...at(5, dense), ...large({ entries: 154 }) },
      { isTableByTable: true },
      intoLast(50, 61),
    ],
    [
      'does so for a range tombstone',
      { ...at(5, rangeOf('a', 'b')), ...large({ entries: 154 }) },
      {},
      intoLast(50, 61),
    ],
    ['counts older versions in the last level', large({ tombstones: 26, olderVersions: 25 }), {}, intoLast(61)],
    ['rewrites the last level if no snapshot is older', large(dense), { oldestSnapshot: 5 }, intoLast(61)],
    ['waits for an older snapshot', large(dense), { oldestSnapshot: 4 }, undefined],
    ['skips a quarantined table', { ...at(5, dense), ...large(dense) }, { quarantined: [50] }, intoLast(61)],
  ])
})

describe('chooseCompaction for expired records', () => {
  const half = { halfExpiry: now, largestSequence: 5 }
  testCases([
    ['rewrites a table that is half expired', large(half), { oldestSnapshot: 5 }, intoLast(61)],
    ['does not do so earlier', large({ halfExpiry: now + 1 }), {}, undefined],
    ['waits for an older snapshot', large(half), { oldestSnapshot: 4 }, undefined],
    ['leaves a table that expires soon', large({ ...half, latestExpiry: now + soonMs }), {}, undefined],
    ['rewrites one that expires later', large({ ...half, latestExpiry: now + soonMs + 1 }), {}, intoLast(61)],
    ['leaves a table above older records', { ...at(5, half), ...large() }, {}, undefined],
    ['rewrites one in its level otherwise', { ...at(5, half, 'x'), ...large() }, {}, mergeOf([50], 5, true)],
    ['ignores level 0', { ...level0(1, half, 'x'), ...large() }, {}, undefined],
    ['skips a quarantined table', large(half), { quarantined: [61] }, undefined],
  ])
})

test.each([
  [1000, false, 500],
  [1001, true, 500],
  [64_000, true, 1000],
])('with a last level of %i bytes, isSliced is %s, and a slice has %i bytes', (fileBytes, sliced, sliceBytes) => {
  const levels = levelsOf({ ...run(99_999), ...at(6, { fileBytes }) })
  expect([isSliced(levels, options), sliceBytesOf(levels, options)]).toEqual([sliced, sliceBytes])
})

test.each<[string, Tables, number]>([
  ['level 0 below its trigger', { ...level0(1), ...small }, 0],
  ['level 0 at its trigger', { ...level0(2), ...small }, 200],
  ['any sorted run of a small store', { ...run(70), ...small }, 70],
  ['a level 0 that is too small', { ...level0(2, { ...tiny, fileBytes: 10 }), ...run(61), ...small }, 61],
  ['a level 0 that is just large enough', { ...level0(2, { ...tiny, fileBytes: 10 }), ...run(60), ...small }, 80],
  ['sorted runs within their share', { ...run(500), ...large() }, 0],
  ['sorted runs a fraction beyond it', { ...run(501), ...large({ fileBytes: 501 }) }, 1],
  ['level 0 and level 1', { ...level0(2), ...at(1), ...large() }, 300],
  ['more excess than level 1 has', { ...at(1), ...run(550), ...large() }, 150],
])('the compaction debt of %s', (_, tables, debt) => {
  expect(compactionDebt(levelsOf(tables), options)).toBe(debt)
})

test.each([
  ['small', small, 5],
  ['large', large(), 40],
])('the sorted runs of a %s store may keep one small table per level and slice', (_, last, tablesMax) => {
  const withSmall = (count: number) => {
    const apart = numbersUpTo(count - 3).map((i) => tableOf(100 + i, `m${100 + i}`, tiny))
    const levels = levelsOf({ ...at(3, tiny), ...at(4, tiny), 5: [tableOf(50, 'a-c', tiny), ...apart], ...last })
    return chooseSmallBelowLevel0(levels, new Set(), { ...options, tableBytes: 100 })
  }
  expect([withSmall(tablesMax), withSmall(tablesMax + 1)]).toEqual([undefined, mergeOf([30, 40, 50], 5)])
})

test('a table expires soon during the ten minutes before its last record expires', () => {
  const times = [{}, ...[0, 1, soonMs, soonMs + 1].map((ms) => ({ latestExpiry: now + ms }))]
  expect(times.map((fields) => expiresSoon(tableOf(1, 'a', fields), now))).toEqual([false, false, true, true, false])
})

describe('chooseExpired', () => {
  const expired = { latestExpiry: now }
  test.each<[string, Tables, number[]]>([
    ['nothing before the last record has expired', at(6, { latestExpiry: now + 1 }), []],
    ['a table beside others', { ...level0(1), ...large(expired) }, [61]],
    ['no table above older records', { ...at(1, expired), ...at(5, {}, 'x'), ...large() }, []],
    ['a table above expired ones', { ...at(1, expired), ...large(expired) }, [61, 10]],
    ['an older level 0 table', { 0: [tableOf(1, 'a'), tableOf(2, 'a', expired)] }, [2]],
    ['no newer level 0 table', { 0: [tableOf(1, 'a', expired), tableOf(2, 'x'), tableOf(3, 'a')] }, []],
  ])('drops %s', (_, tables, numbers) => {
    expect(chooseExpired(levelsOf(tables), now)).toEqual(numbers)
  })
})

test.each<[Partial<PolicyTable>[], number]>([
  [[{}], Infinity],
  [[{ halfExpiry: now + 1, latestExpiry: now + 5 }], now + 1],
  [[{ halfExpiry: now, latestExpiry: now + 5 }], now + 5],
  [[{ halfExpiry: now, latestExpiry: now }], Infinity],
  [[{ halfExpiry: now + 3 }, { halfExpiry: now, latestExpiry: now + 5 }, { halfExpiry: now + 4 }], now + 3],
])('nextExpiry of %j is %f', (tables, time) => {
  expect(nextExpiry(levelsOf(Object.assign({}, ...tables.map((fields, i) => at(i, fields)))), now)).toBe(time)
})

test.each([
  [[], [1, 61]],
  [[1], []],
])('with the snapshots %j, chooseCovered drops %j', (snapshots, numbers) => {
  const deleted = new RangeTombstones([{ lower: keyOf('a'), upper: keyOf('f'), sequences: [5] }])
  const levels = levelsOf({ ...level0(1, {}, 'b'), ...at(5, { largestSequence: 6 }), ...large() })
  expect(chooseCovered(levels, deleted, snapshots)).toEqual(numbers)
})

test.each<[string, Tables, Partial<PolicyOptions>, unknown]>([
  ['nothing without level 0', large(), {}, undefined],
  ['nothing in a small store', { ...level0(1), ...small }, {}, undefined],
  ['a rewrite even of one table', { ...level0(1, {}, 'a'), ...large() }, {}, newRun(1)],
  [
    'the oldest tables that fit, with level 1',
    { ...level0(3), ...at(1), ...large() },
    { jobBytesMax: 200 },
    newRun(2, 3, 10),
  ],
])('chooseLevel0ForManualCompaction chooses %s', (_, tables, more, choice) => {
  expect(chooseLevel0ForManualCompaction(levelsOf(tables), { ...options, ...more })).toEqual(choice)
})

test.each([
  [61, intoLast(1, 50, 61, 62, 63)],
  [64, intoLast(64)],
  [99, undefined],
])('chooseManualCompaction from table %i takes all that overlap it, directly or not', (first, choice) => {
  const levels = levelsOf({ ...level0(1, {}, 'f-g'), ...run(9, 'c-d'), ...large() })
  expect(chooseManualCompaction(levels, ({ number }) => number === first)).toEqual(choice)
})
