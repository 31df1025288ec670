import { expect, test } from 'vitest'
import { ValueBudget } from './value-budget.js'

function budgetOf(bytesMax: number, count: number) {
  const timers = new Map<() => void, number>()
  const after = (ms: number, run: () => void) => timers.set(run, ms) && (() => void timers.delete(run))
  const budget = new ValueBudget(bytesMax, { nowMs: () => 1000, after })
  const leases = Array.from({ length: count }, () => budget.lease())
  const events: string[] = []
  const reserve = (i: number, bytes: number) => {
    const waiting = leases[i]!.reserve(bytes, 1500)
    waiting?.then(
      () => events.push(`${i}`),
      ({ code }) => events.push(`${i} ${code}`),
    )
    return waiting === undefined
  }
  return { leases, timers, reserve, events: () => Promise.resolve().then(() => events.splice(0)) }
}

test('requests get their bytes in turn, as others settle or end', async () => {
  const { leases, timers, reserve, events } = budgetOf(100, 5)
  expect([reserve(0, 60), reserve(1, 40), reserve(2, 50), reserve(3, 1), reserve(4, 50)]).toEqual([
    ...[true, true],
    ...[false, false, false],
  ])
  leases[1]!.settle(10)
  expect(await events()).toEqual([])
  leases[0]![Symbol.dispose]()
  expect([await events(), [...timers.values()]]).toEqual([['2', '3'], [500]])
  leases[2]!.settle(39)
  expect([await events(), timers.size]).toEqual([['4'], 0])
})

test('the oldest request never waits, so those that hold bytes cannot block each other', async () => {
  const { leases, reserve, events } = budgetOf(100, 3)
  expect([reserve(1, 50), reserve(2, 50), reserve(2, 60), reserve(1, 60), reserve(0, 500)]).toEqual([
    ...[true, true],
    ...[false, false, true],
  ])
  leases[0]![Symbol.dispose]()
  expect(await events()).toEqual(['1'])
  leases[1]![Symbol.dispose]()
  expect(await events()).toEqual(['2'])
})

test('a request that waits until its deadline is refused, and holds up no other', async () => {
  const { leases, timers, reserve, events } = budgetOf(100, 3)
  expect([reserve(0, 90), reserve(1, 20), reserve(2, 10)]).toEqual([true, false, false])
  timers.keys().next().value!()
  leases[1]![Symbol.dispose]()
  expect(await events()).toEqual(['1 CASKADE_OVERLOADED', '2'])
})
