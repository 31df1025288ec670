import type { BucketPrefix, Topology } from '../port/topology.js'
import { type BucketOptions, checkOptions, createBucket } from './bucket-changes.js'
import { ChangeRefusal } from './change-outcome.js'
import { topologyLimits } from './topology-limits.js'

/**
 * Creates, changes or deletes a bucket, which consists of all keys that begin with `prefix`. See
 * docs/cluster/multi-master.md#creating-and-deleting-a-bucket.
 */
export type PrefixStep = { readonly prefix: string } & (
  | /** Creates a bucket. Without `options`, it is strongly consistent rather than multi-master, and is active immediately. */
  { readonly step: 'create'; readonly ttlMs: number; readonly options: BucketOptions | undefined }
  | { readonly step: 'expire'; readonly ttlMs: number }
  /**
   * Deletes a bucket. A strongly consistent bucket is removed immediately, whereas a multi-master bucket first enters
   * the state `deleting`.
   */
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
    if (found?.since !== change.since || found.state === 'active') return topology
    return change.stays ? replaced({ ...found, state: 'active' }) : replaced()
  }
  if (found === undefined)
    throw new ChangeRefusal('CASKADE_NO_SUCH_BUCKET', `there is no bucket ${JSON.stringify(change.prefix)}`)
  if (change.step === 'expire') return replaced({ ...found, ttlMs: change.ttlMs })
  if (found.multiMaster === '') return replaced()
  return found.state === 'active' ? replaced({ ...found, state: 'deleting', since: topology.epoch + 1 }) : topology
}

function create(topology: Topology, prefix: string, ttlMs: number, options: BucketOptions | undefined): Topology {
  const { prefixes = [] } = topology
  const other = prefixes.find((each) => each.prefix.startsWith(prefix) || prefix.startsWith(each.prefix))
  if (other !== undefined)
    throw new ChangeRefusal(
      'CASKADE_BUCKET_EXISTS',
      `there is a bucket ${JSON.stringify(other.prefix)} already, and a key can be in only one: choose another prefix`,
    )
  if (prefixes.length >= topologyLimits.prefixes)
    throw new ChangeRefusal('CASKADE_TOO_MANY', `a cluster has at most ${topologyLimits.prefixes} buckets`)
  const [next, multiMaster] = options === undefined ? [topology, ''] : emptyBucket(topology, options)
  const state = options === undefined ? 'active' : 'creating'
  return { ...next, prefixes: [...prefixes, { prefix, multiMaster, ttlMs, state, since: topology.epoch + 1 }] }
}

/**
 * Finds or creates an unused multi-master `Bucket` with these options, to store the keys of a new key prefix. An unused
 * `Bucket` exists after a prefix was deleted: it stays in the topology, so that anti-entropy and tombstone collection
 * can finish there.
 */
function emptyBucket(topology: Topology, options: BucketOptions): [Topology, name: string] {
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
