import { isUtf8 } from 'node:buffer'
import type { BucketOptions } from '@caskade/cluster'
import { originOf } from '@caskade/cluster/internal'
import { bucketLabel, type KeyBucket } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import { type BucketResponse, type BucketSettings, replicationMembers, siblingsDefault } from './bucket-schema.js'

export function describeBucket({ prefix, state, ttlMs, replication }: KeyBucket): BucketResponse {
  const expiry = ttlMs === 0 ? {} : { ttlSeconds: ttlMs / 1000 }
  if (replication === undefined) return { prefix, kind: 'strong', state, ...expiry }
  const { n, r, w, resolution } = { ...replication, ...replication.change }
  const before = originOf(replication)
  const rule =
    resolution.rule === 'lww' ? resolution : { rule: 'siblings' as const, siblingsMax: resolution.siblingsMax }
  return {
    prefix,
    kind: 'multi-master',
    state: replication.change && state === 'active' ? 'changing' : state,
    n,
    r,
    w,
    ...rule,
    ...expiry,
    ...(replication.change && { inForce: { n: replication.n, r: replication.r, w: replication.w } }),
    ...(before && { before }),
  }
}

const refusal = (message: string) => new RequestError('CASKADE_BAD_REQUEST', message)

const prefixBytesMax = 255

/** Validates a bucket prefix, and returns it as a string. The empty prefix is that of the default bucket. */
export function checkPrefix(bytes: Buffer): string {
  if (bytes.length <= prefixBytesMax && bytes[0] !== 0 && isUtf8(bytes)) return bytes.toString()
  throw refusal(`the prefix of a bucket is text of up to ${prefixBytesMax} bytes that does not begin with a zero byte`)
}

/**
 * Merges a request into a bucket's settings, keeping those that the request omits. Throws if an immutable setting would
 * change.
 *
 * With a new `n`, an omitted quorum that was a majority is left out, so that it gets its default for that `n`. If `n` is
 * the one from before an unfinished change, omitted quorums return to their earlier values instead.
 */
export function changedSettings(bucket: KeyBucket, requested: BucketSettings): BucketSettings {
  const current = describeBucket(bucket)
  for (const name of ['kind', 'rule', 'siblingsMax'] as const)
    if (current[name] !== undefined && (requested[name] ?? current[name]) !== current[name])
      throw new RequestError(
        'CASKADE_BUCKET_EXISTS',
        `the ${bucketLabel(bucket)} has the ${name} ${current[name]}, which cannot change: delete the bucket first`,
      )
  const { n, r, w, inForce: _, before, ...others } = current
  if (n === undefined || (requested.n ?? n) === n) return { ...current, ...requested }
  if (before?.n === requested.n && requested.r === undefined && requested.w === undefined)
    return { ...others, ...requested, ...before }
  const majority = (n >> 1) + 1
  return { ...others, ...(r !== majority && { r }), ...(w !== majority && { w }), ...requested }
}

/**
 * Adapts a restored bucket's settings to this cluster. An `n` above the replication factor is lowered to that factor,
 * and `r` and `w` revert to majorities.
 */
export function restorableSettings(settings: BucketSettings, replicas: number): BucketSettings {
  const { n = replicas, r: _r, w: _w, ...rest } = settings
  return n > replicas ? { ...rest, n: replicas } : settings
}

/**
 * Validates bucket settings and returns the replication options, or `undefined` for a strong bucket. `replicas` is the
 * cluster's replication factor.
 */
export function replicationOf(settings: BucketSettings, replicas: number): BucketOptions | undefined {
  const { kind, n = replicas, rule = 'lww', siblingsMax } = settings
  if (kind === undefined) throw refusal('a new bucket needs a kind: strong or multi-master')
  if (kind === 'strong') {
    const name = Object.keys(replicationMembers).find((each) => each in settings)
    if (name === undefined) return undefined
    throw refusal(
      `${name} is only for multi-master buckets: all strong buckets share the leaders and owners of the partitions, ` +
        'and differ only in their expiry',
    )
  }
  if (rule === 'lww' && siblingsMax !== undefined) throw refusal('siblingsMax is only for the rule siblings')
  const quorumFor = (other = n) => Math.max((n >> 1) + 1, n + 1 - other)
  const { r = quorumFor(settings.w), w = quorumFor(settings.r) } = settings
  if (n > replicas || r > n || w > n || r + w <= n)
    throw refusal(`n=${n} r=${r} w=${w}: n is at most ${replicas}, r and w at most n, and r + w more than n`)
  return { n, r, w, resolution: rule === 'lww' ? { rule } : { rule, siblingsMax: siblingsMax ?? siblingsDefault } }
}
