import assert from 'node:assert/strict'
import { MemoryStore } from '@caskade/engine'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { open } from './open.js'
import { encodeValue } from './record-codec.js'
import { notWritten, putDirectly } from './record-writer.js'

const store = new MemoryStore()

/**
 * Puts a value through the fast path and compares it with `encodeValue`. Returns `false` if the fast path declined it.
 */
function isWritten(key: string, value: unknown): boolean {
  if (putDirectly(store, key, value, 0) === notWritten) return false
  const { data, tag } = encodeValue(value)
  const stored = store.getEntry(Buffer.from(key))!
  assert.deepEqual([Buffer.from(stored.value), stored.tag], [Buffer.from(data), tag])
  return true
}

test('writes the bytes that the general way writes', async () => {
  const text = fc.oneof(fc.string({ minLength: 1, maxLength: 60 }), fc.string({ unit: 'binary', minLength: 1 }))
  const value = fc.oneof(text, fc.jsonValue({ stringUnit: 'binary' }), fc.jsonValue())
  // Write each value twice: the second time, property names come from the cache.
  await fc.assert(
    fc.property(text, value, (key, value) => assert.equal(isWritten(key, value), isWritten(key, value))),
    { numRuns: 300 },
  )
})

test('takes the usual values', () => {
  const numbers = [0, -0, 9, 10, -1, 2 ** 31 - 1, 2 ** 31, 1.5, 1e21, -Number.MIN_VALUE]
  const names = Array.from({ length: 100 }, (_, i) => [`${'n'.repeat(i % 20)}${i % 3 ? 'é' : ''}`, i])
  const values = [
    numbers,
    {},
    [],
    [[], {}],
    { a: undefined },
    { a: undefined, b: null },
    ['"\\\n\x7f\ud800'],
    Object.fromEntries(names),
  ]
  for (const value of [...values, ...values, '', 'é', true]) expect(isWritten('key', value)).toBe(true)
})

test('leaves to the general way what is not plain JSON', () => {
  const withToJson = Object.defineProperty({}, 'toJSON', { value: () => 1 })
  const values = [
    undefined,
    [undefined],
    Number.NaN,
    1n,
    new Date(),
    Buffer.alloc(1),
    Object.create({ a: 1 }),
    withToJson,
    '\ud800',
  ]
  for (const value of values) expect(isWritten('key', value)).toBe(false)
})

test('values around the end of its memory are whole, or left to the general way', () => {
  const outcomes = new Set<boolean>()
  for (let length = (192 << 10) - 90; length <= 192 << 10; length += 3)
    outcomes.add(isWritten('key', ['x'.repeat(length), { name: [-Number.MAX_VALUE, 'é'] }]))
  expect(outcomes).toEqual(new Set([true, false]))
})

test('a getter of the value may put another record', async () => {
  await using db = await open(':memory:')
  const value = {
    before: 'a',
    get during() {
      return db.putSync('inner', { other: 'record' })! > 0
    },
  }
  db.putSync('outer', value)
  expect(Object.fromEntries(db.entries())).toEqual({ inner: { other: 'record' }, outer: { before: 'a', during: true } })
})
