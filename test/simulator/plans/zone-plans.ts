import type { SeededRandom } from '@caskade/engine/testing'
import type { FaultKind, PlannedFault } from '../faults/fault.js'
import { statedFailures } from '../faults/operator.js'
import { join, replicas as replicasChanged } from '../faults/topology.js'
import { linkCut, zoneLost } from '../faults/zones.js'
import { randomStream } from '../world/random-stream.js'
import { healthPlan } from './gray-plans.js'
import type { Location, Plan } from './plan.js'
import { withBuckets } from './shape-policy.js'

/** For the first nodes and some that join. Zones differ in size, and in half of the runs machines have several nodes. */
function drawLocations(random: SeededRandom, nodes: number): Location[] {
  const zones = random.pick([2, 3, 3, 3, 4, 5])
  const hostsPerZone = random.pick([2, 1000])
  return Array.from({ length: nodes + 4 }, (_, index) => {
    const zone = `zone${index < zones ? index : random.below(zones)}`
    return { zone, host: `${zone}-host${random.below(hostsPerZone)}` }
  })
}

function planned(random: SeededRandom, kind: FaultKind, nodes: number, atMs: number, durationMs: number): PlannedFault {
  const details = kind.draw(random, { nodes, victim: 0, second: undefined, intensity: 1 })
  return { kind: kind.name, atMs, durationMs, details }
}

/** Puts the nodes of a plan into zones. Besides its own faults, a zone or a link fails, and the replication factor changes. */
export function withZones(plan: Plan): Plan {
  const random = randomStream(plan.seed, 'zones')
  const { nodes, healAtMs } = plan
  const kinds = [zoneLost, linkCut, replicasChanged, replicasChanged].filter(() => random.chance(0.5))
  const faults = kinds.map((kind) =>
    planned(random, kind, nodes, random.between(300, healAtMs), random.between(1, kind.durationMaxMs + 1)),
  )
  return {
    ...plan,
    locations: drawLocations(random, nodes),
    faults: [...plan.faults, ...faults].sort((a, b) => a.atMs - b.atMs),
    features: [...plan.features, 'zones', ...new Set(kinds.map(({ name }) => name))],
  }
}

/** Nodes in zones with one bucket of each kind, and only these faults. The multi-master bucket has majority quorums. */
export function zonePlan(
  seed: number,
  { locations, nodes, replicas, n }: { locations: readonly Location[]; nodes: number; replicas: number; n: number },
  healAtMs: number,
  faults: readonly PlannedFault[],
): Plan {
  const plan = healthPlan(seed, nodes, healAtMs, faults)
  const [first] = plan.buckets
  const lww = { name: first!.name, rule: 'lww', n, r: (n >> 1) + 1, w: (n >> 1) + 1 } as const
  const operations = plan.operations.filter(({ bucket }) => bucket.name === lww.name)
  const strong = { ...plan.strong!, owners: Math.min(replicas, nodes) }
  const features = [...plan.features, `replicas ${replicas}`]
  return withBuckets({ ...plan, locations, replicas, buckets: [lww], operations, strong, features }, () => lww)
}

/**
 * An operator causes whatever failures `status` says are tolerated. Meanwhile nodes join and the replication factor changes.
 * In half of the plans one link is broken all the time.
 */
export function statusPlan(seed: number): Plan {
  const random = randomStream(seed, 'status')
  const nodes = random.between(3, 8)
  const factors = [1, 3, 3, 5, 5]
  const replicas = random.pick(factors)
  const n = random.pick([1, 3, 3, 3, 3, 5].filter((each) => each <= Math.min(replicas, nodes)))
  const hasBrokenLink = random.chance(0.5)
  // `status` needs time to learn of the link.
  const beginMs = hasBrokenLink ? 22_000 : 2000
  const healAtMs = beginMs + 15_000
  const sometime = (kind: FaultKind) => planned(random, kind, nodes, random.between(beginMs, healAtMs), 1)
  const changes = [0, 1].map(() => {
    const fault = sometime(replicasChanged)
    return { ...fault, details: { ...(fault.details as object), replicas: random.pick(factors) } }
  })
  const faults = [
    ...(hasBrokenLink ? [planned(random, linkCut, nodes, 1000, healAtMs)] : []),
    planned(random, statedFailures, nodes, beginMs, healAtMs),
    ...changes,
    ...(random.chance(0.5) ? [sometime(join)] : []),
  ]
  return zonePlan(seed, { locations: drawLocations(random, nodes), nodes, replicas, n }, healAtMs, faults)
}
