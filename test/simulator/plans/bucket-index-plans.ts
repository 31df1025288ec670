import type { Bucket } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import { bitRot, diskLost, logDamaged } from '../faults/disk.js'
import type { PlannedFault } from '../faults/fault.js'
import { fullPartition } from '../faults/partition.js'
import { crash } from '../faults/process.js'
import { oldCopy } from '../faults/rollback.js'
import { join } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import { conditionPlan, conditionsBeginMs } from './condition-plans.js'
import { frequentRepair } from './damage-plans.js'
import type { Plan } from './plan.js'
import { powerPlan } from './power-plans.js'

const withQuorums = (plan: Plan, quorums: Pick<Bucket, 'n' | 'r' | 'w'>): Plan => ({
  ...plan,
  conditions: { ...plan.conditions!, buckets: plan.conditions!.buckets.map((each) => ({ ...each, ...quorums })) },
  features: [`n=${quorums.n} r=${quorums.r} w=${quorums.w}`, `replicas ${plan.replicas}`],
})

const withFaults = (plan: Plan, faults: readonly PlannedFault[]): Plan => ({
  ...plan,
  faults: [...plan.faults, ...faults].sort((a, b) => a.atMs - b.atMs),
  features: [...plan.features, ...new Set(faults.map(({ kind }) => kind))],
})

/** One node after the other is cut off for a moment, so that it lacks acknowledged writes when it answers again. */
const lagging = (random: SeededRandom, nodes: number): PlannedFault[] =>
  Array.from({ length: 12 }, (_, i) => ({
    kind: fullPartition.name,
    atMs: conditionsBeginMs + 1000 * (i + 1),
    durationMs: 600,
    details: { side: [random.below(nodes)] },
  }))

/** One node loses data, while another joins in some plans. */
function damage(random: SeededRandom, nodes: number): PlannedFault[] {
  const node = random.below(nodes)
  const atMs = conditionsBeginMs + random.between(1000, 5000)
  const [kind, details] = random.pick([
    [bitRot.name, { node, second: undefined, records: 30 }],
    [logDamaged.name, { node, share: 0.5, seed: random.below(1000) }],
    [oldCopy.name, { nodes: [node], isCold: random.chance(0.5) }],
    [diskLost.name, { node }],
  ] as const)
  const joins = { kind: join.name, atMs: atMs + random.below(6000), durationMs: 1, details: {} }
  return [{ kind, atMs, durationMs: kind === bitRot.name ? 1 : 4000, details }, ...(random.chance(0.5) ? [joins] : [])]
}

/** Nodes with slow disks lose their unsynced writes again and again, and the clock of one is minutes ahead. */
function crashing(random: SeededRandom, calm: Plan): Plan {
  const crashes = Array.from({ length: 8 }, (_, i) => ({
    kind: crash.name,
    atMs: conditionsBeginMs + 1500 * (i + 1),
    durationMs: 200,
    details: { node: random.below(calm.nodes) },
  }))
  return { ...withFaults(calm, crashes), syncMs: [40, 120], clockErrorsMs: [0, 180_000], hasHealth: false }
}

function basePlan(seed: number): Plan {
  const random = randomStream(seed, 'bucket index plan')
  const calm = conditionPlan(4 * seed)
  const kind = seed % 8
  if (kind === 0) return { ...withQuorums(calm, { n: 3, r: 1, w: 1 }), latencyMs: [1, 120] }
  if (kind === 1) return powerPlan(2 * seed + 1)
  if (kind < 4) return conditionPlan(4 * seed + 1)
  if (kind === 4) return crashing(random, calm)
  const faults = [...lagging(random, calm.nodes), ...damage(random, calm.nodes)]
  return withFaults(withQuorums(calm, { n: 3, r: 2, w: 2 }), faults)
}

/**
 * Plain writes and queries in three buckets with indexes. By the seed modulo 8, a plan has:
 *
 * - 0: R = W = 1, and links of very different latency.
 * - 1: the power cut of a minority, while another is in maintenance.
 * - 2 and 3: any N, R and W that overlap, random faults, moves, and changes of N.
 * - 4: crashes, and a wrong clock.
 * - 5 to 7: short network partitions, and one with corruption, a damaged log, an old disk or an empty one.
 */
export function bucketIndexPlan(seed: number): Plan {
  const plan = basePlan(seed)
  // Short pages also make builds slow.
  return {
    ...plan,
    ...(seed % 3 === 0 && { pageRecordsMax: 4 }),
    repair: frequentRepair,
    hasBucketIndexes: true,
    features: [...plan.features, 'bucket indexes'],
  }
}

/** The faults of `bucketIndexPlan`, with listings in key order instead of indexes of users. */
export function keyOrderPlan(seed: number): Plan {
  const { hasBucketIndexes, features, ...plan } = bucketIndexPlan(seed)
  return { ...plan, hasKeyOrder: true, features: features.with(-1, 'key order') }
}
