import { multiMasterBugs, withMultiMasterBug } from '@caskade/cluster/testing'
import { PutRun } from '@caskade/engine/internal'
import { expect, test, vi } from 'vitest'
import { caskadeCluster, clusterOf } from '../clusters/caskade-cluster.js'
import { aimedPlan, bugCases } from '../plans/aimed-plans.js'
import { replacedLeaders } from '../plans/path-plans.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { runPlan } from '../seed-run.js'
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

const bucketRuns = bugCases.find(({ bug }) => bug === 'run-ignores-exceptions')!
const plansWithRuns = {
  'multi-master buckets': (seed: number) => aimedPlan(bucketRuns, seed),
  'strong partitions': (seed: number) => ({
    ...replacedLeaders(drawPlan({ seed, nodes: 3, strong: true, faults: [], faultChance: 1 })),
    buckets: [],
    operations: [],
  }),
}

test.each(Object.entries(plansWithRuns))(
  'a run of puts that the engine stores without its last one is found in %s',
  { timeout: 600_000 },
  async (_, planOf) => {
    const options = { nodes: undefined, cluster: 'caskade', faults: undefined, fidelity: 'engine' } as const
    const violationsOf = async (seed: number) => (await runPlan(planOf(seed), options)).violations
    const { writeTo } = PutRun.prototype
    for (let seed = 1; seed <= seedsMax; seed++) {
      const bug = vi.spyOn(PutRun.prototype, 'writeTo').mockImplementation(function (this: PutRun, store) {
        if (this.count > 1) this.count--
        return writeTo.call(this, store)
      })
      const violations = await violationsOf(seed).finally(() => bug.mockRestore())
      if (violations.length > 0) return expect(await violationsOf(seed), `seed ${seed}`).toEqual([])
    }
    expect.fail(`no violation in ${seedsMax} seeds`)
  },
)
