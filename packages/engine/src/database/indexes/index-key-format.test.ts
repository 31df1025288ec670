import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { slotOfKey } from '../../bytes/key-slot.js'
import type { IndexValue } from '../../interface/store-indexes.js'
import {
  encodeValue,
  indexPrefix,
  newIndexKey,
  recordKeyOf,
  stringBytesMax,
  valuesOf,
  writeIndexKey,
} from './index-key-format.js'
import { IndexShape } from './index-shape.js'

const text = fc.string({
  unit: fc.constantFrom('\0', '\x01', '\x02', 'y', 'z', '{', '|', '}', '"', 'é', '\uffff', '😀'),
  maxLength: 4,
})
const value = fc.oneof(
  fc.constantFrom<IndexValue>(null, false, true),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.integer({ min: -2, max: 2 }),
  text,
)
const pair = fc.tuple(value, value)

function compare(a: IndexValue, b: IndexValue): number {
  if (typeof a === 'string' && typeof b === 'string') return Buffer.compare(Buffer.from(a), Buffer.from(b))
  if (typeof a === 'number' && typeof b === 'number') return a < b ? -1 : Number(a > b)
  const rank = (each: IndexValue) =>
    [null, false, true, 'number', 'string'].indexOf(each === null || typeof each === 'boolean' ? each : typeof each)
  return Math.sign(rank(a) - rank(b))
}

const encodeAll = (values: readonly IndexValue[]) => values.map((each) => encodeValue(each, stringBytesMax)).join('')

function keyOf(values: readonly IndexValue[], key: Uint8Array, number = 5): Buffer {
  const target = newIndexKey()
  return target.subarray(0, writeIndexKey(target, indexPrefix(number), encodeAll(values), key))
}

const key = fc.uint8Array({ minLength: 1, min: 0x7a, max: 0x7e })

test('keys sort as their values do, whatever records they are of', async () => {
  await fc.assert(
    fc.property(pair, pair, key, key, (a, b, first, second) => {
      const order = compare(a[0], b[0]) || compare(a[1], b[1])
      if (order === 0) expect(encodeAll(a)).toBe(encodeAll(b))
      else expect(Buffer.compare(keyOf(a, first), keyOf(b, second))).toBe(order)
    }),
    { numRuns: 3000 },
  )
})

test('an entry has the slot of its record, and tells its key and its values', async () => {
  await fc.assert(
    fc.property(pair, key, fc.maxSafeNat(), (values, recordKey, number) => {
      const entry = keyOf(values, recordKey, number % 2 ** 48)
      expect(slotOfKey(entry, 0, entry.length)).toBe(slotOfKey(recordKey, 0, recordKey.length))
      expect([new Uint8Array(recordKeyOf(entry)), valuesOf(entry)]).toEqual([recordKey, encodeAll(values)])
    }),
    { numRuns: 500 },
  )
})

const shape = IndexShape.of({ name: 'i', number: 5, prefix: '', paths: ['a.é', 'b'] })
const entriesOf = (json: string) => shape.entriesOf(1, Buffer.from(json), 0)

test('a record gives the values that JSON.parse finds in it', async () => {
  await fc.assert(
    fc.property(pair, fc.jsonValue(), fc.constantFrom(0, 2), ([first, second], other, indent) => {
      expect(entriesOf(JSON.stringify({ other, b: second, a: { é: first, b: other } }, null, indent))).toEqual([
        encodeAll([first, second]),
      ])
    }),
    { numRuns: 500 },
  )
  expect(entriesOf('{"\\u0061":{"é":1e0},"b":"x","b":-0.0}')).toEqual([encodeAll([1, 0])])
  for (const json of [
    '{"a":{"é":1},"b":1,"a":2}',
    '{"a":{"é":1},"b":1} x',
    '{"a":{"é":1},"b":1',
    '{"a":[{"é":1}],"b":1}',
    '',
  ])
    expect(entriesOf(json)).toEqual([])
})

test('the bytes of a key stay as they are', () => {
  expect(keyOf([null, true, -2.5, 'a{'], Buffer.from('k'), 2 ** 24 + 1).toString('hex')).toBe(
    '006361736b61646500646220303030313030303110121383ffefffff8fffffffff14617a02007b006b7d6b',
  )
})
