import type { Bucket, Listing } from '@caskade/cluster/internal/checking'
import { quorumsChanged } from '../faults/quorums.js'
import { bucketAltered } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'
import type { Plan } from './plan.js'

/** A quarter of the seeds. */
export const hasSmallQuorums = (seed: number): boolean => randomStream(seed, 'has small quorums').chance(0.25)

/** Gives most buckets of a plan, and half of its changes, quorums with r + w <= n. */
export function withSmallQuorums(plan: Plan): Plan {
  const random = randomStream(plan.seed, 'small quorums')
  const shrunk = (bucket: Bucket): Bucket => {
    const { n } = bucket
    if (n === 1 || random.chance(0.2)) return bucket
    const w = random.chance(0.5) ? 1 : random.between(1, n)
    return { ...bucket, w, r: random.chance(0.5) ? 1 : random.between(1, n - w + 1) }
  }
  const buckets = plan.buckets.map(shrunk)
  // The checkers of conditional writes know only one n for a bucket, which a majority read needs.
  if (plan.conditions?.buckets.some(({ isAltered }) => isAltered)) return plan
  const conditions = plan.conditions && { ...plan.conditions, buckets: plan.conditions.buckets.map(shrunk) }
  return {
    ...plan,
    buckets,
    ...(conditions && { conditions }),
    operations: plan.operations.map((each) =>
      each.bucket.isAltered ? each : { ...each, bucket: buckets.find(({ name }) => name === each.bucket.name)! },
    ),
    faults: plan.faults.map((fault) =>
      [bucketAltered.name, quorumsChanged.name].includes(fault.kind)
        ? { ...fault, details: { ...(fault.details as object), isSmall: random.chance(0.5) } }
        : fault,
    ),
    features: [
      ...(conditions?.buckets ?? buckets).map(({ rule, n, r, w }) => `${rule} n=${n} r=${r} w=${w}`),
      ...plan.features.filter((feature) => !feature.includes('=')),
      'small quorums',
    ],
  }
}

/**
 * Whether a read of an altered bucket may miss acknowledged writes, because the quorums did not overlap during the read, or
 * a change from such quorums had not ended. Any other read must see all earlier writes, whatever their quorum was.
 */
export function hadSmallQuorums(
  { newestTopologies }: World,
  { bucket, beganAtMs, endedAtMs }: Pick<Listing, 'bucket' | 'beganAtMs' | 'endedAtMs'>,
): boolean {
  if (!bucket.isAltered) return false
  return newestTopologies.some(({ atMs, topology }, i) => {
    if (atMs > endedAtMs || (newestTopologies[i + 1]?.atMs ?? beganAtMs) < beganAtMs) return false
    const { n, r, w, change } = topology.buckets.find(({ name }) => name === bucket.name)!
    // Until a change has ended, a replica that has not heard of it reads with the earlier quorums.
    const from = change?.from ?? { n, r, w }
    return r + Math.min(w, change?.copiesMin ?? w) <= n || from.r + from.w <= from.n
  })
}
