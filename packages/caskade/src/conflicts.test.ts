import { afterEach, expect, test, vi } from 'vitest'
import { Conflicts } from './conflicts.js'

afterEach(() => vi.restoreAllMocks())

/** Adds a conflict at each time, and returns the number of the one that fails, with its message. */
function failureOf(timesMs: (number | 'restart')[], call: ConstructorParameters<typeof Conflicts>[0] = 'update') {
  const conflicts = new Conflicts(call)
  try {
    for (const timeMs of timesMs)
      if (timeMs === 'restart') conflicts.restart()
      else {
        vi.spyOn(performance, 'now').mockReturnValue(5000 + timeMs)
        conflicts.add()
      }
  } catch (error) {
    return [conflicts.count, (error as Error).message]
  }
}

const early = Array<number>(20).fill(0)

test('a call fails after both ten conflicts and a minute of them', () => {
  expect(failureOf([...early, 59_999])).toBeUndefined()
  expect(failureOf([...early, 60_000])?.[0]).toBe(21)
  expect(failureOf(early.map((_, i) => i * 70_000))?.[0]).toBe(10)
  expect(failureOf([...early, 'restart', 70_000, 129_999, 130_000])?.[0]).toBe(23)
})

test.each([
  ['embedded update', 'synchronous function'],
  ['embedded transaction', 'atomic()'],
  ['update', 'INCR'],
  ['transaction', 'script'],
  ['expire', 'pass the ttl'],
] as const)('%s names its way out', (call, advice) => {
  const [start, end] = String(failureOf([...early, 60_000], call)?.[1]).split(': ')
  expect(start).toBe(
    `${call.split(' ').at(-1)}() wrote nothing, because other writes conflicted with all its 21 attempts, for over a minute`,
  )
  expect(end).toContain(advice)
})
