import { expect, test } from 'vitest'
import { ReplyWriter } from './reply-writer.js'

test('values of any length arrive whole, from a short source or a long one, also after the buffer was replaced', () => {
  const sources = [403, 200_003].map((length) => Buffer.from(Array.from({ length }, (_, i) => i * 7)).subarray(3))
  const out = new ReplyWriter(1 << 20)
  for (let round = 0; round < 2; round++) {
    let expected = ''
    for (let i = 0; i < 1200; i++) {
      const source = sources[(i >> 2) % 2]!
      const [size, end] = [i % 300, source.length - (i % 23)]
      out.bulk(source, end - size, end)
      expected += `$${size}\r\n${source.toString('latin1', end - size, end)}\r\n`
    }
    expect(out.bytes.toString('latin1', 0, out.length) === expected).toBe(true)
    out.release()
  }
})

test.each([
  [1000, false],
  [1 << 20, true],
])('a taken reply with %i bytes outlasts later ones, and is the buffer itself: %s', (length, isGivenAway) => {
  const out = new ReplyWriter(4 << 20)
  out.bulkBytes(Buffer.alloc(length, 'a'))
  const { buffer } = out.bytes
  const taken = out.take()
  expect([out.length, taken.buffer === buffer]).toEqual([0, isGivenAway])
  out.bulkBytes(Buffer.alloc(length, 'b'))
  expect(Buffer.from(`$${length}\r\n${'a'.repeat(length)}\r\n`).equals(taken)).toBe(true)
})

test('expected bytes make the buffer grow once, and only the values count towards the limit', () => {
  const out = new ReplyWriter(1 << 20)
  out.ok()
  out.expect(600_000, 100)
  expect(out.bytes.length).toBe(600_105)
  out.expect((1 << 20) - 5, 100)
  expect(out.bytes.length).toBe(1 << 20)
  expect(() => out.expect((1 << 20) - 4, 0)).toThrow('the reply is larger than 1048576 bytes')
})
