import { SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { highestShare } from './rate-search.js'

const outcomeOf = (hasPassed: boolean) => (hasPassed ? 'passed' : 'failed')

test.each([0.15, 0.3, 0.44, 0.55, 0.8, 1])(
  'eight trials find a limit of %d within a tenth, from below',
  async (limit) => {
    const share = await highestShare(8, async (tried) => outcomeOf(tried <= limit))
    expect(share).toBeLessThanOrEqual(limit)
    expect(share).toBeGreaterThan(0.9 * limit)
  },
)

test('the result is 0 if no trial passes', async () => {
  expect(await highestShare(3, async () => 'failed')).toBe(0)
})

test('spoiled trials do not change the result, unless there are as many as trials', async () => {
  const searchWith = (spoiled: number) => {
    let tries = 0
    return highestShare(8, async (share) => (++tries % 2 === 0 && spoiled-- > 0 ? 'spoiled' : outcomeOf(share <= 0.3)))
  }
  const share = await searchWith(0)
  expect(share).toBeGreaterThan(0.27)
  expect(await searchWith(7)).toBe(share)
  expect(await highestShare(8, async () => 'spoiled')).toBeUndefined()
})

test.each([0.2, 0.4, 0.6])(
  'near %d, nine of ten pairs of searches agree within a fifth, despite noise and stalls',
  async (limit) => {
    const random = new SeededRandom(1)
    // The limit varies by a tenth from trial to trial, and a stall spoils every twentieth trial.
    const search = () =>
      highestShare(8, async (share) => outcomeOf(!random.chance(0.05) && share <= limit * (0.9 + 0.2 * random.next())))
    let agreeing = 0
    for (let pair = 0; pair < 200; pair++) {
      const [a, b] = [(await search())!, (await search())!]
      if (Math.abs(a - b) <= Math.max(a, b) / 5) agreeing++
    }
    expect(agreeing).toBeGreaterThanOrEqual(180)
  },
)

test('sixteen trials agree as often if the limit varies by a quarter, and a stall fails every tenth', async () => {
  const random = new SeededRandom(2)
  const search = () =>
    highestShare(16, async (share) => outcomeOf(!random.chance(0.1) && share <= 0.3 * (0.75 + 0.5 * random.next())))
  let agreeing = 0
  for (let pair = 0; pair < 200; pair++) {
    const [a, b] = [(await search())!, (await search())!]
    if (Math.abs(a - b) <= Math.max(a, b) / 5) agreeing++
  }
  expect(agreeing).toBeGreaterThanOrEqual(180)
})
