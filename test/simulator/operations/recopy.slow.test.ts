import { CoordinatedNode, heldBy, recopyBugs, withMultiMasterBug } from '@caskade/cluster/testing'
import { expect, test } from 'vitest'
import { clusterOf } from '../clusters/caskade-cluster.js'
import type { PlannedFault } from '../faults/fault.js'
import type { Plan, PlannedOperation } from '../plans/plan.js'
import { outageAt, withOutages } from '../plans/recopy-plans.js'
import { withBuckets } from '../plans/shape-policy.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'

const seeds = process.env.CASKADE_TEST_SHORT ? [1] : [1, 2, 3, 4, 5]

/** Five machines with both kinds of bucket, and no other faults. */
function planOf(seed: number, ms: number, outages: PlannedFault[], quorums = { r: 2, w: 2 }): Plan {
  const drawn = drawPlan({ seed, nodes: 5, strong: true, faults: [] })
  const plan: Plan = {
    ...drawn,
    replicas: 3,
    strong: { ...drawn.strong!, owners: 3, history: seed % 2 === 0 },
    latencyMs: [0.2, 3],
    syncMs: [1, 20],
  }
  return withBuckets(withOutages(plan, ms, outages), (bucket) => ({ ...bucket, ...quorums }))
}

const withOperations = (plan: Plan, change: (number: number) => Partial<PlannedOperation>): Plan => ({
  ...plan,
  operations: plan.operations.map((each) => ({ ...each, ...change(each.number) })),
})

async function run(plan: Plan, Node: typeof CoordinatedNode) {
  const { violations, topology, counts } = await simulationRun(plan, { cluster: () => clusterOf(Node, plan) })
  expect(violations).toEqual([])
  const { members } = topology!
  return {
    topology: topology!,
    counts,
    timesOut: members.map(({ outages }) => outages?.times ?? 0),
    shares: members.map(({ number }) => heldBy(topology!, number).length),
  }
}

type Story = (seed: number, Node: typeof CoordinatedNode) => Promise<void>

const returning =
  (how: 'crash' | 'cut', stage: 'out' | 'partly copied' | 'copied'): Story =>
  async (seed, Node) => {
    const outage = outageAt(1500, 30_000, { nodes: [2], how, until: [2, stage] })
    const { timesOut, shares } = await run(planOf(seed, 25_000, [outage]), Node)
    expect(timesOut).toEqual([0, 0, 1, 0, 0])
    expect(shares[2]).toBeGreaterThanOrEqual(19)
  }

/** Member 5 is lost for good. Member 1 ends as soon as it has marked that one out, and returns later. */
function decidingNodeEnds(seed: number, how: 'crash' | 'stop', durability: 'process' | 'machine'): Plan {
  const plan = planOf(seed, 25_000, [
    outageAt(1500, 60_000, { nodes: [4], how: 'lost' }),
    outageAt(1500, 15_000, { nodes: [0], how, from: [4, 'out'] }),
  ])
  return { ...plan, strong: { ...plan.strong!, config: { ...plan.strong!.config, durability } } }
}

const stories = {
  async 'five machines lose the first for good, heal, lose the second, and heal'(seed, Node) {
    const outages = [
      outageAt(1500, 60_000, { nodes: [0], how: 'lost' }),
      outageAt(1500, 60_000, { nodes: [1], how: 'lost', from: [0, 'copied'] }),
    ]
    const { topology, shares, counts } = await run(planOf(seed, 40_000, outages), Node)
    expect(shares).toEqual([0, 0, 32, 32, 32])
    expect(topology.voters).toEqual([3, 4, 5])
    expect(counts['event.writes-may-be-lost']).toBeUndefined()
  },

  async 'a node returns before its time is over'(seed, Node) {
    const plan = planOf(seed, 15_000, [outageAt(1500, 10_000, { nodes: [2], how: 'crash' })])
    const { timesOut, counts } = await run({ ...plan, recopyAfterMs: 12_000 }, Node)
    expect(timesOut).toEqual([0, 0, 0, 0, 0])
    expect(counts['event.recopy-waiting']).toBeGreaterThanOrEqual(4)
  },

  'a node returns as the copying begins': returning('crash', 'out'),
  'a node returns during the copying': returning('crash', 'partly copied'),
  'a node returns after the copying': returning('crash', 'copied'),
  'a node is cut off until all is copied': returning('cut', 'copied'),

  async 'two of five machines are cut off for long'(seed, Node) {
    const plan = planOf(seed, 25_000, [outageAt(1500, 20_000, { nodes: [3, 4], how: 'cut' })])
    // Gossip may find the second machine two seconds after the first, so the wait must be longer than that.
    const { timesOut, counts } = await run({ ...plan, recopyAfterMs: 8000 }, Node)
    expect(timesOut).toEqual([0, 0, 0, 0, 0])
    expect(counts['event.recopy-held']).toBeGreaterThan(0)
  },

  async 'all cables fail, and one is mended a little later than the others'(seed, Node) {
    const outages = [0, 1, 2, 3, 4].map((node) =>
      outageAt(1500, node === 4 ? 52_000 : 40_000, { nodes: [node], how: 'cut' }),
    )
    const { timesOut } = await run({ ...planOf(seed, 55_000, outages), recopyAfterMs: 22_000 }, Node)
    expect(timesOut).toEqual([0, 0, 0, 0, 0])
  },

  async 'the deciding node dies with its decision'(seed, Node) {
    for (const plan of [decidingNodeEnds(seed, 'crash', 'machine'), decidingNodeEnds(seed, 'stop', 'process')])
      expect((await run(plan, Node)).shares[4]).toBe(0)
  },

  async 'a node comes and goes'(seed, Node) {
    const outages = [0, 1, 2, 3, 4].map((i) => outageAt(1500 + 17_000 * i, 11_000, { nodes: [2], how: 'crash' }))
    const { timesOut } = await run(planOf(seed, 85_000, outages), Node)
    expect([2, 3]).toContain(timesOut[2])
  },

  async 'a node has the only copy of writes when it dies'(seed, Node) {
    const outages = [
      outageAt(1000, 600, { nodes: [2], how: 'cut' }),
      outageAt(1100, 30_000, { nodes: [2], how: 'crash', until: [2, 'copied'] }),
    ]
    const plan = withOperations(planOf(seed, 25_000, outages), (number) => ({
      kind: 'put',
      level: 'one',
      keys: [`key${number}`],
      client: number,
      thinkMs: 520,
      coordinator: 2,
      expiresInMs: 0,
    }))
    expect((await run({ ...plan, operations: plan.operations.slice(0, 60) }, Node)).timesOut[2]).toBe(1)
  },

  async 'a node that is cut off is a quorum for reads'(seed, Node) {
    const plan = planOf(seed, 40_000, [outageAt(1500, 40_000, { nodes: [2], how: 'cut' })], { r: 1, w: 3 })
    const busy = withOperations(plan, (number) => ({
      level: 'quorum',
      kind: number % 2 === 0 ? 'get' : 'put',
      coordinator: number % 2 === 0 ? 2 : 0,
      keys: [`key${number % 7}`],
      timeoutMs: 300,
      attempts: 1,
    }))
    expect((await run(busy, Node)).timesOut[2]).toBe(1)
  },
} satisfies Record<string, Story>

test.for(Object.entries(stories))('%s', async ([, story]) => {
  for (const seed of seeds) await story(seed, CoordinatedNode)
})

// Rule 13 of docs/internals/cluster/strong.md: only the lost member may have an acknowledged write, so an operator must give it up.
test('if the deciding node loses unsynced writes, only the partitions that it shares with the lost one wait', async () => {
  const plan = decidingNodeEnds(3, 'crash', 'process')
  const { violations, topology } = await simulationRun(plan, { cluster: () => clusterOf(CoordinatedNode, plan) })
  const waiting = heldBy(topology!, 5)
  expect(waiting).not.toEqual([])
  expect(heldBy(topology!, 1)).toEqual(expect.arrayContaining(waiting))
  const expected = RegExp(`^(strong partition (${waiting.join('|')}) does not answer|moves have not ended)`)
  expect(violations.filter(({ message }) => !expected.test(message))).toEqual([])
})

const finders: Record<keyof typeof recopyBugs, keyof typeof stories> = {
  'a returned node drops writes that only it has': 'a node has the only copy of writes when it dies',
  'a move leaves out owners that are a quorum': 'a node that is cut off is a quorum for reads',
  'a returned node gets no share': 'a node returns after the copying',
  'a node that is out keeps its vote': 'five machines lose the first for good, heal, lose the second, and heal',
  'only the first member decides': 'five machines lose the first for good, heal, lose the second, and heal',
  'a node that comes and goes is taken back at once': 'a node comes and goes',
  'time without a majority counts': 'all cables fail, and one is mended a little later than the others',
}

test.for(Object.entries(finders))('the simulator finds that %s', async ([bug, story]) => {
  const { CoordinatedNode: WithBug } = await withMultiMasterBug(recopyBugs[bug as keyof typeof recopyBugs])
  await expect(stories[story](1, WithBug)).rejects.toMatchObject({ name: 'AssertionError' })
})
