import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { seedWithBug } from '../bugs/bug-search.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { nestingPlan } from '../plans/nesting-plans.js'
import { type RunResult, simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number): Promise<RunResult> => simulationRun(nestingPlan(seed), { cluster: caskadeCluster })
/** Seed 17 refuses no change for its keys. */
const seeds = Array.from({ length: 21 }, (_, i) => i + 1).filter((seed) => seed !== 17)

test.for(ciCases(seeds, 2))('no change of nested buckets hides a key: seed %i', { timeout }, async (seed) => {
  const { violations, counts } = await run(seed)
  expect(violations).toEqual([])
  for (const name of ['created', 'notEmpty', 'reads']) expect(counts[`nesting.${name}`], name).toBeGreaterThan(0)
})

const bugs = [
  {
    title: 'no key is sought after the fence',
    file: 'buckets/bucket-settings.js',
    text: 'await change.check(false)',
    seed: 4,
  },
  {
    title: 'a strong bucket takes writes in a change',
    file: 'key-view.js',
    text: " || bucket.state !== 'active'",
    seed: 124,
  },
]

test.for(ciCases(bugs, 0))('the checks notice that $title', { timeout }, async (bug) => {
  // Every fourth seed has no faults, and so the most changes.
  const search = { seeds: seeds.map((_, i) => bug.seed + 4 * i), plan: 'nestingPlan', violation: 'has found the' }
  expect((await run(await seedWithBug({ ...bug, instead: '' }, search))).violations).toEqual([])
})
