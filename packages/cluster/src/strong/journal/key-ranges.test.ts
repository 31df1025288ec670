import { expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import { written } from '../../wire/byte-writer.js'
import {
  allKeys,
  bytesOf,
  coarsened,
  endOfKeys,
  type KeyRanges,
  rangesFrom,
  rangesOf,
  readRange,
  unionOf,
  writeRange,
} from './key-ranges.js'

/** `ac ef` is the ranges from `a` to `c` and from `e` to `f`. */
const ranges = (text: string): KeyRanges =>
  text
    .split(' ')
    .filter(Boolean)
    .map(([gte, lt]) => ({ gte: gte!, lt: lt! }))

test.each([
  ['', 'ab', 'ab'],
  ['ab', '', 'ab'],
  ['cd', 'ab', 'ab cd'],
  ['ab', 'bc', 'ac'],
  ['ac', 'bd', 'ad'],
  ['ad', 'bc', 'ad'],
  ['ab', 'ac', 'ac'],
  ['ab de gh', 'cf', 'ab cf gh'],
  ['ab de gh', 'bg', 'ah'],
])('the union of "%s" and "%s" is "%s"', (a, b, union) => {
  expect(unionOf(ranges(a), ranges(b))).toEqual(ranges(union))
})

test.each([
  ['a', 'bd fh'],
  ['b', 'bd fh'],
  ['c', 'cd fh'],
  ['d', 'fh'],
  ['g', 'gh'],
  ['h', ''],
])('of "bd fh", the part from %s is "%s"', (key, rest) => {
  const all = ranges('bd fh')
  expect([rangesFrom(all, key), all]).toEqual([ranges(rest), ranges('bd fh')])
})

test.each([
  [64, 1],
  [65, 2],
  [128, 2],
  [130, 3],
])('%i ranges are stored in groups of %i', (count, group) => {
  const rangeOf = (first: number, last: number) => ({ gte: `${1000 + first}`, lt: `${1000 + last}z` })
  const groups = Array.from({ length: Math.ceil(count / group) }, (_, i) =>
    rangeOf(i * group, Math.min(count, (i + 1) * group) - 1),
  )
  expect(coarsened(Array.from({ length: count }, (_, i) => rangeOf(i, i)))).toEqual(groups)
})

test("the store's lost keys become ranges that include their last key", () => {
  const lost = (gte: string, lte: string) => ({ gte: bytesOf(gte), lte: bytesOf(lte) })
  expect([
    rangesOf(undefined),
    rangesOf(lost('a', '\xff')),
    rangesOf({ ...lost('a', 'z'), ranges: [lost('a', 'b'), lost('z', 'z')] }),
  ]).toEqual([
    [{ gte: '', lt: endOfKeys }],
    [{ gte: 'a', lt: '\xff\0' }],
    [
      { gte: 'a', lt: 'b\0' },
      { gte: 'z', lt: 'z\0' },
    ],
  ])
})

test.each([
  [allKeys[0]!, '0000'],
  [{ gte: 'a', lt: '\xff\0' }, '016102ff00'],
])('the range %j has fixed bytes', (range, hex) => {
  const reader = new ByteReader()
  reader.reset(Buffer.from(hex, 'hex'))
  expect([Buffer.from(written((writer) => writeRange(writer, range))).toString('hex'), readRange(reader)]).toEqual([
    hex,
    range,
  ])
})
