import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { caskadeCluster } from './clusters/caskade-cluster.js'
import { withShapes } from './plans/shape-policy.js'
import { drawPlan } from './plans/swarm-policy.js'
import { simulationRun } from './simulation-run.js'

const run = (seed: number, nodes: number) =>
  simulationRun(withShapes(drawPlan({ seed, nodes }), true), { cluster: caskadeCluster })

// seeds.test.ts runs the seeds from 1 on.
test('ten nodes have no violation under faults', { timeout: 600_000 }, async () => {
  for (let seed = 1001; seed <= 1000 + rounds(8, 2); seed++)
    expect((await run(seed, 10)).violations, `npm run -s sim -- --seed ${seed}`).toEqual([])
})

test('three nodes have no violation under faults; each owns every key', { timeout: 600_000 }, async () => {
  for (let seed = 1; seed <= rounds(12, 4); seed++)
    expect((await run(seed, 3)).violations, `npm run -s sim -- --nodes 3 --seed ${seed}`).toEqual([])
})

test('the same seed gives the same run', async () => {
  for (const seed of [1, 2]) {
    const { traceHash, history } = await run(seed, 10)
    const again = await run(seed, 10)
    expect(again.traceHash).toBe(traceHash)
    expect(again.history).toEqual(history)
  }
})
