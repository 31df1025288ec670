import { expect, test } from 'vitest'
import { ZeroingPolicy } from './zeroing-policy.js'

const kib = 1024

/** Returns the number of each fsync after which zeros are written, with their range in KiB. */
function zeroed(syncs: number, bytes: number, pauseMs: (sync: number) => number, allocated = 1 << 30): string[] {
  const policy = new ZeroingPolicy()
  const found: string[] = []
  for (let sync = 1, nowMs = 0; sync <= syncs; sync++) {
    nowMs += pauseMs(sync)
    const range = policy.afterSync(sync * bytes, allocated, nowMs)
    if (range !== undefined) found.push(`${sync}: ${range.from / kib}-${range.to / kib}`)
  }
  return found
}

test('zeros begin after the written bytes, and are renewed when half of them are used', () => {
  expect(zeroed(270, 1000, () => 1)).toEqual(['8: 8-260', '136: 260-388', '267: 388-516'])
  expect(zeroed(11, 64 * kib, () => 100)).toEqual(['8: 512-768', '11: 768-960'])
})

test('large or rare fsyncs get no zeros, and a pause begins a new series', () => {
  expect(zeroed(100, 64 * kib + 1, () => 1)).toEqual([])
  expect(zeroed(100, 1000, () => 101)).toEqual([])
  expect(zeroed(20, 1000, (sync) => (sync === 5 ? 101 : 1))).toEqual(['12: 12-264'])
})

test('zeros stay within the allocated pages', () => {
  expect(zeroed(20, 1000, () => 1, 22 * kib)).toEqual(['8: 8-20'])
})
