import { describe, expect, test } from 'vitest'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { naiveCluster } from '../clusters/naive-cluster.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'
import { linkOf } from '../world/network.js'
import { randomStream } from '../world/random-stream.js'
import { Trace } from '../world/trace.js'
import { modelDisk, World } from '../world/world.js'
import { faultKinds } from './all-faults.js'
import { crashOnAcknowledgement, crashOnAdoption } from './targeted.js'
import { abortedMove, drain, join, leave, replicas, voters } from './topology.js'

const nodes = 5

async function smallWorld(): Promise<World> {
  const { factory } = naiveCluster(drawPlan({ seed: 1, nodes }))
  const world = new World({
    seed: 1,
    latencyMs: [1, 2],
    syncMs: [0.1, 0.5],
    factory,
    owners: () => [1, 3],
    makeDisk: modelDisk,
    trace: new Trace(),
  })
  for (let i = 0; i < nodes; i++) world.addNode().start()
  await world.run(10)
  return world
}

/** The state that a fault may change. */
function stateOf(world: World) {
  const indexes = world.nodes.map(({ index }) => index)
  return {
    nodes: world.nodes.map(({ isUp, isPaused, clockErrorMs, disk }) => ({
      isUp,
      isPaused,
      clockErrorMs,
      full: disk.full,
      shortage: disk.shortage,
      slownessMs: disk.slownessMs,
    })),
    cut: indexes.flatMap((from) => indexes.map((to) => world.network.isCut(linkOf(from, to)))),
  }
}

/** The delay of each of 40 frames on every link. */
function arrivals(world: World): number[] {
  return world.nodes.flatMap((_, from) =>
    world.nodes.flatMap((_, to) =>
      Array.from(
        { length: 40 },
        () => (world.network.arrival(linkOf(from, to), world.nowMs) ?? world.nowMs) - world.nowMs,
      ),
    ),
  )
}

/** These need a topology, or a milestone to wait for. */
const others = new Set([join, drain, leave, voters, replicas, abortedMove, crashOnAcknowledgement, crashOnAdoption])

describe.each([...faultKinds.values()].filter((fault) => !others.has(fault)))('$name', (fault) => {
  const draw = (seed: number) =>
    fault.draw(randomStream(seed, 'test'), { nodes, victim: 2, second: undefined, intensity: 1 })

  test('its details are plain data', () => {
    const details = draw(1)
    expect(JSON.parse(JSON.stringify(details))).toEqual(details)
  })

  test('its end restores the previous state', async () => {
    const world = await smallWorld()
    const before = stateOf(world)
    for (let seed = 1; seed <= 10; seed++) {
      const end = fault.begin(world, draw(seed), 100)
      await world.run(world.nowMs + 100)
      end()
      await world.run(world.nowMs + 100)
      expect(stateOf(world), `seed ${seed}`).toEqual(before)
    }
    expect(world.failures).toEqual([])
  })

  if (!fault.damages)
    test('it has an effect', async () => {
      const effects = new Set<boolean>()
      for (let seed = 1; seed <= 5; seed++) {
        const world = await smallWorld()
        const untouched = await smallWorld()
        fault.begin(world, draw(seed), 100)
        effects.add(
          JSON.stringify([stateOf(world), arrivals(world)]) !==
            JSON.stringify([stateOf(untouched), arrivals(untouched)]),
        )
      }
      expect(effects).toContain(true)
    })
})

test('a damaged record causes an error when it is read', async () => {
  const world = await smallWorld()
  const { disk } = world.nodes[2]!
  disk.open((store) => {
    store.put(0, new Uint8Array([1]), new Uint8Array([2]))
    faultKinds.get('bit-rot')!.begin(world, { node: 2, records: 10 }, 1)
    expect(() => store.get(0, new Uint8Array([1]))).toThrow('does not match its checksum')
  })
})

test('crash-on-ack crashes the owners once, at the next acknowledgement, until the fault ends', async () => {
  const world = await smallWorld()
  const up = () => world.nodes.map(({ isUp }) => isUp)
  const end = crashOnAcknowledgement.begin(world, { owner: 'all', delayMs: 2 }, 100)
  await world.run(world.nowMs + 10)
  expect(up()).toEqual([true, true, true, true, true])
  const bucket = { name: 'b', rule: 'lww', n: 3, r: 2, w: 2 } as const
  for (let i = 0; i < 2; i++) {
    world.reached({ type: 'acknowledged', bucket, key: 'k' })
    await world.run(world.nowMs + 10)
    expect(up()).toEqual([true, false, true, false, true])
  }
  end()
  await world.run(world.nowMs + 10)
  expect(up()).toEqual([true, true, true, true, true])
})

test('crash-on-adopt crashes all nodes at the next new topology', async () => {
  const world = await smallWorld()
  const end = crashOnAdoption.begin(world, { delayMs: 0 }, 100)
  world.reached({ type: 'new-epoch' })
  await world.run(world.nowMs + 1)
  expect(world.nodes.some(({ isUp }) => isUp)).toBe(false)
  end()
})

test('a delayed crash does not happen if its fault has ended', async () => {
  const world = await smallWorld()
  const end = crashOnAdoption.begin(world, { delayMs: 2 }, 1)
  world.reached({ type: 'new-epoch' })
  await world.run(world.nowMs + 1)
  end()
  await world.run(world.nowMs + 10)
  expect(world.nodes.every(({ isUp }) => isUp)).toBe(true)
})

test('topology faults change the topology without violations', async () => {
  const kinds = [join, voters, leave, abortedMove]
  const faults = kinds.map((kind, i) => ({
    kind: kind.name,
    atMs: 1000 + 700 * i,
    durationMs: 500,
    details: kind.draw(randomStream(1, 'test'), { nodes, victim: 2, second: undefined, intensity: 1 }),
  }))
  const plan = { ...drawPlan({ seed: 1, nodes, faults: [] }), faults }
  const { counts, violations } = await simulationRun(plan, { cluster: caskadeCluster })
  expect(violations).toEqual([])
  expect(counts['event.joined']).toBe(1)
  // One epoch each for the join, the voters, the leave, the start of moves and their abort.
  expect(counts.epochs).toBeGreaterThanOrEqual(6)
})

test('a node is drained and gets its share again without violations', async () => {
  const details = drain.draw(randomStream(1, 'test'), { nodes: 2, victim: 1, second: undefined, intensity: 1 })
  const faults = [{ kind: drain.name, atMs: 1000, durationMs: 2000, details }]
  const plan = { ...drawPlan({ seed: 1, nodes: 2, faults: [] }), faults }
  const { counts, violations } = await simulationRun(plan, { cluster: caskadeCluster })
  expect(violations).toEqual([])
  expect(counts.topologyChanges).toBe(2)
})

test('the topology gets the new addresses of all nodes without violations', async () => {
  const faults = [{ kind: 'new-addresses', atMs: 1000, durationMs: 500, details: { nodes: [0, 1], suffix: 7 } }]
  const plan = { ...drawPlan({ seed: 1, nodes: 2, faults: [] }), faults }
  const { counts, violations } = await simulationRun(plan, { cluster: caskadeCluster })
  expect(violations).toEqual([])
  const calm = await simulationRun(
    { ...plan, faults: [{ ...faults[0]!, details: { nodes: [], suffix: 7 } }] },
    { cluster: caskadeCluster },
  )
  expect(counts.epochs).toBeGreaterThanOrEqual(calm.counts.epochs! + 2)
})
