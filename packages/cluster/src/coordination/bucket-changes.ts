import type { Resolution } from '../port/resolution.js'
import type { Bucket, Topology } from '../port/topology.js'
import { ChangeRefusal } from './change-outcome.js'
import { topologyLimits } from './topology-limits.js'

export interface BucketOptions {
  readonly n: number
  readonly r: number
  readonly w: number
  readonly resolution: Resolution
}

export function createBucket(topology: Topology, name: string, options: BucketOptions): Topology {
  const { buckets } = topology
  if (buckets.some((each) => each.name === name))
    throw new ChangeRefusal('CASKADE_BUCKET_EXISTS', `bucket ${JSON.stringify(name)} exists already: alter it instead`)
  if (buckets.length >= topologyLimits.buckets)
    throw new ChangeRefusal('CASKADE_TOO_MANY', `a cluster has at most ${topologyLimits.buckets} buckets`)
  const bytes = new TextEncoder().encode(name).length
  if (bytes < 1 || bytes > topologyLimits.name)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `a bucket's name must have 1 to ${topologyLimits.name} bytes, not ${bytes}`,
    )
  checkOptions(topology, options)
  const number = buckets.reduce((highest, each) => Math.max(highest, each.number), 0) + 1
  return { ...topology, buckets: [...buckets, { name, number, ...options }] }
}

/**
 * Changes a multi-master bucket's settings. Nodes learn of a topology at different times, so `n`, `r` and `w` change in
 * two steps.
 *
 * This function takes the first step: it sets interim quorums that intersect both the old and the requested quorums. It
 * also starts a replica move for every partition, usually to the same replicas. The moves make all replicas learn the
 * new topology and fetch each other's records. When they have finished, `endAlterations` takes the second step, and
 * sets the requested values.
 */
export function alterBucket(topology: Topology, name: string, change: Partial<BucketOptions>): Topology {
  const bucket = topology.buckets.find((each) => each.name === name)
  if (bucket === undefined)
    throw new ChangeRefusal('CASKADE_NO_SUCH_BUCKET', `there is no bucket ${JSON.stringify(name)}: create it first`)
  const before = bucket.change ?? { ...bucket, ownersMin: bucket.n, copiesMin: bucket.w }
  const { n = before.n, r = before.r, w = before.w, resolution = bucket.resolution } = change
  checkOptions(topology, { n, r, w, resolution })
  const bucketsWith = (fields: Partial<Bucket>) =>
    topology.buckets.map((each) => (each === bucket ? { ...bucket, ...fields, resolution } : each))
  if (n === before.n && r === before.r && w === before.w) return { ...topology, buckets: bucketsWith({}) }
  const replicaCount = Math.max(n, bucket.n)
  const buckets = bucketsWith({
    n: replicaCount,
    r: replicaCount - Math.min(n - r, bucket.n - bucket.r),
    w: replicaCount - Math.min(n - w, bucket.n - bucket.w),
    change: { n, r, w, ownersMin: Math.min(n, before.ownersMin), copiesMin: before.copiesMin },
  })
  const moves = topology.target.map((to, partition) => ({ partition, to, phase: 'readOld' as const }))
  return markReplicasChanged({ ...topology, buckets, moves })
}

export const isAltering = ({ buckets }: Topology): boolean => buckets.some(({ change }) => change !== undefined)

/**
 * Completes pending changes of bucket quorums: once all partition moves have finished, each bucket that is being
 * altered gets its requested `n`, `r` and `w`.
 */
export function endAlterations(topology: Topology): Topology {
  if (topology.moves.length > 0 || !isAltering(topology)) return topology
  const buckets = topology.buckets.map(({ change, ...bucket }) => {
    const { n, r, w } = change ?? bucket
    return { ...bucket, n, r, w }
  })
  return markReplicasChanged({ ...topology, buckets })
}

/**
 * Marks the replicas of every partition as changed in the next topology epoch (`changedAt`). Requests in flight then
 * restart, and replicas reject requests from earlier epochs.
 */
const markReplicasChanged = (topology: Topology): Topology => ({
  ...topology,
  changedAt: topology.claim.map(() => topology.epoch + 1),
})

export function checkOptions({ settings }: Topology, { n, r, w, resolution }: BucketOptions): void {
  const areIntegers = [n, r, w].every((each) => Number.isInteger(each) && each >= 1)
  if (!areIntegers || n > settings.replicas || r > n || w > n || r + w <= n)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `n=${n} r=${r} w=${w}: n must be from 1 to ${settings.replicas}, r and w from 1 to n, and r + w more than n`,
    )
  if (resolution.rule === 'lww') return
  if (!(Number.isInteger(resolution.siblingsMax) && resolution.siblingsMax >= 1 && resolution.siblingsMax <= 255))
    throw new ChangeRefusal('CASKADE_BAD_REQUEST', `siblingsMax must be from 1 to 255, not ${resolution.siblingsMax}`)
  if (resolution.rule === 'merge' && !/^[\x21-\x7e]{1,255}$/.test(resolution.name))
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      'the name of a merge function must have 1 to 255 printable ASCII characters without spaces',
    )
}
