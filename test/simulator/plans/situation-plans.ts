import type { Bucket } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import { logDamaged } from '../faults/disk.js'
import type { FaultKind, PlannedFault } from '../faults/fault.js'
import { crashTwoInChange, type RestartDuring, restartDuring } from '../faults/targeted.js'
import { randomStream } from '../world/random-stream.js'
import { bucketMechanisms, type Mechanism, mechanisms, strongMechanisms } from '../world/situations.js'
import type { Plan, PlannedOperation } from './plan.js'
import { outageAt } from './recopy-plans.js'
import { drawPlan } from './swarm-policy.js'

// Plans that lead to the situations of `situations.ts`.

const draw = (kind: FaultKind, random: SeededRandom, nodes: number) =>
  kind.draw(random, { nodes, victim: 0, second: undefined, intensity: 1 })

/** The fault waits for its mechanism until all faults end. */
function restartIn(
  random: SeededRandom,
  mechanism: Mechanism,
  atMs: number,
  more?: Partial<RestartDuring>,
): PlannedFault {
  const details = { ...(draw(restartDuring, random, 0) as RestartDuring), mechanism, ...more }
  return { kind: restartDuring.name, atMs, durationMs: 60_000, details }
}

/** A hash tag puts the keys into a few partitions, so that each has several pages. */
const crowded = (key: string, tags: number): string => `{${Number(/\d+/.exec(key)) % tags}}${key}`

const changeFaults = ['join', 'leave', 'drain', 'replicas', 'bucket-altered', 'outage']

/**
 * Adds short pages, listings, restarts in the middle of mechanisms and two dead nodes during a change, each to about
 * half of the plans. Plans without faults or with a single crash stay as they are, because their costs are checked.
 */
export function withSituations(plan: Plan): Plan {
  if (plan.faults.every(({ kind }) => kind === 'crash') && plan.faults.length <= 1) return plan
  const random = randomStream(plan.seed, 'situations')
  const hasBuckets = plan.operations.length > 0
  const [hasShortPages, hasListings, hasRestarts, hasTwoDead] = [0.5, 0.5, 0.5, 0.5].map((each) => random.chance(each))
  const possible = plan.strong === undefined ? bucketMechanisms : mechanisms
  const restarts = possible
    .filter(() => hasRestarts && random.chance(0.5))
    .map((mechanism) => restartIn(random, mechanism, random.between(500, plan.healAtMs >> 1)))
  const change = plan.faults.find(({ kind }) => changeFaults.includes(kind))
  const twoDead =
    hasTwoDead && change !== undefined && plan.nodes >= 5
      ? [
          {
            ...change,
            kind: crashTwoInChange.name,
            durationMs: 15_000,
            details: draw(crashTwoInChange, random, plan.nodes),
          },
        ]
      : []
  const short = hasShortPages && {
    pageRecordsMax: random.between(1, 4),
    operations: plan.operations.map((each) => ({ ...each, keys: each.keys.map((key) => crowded(key, 3)) })),
  }
  return {
    ...plan,
    ...short,
    hasListings: hasListings && hasBuckets,
    faults: [...plan.faults, ...restarts, ...twoDead],
    features: [...plan.features, ...(short ? ['short pages'] : []), ...(hasListings && hasBuckets ? ['listings'] : [])],
  }
}

const quick = {
  latencyMs: [0.2, 3],
  syncMs: [0.1, 0.5],
  clockErrorsMs: [],
  clockDrift: 0,
  hasHealth: true,
  recoveryMs: 5000,
} as const
const faultAt = (kind: string, atMs: number, durationMs: number, details: unknown = {}): PlannedFault => ({
  kind,
  atMs,
  durationMs,
  details,
})

/** The quorums of `siblings` overlap in two replicas, so that the checkers excuse nothing after one has lost its log. */
const buckets: Bucket[] = [
  { name: 'lww', rule: 'lww', n: 3, r: 2, w: 2 },
  { name: 'siblings', rule: 'siblings', n: 4, r: 3, w: 3 },
]

/** Eight keys are deleted at once and for good. The others are written until the end, also without a context. */
function bucketOperations(random: SeededRandom, nodes: number, untilMs: number): PlannedOperation[] {
  const [clients, count] = [4, 400]
  const early = Array.from({ length: 8 }, (_, key) =>
    (['put', 'delete'] as const).map((kind) => ({
      kind,
      client: clients,
      bucket: buckets[0]!,
      keys: [crowded(`deleted${key}`, 2)],
      thinkMs: 0,
    })),
  ).flat()
  const later = Array.from({ length: count }, (_, i) => ({
    kind: random.pick(['put', 'put', 'put', 'get', 'delete'] as const),
    client: i % clients,
    bucket: random.pick(buckets),
    keys: [crowded(`key${random.below(18)}`, 6)],
    thinkMs: random.below((1.6 * untilMs * clients) / count),
  }))
  return [...early, ...later].map((each, number) => ({
    ...each,
    number,
    level: 'quorum',
    withContext: random.chance(0.7),
    ifAbsent: false,
    expiresInMs: 0,
    coordinator: random.below(nodes),
    timeoutMs: 300,
    attempts: 1,
    padding: 0,
  }))
}

/** Provokes each mechanism of multi-master buckets in turn, with short pages, and restarts a node in the middle of each. */
export function bucketMechanismsPlan(seed: number): Plan {
  const random = randomStream(seed, 'multi-master mechanisms')
  const [nodes, healAtMs] = [5, 30_000]
  const [cutOff, damaged, away] = [random.below(nodes), random.below(nodes), random.below(nodes)]
  const restart = (mechanism: Mechanism, atMs: number) => restartIn(random, mechanism, atMs, { skipped: 0 })
  return {
    ...drawPlan({ seed, nodes, strong: false, faults: [] }),
    ...quick,
    replicas: 4,
    buckets,
    operations: bucketOperations(random, nodes, healAtMs),
    faults: [
      restart('tombstone-collection', 500),
      faultAt('partition-full', 4000, 1000, { side: [cutOff] }),
      restart('hint-replay', 4000),
      restart('repair', 4000),
      faultAt(logDamaged.name, 5000, 1500, { node: damaged, share: 1, seed }),
      restart('refetch', 5000),
      restart('listing', 7000),
      faultAt('join', 8000, 1),
      restart('topology-change', 8000),
      restart('move', 8000),
      restart('partition-drop', 8000),
      outageAt(12_000, healAtMs, { nodes: [away], how: 'crash', until: [away, 'copied'] }),
      outageAt(12_000, healAtMs, { nodes: [(away + 1) % nodes], how: 'crash', until: [away, 'partly copied'] }),
      restart('re-replication', 12_000),
      restart('handoff', 12_000),
    ],
    repair: { repairIntervalMs: 1500, tombstoneGraceMs: 200 },
    recopyAfterMs: 2000,
    pageRecordsMax: random.between(1, 3),
    hasListings: true,
    healAtMs,
    features: [...buckets.map(({ rule, n, r, w }) => `${rule} n=${n} r=${r} w=${w}`), 'mechanisms'],
  }
}

/** The same for strong partitions. */
export function strongMechanismsPlan(seed: number): Plan {
  const random = randomStream(seed, 'strong mechanisms')
  const nodes = 4
  const drawn = drawPlan({ seed, nodes, strong: true, faults: [] })
  const config = { ...drawn.strong!.config, messageBytes: 100, keptBytes: 0, checkpointBytes: 20 }
  const [leaderRecovery, snapshot, backlogReplay] = strongMechanisms
  return {
    ...drawn,
    ...quick,
    replicas: 3,
    buckets: [],
    operations: [],
    strong: { config, owners: 3, history: true },
    faults: [
      faultAt('crash', 1000, 1500, { node: random.below(nodes) }),
      restartIn(random, leaderRecovery, 1000, { skipped: 0 }),
      restartIn(random, backlogReplay, 1000, { skipped: 0 }),
      faultAt('replicas', 3000, 1, { replicas: 4, id: '4'.repeat(16), through: 0 }),
      restartIn(random, snapshot, 3000, { skipped: 3 }),
    ],
    latencyMs: [1, 30],
    healAtMs: 5500,
    features: [`strong ${config.durability}`, 'history', 'mechanisms'],
  }
}
