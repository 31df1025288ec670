import { expect, test } from 'vitest'
import { medianRatio } from '../runner/index.js'
import { cpuUsOfRound, withThreadsSpread } from './rounds.js'

const round = (mainUs: number, threadsUs = 0) => ({ n: 100, writes: 30, mainUs, threadsUs }) as never

test('a compaction in one round counts in all', () => {
  const rounds = [round(10), round(10, 9), round(10)]
  expect(withThreadsSpread(rounds, 0).map(cpuUsOfRound)).toEqual([13, 13, 13])
})

test('rounds without a compaction get the time of the long run for their writes', () => {
  expect(withThreadsSpread([round(10, 1)], 20).map(cpuUsOfRound)).toEqual([16])
})

test('a ratio is that of the median pair, not that of the medians', () => {
  expect(medianRatio([round(2), round(20), round(9)], [round(1), round(10), round(3)], cpuUsOfRound)).toBe(2)
})
