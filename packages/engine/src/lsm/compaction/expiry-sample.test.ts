import { expect, test } from 'vitest'
import { hashKey } from '../../bytes/key-hash.js'
import { ExpirySample } from './expiry-sample.js'

/** Summarises a table whose records expire at `times`. A time of 0 means never, and -1 stands for a tombstone. */
function expiryOf(times: readonly number[]) {
  const sample = new ExpirySample()
  for (const [i, time] of times.entries()) {
    const key = Buffer.from(`key ${i}`)
    sample.add(Math.max(time, 0), hashKey(key, 0, key.length))
  }
  return sample.summarize({ entries: times.length, tombstones: times.filter((time) => time === -1).length })
}

test('a small table knows exactly when half and all of its records have expired', () => {
  expect(expiryOf([0, 0])).toEqual({})
  expect(expiryOf([-1, -1])).toEqual({})
  expect(expiryOf([7])).toEqual({ halfExpiry: 7, latestExpiry: 7 })
  expect(expiryOf([4, 1, 3, 2])).toEqual({ halfExpiry: 2, latestExpiry: 4 })
  expect(expiryOf([4, 0, 3, 2])).toEqual({ halfExpiry: 3 })
  expect(expiryOf([4, 0, 0, 2])).toEqual({ halfExpiry: 4 })
  expect(expiryOf([4, 0, 0, 0])).toEqual({})
  expect(expiryOf([4, -1, 0, 0])).toEqual({ halfExpiry: 4 })
  expect(expiryOf([4, -1, 3, -1])).toEqual({ halfExpiry: 3, latestExpiry: 4 })
})

test('a large table knows it to some per cent, whatever the pattern of its records', () => {
  const count = 50_000
  const each = (time: (i: number) => number) => expiryOf(Array.from({ length: count }, (_, i) => time(i)))
  const ascending = each((i) => i + 1)
  expect(ascending.latestExpiry).toBe(count)
  expect(ascending.halfExpiry! / count).toBeCloseTo(0.5, 1)
  expect(each((i) => count - i).halfExpiry! / count).toBeCloseTo(0.5, 1)
  // Periodic patterns must not bias the sample. In the first check, every second record expires late. In the second
  // check, only two records in five expire early, which is less than half.
  expect(each((i) => (i % 2 === 0 ? 1e9 + i : 1 + i)).halfExpiry).toBeGreaterThan(count * 0.9)
  expect(each((i) => (i % 5 < 2 ? 1 : 1e9)).halfExpiry).toBe(1e9)
  expect(each((i) => (i % 5 < 3 ? 1 : 0))).toEqual({ halfExpiry: 1 })
})
