import type { Bucket, Topology } from '../port/topology.js'
import type { Resolution } from '../record/resolution.js'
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
  const number = buckets.reduce((most, each) => Math.max(most, each.number), 0) + 1
  return { ...topology, buckets: [...buckets, { name, number, ...options }] }
}

/**
 * Refuses a change after which a read of `r` owners could miss a write that was acknowledged under an earlier `n` or
 * `w`. When `n` changes, the owners of the bucket's keys change, so all partitions get a new `changedAt` and requests
 * in flight start again.
 */
export function alterBucket(topology: Topology, name: string, change: Partial<BucketOptions>): Topology {
  const bucket = topology.buckets.find((each) => each.name === name)
  if (bucket === undefined)
    throw new ChangeRefusal('CASKADE_NO_SUCH_BUCKET', `there is no bucket ${JSON.stringify(name)}: create it first`)
  const options: BucketOptions = {
    n: change.n ?? bucket.n,
    r: change.r ?? bucket.r,
    w: change.w ?? bucket.w,
    resolution: change.resolution ?? bucket.resolution,
  }
  checkOptions(topology, options)
  const copiesMin = (bucket.copiesMin ?? bucket.w) - Math.max(0, bucket.n - options.n)
  if (copiesMin + options.r <= options.n)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `a read of ${options.r} owners could miss earlier writes: r must be at least ${options.n - copiesMin + 1}`,
    )
  const grownAt = options.n > bucket.n ? topology.epoch + 1 : bucket.grownAt
  const altered: Bucket = {
    name,
    number: bucket.number,
    ...options,
    copiesMin: Math.min(copiesMin, options.w),
    ...(grownAt !== undefined && { grownAt }),
  }
  return {
    ...topology,
    buckets: topology.buckets.map((each) => (each === bucket ? altered : each)),
    ...(options.n === bucket.n ? {} : { changedAt: topology.claim.map(() => topology.epoch + 1) }),
  }
}

function checkOptions({ settings }: Topology, { n, r, w, resolution }: BucketOptions): void {
  const whole = [n, r, w].every((each) => Number.isInteger(each) && each >= 1)
  if (!whole || n > settings.replicas || r > n || w > n || r + w <= n)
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
