import { multiMasterBugs, withMultiMasterBug } from '@caskade/cluster/testing'
import { expect, test } from 'vitest'
import { caskadeCluster, clusterOf } from '../clusters/caskade-cluster.js'
import { aimedPlan, bugCases } from '../plans/aimed-plans.js'
import { simulationRun } from '../simulation-run.js'
import { engineDisk } from '../world/engine-disk.js'

/** Any change of the nodes may change which seeds find a bug. */
const seedsMax = 60

test('each bug has a plan', () => {
  expect(bugCases.map(({ bug }) => bug).sort()).toEqual(Object.keys(multiMasterBugs).sort())
})

const overEngine = { ...bugCases.find(({ bug }) => bug === 'ack-before-write')!, disks: { makeDisk: engineDisk } }

test.each([...bugCases.map((each) => ({ ...each, disks: {} })), overEngine])(
  '$bug is found, by a plan that has no violation without it',
  { timeout: 600_000 },
  async (bugCase) => {
    const { CoordinatedNode } = await withMultiMasterBug(multiMasterBugs[bugCase.bug])
    for (let seed = bugCase.seed; seed < bugCase.seed + seedsMax; seed++) {
      const plan = aimedPlan(bugCase, seed)
      const { violations } = await simulationRun(plan, {
        ...bugCase.disks,
        cluster: () => clusterOf(CoordinatedNode, plan),
      })
      if (violations.length === 0) continue
      expect(
        (await simulationRun(plan, { ...bugCase.disks, cluster: caskadeCluster })).violations,
        `seed ${seed}`,
      ).toEqual([])
      return
    }
    expect.fail(`no violation in ${seedsMax} seeds`)
  },
)
