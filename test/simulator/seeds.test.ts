import { expect, test } from 'vitest'
import { runSeed } from './seed-run.js'

// `.ci/run` goes on with the seeds from 11.
test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])('a cluster has no violation under faults: seed %i', async (seed) => {
  const { violations } = await runSeed(seed, {
    nodes: undefined,
    cluster: 'caskade',
    faults: undefined,
    fidelity: 'model',
  })
  expect(violations, `npm run -s sim -- --seed ${seed}`).toEqual([])
})
