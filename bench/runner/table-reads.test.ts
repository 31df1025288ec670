import { expect, test } from 'vitest'
import { type ReadCounts, readCountsOf, tableReadsBetween } from './table-reads.js'
import { textTables } from './text-tables.js'

const details = (memtables: number, tables: number): Record<string, number> => ({
  'lsm.reads.memtables': memtables,
  'lsm.reads.tables': tables,
})
const before: ReadCounts = readCountsOf(details(10, 500))

test.each([
  [11, 502, 67],
  [20, 500, 0],
  [10, 501, 100],
])('only the reads of the interval count: %i and %i give %i percent', (memtables, tables, tableReadPercent) => {
  expect(tableReadsBetween(before, readCountsOf(details(memtables, tables)))).toEqual({ tableReadPercent })
})

test('the counters of several stores are added', () => {
  expect(readCountsOf(details(1, 2), details(10, 20), {})).toEqual({ memtables: 11, tables: 22 })
})

test('the field is absent without reads or counters', () => {
  expect(tableReadsBetween(before, before)).toStrictEqual({})
  expect(tableReadsBetween(readCountsOf({}), readCountsOf({}))).toStrictEqual({})
  expect(tableReadsBetween(undefined, undefined)).toStrictEqual({})
})

test('rows with and without the field are printed in one table', () => {
  const rows = [{ subject: 'redis', n: 1 }, { subject: 'caskade', tableReadPercent: 0, n: 2 }, { ratio: 3 }]
  expect(textTables(rows).split('\n')).toEqual([
    'subject  n  % of reads from tables',
    'redis    1',
    'caskade  2                       0',
    '',
    'ratio',
    '    3',
  ])
})
