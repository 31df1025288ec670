import type { Bucket } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import { randomStream } from '../world/random-stream.js'
import type { Plan, PlannedOperation } from './plan.js'

/**
 * Varies the multi-master buckets of a plan: n from 1 to 5 with any r + w > n, few siblings, and `ifVersion`. With
 * `mayAim`, some plans get a situation that random faults hardly ever make.
 */
export function withShapes(plan: Plan, mayAim: boolean): Plan {
  const random = randomStream(plan.seed, 'shapes')
  const nMax = Math.min(plan.nodes, plan.strong === undefined ? 5 : plan.replicas)
  const shaped = withBuckets(plan, (bucket) => (random.chance(0.7) ? drawQuorums(random, bucket, nMax) : bucket))
  const versionChance = random.pick([0, 0, 0.3])
  const varied: Plan = {
    ...shaped,
    siblingsMax: random.pick([1, 2, 4, 64, 64, 64]),
    operations: shaped.operations.map((each) => ({ ...each, ifVersion: random.chance(versionChance) })),
  }
  const isAimed = mayAim && plan.strong === undefined && plan.nodes >= 8 && random.chance(0.12)
  return isAimed ? random.pick([longOutage, oneCrash])(varied) : varied
}

function drawQuorums(random: SeededRandom, bucket: Bucket, nMax: number): Bucket {
  const n = random.between(1, nMax + 1)
  const w = random.between(1, n + 1)
  // Mostly quorums that overlap in a single owner.
  return { ...bucket, n, w, r: random.chance(0.7) ? n - w + 1 : random.between(n - w + 1, n + 1) }
}

export function withBuckets(plan: Plan, change: (bucket: Bucket) => Bucket): Plan {
  const buckets = plan.buckets.map(change)
  return {
    ...plan,
    buckets,
    replicas: Math.max(plan.replicas, ...buckets.map(({ n }) => n)),
    operations: plan.operations.map((each) => ({
      ...each,
      bucket: buckets.find(({ name }) => name === each.bucket.name)!,
    })),
    features: [
      ...buckets.map(({ rule, n, r, w }) => `${rule} n=${n} r=${r} w=${w}`),
      ...plan.features.filter((feature) => !feature.includes('=')),
    ],
  }
}

/** One node crashes in a cluster that is otherwise fast and well. `request-costs.ts` checks how soon others take over. */
export function oneCrash(plan: Plan): Plan {
  const faults = [{ kind: 'crash', atMs: 1500, durationMs: 2500, details: { node: plan.seed % plan.nodes } }]
  return { ...plan, faults, reportsDisconnects: true, latencyMs: [0.2, 3], syncMs: [0.1, 0.5] }
}

/**
 * The last three nodes, which own some partitions alone, are cut off until long after they are considered dead, with
 * `eventual` writes on both sides. One of them is removed, so that fallbacks become owners while hints still exist.
 */
export function longOutage(plan: Plan): Plan {
  const healAtMs = 22_000
  const side = [1, 2, 3].map((index) => plan.nodes - index)
  const remove = { chosen: side[plan.seed % 3], dead: true, id: '00000000000000bb', through: 0 }
  const faults = [
    { kind: 'partition-full', atMs: 1000, durationMs: 13_000, details: { side } },
    { kind: 'leave', atMs: 12_000, durationMs: 1, details: remove },
    // Some fallbacks hand over their hints only after the moves.
    { kind: 'crash', atMs: 13_500, durationMs: 6000, details: { node: plan.seed % 5 } },
  ]
  const operations = plan.operations.map(
    (each): PlannedOperation => ({
      ...each,
      level: each.number % 3 === 0 ? 'quorum' : 'eventual',
      thinkMs: Math.floor((each.thinkMs * healAtMs) / plan.healAtMs),
      timeoutMs: 1000,
    }),
  )
  return withBuckets({ ...plan, faults, operations, healAtMs }, (bucket) => ({ ...bucket, n: 3, r: 2, w: 2 }))
}
