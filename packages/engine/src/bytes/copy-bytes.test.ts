import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { viewOf } from './bytes.js'
import { copyWide, ownedCopy, SliceCopier, wideBytes } from './copy-bytes.js'

test('copyWide copies the slice, and changes nothing before it or more than `wideBytes` after it', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), fc.nat(20), fc.nat(40), (slice, before, after) => {
      const source = Buffer.concat([Buffer.alloc(before, 1), slice, Buffer.alloc(after, 2)])
      const target = Buffer.alloc(8 + slice.length + wideBytes + 8, 3)
      copyWide(viewOf(source), source.length, before, before + slice.length, viewOf(target), 8)
      expect(Buffer.compare(target.subarray(8, 8 + slice.length), slice)).toBe(0)
      expect(Buffer.compare(target.subarray(0, 8), Buffer.alloc(8, 3))).toBe(0)
      expect(Buffer.compare(target.subarray(8 + slice.length + wideBytes), Buffer.alloc(8, 3))).toBe(0)
    }),
  )
})

test('a SliceCopier copies each slice, and changes nothing around it', async () => {
  const copier = new SliceCopier()
  const slice = fc.tuple(fc.nat(1), fc.nat(700), fc.nat(600))
  const sources = [3, 7].map((factor) => Uint8Array.from({ length: 1305 }, (_, i) => i * factor).subarray(5))
  await fc.assert(
    fc.property(slice, ([which, start, length]) => {
      const source = sources[which]!
      const target = Buffer.alloc(length + 40, 3)
      copier.copy(source, start, start + length, target, viewOf(target), 20)
      const around = Buffer.alloc(20, 3)
      expect(target.equals(Buffer.concat([around, source.subarray(start, start + length), around]))).toBe(true)
    }),
    { numRuns: 1000 },
  )
})

test('owned copies do not overlap, are Buffers, and small ones keep at most 8 KiB alive', () => {
  const copies: { copy: Uint8Array; expected: Buffer }[] = []
  for (let i = 0; i < 3000; i++) {
    const expected = Buffer.alloc((i * 37) % (i % 50 === 0 ? 9000 : 200), i)
    copies.push({ copy: ownedCopy(Buffer.concat([Buffer.from('?'), expected]), 1, 1 + expected.length), expected })
  }
  for (const { copy, expected } of copies) {
    expect(Buffer.isBuffer(copy) && expected.equals(copy)).toBe(true)
    expect(copy.byteOffset % 8).toBe(0)
    if (copy.length < 4096) expect(copy.buffer.byteLength).toBeLessThanOrEqual(8192)
  }
})
