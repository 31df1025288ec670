import { historyBugs, withStrongNodeBug } from '@caskade/cluster/testing'
import { expect, test } from 'vitest'
import { caskadeCluster, clusterOf } from '../clusters/caskade-cluster.js'
import { historyBugCases, historyPlan } from '../plans/history-plans.js'
import { simulationRun } from '../simulation-run.js'

/** Any change of the nodes may change which seeds find a bug. */
const seedsMax = 60

test.each(Object.keys(historyBugs) as (keyof typeof historyBugs)[])(
  'the readers notice that %s',
  { timeout: 600_000 },
  async (bug) => {
    const { CoordinatedNode } = await withStrongNodeBug(historyBugs[bug])
    const { seed: first, faults } = historyBugCases[bug]
    for (let seed = first; seed < first + seedsMax; seed++) {
      const plan = historyPlan(seed, faults)
      const { violations } = await simulationRun(plan, { cluster: () => clusterOf(CoordinatedNode, plan) })
      if (violations.length === 0) continue
      expect((await simulationRun(plan, { cluster: caskadeCluster })).violations, `seed ${seed}`).toEqual([])
      return
    }
    expect.fail(`no violation in ${seedsMax} seeds`)
  },
)
