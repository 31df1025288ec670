import { expect, test } from 'vitest'
import { runSeed } from './seed-run.js'

// `.ci/run` goes on with the seeds from 3.
test.each([1, 2])('a cluster has no violation under faults: seed %i', async (seed) => {
  const { violations } = await runSeed(seed, {
    nodes: undefined,
    cluster: 'caskade',
    faults: undefined,
    fidelity: 'model',
  })
  expect(violations, `npm run -s sim -- --seed ${seed}`).toEqual([])
})
