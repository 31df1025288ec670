import type { Operation } from '@caskade/cluster/internal/checking'
import { type EventualOutage, eventualWritesChecked } from '../faults/eventual-writes.js'
import { type PlannedFault, someNodes } from '../faults/fault.js'
import { crash } from '../faults/process.js'
import { drain } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import type { Plan } from './plan.js'
import { withBuckets } from './shape-policy.js'
import { drawPlan } from './swarm-policy.js'

/** These seeds have the plans of this file. */
export const checksEventualWrites = (seed: number): boolean => seed % 40 === 29

/**
 * One outage with `eventual` writes, in some plans during a move. Disks are much faster than the network, so a write
 * that does not wait is acknowledged before any other node has it.
 */
export function eventualPlan(seed: number): Plan {
  const random = randomStream(seed, 'eventual plan')
  const nodes = random.pick([3, 4, 5, 10])
  const all = [...Array(nodes).keys()]
  const failed = random.chance(0.5) ? all.toSpliced(random.below(nodes), 1) : someNodes(random, nodes)
  const outage: EventualOutage = { nodes: failed, how: random.pick(['cut', 'cut', 'crash', 'full']) }
  const [atMs, durationMs] = [2000, random.pick([4000, 14_000])]
  const faults: PlannedFault[] = [{ kind: eventualWritesChecked.name, atMs, durationMs, details: outage }]
  if (nodes > 3 && random.chance(0.4)) {
    const details = drain.draw(random, { nodes, victim: 0, second: undefined, intensity: 1 })
    faults.unshift({ kind: drain.name, atMs: atMs - random.between(300, 1200), durationMs: 20_000, details })
  }
  const plan: Plan = {
    ...drawPlan({ seed, nodes, strong: false, faults: [] }),
    faults,
    healAtMs: atMs + durationMs,
    latencyMs: [5, 20],
    syncMs: [0.1, 0.5],
    clockErrorsMs: [],
    recopyAfterMs: Number.POSITIVE_INFINITY,
    // A collected tombstone would be no copy.
    repair: { repairIntervalMs: Number.POSITIVE_INFINITY },
    features: [`eventual writes, ${failed.length} nodes ${outage.how}`, ...faults.map(({ kind }) => kind)],
  }
  return withBuckets(plan, (bucket) => ({ ...bucket, n: 3, r: 2, w: random.pick([2, 2, 3]) }))
}

/**
 * Whether W nodes were certainly responsive during an `eventual` write, so that it must survive the loss of W - 1 disks:
 * the cluster is fast, and so far has had no fault but a few crashes.
 */
export function hadResponsiveQuorum(plan: Plan, { bucket, endedAtMs }: Operation): boolean {
  const begun = plan.faults.filter(({ atMs }) => atMs <= endedAtMs)
  const isFast = plan.latencyMs[1] <= 30 && plan.syncMs[1] <= 20
  return isFast && begun.every(({ kind }) => kind === crash.name) && plan.nodes - begun.length >= bucket.w
}
