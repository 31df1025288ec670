import type { Bucket } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import type { FaultKind, PlannedFault } from '../faults/fault.js'
import { loss } from '../faults/noise.js'
import { factorChanged, machinesLost, quorumsChanged, statusChecked } from '../faults/quorums.js'
import { drain, join } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import type { Plan } from './plan.js'
import { outageAt, withOutages } from './recopy-plans.js'
import { withBuckets } from './shape-policy.js'
import { drawPlan } from './swarm-policy.js'

const healAtMs = 26_000

/** These seeds have the plans of this file. */
export const changesQuorums = (seed: number): boolean => seed % 20 === 13

/** Mostly an n below the replication factor, and majorities. Otherwise any quorums that overlap in one replica. */
function drawBucket(random: SeededRandom, bucket: Bucket, replicas: number): Bucket {
  const n = Math.min(random.pick([1, 2, 3, 3, 3, 5]), replicas)
  const w = random.chance(0.6) ? (n >> 1) + 1 : random.between(1, n + 1)
  return { ...bucket, n, w, r: n - w + 1 }
}

/**
 * An operator changes the replication factor and the quorums of buckets, often during another change, and takes most
 * changes back. Nodes fail right after a change has begun, and in half of the plans machines are lost for good.
 *
 * As in `withAlteredBuckets`, all requests have the level `quorum`, and the checkers demand that reads and writes meet.
 */
export function quorumPlan(seed: number): Plan {
  const random = randomStream(seed, 'quorum plan')
  const [nodes, strong] = [random.between(5, 8), random.chance(0.3)]
  const isLossy = randomStream(seed, 'lossy').chance(1 / 3)
  const lostCount = random.pick([0, 0, 0, 1, 2, 2, nodes - 3])
  // The checkers of strong partitions excuse no loss, so those keep a majority.
  const lost = Array.from({ length: strong ? Math.min(lostCount, 2) : lostCount }, (_, i) => 1 + i)
  const least = strong ? 2 * lost.length + 1 : 1
  const replicas = Math.max(least, random.pick([1, 3, 3, 5, 5, 5]))
  const planned = (kind: FaultKind, atMs: number, details: object = {}): PlannedFault => ({
    kind: kind.name,
    atMs,
    durationMs: random.pick([200, 700, 1500, kind.durationMaxMs, kind.durationMaxMs]),
    details: { ...(kind.draw(random, { nodes, victim: 0, second: undefined, intensity: 1 }) as object), ...details },
  })
  const changes = Array.from({ length: random.between(2, 7) }, () => {
    const atMs = random.pick([1500, 8000, 16_000]) + random.below(1500)
    return random.chance(0.6) ? planned(quorumsChanged, atMs) : planned(factorChanged, atMs, { least })
  })
  const soonAfterChange = (): number => random.pick(changes).atMs + random.below(1200)
  const outages = Array.from({ length: random.between(0, 3) }, () =>
    outageAt(soonAfterChange(), random.pick([2000, 10_000, 20_000]), {
      nodes: [random.between(1, nodes)],
      how: random.pick(['crash', 'stop', 'cut']),
    }),
  )
  const faults = [
    ...changes,
    ...outages,
    ...(lost.length > 0 ? [planned(machinesLost, soonAfterChange(), { nodes: lost })] : []),
    ...(lost.length === 0 && random.chance(0.5) ? [planned(random.pick([join, drain]), soonAfterChange())] : []),
    // `status` does not show lost messages.
    { ...(isLossy ? planned(loss, 500) : planned(statusChecked, 1000, { node: 0 })), durationMs: healAtMs },
  ]
  const drawn = drawPlan({ seed, nodes, strong, faults: [] })
  const quiet: Plan = {
    ...withOutages(drawn, healAtMs, faults),
    recopyAfterMs: Number.POSITIVE_INFINITY,
    hasHealth: true,
    // Without hints and repair, a replica that has not acknowledged a write stays without it.
    ...(isLossy && { repair: { hintBytesMax: 0, repairIntervalMs: Number.POSITIVE_INFINITY } }),
    replicas,
    strong: drawn.strong && { ...drawn.strong, owners: replicas, history: false },
    clockErrorsMs: [],
    latencyMs: [0.2, 3],
    syncMs: [1, 20],
    features: [`replicas ${replicas}`, ...new Set(faults.map(({ kind }) => kind))],
  }
  const plan = withBuckets(quiet, (bucket) => drawBucket(random, bucket, replicas))
  const operations = plan.operations.map((each) => ({
    ...each,
    level: 'quorum' as const,
    bucket: { ...each.bucket, r: 1, w: each.bucket.n, isAltered: true },
  }))
  return { ...plan, operations }
}
