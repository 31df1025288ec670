import { invariant } from '@caskade/engine/internal'
import { takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { caskadeCluster } from './clusters/caskade-cluster.js'
import { drawPlan } from './plans/swarm-policy.js'
import { simulationRun } from './simulation-run.js'

const plan = { ...drawPlan({ seed: 1, nodes: 1, faults: [] }), strong: undefined, healAtMs: 600 }

async function violationsWith(task: () => void): Promise<string[]> {
  const { violations } = await simulationRun(plan, { cluster: caskadeCluster, prepare: (world) => world.at(100, task) })
  return violations.map(({ checker, message }) => `${checker} ${message.split('. ')[0]}`)
}

const breakRule = (count: number) => invariant(false, 'count %s must be 0', count)
const reportOf = (count: number) => `invariants at 100.000: InvariantError: broken invariant: count ${count} must be 0`

test('a run reports each broken invariant once, even if the error is caught', async () => {
  const violations = await violationsWith(() => {
    for (const count of [1, 2, 1]) expect(() => breakRule(count)).toThrow()
  })
  expect(violations).toEqual([reportOf(1), reportOf(2)])
  expect(takeBrokenInvariants()).toEqual([])
})

test('a broken invariant that nothing catches ends the run with a violation', async () => {
  expect(await violationsWith(() => breakRule(1))).toEqual([reportOf(1)])
})

test('any other error outside the nodes rejects the run', async () => {
  await expect(violationsWith(() => JSON.parse('{'))).rejects.toThrow(SyntaxError)
})
