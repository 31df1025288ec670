import { indexBugs, unlockBug, unmarkedLossBug, withStrongNodeBug } from '@caskade/cluster/testing'
import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { caskadeCluster, clusterOf } from '../clusters/caskade-cluster.js'
import { storeDamaged } from '../faults/disk.js'
import { withIndexes } from '../plans/index-plans.js'
import type { Plan } from '../plans/plan.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'

/** A run with indexes, which has all of these faults. */
function indexPlan(seed: number, faults: string[], nodes = 4) {
  const plan = drawPlan({ seed, nodes, strong: true, faults, faultChance: 1 })
  const strong = { ...plan.strong!, history: false }
  return withIndexes({ ...plan, strong, buckets: [], operations: [], latencyMs: [1, 30], syncMs: [1, 20] })
}

test('indexes equal a full scan through kills and moves, and the same seed gives the same run', {
  timeout: 600_000,
}, async () => {
  const run = () => simulationRun(indexPlan(1, ['crash', 'join', 'leave']), { cluster: caskadeCluster })
  const { violations, counts, traceHash } = await run()
  expect(violations).toEqual([])
  for (const name of ['indexes.written', 'indexes.building', 'indexes.ready', 'fault.crash', 'fault.join'])
    expect(counts[name], name).toBeGreaterThan(0)
  expect((await run()).traceHash).toBe(traceHash)
})

/** Near the end, half of the records become unreadable on each node. */
function lossPlan(seed: number): Plan {
  const plan = indexPlan(seed, [], 3)
  const places = Array.from({ length: 500 }, (_, i) => i / 1000)
  const faults = Array.from({ length: plan.nodes }, (_, node) => ({
    kind: storeDamaged.name,
    atMs: plan.healAtMs - 500,
    durationMs: 1,
    details: { node, places, isRepaired: seed % 2 === 0 },
  }))
  return { ...plan, faults }
}

test('indexes are rebuilt after a loss on all replicas, and the checks notice one that is not', {
  timeout: 600_000,
}, async () => {
  const { CoordinatedNode } = await withStrongNodeBug(unmarkedLossBug)
  for (let seed = 1; seed <= seedsMax; seed++) {
    const plan = lossPlan(seed)
    expect((await simulationRun(plan, { cluster: caskadeCluster })).violations, `seed ${seed}`).toEqual([])
    const { violations } = await simulationRun(plan, { cluster: () => clusterOf(CoordinatedNode, plan) })
    if (violations.some(({ message }) => message.startsWith('at owner'))) return
  }
  expect.fail(`no violation in ${seedsMax} seeds`)
})

/** The first seed finds each bug now. Any change of the nodes may change that. */
const seedsMax = 20

test.each(ciCases(Object.entries(indexBugs), 0))('the checks notice that %s', { timeout: 600_000 }, async (_, bug) => {
  const { CoordinatedNode } = await withStrongNodeBug(bug)
  for (let seed = 1; seed <= seedsMax; seed++) {
    const plan = indexPlan(seed, [])
    const { violations } = await simulationRun(plan, { cluster: () => clusterOf(CoordinatedNode, plan) })
    if (violations.length === 0) continue
    if (violations[0]!.checker !== 'invariants')
      expect(violations.map(({ message }) => message)).toContainEqual(
        expect.stringMatching(/^after the commit.*the index/),
      )
    expect((await simulationRun(plan, { cluster: caskadeCluster })).violations, `seed ${seed}`).toEqual([])
    return
  }
  expect.fail(`no violation in ${seedsMax} seeds`)
})

test('an unlock in parts brings all writes through kills, and the checks notice one that does not', {
  timeout: 600_000,
}, async () => {
  const { CoordinatedNode } = await withStrongNodeBug(unlockBug)
  for (let seed = 1; seed <= seedsMax; seed++) {
    const drawn = indexPlan(seed, ['crash'])
    const plan = { ...drawn, strong: { ...drawn.strong!, config: { ...drawn.strong!.config, messageBytes: 100 } } }
    const { violations } = await simulationRun(plan, { cluster: () => clusterOf(CoordinatedNode, plan) })
    if (!violations.some(({ checker, message }) => checker === 'invariants' || message.startsWith('a lock ends')))
      continue
    expect((await simulationRun(plan, { cluster: caskadeCluster })).violations, `seed ${seed}`).toEqual([])
    return
  }
  expect.fail(`no violation in ${seedsMax} seeds`)
})
