import { takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { SharedBudget } from './shared-budget.js'

function takeAll(budget: SharedBudget, bucket: number): number {
  let taken = 0
  for (; budget.hasRoomFor(bucket) && taken < 100; taken++) budget.add(bucket, 1)
  return taken
}

test('the first bucket gets the limit, and each further one half of what is left', () => {
  const budget = new SharedBudget(16)
  expect([1, 2, 3, 1].map((bucket) => takeAll(budget, bucket))).toEqual([16, 8, 4, 0])
  budget.add(1, -16)
  expect([2, 1].map((bucket) => takeAll(budget, bucket))).toEqual([6, 7])
})

test('a bucket must not give back what another has taken', () => {
  const budget = new SharedBudget(16)
  budget.add(1, 1)
  expect(() => budget.add(2, -1)).toThrow('bucket 2 must not give back more')
  expect(takeBrokenInvariants()).toHaveLength(1)
})
