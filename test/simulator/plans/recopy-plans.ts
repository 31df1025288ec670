import { heldBy, type Topology } from '@caskade/cluster/testing'
import { defineFault, type PlannedFault } from '../faults/fault.js'
import { fullPartition } from '../faults/partition.js'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'
import type { Plan } from './plan.js'

/** How far the cluster is with new copies in place of a node. */
type Stage = readonly [node: number, stage: 'out' | 'partly copied' | 'copied']

interface Outage {
  readonly nodes: number[]
  /** `crash` may lose unsynced writes, and `stop` keeps them. `lost`: they never return. */
  readonly how: 'crash' | 'stop' | 'cut' | 'lost'
  /** Absent: at its planned time. */
  readonly from?: Stage
  readonly until?: Stage
}

function hasReached(topology: Topology, [node, stage]: Stage): boolean {
  const member = topology.members.find(({ number }) => number === node + 1)
  if (member?.state !== 'out') return false
  const left = heldBy(topology, member.number).length
  return stage === 'out' || left < (stage === 'copied' ? 1 : member.outages!.partitions)
}

function once(world: World, stage: Stage, task: () => void): void {
  const stop = world.watch(({ type }) => {
    if (type !== 'new-epoch' || !hasReached(world.topology!, stage)) return
    stop()
    world.after(0, task)
  })
}

function strike(world: World, { nodes, how }: Outage): () => void {
  if (how === 'cut') return fullPartition.begin(world, { side: nodes }, 0)
  const hit = nodes.map((index) => world.nodes[index]!)
  for (const node of hit) {
    if (how === 'stop') node.stop()
    else node.crash()
    node.isRetired ||= how === 'lost'
    node.hasLostDisk ||= how === 'lost'
  }
  return () => {
    for (const node of hit) node.start()
  }
}

/** Nodes are away for long. It is never drawn: plans of this file have it. */
export const outage = defineFault<Outage>({
  name: 'outage',
  durationMaxMs: 1,
  draw: () => ({ nodes: [], how: 'crash' }),
  begin(world, details) {
    let heal: (() => void) | undefined
    let isOver = false
    const begin = () => {
      if (!isOver) heal = strike(world, details)
    }
    const end = () => {
      if (!isOver) heal?.()
      isOver = true
    }
    if (details.from === undefined) begin()
    else once(world, details.from, begin)
    if (details.until !== undefined) once(world, details.until, end)
    return end
  },
})

export const outageAt = (atMs: number, durationMs: number, details: Outage): PlannedFault => ({
  kind: outage.name,
  atMs,
  durationMs,
  details,
})

/** Spreads the operations and faults of a plan over `healAtMs`, and adds outages. The nodes make new copies after two seconds. */
export function withOutages(plan: Plan, healAtMs: number, outages: readonly PlannedFault[]): Plan {
  const stretched = (ms: number) => Math.floor((ms * healAtMs) / plan.healAtMs)
  return {
    ...plan,
    recopyAfterMs: 2000,
    healAtMs,
    operations: plan.operations.map((each) => ({ ...each, thinkMs: stretched(each.thinkMs) })),
    faults: [...plan.faults.map((each) => ({ ...each, atMs: stretched(each.atMs) })), ...outages],
    features: [...plan.features, 'recopy'],
  }
}

/** One or two outages beside the plan's own faults. They end at any stage of the copying. */
export function withRecopy(plan: Plan): Plan {
  const random = randomStream(plan.seed, 'recopy')
  const outages = Array.from({ length: random.between(1, 3) }, () => {
    const node = random.below(plan.nodes)
    const until = [node, random.pick(['out', 'partly copied', 'copied', 'copied'] as const)] as const
    return outageAt(random.between(1000, 6000), 22_000, { nodes: [node], how: random.pick(['crash', 'cut']), until })
  })
  return withOutages(plan, 22_000, outages)
}
