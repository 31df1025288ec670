import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeRangeTombstones, encodeRangeTombstones } from './range-section.js'
import { noRangeTombstones } from './range-tombstones.js'

const key = fc.uint8Array({ minLength: 1, maxLength: 5 })
const deletions = fc.array(fc.tuple(key, fc.option(key, { nil: undefined })), { maxLength: 8 })
const built = (list: readonly (readonly [Uint8Array, Uint8Array | undefined])[]) =>
  list.reduce(
    (ranges, [lower, upper], i) =>
      upper !== undefined && Buffer.compare(lower, upper) >= 0 ? ranges : ranges.with(lower, upper, i + 1, [2, 4, 6]),
    noRangeTombstones,
  )

test('ranges are decoded as they were encoded', async () => {
  await fc.assert(
    fc.property(deletions, (list) => {
      const ranges = built(list)
      expect(decodeRangeTombstones(encodeRangeTombstones(ranges))).toEqual(ranges)
    }),
  )
})

test('bytes that were cut off or changed are refused, or are other valid ranges', async () => {
  const bytes = encodeRangeTombstones(
    built([
      [Uint8Array.of(1), Uint8Array.of(5)],
      [Uint8Array.of(3), undefined],
    ]),
  )
  const validLengths = [0, bytes.length]
  for (let length = 0; length <= bytes.length; length++) {
    const decoded = decodeRangeTombstones(bytes.subarray(0, length))
    if (decoded === undefined) expect(validLengths).not.toContain(length)
    else expect(encodeRangeTombstones(decoded)).toEqual(bytes.subarray(0, length))
  }
  await fc.assert(
    fc.property(fc.nat(bytes.length - 1), fc.nat(255), (at, byte) => {
      const changed = new Uint8Array(bytes)
      changed[at] = byte
      const decoded = decodeRangeTombstones(changed)
      if (decoded !== undefined) expect(encodeRangeTombstones(decoded)).toEqual(changed)
    }),
  )
})
