import {
  CoordinatedNode,
  eventualBugs,
  quorumBugs,
  smallQuorumBugs,
  withMultiMasterBug,
  withZoneBug,
} from '@caskade/cluster/testing'
import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { caskadeCluster, clusterOf } from '../clusters/caskade-cluster.js'
import { eventualPlan } from '../plans/eventual-plans.js'
import type { Plan } from '../plans/plan.js'
import { quorumPlan } from '../plans/quorum-plans.js'
import { outageAt } from '../plans/recopy-plans.js'
import { simulationRun } from '../simulation-run.js'

test.for(
  ciCases(
    [
      { seed: 53, events: ['machines-given-up'] },
      { seed: 73, events: ['taken-back'] },
      { seed: 93, events: ['machines-given-up'] },
      { seed: 113, events: ['machines-given-up'] },
    ],
    0,
    1,
  ),
)(
  'changes of quorums and lost machines break no guarantee, and reach $events: seed $seed',
  async ({ seed, events }) => {
    const { violations, counts } = await simulationRun(quorumPlan(seed), { cluster: caskadeCluster })
    expect(violations).toEqual([])
    expect(events.filter((event) => counts[`event.${event}`] === undefined)).toEqual([])
  },
)

/** A node is cut off just before r=1 w=3 is changed to r=3 w=1. The change stalls, and is taken back while it is dead. */
function stalledChangePlan(): Plan {
  const drawn = quorumPlan(73)
  const bucket = { name: 'lww', rule: 'lww', n: 3, r: 1, w: 3 } as const
  const change = { chosen: 0, n: 3, w: 1, takesBack: true }
  return {
    ...drawn,
    replicas: 3,
    strong: undefined,
    buckets: [bucket],
    repair: { hintBytesMax: 0, repairIntervalMs: Number.POSITIVE_INFINITY },
    // One client writes at node 0, and another reads at the node that is cut off.
    operations: Array.from({ length: 200 }, (_, number) => ({
      kind: number % 2 === 0 ? 'put' : 'get',
      level: 'quorum',
      ...{ number, client: number % 2, coordinator: number % 2 },
      ...{ bucket: { ...bucket, isAltered: true }, keys: [`key${(number >> 1) % 10}`] },
      ...{ thinkMs: 150, timeoutMs: 100, attempts: 1, withContext: false, ifAbsent: false, expiresInMs: 0, padding: 0 },
    })),
    faults: [
      outageAt(1400, 16_000, { nodes: [1], how: 'cut' }),
      { kind: 'quorums-changed', atMs: 1500, durationMs: 15_000, details: change },
    ],
  }
}

const runWith = (Node: typeof CoordinatedNode) =>
  simulationRun(stalledChangePlan(), { cluster: (plan) => clusterOf(Node, plan) })

test('a change that is taken back while a node is dead lets no quorum read lack a write', async () => {
  const { violations, counts } = await runWith(CoordinatedNode)
  expect([violations, counts['event.taken-back-with-dead-node']]).toEqual([[], 1])
})

test.for(Object.entries(quorumBugs))('the simulator finds that %s', async ([_, bug]) => {
  const { violations } = await runWith((await withZoneBug(bug)).CoordinatedNode)
  expect(violations.map(({ checker }) => checker)).toContain('stale-reads')
})

/** Frames are lost while clients write with r = w = 1, without hints or repair. Then the quorums become majorities. */
function smallQuorumsPlan(): Plan {
  const plan = stalledChangePlan()
  const bucket = { name: 'lww', rule: 'lww', n: 3, r: 1, w: 1 } as const
  const [put] = plan.operations
  const operations = Array.from({ length: 120 }, (_, number) => ({
    ...put!,
    ...{ number, kind: number < 40 ? ('put' as const) : ('get' as const), coordinator: number % 3 },
    ...{ keys: [`key${number % 40}`], thinkMs: number === 40 ? 7000 : 15 },
  }))
  const faults = [
    { kind: 'partition-full', atMs: 550, durationMs: 700, details: { side: [1] } },
    { kind: 'quorums-changed', atMs: 5000, durationMs: 1, details: { chosen: 0, n: 3, w: 0, takesBack: false } },
  ]
  return { ...plan, nodes: 3, buckets: [bucket], operations, faults, healAtMs: 11_000 }
}

test.for([
  ['a change from small quorums', smallQuorumsPlan(), smallQuorumBugs.change],
  [
    'listings with small quorums',
    { ...smallQuorumsPlan(), seed: 1, healAtMs: 4000, hasListings: true },
    smallQuorumBugs.listing,
  ],
  ['eventual writes', eventualPlan(1309), eventualBugs],
] as const)('a plan of %s has no violation, but finds each of its bugs', async ([_, plan, bugs]) => {
  expect((await simulationRun(plan, { cluster: caskadeCluster })).violations).toEqual([])
  for (const [name, bug] of Object.entries(bugs)) {
    const { CoordinatedNode: Node } = await withMultiMasterBug(bug)
    expect((await simulationRun(plan, { cluster: () => clusterOf(Node, plan) })).violations, name).not.toEqual([])
  }
})
