import { databasePrefixes, slotOfKey } from '@caskade/engine'
import { expect, test } from 'vitest'
import { continuation, covers, type KeyRange, keyName, rangeAfter, rangeUnder, slotOfRange } from './keys.js'

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const range = (gte: string, lt?: string): KeyRange => ({ gte: bytes(gte), lt: lt === undefined ? lt : bytes(lt) })
const inDatabase3 = keyName(databasePrefixes[3]!)

test.each([
  rangeUnder(bytes('{a}')),
  rangeUnder(bytes('msg:{a}:7{b}')),
  rangeUnder(bytes(`${inDatabase3}{a}`)),
  range('}{a}1', '}{a}5'),
])('range %# lies within the hash tag a', (keys) => {
  expect(slotOfRange(keys)).toBe(slotOfKey(bytes('a'), 0, 1))
})

test.each([
  rangeUnder(bytes('a}')),
  rangeUnder(bytes('{a')),
  rangeUnder(bytes('{}{a}')),
  rangeUnder(bytes('\0caskade\0{0}')),
  rangeUnder(bytes('\0caskade\0db\x21{a}')),
  range('{a}1'),
  range('{a}1', '{a~\0'),
  range('x{a}', 'y{a}'),
])('range %# may have keys of several slots', (keys) => {
  expect(slotOfRange(keys)).toBeUndefined()
})

test('a range covers those within its bounds', () => {
  const inner = [range('b', 'd'), range('a', 'c'), range('c', 'e'), range('c')]
  expect(inner.map((each) => covers(range('b', 'd'), each))).toEqual([true, false, false, false])
  expect(inner.map((each) => covers(range('b'), each))).toEqual([true, false, true, true])
})

test('a listing has the keys after its last one left, in its direction', () => {
  const rests = [undefined, bytes(''), bytes('c')].map((after) => rangeAfter(range('b', 'd'), after))
  expect(rests).toEqual([range('b', 'd'), range('b', 'd'), range('c\0', 'd')])
  expect(rangeAfter(range('b', 'd'), bytes('c'), true)).toEqual(range('b', 'c'))
})

test('a listing of database 0 passes the other databases in its direction', () => {
  const key = bytes(`${inDatabase3}a`)
  const next = [false, true].map((reverse) => Math.sign(Buffer.compare(continuation(0, key, reverse), key)))
  expect([next, continuation(3, key, true), continuation(0, bytes('a'), true)]).toEqual([[1, -1], key, bytes('a')])
})
