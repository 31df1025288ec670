import type { Profiler } from 'node:inspector'
import { expect, test } from 'vitest'
import { executedTokens } from './executed-tokens.js'

/** A script with a token at each of its 100 offsets. */
const tokensBefore = Int32Array.from({ length: 101 }, (_, offset) => offset)

const covered = (...ranges: [start: number, end: number, count: number][]): Profiler.FunctionCoverage => ({
  functionName: '',
  isBlockCoverage: true,
  ranges: ranges.map(([startOffset, endOffset, count]) => ({ startOffset, endOffset, count })),
})

test('the count of a block replaces that of the blocks around it', () => {
  const loopWithBranch = covered([10, 60, 2], [20, 40, 10], [25, 30, 0], [40, 45, 1])
  expect(executedTokens([loopWithBranch], tokensBefore)).toEqual([25 * 2 + 15 * 10 + 5 * 1])
})

test('a nested function is no part of the function around it, also if it never runs', () => {
  const functions = [covered([0, 100, 3], [50, 90, 5]), covered([10, 20, 0]), covered([60, 90, 7], [60, 70, 1])]
  expect(executedTokens(functions, tokensBefore)).toEqual([50 * 3 + 10 * 5, 0, 20 * 7 + 10 * 1])
})

test('the text between functions belongs to none', () => {
  expect(executedTokens([covered([10, 20, 1]), covered([50, 55, 4])], tokensBefore)).toEqual([10, 20])
})

test('a loop counts in a function that was called before the measurement', () => {
  expect(executedTokens([covered([0, 50, 0], [10, 20, 6])], tokensBefore)).toEqual([60])
})
