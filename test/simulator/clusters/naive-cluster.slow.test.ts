import { expect, test } from 'vitest'
import type { Plan } from '../plans/plan.js'
import { shrinkPlan } from '../plans/plan-shrink.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'
import { naiveCluster } from './naive-cluster.js'

const plan = (seed: number) => drawPlan({ seed, nodes: 5, strong: false })
const run = (plan: Plan) => simulationRun(plan, { cluster: naiveCluster })

test('four checkers find violations of the naive cluster', async () => {
  const found = new Set<string>()
  for (let seed = 1; seed <= 25; seed++)
    for (const { checker } of (await run(plan(seed))).violations) found.add(checker)
  expect([...found]).toEqual(expect.arrayContaining(['expired-reads', 'lost-writes', 'session-reads', 'stale-reads']))
})

test('the same plan gives the same run, and another seed gives another run', async () => {
  const hashes = new Set<string>()
  for (let seed = 1; seed <= 5; seed++) {
    const { traceHash } = await run(plan(seed))
    expect((await run(plan(seed))).traceHash).toBe(traceHash)
    hashes.add(traceHash)
  }
  expect(hashes.size).toBe(5)
})

test('tracing does not change the run', async () => {
  const lines: string[] = []
  const traced = await simulationRun(plan(3), { cluster: naiveCluster, log: (line) => lines.push(line) })
  expect(traced.traceHash).toBe((await run(plan(3))).traceHash)
  expect(lines.length).toBeGreaterThan(100)
})

test('a failing plan is shrunk to a few operations and faults', async () => {
  let failing: Plan | undefined
  for (let seed = 1; failing === undefined; seed++)
    if ((await run(plan(seed))).violations.some(({ checker }) => checker === 'lost-writes')) failing = plan(seed)
  const shrunk = await shrinkPlan(failing, 'lost-writes', async (each) => (await run(each)).violations, 400)
  expect((await run(shrunk.plan)).violations.map(({ checker }) => checker)).toContain('lost-writes')
  expect(shrunk.plan.operations.length).toBeLessThan(5)
  expect(shrunk.plan.faults.length).toBeLessThan(3)
})
