import { CoordinatedNode, withZoneBug, zoneBugs } from '@caskade/cluster/testing'
import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { clusterOf, partitions } from '../clusters/caskade-cluster.js'
import type { PlannedFault } from '../faults/fault.js'
import { statedTolerance } from '../faults/operator.js'
import type { Plan } from '../plans/plan.js'
import { outageAt } from '../plans/recopy-plans.js'
import { statusPlan, zonePlan } from '../plans/zone-plans.js'
import { simulationRun } from '../simulation-run.js'
import type { World } from '../world/world.js'
import { probeWrites } from '../world/write-probe.js'

const fault = (kind: string, details: object, atMs: number, durationMs = 1e6): PlannedFault => ({
  kind,
  atMs,
  durationMs,
  details,
})
const setReplicas = (replicas: number, atMs: number) =>
  fault('replicas', { replicas, id: `${atMs}`.padStart(16, '0'), through: 0 }, atMs)

/** `zones` has a letter for each node. Those after `nodes` join. */
function planOf(
  zones: string,
  seconds: number,
  faults: PlannedFault[],
  { nodes = zones.length, replicas = 3, n = 3 } = {},
) {
  const locations = [...zones].map((zone, i) => ({ zone, host: `host${i}` }))
  const plan = zonePlan(1, { locations, nodes, replicas, n }, 1000 * seconds, faults)
  return { ...plan, clockDrift: 0, strong: { owners: plan.strong!.owners, config: {} } }
}

async function run(plan: Plan, prepare: (world: World) => void = () => {}, Node = CoordinatedNode) {
  const result = await simulationRun(plan, { cluster: () => clusterOf(Node, plan), prepare })
  expect(result.violations.map(({ message }) => message)).toEqual([])
  return result
}

/** Each of these nodes must have written to all partitions between the two times. */
async function expectWrites(plan: Plan, nodes: number[], fromMs: number, untilMs: number, Node = CoordinatedNode) {
  const down: string[][] = []
  const probe = (world: World) => {
    for (const index of nodes) probeWrites(world, [world.nodes[index]!], untilMs - fromMs, (each) => down.push(each))
  }
  const result = await run(plan, (world) => world.at(fromMs, () => probe(world)), Node)
  expect(down).toEqual(nodes.map(() => []))
  return result
}

async function loseZone(zone: string, Node = CoordinatedNode) {
  const zones = 'aaabbc'
  const joins = [1, 2, 3].map((i) => fault('join', {}, 700 * i))
  const plan = planOf(zones, 17, [...joins, fault('zone-lost', { node: zones.indexOf(zone) }, 9000)], { nodes: 3 })
  await expectWrites(plan, [zone === 'c' ? 0 : 5], 9100, 16_500, Node)
}

test.for(ciCases([...'abc'], 0))('a cluster that has grown zone by zone loses zone %s', (zone) => loseZone(zone))

test('a zone fails while it has two of the four owners of moving partitions', async () => {
  const down: string[][] = []
  await run(planOf('abca', 20, [fault('join', {}, 1000)], { nodes: 3 }), (world) => {
    const stop = world.watch(() => {
      if (!world.topology!.rows.some((configs) => configs.at(-1)!.settled && configs.at(-1)!.owners.length === 4))
        return
      stop()
      world.after(0, () => {
        for (const index of [0, 3]) world.nodes[index]!.crash()
        probeWrites(world, world.nodes.slice(1, 3), 8000, (each) => down.push(each))
      })
    })
  })
  expect(down).toEqual([[]])
})

async function cutLink(zones: string, isOneWay: boolean, Node = CoordinatedNode) {
  const plan = planOf(zones, 10, [fault('link-cut', { from: 0, to: 1, isOneWay }, 2000)])
  const { counts } = await expectWrites(plan, [0, 1, 2], 5500, 7000, Node)
  const ends = isOneWay ? 1 : 2
  expect([counts['event.link-broken'], counts['event.link-restored']]).toEqual([ends, ends])
}

test.for([
  ['abc', false],
  ['abcab', true],
] as const)('in zones %s all nodes take all writes 5 s after a link breaks (one way: %s)', ([zones, isOneWay]) =>
  cutLink(zones, isOneWay),
)

test('the replication factor goes from 1 to 3, to 5 and back to 1 under load, and status follows it', async () => {
  const faults = [setReplicas(3, 2000), setReplicas(5, 10_000), setReplicas(1, 20_000)]
  const copies: unknown[] = []
  await run(planOf('abcab', 34, faults, { replicas: 1, n: 1 }), (world) => {
    const check = () => {
      const { replicas, members } = world.nodes[0]!.process!.overview!
      copies.push([replicas, members.reduce((sum, { holds }) => sum + holds, 0) / partitions])
    }
    for (const atMs of [1900, 9900, 19_900, 33_900]) world.at(atMs, check)
  })
  expect(copies).toEqual([1, 3, 5, 1].map((replicas) => [replicas, replicas]))
})

test('five replicas survive two failures at once, as status says', async () => {
  const plan = planOf('abcab', 12, [outageAt(3000, 1e6, { nodes: [0, 1], how: 'crash' })], { replicas: 5, n: 5 })
  const [stated, down]: unknown[][] = [[], []]
  await run(plan, (world) => {
    world.at(2900, () => void stated!.push(statedTolerance(world, world.nodes[0]!)))
    world.at(3100, () => probeWrites(world, world.nodes.slice(2), 8000, (each) => down!.push(each)))
  })
  expect([stated, down]).toEqual([[{ nodes: 2, machines: 2, zones: 1 }], [[]]])
})

test('the partitions of a dead node with one replica wait for it, and are never copied from nowhere', async () => {
  const outage = outageAt(2000, 1e6, { nodes: [2], how: 'stop' })
  const plan = { ...planOf('abc', 14, [outage], { replicas: 1, n: 1 }), recopyAfterMs: 2000 }
  let seen: unknown
  const { topology } = await run(plan, (world) =>
    world.at(13_000, () => {
      seen = world.nodes[0]!.process!.overview
    }),
  )
  expect(seen).toMatchObject({ copyingTo: [], members: [{}, {}, { recopy: { phase: 'held', brake: 'only-copy' } }] })
  expect(topology!.members[2]!.outages).toBeUndefined()
})

test.for(ciCases([1, 2, 3, 4, 5, 6], 2))('whatever status says is tolerated may happen, seed %i', async (seed) => {
  await run(statusPlan(seed))
})

const finders: Record<keyof typeof zoneBugs, (Node: typeof CoordinatedNode) => Promise<unknown>> = {
  'the voters are not spread over zones': (Node) => loseZone('a', Node),
  'status counts the nodes of a zone as one': (Node) =>
    run(planOf('aabb', 20, [fault('stated-failures', { stream: 0 }, 2000)]), undefined, Node),
  'a relay is only asked, and never used': (Node) => cutLink('abc', false, Node),
}

test.for(Object.entries(finders))('the simulator finds that %s', async ([bug, find]) => {
  const { CoordinatedNode: WithBug } = await withZoneBug(zoneBugs[bug as keyof typeof zoneBugs])
  await expect(find(WithBug)).rejects.toMatchObject({ name: 'AssertionError' })
})
