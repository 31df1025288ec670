import { expect, test } from 'vitest'
import { type Cycle, isSteady } from './steady-cycles.js'

const cycles = (rewrites: number[], growth = 0): Cycle[] =>
  rewrites.map((compacted, i) => ({ writes: 1, flushed: 1, compacted, threadsUs: 1, tableBytes: 100 + i * growth }))

test('compactions are steady when rewrites and tables no longer change', () => {
  expect(isSteady(cycles([1, 2, 4, 5, 5, 4.2]))).toBe(true)
  expect(isSteady(cycles([4, 4, 4]))).toBe(false)
  expect(isSteady(cycles([1, 2, 4, 5]))).toBe(false)
  expect(isSteady(cycles([1, 1, 1, 1], 3))).toBe(false)
  expect(isSteady(cycles([0, 0, 0, 0]))).toBe(false)
})
