import { sameMembers } from '../port/identity.js'
import type { Resolution } from '../port/resolution.js'
import { areSmall, type Bucket, type Quorums, type Topology } from '../port/topology.js'
import { bucketsInUse, quorumsOf, sameQuorums } from './bucket-replicas.js'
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
    throw new ChangeRefusal('CASKADE_BUCKET_EXISTS', `bucket ${JSON.stringify(name)} already exists: alter it instead`)
  if (buckets.length >= topologyLimits.buckets)
    throw new ChangeRefusal('CASKADE_TOO_MANY', `a cluster can have at most ${topologyLimits.buckets} buckets`)
  const bytes = new TextEncoder().encode(name).length
  if (bytes < 1 || bytes > topologyLimits.name)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `a bucket's name must have 1 to ${topologyLimits.name} bytes, got ${bytes}`,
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
 *
 * A request for the settings from before an unfinished change takes that change back: see `takeBackChange`.
 * An empty request restarts the moves of a change that has none left.
 */
export function alterBucket(topology: Topology, name: string, change: Partial<BucketOptions>): Topology {
  const bucket = topology.buckets.find((each) => each.name === name)
  if (bucket === undefined)
    throw new ChangeRefusal('CASKADE_NO_SUCH_BUCKET', `there is no bucket ${JSON.stringify(name)}: create it first`)
  if (isChangeStranded(topology) && Object.keys(change).length === 0) return restartMoves(topology)
  const before = bucket.change ?? {
    ...quorumsOf(bucket),
    ownersMin: bucket.n,
    copiesMin: bucket.w,
    from: quorumsOf(bucket),
  }
  const { n = before.n, r = before.r, w = before.w, resolution = bucket.resolution } = change
  checkOptions(topology, { n, r, w, resolution })
  const bucketsWith = (fields: Partial<Bucket>) =>
    topology.buckets.map((each) => (each === bucket ? { ...bucket, ...fields, resolution } : each))
  const origin = originOf(bucket)
  if (origin !== undefined && sameQuorums(origin, { n, r, w }))
    return takeBackChange({ ...topology, buckets: bucketsWith({}) }, name)
  if (sameQuorums(before, { n, r, w })) return { ...topology, buckets: bucketsWith({}) }
  const replicaCount = Math.max(n, bucket.n)
  const buckets = bucketsWith({
    n: replicaCount,
    r: replicaCount - Math.min(n - r, bucket.n - bucket.r),
    w: replicaCount - Math.min(n - w, bucket.n - bucket.w),
    change: { ...before, n, r, w, ownersMin: Math.min(n, before.ownersMin) },
  })
  return restartMoves({ ...topology, buckets })
}

/**
 * Ends a bucket's unfinished change by restoring its earlier settings. That needs no replica, because each interim
 * quorum contains an earlier one. See docs/internals/cluster/placement.md#taking-a-change-back.
 */
function takeBackChange(topology: Topology, name: string): Topology {
  const buckets = topology.buckets.map((bucket) => {
    const { change: _, ...unchanging } = bucket
    return bucket.name === name ? { ...unchanging, ...originOf(bucket)! } : bucket
  })
  const next = markReplicasChanged({ ...topology, buckets })
  if (isAltering(next)) return next
  return { ...next, moves: next.moves.filter(({ partition, to }) => !sameMembers(to, next.claim[partition]!)) }
}

/** Takes back the unfinished changes that have raised a bucket's `n` above `replicas`, as far as that is possible. */
export function takeBackRaises(topology: Topology, replicas: number): Topology {
  const raised = topology.buckets.filter(
    (bucket) => (bucket.change ?? bucket).n > replicas && (originOf(bucket) ?? bucket).n <= replicas,
  )
  return raised.reduce((next, { name }) => takeBackChange(next, name), topology)
}

/** Raises the `n` of each bucket in use to the replication factor. */
export function raiseBuckets(topology: Topology): Topology {
  const { replicas } = topology.settings
  const smaller = bucketsInUse(topology).filter((bucket) => (bucket.change ?? bucket).n < replicas)
  return smaller.reduce((next, bucket) => alterBucket(next, bucket.name, raisedQuorums(bucket, replicas)), topology)
}

/**
 * Returns the bucket's settings for a higher `n`. Majorities stay majorities. Another quorum keeps its size, but if the
 * two would not overlap, the larger one grows: r=1 w=3 becomes r=1 w=5. Quorums that did not overlap stay as they are.
 */
function raisedQuorums(bucket: Bucket, n: number): Quorums {
  const origin = originOf(bucket)
  if (origin?.n === n) return origin
  const before = bucket.change ?? bucket
  if (areSmall(before)) return { ...quorumsOf(before), n }
  const majorityOf = (count: number): number => (count >> 1) + 1
  const scaled = (quorum: number): number => (quorum === majorityOf(before.n) ? majorityOf(n) : quorum)
  const [r, w] = [scaled(before.r), scaled(before.w)]
  return r > w ? { n, r: Math.max(r, n + 1 - w), w } : { n, r, w: Math.max(w, n + 1 - r) }
}

/** Starts a move of every partition to its desired replicas, also if it is moving already or has these replicas. */
export function restartMoves(topology: Topology): Topology {
  const moves = topology.target.map((to, partition) => ({ partition, to, phase: 'readOld' as const }))
  return markReplicasChanged({ ...topology, moves })
}

/**
 * Returns the settings to which a changing bucket can return at once, or `undefined` if they are unknown. Without
 * `BucketChange.from`, they are known only if `n` has not changed: any `r` that overlaps the old `w` will then do.
 */
export function originOf({ n, change }: Bucket): Quorums | undefined {
  if (change?.from !== undefined || change?.ownersMin !== n) return change?.from
  return { n, r: n - change.copiesMin + 1, w: change.copiesMin }
}

export const isAltering = ({ buckets }: Topology): boolean => buckets.some(({ change }) => change !== undefined)

/** Whether a bucket's change has no move left that could end it. `give-up` of release 0.4.0 could leave this state. */
export const isChangeStranded = (topology: Topology): boolean => topology.moves.length === 0 && isAltering(topology)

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

export function checkOptions(topology: Topology, { n, r, w, resolution }: BucketOptions): void {
  const { settings } = topology
  const areIntegers = [n, r, w].every((each) => Number.isInteger(each) && each >= 1)
  if (!areIntegers || n > settings.replicas || r > n || w > n)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `n=${n} r=${r} w=${w}: n must be from 1 to ${settings.replicas}, and r and w from 1 to n`,
    )
  if (resolution.rule === 'lww') return
  if (!(Number.isInteger(resolution.siblingsMax) && resolution.siblingsMax >= 1 && resolution.siblingsMax <= 255))
    throw new ChangeRefusal('CASKADE_BAD_REQUEST', `siblingsMax must be from 1 to 255, got ${resolution.siblingsMax}`)
  if (resolution.rule === 'merge' && !/^[\x21-\x7e]{1,255}$/.test(resolution.name))
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      'the name of a merge function must have 1 to 255 printable ASCII characters without spaces',
    )
}
