import type { Bucket } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import { diskLost } from '../faults/disk.js'
import type { PlannedFault } from '../faults/fault.js'
import { allClocksWrong } from '../faults/rollback.js'
import { randomStream } from '../world/random-stream.js'
import { withAlteredBuckets } from './altering-policy.js'
import { conditionPlan } from './condition-plans.js'
import { frequentRepair, withLogDamage } from './damage-plans.js'
import { eventualPlan } from './eventual-plans.js'
import type { Plan, PlannedOperation } from './plan.js'
import { quorumPlan } from './quorum-plans.js'
import { outageAt, withOutages, withRecopy } from './recopy-plans.js'
import { withBuckets, withShapes } from './shape-policy.js'
import { withSmallQuorums } from './small-quorum-policy.js'
import { drawOperations, drawPlan } from './swarm-policy.js'

/** The history waits until all clocks have passed its times, so a run must outlast a wrong clock. */
const clockJumpMsMax = 4000

function swarm(seed: number, random: SeededRandom): Plan {
  const nodes = random.pick([3, 3, 5, 6, 7])
  const plan = withShapes(drawPlan({ seed, nodes, strong: true, faultChance: random.pick([0.1, 0.25]) }), false)
  const mayLoseLog = !plan.faults.some(({ kind }) => kind === 'bit-rot' || kind === 'disk-lost')
  const more = [withAlteredBuckets, withRecopy, ...(mayLoseLog ? [withLogDamage] : [])]
  return random.chance(0.5) ? random.pick(more)(plan) : plan
}

/** One to three nodes with a replication factor of 1. */
function oneReplica(seed: number, random: SeededRandom): Plan {
  const faults = ['loss', 'partition-full', 'crash', 'power-cut', 'restart', 'crash-on-ack', 'disk-full', 'join']
  const drawn = drawPlan({ seed, nodes: 3, strong: true, faults })
  const plan = withBuckets(drawn, (bucket) => ({ ...bucket, n: 1, r: 1, w: 1 }))
  return { ...plan, nodes: 3 + random.below(2), replicas: 1, strong: { ...plan.strong!, owners: 1 } }
}

/**
 * Node 0 is cut off, acknowledges writes at the level `one`, and may then go down. It stays away until its partitions have new
 * copies, or for so long that the others remove it.
 */
function absence(seed: number, random: SeededRandom): Plan {
  const drawn = drawPlan({ seed, nodes: random.pick([3, 4, 5]), strong: true, faults: [] })
  const outages = [
    outageAt(2000, random.pick([4000, 20_000]), { nodes: [0], how: 'cut' }),
    ...(random.chance(0.7) ? [outageAt(5000, random.pick([500, 17_000]), { nodes: [0], how: 'crash' })] : []),
  ]
  const plan = withOutages({ ...drawn, replicas: 3, strong: { ...drawn.strong!, owners: 3 } }, 22_000, outages)
  const operations = plan.operations.map(
    (each): PlannedOperation => (each.client % 2 === 0 ? { ...each, coordinator: 0, level: 'one' } : each),
  )
  return { ...plan, operations, recopyAfterMs: random.pick([2000, Number.POSITIVE_INFINITY]) }
}

const unharmed: Bucket = { name: 'siblings', rule: 'siblings', n: 3, r: 2, w: 2 }

/** One node has a fault that the bucket `unharmed` tolerates, and another bucket does not. */
function neighbour(seed: number, random: SeededRandom): Plan {
  const drawn = drawPlan({ seed, nodes: random.pick([3, 4, 5]), strong: true, faults: [] })
  const node = random.below(drawn.nodes)
  const [quorums, fault] = random.pick<[Pick<Bucket, 'n' | 'r' | 'w'>, PlannedFault]>([
    [{ n: 2, r: 1, w: 1 }, outageAt(2000, 18_000, { nodes: [node], how: 'stop' })],
    [{ n: 3, r: 1, w: 1 }, outageAt(6000, 2000, { nodes: [node], how: 'crash' })],
    [
      { n: 1, r: 1, w: 1 },
      { kind: diskLost.name, atMs: 6000, durationMs: 2000, details: { node } },
    ],
  ])
  const buckets: Bucket[] = [{ name: 'lww', rule: 'lww', ...quorums }, unharmed]
  const plan = withOutages({ ...drawn, replicas: 3, strong: { ...drawn.strong!, owners: 3 } }, 22_000, [fault])
  return {
    ...plan,
    buckets,
    operations: drawOperations(random, { buckets, nodes: plan.nodes, untilMs: plan.healAtMs }),
    recopyAfterMs: Number.POSITIVE_INFINITY,
    features: [`lww n=${quorums.n} r=${quorums.r} w=${quorums.w}`, fault.kind],
  }
}

const bases = [swarm, conditionPlan, swarm, quorumPlan, swarm, absence, neighbour, oneReplica, swarm, eventualPlan]

/** The history has the siblings of a key, and cannot apply a merge function. */
const withoutUnion = (bucket: Bucket): Bucket =>
  bucket.rule === 'union' ? { ...bucket, name: 'more', rule: 'siblings' } : bucket

function withSmallJump(fault: PlannedFault): PlannedFault {
  const details = fault.details as { byMs?: number; clockAheadMs?: number }
  if (details.byMs !== undefined) return { ...fault, details: { ...details, byMs: details.byMs % clockJumpMsMax } }
  if (details.clockAheadMs === undefined) return fault
  return { ...fault, details: { ...details, clockAheadMs: Math.min(details.clockAheadMs, clockJumpMsMax) } }
}

/**
 * Adds the history to one of the other plans of multi-master buckets. By the last digit of the seed, that plan has:
 *
 * - 0, 2, 4 or 8: random faults, any N, R and W, and often changes of N, re-replication or a damaged log.
 * - 1: conditional writes.
 * - 3: changes of the replication factor and of quorums, and machines that are lost for good.
 * - 5: a long absence of a node with writes of its own.
 * - 6: a fault that harms only one of two buckets.
 * - 7: one replica.
 * - 9: `eventual` writes without a majority.
 */
export function changesPlan(seed: number): Plan {
  const random = randomStream(seed, 'changes plan')
  const base = bases[seed % bases.length]!
  // The kind of a plan of conditional writes depends on the seed's last two bits.
  const drawn = base(base === conditionPlan ? Math.floor(seed / bases.length) : seed, random)
  const plan = base !== eventualPlan && base !== neighbour && random.chance(0.3) ? withSmallQuorums(drawn) : drawn
  const switches = random.pick([0, 0, 0, 1, 1, 2, 3])
  const switchesAtMs = Array.from({ length: switches }, () => random.between(600, plan.healAtMs)).sort((a, b) => a - b)
  const marksInMemoryMax = random.pick([2, 4, undefined])
  const { owners, config } = plan.strong ?? { owners: plan.replicas, config: {} }
  return {
    ...plan,
    seed,
    buckets: plan.buckets.map(withoutUnion),
    operations: plan.operations.map((each) => {
      const bucket = withoutUnion(each.bucket)
      return { ...each, bucket, keys: each.keys.map((key) => `${bucket.name}:${key}`) }
    }),
    strong: { owners, config: { ...config, messageBytes: 1 << 20 } },
    faults: plan.faults.filter(({ kind }) => kind !== allClocksWrong.name).map(withSmallJump),
    hasHealth: plan.hasHealth ?? random.chance(0.8),
    ...(plan.repair === undefined && random.chance(0.3) && { repair: frequentRepair }),
    changes: {
      switchesAtMs,
      config: marksInMemoryMax === undefined ? {} : { marksInMemoryMax },
      unharmed: base === neighbour ? unharmed.name : undefined,
    },
    features: [
      ...plan.features.filter((each) => each !== 'history'),
      `switches=${switches}`,
      `marks=${marksInMemoryMax ?? 'many'}`,
    ],
  }
}
