import { Random } from '@caskade/loadgen/random'
import { expect, test } from 'vitest'
import { lossesPerYear, setsOf, simulatedBurst, simulatedLossesPerYear } from './loss-model.js'

const placement = [
  [0, 1, 2],
  [2, 1, 0],
  [1, 2, 3],
  [3, 4, 5],
]

test.for([
  [2, 8],
  [3, 3],
] as const)('formula and simulation agree on the loss of %i copies', ([size, count]) => {
  const sets = setsOf(placement, size)
  expect(sets).toHaveLength(count)
  const failures = { machines: 6, perYear: 2, repairYears: 0.01 }
  const ratio = simulatedLossesPerYear(sets, failures, 2_000_000, new Random(1)) / lossesPerYear(sets, failures)
  expect(Math.abs(ratio - 1)).toBeLessThan(0.1)
})

test('of the 20 ways to lose three of six machines, three lose records', () => {
  const { chance, share } = simulatedBurst(placement, 6, 3, 20_000, new Random(1))
  expect(chance).toBeCloseTo(3 / 20, 2)
  expect(share).toBeCloseTo(1 / 3, 2)
})
