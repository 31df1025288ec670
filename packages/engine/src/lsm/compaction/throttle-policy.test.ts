import { expect, test } from 'vitest'
import { delayPerMiB } from './throttle-policy.js'

/**
 * Simulates an hour of throttled writes, at up to 500 MiB/s into 4 MiB memtables, while compactions drain level 0 at
 * the given rate. Returns the peak number of level 0 tables.
 */
function peakTables(compactedMibPerSecond: number): number {
  let [level0Mib, peak] = [0, 0]
  for (let ms = 0; ms < 3_600_000; ms += 100) {
    const level0Tables = Math.floor(level0Mib / 4)
    const writtenMib = 100 / (2 + delayPerMiB({ memtables: 1, level0Tables, isCompacting: true }))
    level0Mib = Math.max(0, level0Mib + writtenMib - compactedMibPerSecond / 10)
    peak = Math.max(peak, level0Tables)
  }
  return peak
}

test.each([100, 10, 0.5])('level 0 stays bounded if compactions manage only %f MiB a second', (rate) => {
  expect(peakTables(rate)).toBeLessThan(60)
})

test('writers keep 20 MiB a second while no compaction can run', () => {
  expect(delayPerMiB({ memtables: 1, level0Tables: 500, isCompacting: false })).toBe(50)
})

test.each([
  [1, 8, true, 0],
  [2, 0, false, 3],
  [4, 0, false, 27],
  [9, 0, false, 5000],
  [0, 9, false, 2],
  [2, 20, true, 24],
  [0, 32, true, 48],
  [0, 34, false, 50],
  [0, 36, true, 100],
  [0, 40, true, 200],
  [0, 99, true, 5000],
])(
  '%i memtables, %i level 0 tables and isCompacting %s delay a MiB by %i ms',
  (memtables, level0Tables, isCompacting, ms) => {
    expect(delayPerMiB({ memtables, level0Tables, isCompacting })).toBe(ms)
  },
)
