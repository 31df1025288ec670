import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { SeededRandom } from '../testing/seeded-random.js'
import { withKernel } from './kernel.js'

test('its checksum is that of zlib, for every length', () => {
  const random = new SeededRandom(1)
  const bytes = new Uint8Array(70_000).map(() => random.below(256))
  const lengths = [0, 16_000, 65_000].flatMap((base) => Array.from({ length: 1000 }, (_, i) => base + i))
  const wrong = withKernel((kernel) => {
    const [at] = kernel.copyIn(bytes)
    return lengths.filter((length) => {
      const [start, seed] = [random.below(16), random.below(2 ** 32)]
      return kernel.code.crc32(at + start, length, seed) >>> 0 !== crc32(bytes.subarray(start, start + length), seed)
    })
  })
  expect(wrong).toEqual([])
})

test('a thread keeps its instance, unless that has trapped or grown large', () => {
  const current = () => withKernel((kernel) => kernel)
  const first = current()
  expect(current() === first).toBe(true)
  expect(withKernel(({ code }) => [1, 2, 3].map(() => code.allocate(1e9)))).toBeUndefined()
  const second = current()
  expect(
    withKernel((kernel) => kernel.bytes.length < kernel.code.allocate(2e8) + 2e8 && kernel.bytes.length),
  ).toBeGreaterThan(2e8)
  expect(new Set([first, second, current(), undefined]).size).toBe(4)
})
