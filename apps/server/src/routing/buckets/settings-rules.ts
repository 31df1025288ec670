import { isUtf8 } from 'node:buffer'
import { areSmall, type BucketOptions, majority, originOf } from '@caskade/cluster/internal'
import { bucketLabel, type KeyBucket, type TableMove } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import { type BucketResponse, type BucketSettings, replicationMembers, siblingsDefault } from './bucket-schema.js'
import { moveNotes } from './move-checks.js'

export function describeBucket(bucket: KeyBucket, move?: TableMove): BucketResponse {
  const described = describeSettings(bucket)
  return move?.prefix === bucket.prefix ? { ...described, state: 'moving', move: describeMove(move) } : described
}

/** Returns what a copy of the database needs to create the bucket. */
export function settingsOf(bucket: KeyBucket): Omit<BucketResponse, 'prefix' | 'state'> {
  const {
    prefix: _,
    state: _state,
    inForce: _inForce,
    before: _before,
    warning: _warning,
    ...settings
  } = describeSettings(bucket)
  return settings
}

export function describeMove(move: TableMove): NonNullable<BucketResponse['move']> {
  const { prefix, source, target, holder, keysMoved, keysTotal, problem } = move
  const [from, to] = [source?.replication?.resolution, target?.replication?.resolution]
  return {
    from: from === undefined ? 'strong' : 'multi-master',
    to: to === undefined ? 'strong' : 'multi-master',
    deletesBucket: target?.prefix !== prefix,
    ...(holder?.prefix === prefix && { copiedAs: settingsOf(holder) }),
    keysMoved,
    keysTotal: Math.max(keysTotal, keysMoved),
    ...(problem !== '' && { problem }),
    notes: moveNotes(from, to),
  }
}

function describeSettings({ prefix, state: tableState, ttlMs, replication }: KeyBucket): BucketResponse {
  const state = tableState === 'closed' ? 'moving' : tableState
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
    ...(areSmall({ n, r, w }) && { warning: smallQuorumsWarning(n, r, w) }),
  }
}

const smallQuorumsWarning = (n: number, r: number, w: number): string =>
  `With n=${n} r=${r} w=${w}, r + w is not more than n: reads may miss acknowledged writes, and return old or deleted values.` +
  (w === 1 ? ' With w=1, an acknowledged write may be lost with one disk.' : '') +
  ' Conditional writes still need a majority.'

const refusal = (message: string) => new RequestError('CASKADE_BAD_REQUEST', message)

const prefixBytesMax = 255

/** Validates a bucket prefix, and returns it as a string. The empty prefix is that of the default bucket. */
export function checkPrefix(bytes: Buffer): string {
  if (bytes.length <= prefixBytesMax && bytes[0] !== 0 && isUtf8(bytes)) return bytes.toString()
  throw refusal(
    `the prefix of a bucket must be text of at most ${prefixBytesMax} bytes that does not begin with a zero byte`,
  )
}

/** The settings that belong to a bucket's store, so that changing one moves its keys. */
const storeSettings = ['kind', 'rule', 'siblingsMax'] as const

/** Returns the bucket's settings after a request that changes its store, or `undefined` if the request does not. */
export function movedSettings(bucket: KeyBucket, requested: BucketSettings): BucketSettings | undefined {
  const current = describeBucket(bucket)
  if (
    storeSettings.every((name) => current[name] === undefined || (requested[name] ?? current[name]) === current[name])
  )
    return undefined
  const { kind = current.kind, rule = current.rule!, siblingsMax, ...others } = requested
  if (kind !== current.kind) return { ttlSeconds: current.ttlSeconds ?? 0, ...requested }
  const { siblingsMax: _, ...kept } = changedSettings(bucket, others)
  return { ...kept, rule, ...(siblingsMax !== undefined && { siblingsMax }) }
}

/**
 * Merges a request into a bucket's settings, keeping those that the request omits. Throws if its store would change.
 *
 * With a new `n`, an omitted quorum that was a majority is left out, so that it gets its default for that `n`. If `n` is
 * the one from before an unfinished change, omitted quorums return to their earlier values instead.
 *
 * Quorums that overlap stop doing so only if the request names both. Those that do not overlap keep their sizes.
 */
export function changedSettings(bucket: KeyBucket, requested: BucketSettings): BucketSettings {
  const { state: _state, inForce: _inForce, warning: _warning, before, ...current } = describeBucket(bucket)
  for (const name of storeSettings)
    if (current[name] !== undefined && (requested[name] ?? current[name]) !== current[name])
      throw new RequestError(
        'CASKADE_BUCKET_EXISTS',
        `the ${name} of the ${bucketLabel(bucket)} is ${current[name]}: change it with "caskade bucket put" first`,
      )
  const { n, r, w, ...others } = current
  if (n === undefined || r === undefined || w === undefined) return { ...current, ...requested }
  const { n: newN = n } = requested
  const namedCount = Number(requested.r !== undefined) + Number(requested.w !== undefined)
  if (newN !== n && before?.n === newN && namedCount === 0) return { ...others, ...requested, ...before }
  if (areSmall({ n, r, w })) return { ...others, ...limitedTo(newN, r, w), ...requested }
  const isKept = (quorum: number): boolean => newN === n || quorum !== majority(n)
  const settings = { ...others, n, ...(isKept(r) && { r }), ...(isKept(w) && { w }), ...requested }
  const { r: newR = newN, w: newW = newN } = settings
  if (namedCount < 2 && areSmall({ n: newN, r: newR, w: newW }))
    throw refusal(
      `the quorums would become n=${newN} r=${newR} w=${newW}, where r + w is not more than n, so reads may ` +
        'miss acknowledged writes: raise r or w, or set both r and w explicitly to accept that',
    )
  return settings
}

const limitedTo = (n: number, r: number, w: number): BucketSettings => ({ n, r: Math.min(r, n), w: Math.min(w, n) })

/**
 * Adapts a restored bucket's settings to this cluster. An `n` above the replication factor is lowered to that factor,
 * and `r` and `w` revert to majorities, unless they did not overlap.
 */
export function restorableSettings(settings: BucketSettings, replicas: number): BucketSettings {
  const { n = replicas, r = n, w = n, ...rest } = settings
  if (n <= replicas) return settings
  return { ...rest, ...(areSmall({ n, r, w }) ? limitedTo(replicas, r, w) : { n: replicas }) }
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
      `${name} applies only to multi-master buckets: a strong bucket has only a default TTL and a size limit`,
    )
  }
  if (rule === 'lww' && siblingsMax !== undefined)
    throw refusal('siblingsMax applies only to a bucket whose rule is "siblings"')
  const quorumFor = (other = n) => Math.max(majority(n), n + 1 - other)
  const { r = quorumFor(settings.w), w = quorumFor(settings.r) } = settings
  if (n > replicas || r > n || w > n)
    throw refusal(`n must be at most ${replicas}, and r and w at most n, got n=${n} r=${r} w=${w}`)
  return { n, r, w, resolution: rule === 'lww' ? { rule } : { rule, siblingsMax: siblingsMax ?? siblingsDefault } }
}
