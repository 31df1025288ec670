import { expect, test } from 'vitest'
import { chooseGarbageRanges } from './garbage-policy.js'

test.each([
  { garbageBytes: 334, freeBytes: Number.POSITIVE_INFINITY, isDue: true },
  { garbageBytes: 333, freeBytes: Number.POSITIVE_INFINITY, isDue: false },
  { garbageBytes: 101, freeBytes: 1615, isDue: true },
  { garbageBytes: 101, freeBytes: 1616, isDue: false },
  { garbageBytes: 100, freeBytes: 0, isDue: false },
])('$garbageBytes of 1000 bytes are reclaimed with $freeBytes free: $isDue', ({ garbageBytes, freeBytes, isDue }) => {
  const ranges = [{ lower: undefined, upper: undefined, bytes: 1000 }]
  const samples = [{ key: Uint8Array.of(1), bytes: garbageBytes }]
  expect(chooseGarbageRanges(ranges, samples, 1, freeBytes)).toEqual(isDue ? ranges : [])
})
