import { expect, test } from 'vitest'
import { keyOf, rangeOf, tableOf } from '../../testing/policy-table.js'
import {
  contains,
  endsBefore,
  overlap,
  overlappingInRun,
  overlapsRun,
  spanOf,
  type TableSpan,
  union,
} from './table-span.js'

/** Parses an interval such as `[a,c]`, `[a,c)`, or `[a,)` without an upper bound. */
function span(text: string): TableSpan {
  const [lower, upper] = text.slice(1, -1).split(',') as [string, string]
  return { lower: keyOf(lower), upper: upper === '' ? undefined : keyOf(upper), isUpperInclusive: text.endsWith(']') }
}

test.each([
  [{}, '[c,e]'],
  [rangeOf('d', 'e'), '[c,e]'],
  [rangeOf('a', 'g'), '[a,g)'],
  [rangeOf('d'), '[c,)'],
])('spanOf covers the records and range tombstones of a table: case %#', (fields, expected) => {
  expect(spanOf(tableOf(1, 'c-e', fields))).toEqual(span(expected))
})

test.each([
  ['[a,c]', '[e,g)', '[a,g)'],
  ['[a,c)', '[e,g]', '[a,g]'],
  ['[a,z)', '[e,g]', '[a,z)'],
  ['[a,c]', '[b,c)', '[a,c]'],
  ['[a,c)', '[a,c)', '[a,c)'],
  ['[a,c]', '[b,)', '[a,)'],
])('the union of %s and %s is %s, in either order', (a, b, expected) => {
  expect([union(span(a), span(b)), union(span(b), span(a))]).toEqual([span(expected), span(expected)])
})

test.each([
  ['[a,c]', '[c,e]', true],
  ['[a,c)', '[c,e]', false],
  ['[a,b]', '[c,e]', false],
  ['[a,z)', '[c,e]', true],
  ['[a,)', '[y,z]', true],
  ['[f,)', '[c,e]', false],
])('whether %s and %s overlap: %s, in either order', (a, b, expected) => {
  expect([overlap(span(a), span(b)), overlap(span(b), span(a))]).toEqual([expected, expected])
})

test.each([
  ['[b,d]', '[b,d]', true],
  ['[b,d]', '[b,d)', true],
  ['[b,d)', '[b,d)', true],
  ['[b,d)', '[b,c]', true],
  ['[b,d)', '[b,d]', false],
  ['[b,d]', '[a,c]', false],
  ['[b,d]', '[c,e)', false],
  ['[b,d]', '[c,)', false],
  ['[b,)', '[c,)', true],
  ['[b,)', '[c,z]', true],
])('whether %s contains %s: %s', (outer, inner, expected) => {
  expect(contains(span(outer), span(inner))).toBe(expected)
})

test.each([
  ['[a,c]', [false, false, true]],
  ['[a,c)', [false, true, true]],
  ['[a,)', [false, false, false]],
])('whether %s ends before b, c and d: %j', (text, expected) => {
  expect([...'bcd'].map((key) => endsBefore(span(text), keyOf(key)))).toEqual(expected)
})

test.each([
  ['[a,b)', []],
  ['[a,b]', [1]],
  ['[c,f]', [1, 2]],
  ['[d,e]', []],
  ['[g,k]', [2, 3]],
  ['[m,m]', []],
  ['[h,)', [3, 4, 5]],
  ['[y,z]', [5]],
  ['[z,)', []],
])('the tables of a sorted run that overlap %s are %j', (text, numbers) => {
  const run = [
    tableOf(1, 'b-c'),
    tableOf(2, 'f-g'),
    tableOf(3, 'k', rangeOf('j', 'm')),
    tableOf(4, 'p'),
    tableOf(5, 'x-y'),
  ]
  expect(overlappingInRun(run, span(text)).map(({ number }) => number)).toEqual(numbers)
  expect([overlapsRun(run, span(text)), overlapsRun([], span(text))]).toEqual([numbers.length > 0, false])
})
