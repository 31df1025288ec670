import { expect, test } from 'vitest'
import { balanceLeaders } from './leader-policy.js'

test('a member that returns gets the partitions that it led before', () => {
  const leaders = [1, 1, 1, 2, 2, 2]
  const changes = balanceLeaders(
    leaders,
    leaders.map(() => [1, 2, 3]),
    [0, 0, 3, 0, 3, 0],
  )
  expect(changes.map(({ partition }) => partition)).toEqual([2, 4])
})
