import { expect, test } from 'vitest'
import { EvictionSampler } from './eviction-sampler.js'

/** A read that comes so many milliseconds after the previous one, or a turn of the event loop. */
type Step = number | 'turn'

/** Returns `x` for each checked read, and `.` for any other. */
function checksOf(steps: Step[]): string {
  let nowMs = 0
  const scheduled: (() => void)[] = []
  const sampler = new EvictionSampler(
    () => nowMs,
    (run) => expect(scheduled.push(run)).toBe(1),
  )
  const marks = steps.map((step) => {
    if (step === 'turn') return scheduled.pop()?.() ?? ''
    nowMs += step
    return sampler.shouldCheck() ? 'x' : '.'
  })
  return marks.join('')
}

const quick = (count: number) => new Array<Step>(count).fill(0.001)

test.for<[string, Step[], string]>([
  ['only the first of many quick reads', quick(80), `xxxx${'.'.repeat(76)}`],
  ['all reads that are far apart', new Array(12).fill(0.03), 'xxxxxxxxxxxx'],
  ['the first reads after a pause', [...quick(6), 'turn', 1, ...quick(5), 'turn', 1], 'xxxx..xxxx..x'],
  ['no reads after a turn without a pause', [...quick(6), 'turn', ...quick(3)], 'xxxx.....'],
  ['the reads soon after one that has blocked', [...quick(6), 1, ...quick(34)], `xxxx${'.'.repeat(32)}xxxx.`],
])('the sampler checks %s', ([, steps, expected]) => {
  expect(checksOf(steps)).toBe(expected)
})

test('after an eviction, every read is checked until 16,384 have found none', () => {
  const sampler = new EvictionSampler(() => 0)
  for (let i = 0; i < 4; i++) sampler.shouldCheck()
  sampler.recordEviction()
  expect(sampler.isEvicting).toBe(true)
  let checks = 0
  while (sampler.shouldCheck()) checks++
  expect([checks, sampler.isEvicting]).toEqual([16_384, false])
})
