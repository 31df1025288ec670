import { expect, test } from 'vitest'
import { caskadeCluster } from './clusters/caskade-cluster.js'
import { missingWrites, withPaths } from './plans/path-plans.js'
import type { Plan } from './plans/plan.js'
import { drawPlan } from './plans/swarm-policy.js'
import { simulationRun } from './simulation-run.js'

const drawn = drawPlan({ seed: 1, nodes: 3, strong: false, faults: [] })

test.each<[Plan['unpackedNodes'], string[]]>([
  [undefined, ['packed', 'general', 'readsLeft', 'entryLoads', 'blindWrites', 'writesLeft', 'secondMints']],
  ['all', ['general', 'secondMints']],
])('with unpackedNodes %s, a run has no violation and counts %j', async (unpackedNodes, names) => {
  const plan = { ...missingWrites(drawn), unpackedNodes }
  const { violations, counts } = await simulationRun(plan, { cluster: caskadeCluster })
  expect(violations).toEqual([])
  const reached = Object.keys(counts).filter((name) => name.startsWith('path.') && counts[name]! > 0)
  expect(reached).toEqual(names.map((name) => `path.${name}`))
})

test('seeds have each mix of paths, with and without replacesAll', () => {
  const plan = { ...drawn, features: [], operations: missingWrites(drawn).operations.slice(0, 12) }
  const features = Array.from({ length: 60 }, (_, seed) => withPaths({ ...plan, seed }).features.join())
  expect(new Set(features).size).toBe(6)
})
