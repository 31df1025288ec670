import type { SeededRandom } from '@caskade/engine/testing'
import { bitRot, storeDamaged } from '../faults/disk.js'
import type { FaultKind, PlannedFault } from '../faults/fault.js'
import { grayFaults, wrongClock } from '../faults/gray.js'
import { operator } from '../faults/operator.js'
import { randomStream } from '../world/random-stream.js'
import type { Plan } from './plan.js'
import { outageAt, withOutages } from './recopy-plans.js'
import { withBuckets } from './shape-policy.js'
import { drawPlan } from './swarm-policy.js'

/** A cluster with health verdicts, three replicas, both kinds of bucket, and only these faults. */
export function healthPlan(seed: number, nodes: number, healAtMs: number, faults: readonly PlannedFault[]): Plan {
  const drawn = drawPlan({ seed, nodes, strong: true, faults: [] })
  const plan: Plan = {
    ...withOutages(drawn, healAtMs, faults),
    hasHealth: true,
    recopyAfterMs: Number.POSITIVE_INFINITY,
    replicas: 3,
    strong: { ...drawn.strong!, owners: 3 },
    clockErrorsMs: [],
    latencyMs: [0.2, 3],
    syncMs: [1, 20],
    features: [`strong ${drawn.strong!.config.durability}`, ...faults.map(({ kind }) => kind)],
  }
  return withBuckets(plan, (bucket) => ({ ...bucket, r: 2, w: 2 }))
}

/** A clock jump soon after `afterMs`: before the peers have answered about an earlier one, or after that. */
function jumpAfter(random: SeededRandom, afterMs: number, nodes: number, victim: number): PlannedFault {
  return {
    kind: wrongClock.name,
    atMs: afterMs + random.pick([0.2, 0.2, 2, 50, 1500]),
    durationMs: random.pick([0.3, 1000, 3000]),
    details: wrongClock.draw(random, { nodes, victim, second: undefined, intensity: 1 }),
  }
}

/**
 * One node has a gray failure during a rolling restart. In half of the plans another node is away and gets new copies, and in
 * half the first one also has damaged blocks in both stores. A wrong clock jumps a second time.
 */
export function grayPlan(seed: number): Plan {
  const random = randomStream(seed, 'gray')
  const isRecopying = random.chance(0.5)
  const nodes = isRecopying ? 6 : random.pick([3, 4, 5])
  const victim = random.below(nodes)
  const planned = (kind: FaultKind, atMs: number, durationMs: number): PlannedFault => ({
    kind: kind.name,
    atMs,
    durationMs,
    details: kind.draw(random, { nodes, victim, second: undefined, intensity: random.next() }),
  })
  const withBitRot = (fault: PlannedFault): PlannedFault[] => [
    fault,
    { ...fault, kind: bitRot.name, details: { node: victim, second: undefined, records: 20 } },
  ]
  const restarts = planned(operator, random.pick([2000, 30_000]), 60_000)
  const gray = planned(random.pick(grayFaults), random.between(3000, 10_000), random.pick([20_000, 60_000]))
  const faults = [
    restarts,
    gray,
    ...(gray.kind === wrongClock.name ? [jumpAfter(randomStream(seed, 'second jump'), gray.atMs, nodes, victim)] : []),
    ...(random.chance(0.5) ? withBitRot(planned(storeDamaged, random.between(3000, 10_000), 1000)) : []),
    ...(isRecopying ? [outageAt(1500, 60_000, { nodes: [(victim + 1) % nodes], how: 'stop' })] : []),
  ]
  return { ...healthPlan(seed, nodes, 55_000, faults), recopyAfterMs: isRecopying ? 4000 : 15_000 }
}
