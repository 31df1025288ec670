import { expect, test } from 'vitest'
import { chooseCompaction, compactionDebt, defaultPolicy } from './compaction-policy.js'
import { chooseOwed } from './owed-policy.js'
import type { PolicyTable } from './policy-tables.js'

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
const levelsOf = (levels: Record<number, PolicyTable[]>) => Array.from({ length: 7 }, (_, level) => levels[level] ?? [])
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
