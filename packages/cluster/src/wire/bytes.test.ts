import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ByteReader } from './byte-reader.js'
import { ByteWriter } from './byte-writer.js'
import { MalformedFrameError } from './malformed-frame-error.js'

test('values are read back as they were written, while the buffer grows', async () => {
  const u53 = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER })
  const bytes = fc.uint8Array({ maxLength: 300 })
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(255), fc.nat(65535), fc.nat(), u53, bytes)), (rows) => {
      const writer = new ByteWriter(1)
      for (const [a, b, c, d, e] of rows) {
        writer.u8(a)
        writer.u16(b)
        writer.u32(c)
        writer.u53(d)
        writer.varint(c)
        writer.varint(d)
        writer.shortBytes(e)
        writer.longBytes(e)
      }
      const reader = new ByteReader()
      reader.reset(writer.copy())
      for (const [a, b, c, d, e] of rows) {
        expect([reader.u8(), reader.u16(), reader.u32(), reader.u53()]).toEqual([a, b, c, d])
        expect([reader.varint(), reader.varint()]).toEqual([c, d])
        expect([...reader.shortBytes()]).toEqual([...e])
        expect([...reader.longBytes()]).toEqual([...e])
      }
      reader.expectEnd()
    }),
    { numRuns: 50 },
  )
})

test('a length beyond the end, a number that is too large and leftover bytes are refused', () => {
  const reader = new ByteReader()
  reader.reset(Uint8Array.of(0xff, 0xff, 0xff, 0xff, 1))
  expect(() => reader.longBytes()).toThrow(MalformedFrameError)
  reader.reset(Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff))
  expect(() => reader.u53()).toThrow(/2\^53/)
  reader.reset(Uint8Array.of(1, 2))
  reader.u8()
  expect(() => reader.expectEnd()).toThrow(/1 unexpected bytes/)
})

test('a read stops at the end of its frame, even if the buffer goes on', () => {
  const reader = new ByteReader()
  const buffer = Uint8Array.of(9, 0x81, 0x81, 1)
  reader.reset(buffer, 0, 1)
  expect(reader.u8()).toBe(9)
  expect(() => reader.u8()).toThrow('1 bytes expected, 0 left')
  reader.reset(buffer, 1, 3)
  expect(() => reader.varint()).toThrow(MalformedFrameError)
})

test.each([
  [[2, 3], true, 3],
  [[2, 4], false, 1],
  [[2, 3, 4], false, 1],
])('skipSame(%j) returns %s, and leaves the position %i', (other, isSame, position) => {
  const reader = new ByteReader()
  reader.reset(Uint8Array.of(1, 2, 3, 4), 1, 3)
  expect([reader.skipSame(Uint8Array.of(0, ...other), 1, 1 + other.length), reader.position]).toEqual([
    isSame,
    position,
  ])
})
