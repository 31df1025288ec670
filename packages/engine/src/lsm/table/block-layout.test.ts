import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { getDifference, putDifference, putVarint } from './block-layout.js'

const largest = Number.MAX_SAFE_INTEGER
const edge = fc.constantFrom(0, 1, 63, 64, 2 ** 30 - 1, 2 ** 30, 2 ** 48, 2 ** 52, largest - 1, largest)
const difference = fc
  .tuple(fc.oneof(edge, fc.maxSafeNat()), fc.boolean())
  .map(([size, negative]) => (negative ? 0 - size : size))

test('any difference of two numbers up to 2^53 - 1 is stored exactly, in at most 8 bytes', async () => {
  await fc.assert(
    fc.property(difference, (value) => {
      const bytes = new Uint8Array(12).fill(0xff)
      const end = putDifference(bytes, 1, value)
      expect(end).toBeLessThanOrEqual(9)
      expect(bytes[end - 1]).toBeLessThan(0x80)
      expect(bytes[end]).toBe(0xff)
      expect(getDifference(bytes, 1)).toBe(value)
      if (Math.abs(value) > 2 ** 51) return
      const zigzag = new Uint8Array(12).fill(0xff)
      putVarint(zigzag, 1, value < 0 ? -2 * value - 1 : 2 * value)
      expect(bytes).toEqual(zigzag)
    }),
    { numRuns: 1000 },
  )
})
