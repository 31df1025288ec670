import { sharedReadBugs, withStrongNodeBug } from '@caskade/cluster/testing'
import { expect, test } from 'vitest'
import { caskadeCluster, clusterOf } from '../clusters/caskade-cluster.js'
import { withHotKey } from '../loads/hot-key-load.js'
import type { Plan } from '../plans/plan.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'

/** Any change of the nodes may change which seeds find a bug. */
const seedsMax = 60

const planOf = (seed: number, faults: readonly string[]): Plan =>
  withHotKey({
    ...drawPlan({ seed, nodes: 3, strong: true, faults, faultChance: 1 }),
    buckets: [],
    operations: [],
  })

test.each([
  ['a read shares one that has already left', 2, ['reordering'], 'a hot key is not linearizable'],
  ['a shared read overtakes an earlier write of its client', 2, ['crash'], 'is out of order'],
  ['a write overtakes an earlier shared read of its client', 2, ['crash'], 'is out of order'],
] as const)('the simulator finds that %s', { timeout: 600_000 }, async (bug, first, faults, violation) => {
  const { CoordinatedNode } = await withStrongNodeBug(sharedReadBugs[bug]!)
  for (let seed = first; seed < first + seedsMax; seed++) {
    const plan = planOf(seed, faults)
    const { violations } = await simulationRun(plan, { cluster: () => clusterOf(CoordinatedNode, plan) })
    if (!JSON.stringify(violations).includes(violation)) continue
    const withoutBug = await simulationRun(plan, { cluster: caskadeCluster })
    expect(withoutBug.violations, `seed ${seed}`).toEqual([])
    expect(withoutBug.counts['strong.sharedReads']).toBeGreaterThan(0)
    return
  }
  expect.fail(`no violation in ${seedsMax} seeds`)
})
