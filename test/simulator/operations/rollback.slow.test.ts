import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { growingAfterWrongClocks, oldCopyPlan } from '../plans/rollback-plans.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'

test.for(
  ciCases(
    [
      { seed: 6, when: 'before it serves' },
      { seed: 9, when: 'after it has served alone' },
      { seed: 12, when: 'before its strong partitions start' },
      { seed: 14, when: 'after its strong partitions have started' },
    ],
    0,
    1,
  ),
)('an old copy of a disk that is noticed $when breaks no guarantee: seed $seed', async ({ seed }) => {
  const { violations, counts } = await simulationRun(oldCopyPlan(seed), { cluster: caskadeCluster })
  expect([violations, counts['event.old-copy-detected']]).toEqual([[], 1])
  expect(counts['event.deleted-values-removed']).toBeGreaterThan(0)
})

test('nodes that join after all clocks were ahead lose no write when one of them is lost', async () => {
  const plan = growingAfterWrongClocks(drawPlan({ seed: 3, nodes: 3, strong: false, faults: [] }))
  const { violations, counts } = await simulationRun(plan, { cluster: caskadeCluster })
  expect([violations, counts['fault.all-clocks-wrong'], counts['event.deleted-values-removed']]).toEqual([
    [],
    1,
    undefined,
  ])
})
