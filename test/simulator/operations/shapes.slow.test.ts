import { expect, test } from 'vitest'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { failoverTime, messagesPerOperation, recordBytes } from '../loads/request-costs.js'
import type { Plan } from '../plans/plan.js'
import { longOutage, oneCrash, withBuckets, withShapes } from '../plans/shape-policy.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'

const run = (plan: Plan) => simulationRun(plan, { cluster: caskadeCluster })
const planOf = (seed: number, nodes: number, faults: string[] = []) =>
  drawPlan({ seed, nodes, strong: false, faults, faultChance: 1 })
const long = { timeout: 600_000 }

test('seeds have every n up to 5 with every r + w > n', () => {
  const plans = Array.from({ length: 1500 }, (_, seed) => withShapes({ ...planOf(1, 5), seed, operations: [] }, false))
  const shapes = plans.flatMap(({ buckets }) => buckets)
  expect(shapes.every(({ n, r, w }) => r + w > n && r <= n && w <= n)).toBe(true)
  expect(new Set(shapes.map(({ n, r, w }) => `${n} ${r} ${w}`)).size).toBe(1 + 3 + 6 + 10 + 15)
})

test.each([1, 2, 3])('no violation in a long outage after which fallbacks are owners: seed %i', long, async (seed) => {
  const { violations, counts } = await run(longOutage(planOf(seed, 8)))
  expect(violations).toEqual([])
  expect(counts['event.halted']).toBe(1)
})

test.each([1, 2, 3])('others take over at once from a node that crashes: seed %i', long, async (seed) => {
  expect((await run(oneCrash(withShapes(planOf(seed, 5), false)))).violations).toEqual([])
})

test('the checks of costs find a slow failover, too many messages and too large records', long, async () => {
  const plan = withBuckets(oneCrash(planOf(1, 3)), (bucket) => ({ ...bucket, rule: 'siblings', r: 2, w: 2 }))
  const operations = plan.operations.map((each) => ({
    ...each,
    keys: [`key${each.number % 12}`],
    level: 'quorum' as const,
    withContext: false,
  }))
  const { history, counts } = await run({ ...plan, operations, reportsDisconnects: false })
  expect(failoverTime(plan, history)).not.toEqual([])
  expect(messagesPerOperation({ ...plan, faults: [] }, history, 3 * counts.requestMessages!)).not.toEqual([])
  expect(recordBytes({ ...plan, siblingsMax: 1 }, history, 4)).not.toEqual([])
  expect(recordBytes(plan, history, 1)).not.toEqual([])
})

test('moves end after the only owner of a bucket has lost its disk', long, async () => {
  const plan = withBuckets(planOf(1, 4, ['disk-lost']), (bucket) => ({ ...bucket, n: 1, r: 1, w: 1 }))
  const { violations, history } = await run(plan)
  expect(violations).toEqual([])
  expect(history.lostDisks).toBe(1)
})
