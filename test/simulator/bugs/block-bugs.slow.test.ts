import { blockBugs, directPutBug, withStrongNodeBug } from '@caskade/cluster/testing'
import { expect, test } from 'vitest'
import { caskadeCluster, clusterOf } from '../clusters/caskade-cluster.js'
import { replacedLeaders } from '../plans/path-plans.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'

/** Any change of the nodes may change which seeds find a bug. */
const seedsMax = 60

const bugs = { ...blockBugs, 'a direct put is sent to the next leader with another value': directPutBug }

test.each<[string, number, string[], typeof replacedLeaders?]>([
  ['an entry of a block is taken after a gap', 2, ['loss']],
  ['a follower does not store what a block has committed', 1, ['crash']],
  ['commands do not see packed entries', 1, ['loss']],
  ['a direct put is sent to the next leader with another value', 1, [], replacedLeaders],
])('the simulator finds that %s', { timeout: 600_000 }, async (bug, first, faults, aim?) => {
  const { CoordinatedNode } = await withStrongNodeBug(bugs[bug as keyof typeof bugs])
  for (let seed = first; seed < first + seedsMax; seed++) {
    const drawn = drawPlan({ seed, nodes: 3, strong: true, faults, faultChance: 1 })
    const plan = { ...(aim?.(drawn) ?? drawn), buckets: [], operations: [] }
    const { violations } = await simulationRun(plan, { cluster: () => clusterOf(CoordinatedNode, plan) })
    if (violations.length === 0) continue
    expect((await simulationRun(plan, { cluster: caskadeCluster })).violations, `seed ${seed}`).toEqual([])
    return
  }
  expect.fail(`no violation in ${seedsMax} seeds`)
})
