import { CoordinatedNode, healthBugs, heldBy, withHealthBug } from '@caskade/cluster/testing'
import { wallMsOf } from '@caskade/engine'
import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { clusterOf } from '../clusters/caskade-cluster.js'
import type { PlannedFault } from '../faults/fault.js'
import { saysAnyMayEnd } from '../faults/operator.js'
import { grayPlan, healthPlan } from '../plans/gray-plans.js'
import type { Plan } from '../plans/plan.js'
import { outageAt } from '../plans/recopy-plans.js'
import { simulationRun } from '../simulation-run.js'
import { wallClockBeginsMs } from '../world/simulated-node.js'
import type { World } from '../world/world.js'

const dayMs = 86_400_000
const allFiles = ['journal', 'store', 'register']
const fault = (kind: string, details: object, atMs = 3000, durationMs = 1e6): PlannedFault => ({
  kind,
  atMs,
  durationMs,
  details,
})

function planOf(
  nodes: number,
  seconds: number,
  faults: PlannedFault[],
  durability: 'process' | 'machine' = 'process',
): Plan {
  const plan = healthPlan(1, nodes, 1000 * seconds + 1, faults)
  return { ...plan, clockDrift: 0, strong: { owners: 3, config: { durability } } }
}

/** The first node as the last one sees it. */
function observe(world: World) {
  const { topology, nodes, strongLog, nowMs } = world
  return {
    leaders: topology!.rows.map((configs) => configs.at(-1)!.leader),
    holds: heldBy(topology!, 1).length,
    reasons: nodes.at(-1)!.process?.strong?.overview().members[0]?.unfitReasons,
    mayEnd: saysAnyMayEnd(world, nodes.at(-1)!),
    /** Of the newest entry, against the true time. */
    aheadMs: wallMsOf(Math.max(0, ...Object.values(strongLog.lastTime))) - wallClockBeginsMs - nowMs,
    /** Of the time that the first node uses. */
    errorMs: (nodes[0]!.clock?.now() ?? 0) - wallClockBeginsMs - nowMs,
  }
}

/** `seen` has an observation for each second until the faults end. */
async function run(plan: Plan, Node = CoordinatedNode) {
  const seen: ReturnType<typeof observe>[] = []
  const prepare = (world: World) => {
    for (let ms = 0; ms < plan.healAtMs; ms += 1000) world.at(ms || 500, () => void seen.push(observe(world)))
  }
  const { violations, counts, topology } = await simulationRun(plan, { cluster: () => clusterOf(Node, plan), prepare })
  expect(violations.map(({ message }) => message)).toEqual([])
  return { seen, counts, topology: topology! }
}

async function expectUnfit(reason: string, plan: Plan, Node = CoordinatedNode) {
  const { seen, counts } = await run(plan, Node)
  for (const { leaders, reasons, mayEnd } of seen.slice(33))
    expect({ leads: leaders.includes(1), reasons: reasons ?? [reason], mayEnd }).toEqual({
      leads: false,
      reasons: [reason],
      mayEnd: false,
    })
  expect(seen.flatMap(({ reasons }) => reasons)).toContain(reason)
  if (reason !== 'crash-loop') expect(counts['event.node-unfit']).toBe(1)
  return seen
}

const hangs = [allFiles, ['journal'], ['store'], ['register']].flatMap((files) =>
  (['process', 'machine'] as const).map((durability) => ({ files, durability })),
)

test.for(ciCases(hangs, 1, 2, 4, 6))(
  'the first voter gives way if syncs of $files hang, with $durability',
  async ({ files, durability }) => {
    const plan = planOf(3, 36, [fault('hanging-sync', { node: 0, files })], durability)
    await expectUnfit('disk-stalled', plan)
  },
)

const cycles = [
  [900, 100],
  [200, 50],
  [400, 100],
  [500, 500],
  [1500, 1500],
  [3000, 1000],
  [4000, 200],
  [190, 10],
] as const

test.for(ciCases(cycles, 0, 3))(
  'a node that stops for %i ms and runs for %i ms gives way',
  async ([stoppedMs, runningMs]) => {
    await expectUnfit('starved', planOf(3, 45, [fault('starvation', { node: 0, stoppedMs, runningMs })]))
  },
)

const clocks = [dayMs, -dayMs, 3000].flatMap((byMs) => [true, false].map((restarts) => ({ byMs, restarts })))

async function wrongClock(details: object, Node = CoordinatedNode) {
  const seen = await expectUnfit(
    'wrong-clock',
    planOf(3, 34, [fault('wrong-clock', { node: 0, ...details }, 3100)]),
    Node,
  )
  expect(Math.max(...seen.map(({ aheadMs, errorMs }) => Math.max(aheadMs, Math.abs(errorMs))))).toBeLessThan(100)
}

test.for(ciCases(clocks, 0, 3))('a clock that is off by $byMs ms stamps nothing (restart: $restarts)', (details) =>
  wrongClock(details),
)

test('a node with a wrong clock starts first after an outage, and then only one other', async () => {
  const stops = [1000, 8000, 20_000].map((ms, node) => outageAt(3000, ms, { nodes: [node], how: 'stop' }))
  const plan = planOf(3, 30, [...stops, fault('wrong-clock', { node: 0, byMs: dayMs }, 3500)])
  const { seen } = await run(plan)
  expect(Math.max(...seen.slice(5).map(({ aheadMs, errorMs }) => Math.max(aheadMs, errorMs)))).toBeLessThan(100)
  expect(seen[22]!.aheadMs).toBeGreaterThan(-1000)
})

test('a suspended node catches up with the time although no two clocks agree', async () => {
  const plan = planOf(3, 15, [fault('suspend', { node: 0 }, 3000, 8000)])
  expect((await run({ ...plan, clockErrorsMs: [0, 1500, -1500] })).seen.at(-1)!.errorMs).toBe(0)
})

test('a node in a crash loop gets no leadership back', async () => {
  await expectUnfit('crash-loop', planOf(3, 45, [fault('crash-loop', { node: 0, upMs: 4000 })]))
})

test.for([fault('crash-loop', { node: 0, upMs: 3000 }), fault('hanging-sync', { node: 0, files: allFiles })])(
  'a node with $kind is replaced, and gets its share again afterwards',
  async (sickness) => {
    const { seen, topology } = await run({ ...planOf(4, 45, [sickness]), recopyAfterMs: 10_000 })
    expect([seen.at(-1)!.holds, seen.at(-1)!.mayEnd]).toEqual([0, true])
    expect(heldBy(topology, 1)).toHaveLength(24)
  },
)

const atAll = (kind: string, details: (node: number) => object, durationMs?: number) =>
  [0, 1, 2].map((node) => fault(kind, { node, ...details(node) }, 3000 + 330 * node, durationMs))

const harmless = {
  'all nodes are starved': atAll('starvation', () => ({ stoppedMs: 400, runningMs: 200 }), 25_000),
  'all disks hang, and recover': atAll('hanging-sync', () => ({ files: allFiles }), 20_000),
  'two of three disks hang': atAll('hanging-sync', () => ({ files: allFiles }), 20_000).slice(1),
  'all clocks jump': atAll('clock-jump', () => ({ byMs: 60_000 })),
  'no two clocks agree': atAll('clock-jump', (node) => ({ byMs: node * 60_000 })),
}

async function expectNoMove(faults: PlannedFault[], Node = CoordinatedNode) {
  const { seen } = await run(planOf(3, 40, faults), Node)
  expect(new Set(seen.map(({ leaders }) => leaders.join())).size).toBe(1)
  expect(seen.at(-1)!.mayEnd).toBe(true)
}

test.for(Object.entries(harmless))('leadership stays where it is if %s', ([, faults]) => expectNoMove(faults))

test('leadership does not follow a node that is starved again and again', async () => {
  const details = { node: 0, stoppedMs: 500, runningMs: 100 }
  const { seen } = await run(
    planOf(
      3,
      120,
      [0, 1, 2, 3].map((i) => fault('starvation', details, 3000 + 30_000 * i, 14_000)),
    ),
  )
  const leads = seen.map(({ leaders }) => leaders.includes(1))
  expect(leads.filter((each, i) => each !== leads[i - 1])).toEqual([true, false, true, false])
})

test.for(ciCases([1, 2, 3, 4, 5, 6, 7, 8], 0, 1))('gray failures during a rolling restart, seed %i', async (seed) => {
  await run(grayPlan(seed))
})

const operations = {
  'a rolling restart': fault('operator', { first: 0, kills: true }, 2000),
  're-replication': outageAt(1500, 60_000, { nodes: [0], how: 'stop' }),
}
const withBadBlocks = [1, 2, 3, 4, 5].flatMap((seed) =>
  Object.entries(operations).map(([name, each]) => ({ seed, name, each })),
)

test.for(ciCases(withBadBlocks, 0, 1))(
  'bad blocks at all nodes lose nothing during $name, seed $seed',
  async ({ seed, each }) => {
    const plan = healthPlan(seed, 4, 20_000, [each, fault('bad-blocks', {}, 6000 + 500 * seed, 6000)])
    const config = { ...plan.strong!.config, keptBytes: 0, checkpointBytes: 5 }
    const { counts } = await run({ ...plan, recopyAfterMs: 4000, strong: { ...plan.strong!, config } })
    expect(counts['event.store-damaged']).toBeGreaterThan(1)
    expect(counts['event.partition-refetched']).toBeGreaterThan(0)
    expect(counts['event.writes-may-be-lost']).toBeUndefined()
  },
)

const coldStart = (node: number, downMs: number, durationMs?: number) =>
  fault('cold-start', { node, downMs }, 3000, durationMs)

async function expectLeadsAfter(seconds: number, plan: Plan, Node = CoordinatedNode) {
  const { seen, counts } = await run(plan, Node)
  expect(seen.slice(9, seconds).filter(({ leaders }) => leaders.includes(1))).toEqual([])
  expect(seen[seconds - 1]).toMatchObject({ reasons: undefined, mayEnd: true })
  expect(seen.at(-1)!.leaders).toContain(1)
  expect(counts['event.node-unfit']).toBeUndefined()
}

test.for([
  [3, 5000],
  [3, 10],
  [5, 5000],
] as const)('of %i nodes, one that was down for %i ms leads again when it is warm', ([nodes, downMs]) =>
  expectLeadsAfter(18, planOf(nodes, 24, [coldStart(0, downMs, 15_000)])),
)

test('a node whose warm-up is stuck leads after a minute', () =>
  expectLeadsAfter(67, planOf(3, 74, [coldStart(0, 5000)])))

test('a warming node takes over from a dead one', () =>
  expectLeadsAfter(16, planOf(3, 22, [coldStart(0, 5000), outageAt(16_000, 1e6, { nodes: [1], how: 'stop' })])))

test('a warming node takes over from an unfit one', async () => {
  const { seen } = await run(
    planOf(3, 24, [coldStart(0, 5000), fault('wrong-clock', { node: 1, byMs: dayMs }, 14_000)]),
  )
  expect(new Set(seen.at(-1)!.leaders)).toEqual(new Set([1, 3]))
})

test('nodes that are all warming share the partitions, also with one that starts late', async () => {
  const { seen } = await run(planOf(3, 22, [coldStart(0, 10_000), coldStart(1, 1000), coldStart(2, 1000)]))
  expect([12, 22].map((second) => new Set(seen[second]!.leaders).size)).toEqual([2, 3])
})

test('a rolling restart need not wait for a warming node', async () => {
  const { counts } = await run(planOf(3, 40, [coldStart(0, 5000), fault('operator', { first: 1 }, 12_000)]))
  expect(counts['event.operator-restart']).toBeGreaterThan(2)
})

const finders: Record<keyof typeof healthBugs, (Node: typeof CoordinatedNode) => Promise<unknown>> = {
  'an unfit node counts as a spare': (Node) =>
    run(
      planOf(3, 45, [fault('hanging-sync', { node: 0, files: ['register'] }), fault('operator', { first: 1 }, 25_000)]),
      Node,
    ),
  'a warming node gets its partitions back': (Node) =>
    expectLeadsAfter(18, planOf(3, 24, [coldStart(0, 5000, 15_000)]), Node),
  'a starting node believes its clock': (Node) => wrongClock({ byMs: dayMs, restarts: true }, Node),
}

test.for(Object.entries(finders))('the simulator finds that %s', async ([bug, find]) => {
  const { CoordinatedNode: WithBug } = await withHealthBug(healthBugs[bug as keyof typeof healthBugs])
  await expect(find(WithBug)).rejects.toMatchObject({ name: 'AssertionError' })
})
