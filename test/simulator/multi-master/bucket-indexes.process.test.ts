import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { bucketIndexBugs } from '../bugs/bucket-index-bugs.js'
import { seedWithBug } from '../bugs/bug-search.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { bucketIndexPlan } from '../plans/bucket-index-plans.js'
import { type RunResult, simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number): Promise<RunResult> => simulationRun(bucketIndexPlan(seed), { cluster: caskadeCluster })
const seeds = Array.from({ length: 24 }, (_, i) => i + 1)

test.for(ciCases(seeds, 0, 1, 4, 7))(
  'queries equal listings, and entries equal records: seed %i',
  { timeout },
  async (seed) => {
    const { violations, counts } = await run(seed)
    expect(violations).toEqual([])
    for (const name of ['written', 'compared', 'building'])
      expect(counts[`bucketIndexes.${name}`], name).toBeGreaterThan(0)
  },
)

test.for(ciCases(bucketIndexBugs, 0))('the checks notice that $title', { timeout }, async ({ seed, ...bug }) => {
  const search = { seed, plan: 'bucketIndexPlan', violation: '^a query of| the entry ' }
  expect((await run(await seedWithBug(bug, search))).violations).toEqual([])
})
