import { parentOf, prefixesOverlap } from '../port/bucket-prefixes.js'
import type { BucketPrefix, Topology } from '../port/topology.js'
import { type BucketOptions, checkOptions, createBucket } from './bucket-settings.js'
import { ChangeRefusal } from './change-outcome.js'
import { topologyLimits } from './topology-limits.js'

/**
 * Creates, changes or deletes a bucket. If its keys would change their store, it first enters the state `creating` or
 * `deleting`. See docs/internals/cluster/multi-master.md#creating-and-deleting-a-bucket.
 */
export type PrefixStep = { readonly prefix: string } & (
  | /** Creates a bucket. Without `options`, it is strong. */
  { readonly step: 'create'; readonly ttlMs: number; readonly options: BucketOptions | undefined }
  | { readonly step: 'expire'; readonly ttlMs: number }
  | { readonly step: 'delete' }
  /**
   * Finishes the bucket creation or deletion that began in epoch `since`, unless it has already finished. The bucket
   * becomes active if `stays` is true, and is removed otherwise.
   */
  | { readonly step: 'end'; readonly since: number; readonly stays: boolean }
)

export function applyPrefixStep(topology: Topology, change: PrefixStep): Topology {
  if (change.step === 'create') return create(topology, change.prefix, change.ttlMs, change.options)
  const { prefixes = [], ...rest } = topology
  const found = prefixes.find(({ prefix }) => prefix === change.prefix)
  const replaced = (...by: BucketPrefix[]): Topology => {
    const next = prefixes.flatMap((each) => (each === found ? by : [each]))
    return next.length === 0 ? rest : { ...rest, prefixes: next }
  }
  if (change.step === 'end') {
    if (found?.since !== change.since || found.state === 'active' || isMoving(found)) return topology
    return change.stays ? replaced({ ...found, state: 'active' }) : replaced()
  }
  if (found === undefined)
    throw new ChangeRefusal('CASKADE_NO_SUCH_BUCKET', `there is no bucket ${JSON.stringify(change.prefix)}`)
  if (change.step === 'expire') {
    const { ttlMs } = change
    return { ...rest, prefixes: prefixes.map((each) => (each.prefix === found.prefix ? { ...each, ttlMs } : each)) }
  }
  if (isMoving(found)) refuseBesideChange(prefixes, found.prefix)
  if (found.state !== 'active') return topology
  refuseBesideChange(prefixes, found.prefix)
  if (!changesStore(prefixes, found)) return replaced()
  return replaced({ ...found, state: 'deleting', since: topology.epoch + 1 })
}

/** Whether the bucket keeps its keys in another store than its parent. All strong buckets share one store. */
export const changesStore = (
  buckets: readonly Pick<BucketPrefix, 'prefix' | 'multiMaster'>[],
  { prefix, multiMaster }: Pick<BucketPrefix, 'prefix' | 'multiMaster'>,
): boolean => multiMaster !== (parentOf(buckets, prefix)?.multiMaster ?? '')

const isMoving = ({ state }: BucketPrefix): boolean => state === 'leaving' || state === 'arriving'

/** An unfinished change searches for certain keys in a certain store, so neither may change meanwhile. */
export function refuseBesideChange(prefixes: readonly BucketPrefix[], prefix: string): void {
  const other = prefixes.find((each) => each.state !== 'active' && prefixesOverlap(each.prefix, prefix))
  if (other !== undefined)
    throw new ChangeRefusal(
      'CASKADE_MOVE_CONFLICT',
      isMoving(other)
        ? `the keys of the bucket ${JSON.stringify(other.prefix)} are moving: wait until that has ended`
        : `the bucket ${JSON.stringify(other.prefix)} is being created or deleted: try again`,
    )
}

function create(topology: Topology, prefix: string, ttlMs: number, options: BucketOptions | undefined): Topology {
  const { prefixes = [] } = topology
  if (prefixes.some((each) => each.prefix === prefix))
    throw new ChangeRefusal('CASKADE_BUCKET_EXISTS', `the bucket ${JSON.stringify(prefix)} already exists`)
  refuseBesideChange(prefixes, prefix)
  if (prefixes.length >= topologyLimits.prefixes)
    throw new ChangeRefusal('CASKADE_TOO_MANY', `a cluster can have at most ${topologyLimits.prefixes} buckets`)
  const [next, multiMaster] = options === undefined ? [topology, ''] : emptyBucket(topology, options)
  const state = changesStore(prefixes, { prefix, multiMaster }) ? 'creating' : 'active'
  return { ...next, prefixes: [...prefixes, { prefix, multiMaster, ttlMs, state, since: topology.epoch + 1 }] }
}

/**
 * Finds or creates an unused multi-master `Bucket` with these options, to store the keys of a new key prefix. An unused
 * `Bucket` exists after a prefix was deleted: it stays in the topology, so that anti-entropy and tombstone collection
 * can finish there.
 */
export function emptyBucket(topology: Topology, options: BucketOptions): [Topology, name: string] {
  checkOptions(topology, options)
  const settings = ({ n, r, w, resolution }: BucketOptions) => JSON.stringify([n, r, w, resolution])
  const used = new Set(topology.prefixes?.map(({ multiMaster }) => multiMaster))
  const free = topology.buckets.find(
    (each) => !used.has(each.name) && each.change === undefined && settings(each) === settings(options),
  )
  if (free !== undefined) return [topology, free.name]
  const name = String(topology.epoch + 1)
  return [createBucket(topology, name, options), name]
}
