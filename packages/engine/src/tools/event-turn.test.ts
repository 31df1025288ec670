import { expect, test } from 'vitest'
import { callsPerTurnMax } from '../testing/calls-per-turn.js'
import { EventTurn } from './event-turn.js'

test.for([
  { callers: 1, operations: 1, calls: 1000 },
  { callers: 100, operations: 1, calls: 1099 },
  { callers: 100, operations: 0, calls: 1099 },
  { callers: 100, operations: 100, calls: 10 },
  { callers: 6000, operations: 1, calls: 1000 },
])('$callers callers that spend $operations make at most $calls calls in a turn', async (given) => {
  const turn = new EventTurn()
  const count = Math.max(3 * given.calls, 3 * given.callers)
  const most = await callsPerTurnMax(given.callers, count, async () => turn.spend(given.operations))
  expect(most).toBeLessThanOrEqual(2 * given.calls)
  expect(most).toBeGreaterThanOrEqual(given.calls / 2)
})

test('waiting callers resume in the order of their calls, and a later call need not wait', async () => {
  const turn = new EventTurn()
  const order: number[] = []
  const spent = [Infinity, 1, Infinity, 600, 600, 1]
  await Promise.all(spent.map((operations, i) => turn.spend(operations)!.then(() => order.push(i))))
  expect([order, turn.spend(1)]).toEqual([[0, 1, 2, 3, 4, 5], undefined])
})

test('the thousandth operation is the first that waits', async () => {
  const turn = new EventTurn()
  expect(turn.spend(999)).toBeUndefined()
  await expect(turn.spend(1)).resolves.toBeUndefined()
})
