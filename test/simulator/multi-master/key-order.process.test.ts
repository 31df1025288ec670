import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { seedWithBug } from '../bugs/bug-search.js'
import { keyOrderBugs } from '../bugs/key-order-bugs.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { keyOrderPlan } from '../plans/bucket-index-plans.js'
import { type RunResult, simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number): Promise<RunResult> => simulationRun(keyOrderPlan(seed), { cluster: caskadeCluster })
const seeds = Array.from({ length: 24 }, (_, i) => i + 1)

test.for(ciCases(seeds, 0, 1, 3, 4))(
  'a listing has each acknowledged key once and in order: seed %i',
  { timeout },
  async (seed) => {
    const { violations, counts } = await run(seed)
    expect(violations).toEqual([])
    for (const name of ['listings', 'compared', 'rebuilds']) expect(counts[`keyOrder.${name}`], name).toBeGreaterThan(0)
  },
)

test.for(ciCases(keyOrderBugs, 1))(
  'the checks notice that $title',
  { timeout },
  async ({ seed, violation, ...bug }) => {
    expect((await run(await seedWithBug(bug, { seed, plan: 'keyOrderPlan', violation }))).violations).toEqual([])
  },
)
