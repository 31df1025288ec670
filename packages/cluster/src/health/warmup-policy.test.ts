import { expect, test } from 'vitest'
import { nextProgress, progressAtStart, type WarmupProgress } from './warmup-policy.js'

test.for<[string, number, (second: number) => number]>([
  ['has little to do', 0, () => 1e6],
  ['ends', 400, (second) => 5e10 - 125e6 * second],
  ['stalls after 10 s', 70, (second) => 5e10 - 125e6 * Math.min(second, 10)],
  ['crawls', 900, (second) => 5e10 - second],
])('if the warm-up %s, the node counts as warm after %i s', ([, expected, bytesLeft]) => {
  let second = -1
  for (let progress: WarmupProgress | undefined = progressAtStart; progress !== undefined;)
    progress = nextProgress(progress, bytesLeft(++second), 1000 * second)
  expect(second).toBe(expected)
})
