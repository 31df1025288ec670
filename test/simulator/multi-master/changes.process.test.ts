import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { seedWithBug } from '../bugs/bug-search.js'
import { changeBugs } from '../bugs/change-bugs.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { changesPlan } from '../plans/change-plans.js'
import { type RunResult, simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number): Promise<RunResult> => simulationRun(changesPlan(seed), { cluster: caskadeCluster })
/**
 * The only replica of some keys is given up in seed 83, and loses its disk in seed 398. Seed 1 has no events, because its
 * history begins as the writes end.
 */
const seeds = [83, 398, ...Array.from({ length: 20 }, (_, i) => i + 2)]

test.for(ciCases(seeds, 0, 1, 5, 6))(
  'a mirror follows the multi-master buckets: seed %i',
  { timeout },
  async (seed) => {
    const { violations, counts } = await run(seed)
    expect(violations).toEqual([])
    expect(counts['changes.events']).toBeGreaterThan(0)
    if (seed > 21) expect(counts['changes.resets']).toBeGreaterThan(0)
  },
)

test.for(ciCases(changeBugs, 0))('the checks notice that $title', { timeout }, async ({ seed, violation, ...bug }) => {
  // The seed's last digit selects the kind of plan.
  const search = { seeds: Array.from({ length: 30 }, (_, i) => seed + 10 * i), plan: 'changesPlan', violation }
  expect((await run(await seedWithBug(bug, search))).violations).toEqual([])
})
