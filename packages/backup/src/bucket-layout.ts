import { Buffer } from 'node:buffer'
import { databaseOfKey, isOfCollection } from '@caskade/engine'
import type { RecordCursor } from './backup-record-format.js'
import type { BucketSettings } from './repository.js'

/* What backups and restores need to know about nested buckets. The longest prefix decides a key's bucket. */

type Layout = readonly Pick<BucketSettings, 'prefix' | 'kind' | 'rule' | 'siblingsMax'>[]

/**
 * Whether a multi-master bucket is the default bucket, or has another one inside it. Its prefix then covers keys that
 * are not its own, which releases up to 0.4.0 would lose or misplace.
 */
export const hasEnclosingBucket = (buckets: Layout): boolean =>
  buckets.some(
    ({ kind, prefix }) =>
      kind === 'multi-master' &&
      (prefix === '' || buckets.some((other) => other.prefix !== prefix && other.prefix.startsWith(prefix))),
  )

/** Whether two buckets agree in all settings that cannot change. */
export const isSameBucket = (a: Layout[number], b: Layout[number] | undefined): boolean =>
  a.prefix === b?.prefix && a.kind === b.kind && a.rule === b.rule && a.siblingsMax === b.siblingsMax

/** Says which multi-master records to leave out. The first rule whose prefix a key has applies. */
export type SiblingFilter = readonly { readonly prefix: Uint8Array; readonly isOmitted: boolean }[]

export const noSiblings: SiblingFilter = [{ prefix: new Uint8Array(), isOmitted: true }]

export const isOmitted = (filter: SiblingFilter, record: RecordCursor): boolean =>
  filter.find(({ prefix }) => record.hasPrefix(prefix))?.isOmitted === true

const longestFirst = (a: string, b: string): number => b.length - a.length

function bucketOf<Bucket extends Layout[number]>(buckets: readonly Bucket[], key: string): Bucket | undefined {
  return buckets.filter(({ prefix }) => key.startsWith(prefix)).sort((a, b) => longestFirst(a.prefix, b.prefix))[0]
}

export const bucketOfKey = <Bucket extends Layout[number]>(
  buckets: readonly Bucket[],
  storedKey: Uint8Array,
): Bucket | undefined =>
  databaseOfKey(storedKey) === 0 ? bucketOf(buckets, Buffer.from(storedKey).toString()) : undefined

export const isMultiMasterKey = (buckets: Layout, storedKey: Uint8Array): boolean =>
  bucketOfKey(buckets, storedKey)?.kind === 'multi-master'

/**
 * Returns a test of whether a restored record belongs in a multi-master bucket. That includes a live strong value whose
 * key was deleted, and given a multi-master bucket, just after the recovery point: it would block the bucket's creation.
 */
export function multiMasterRecordTest(buckets: Layout, nowMs: number): (record: RecordCursor) => boolean {
  const filter = survivingSiblings(buckets, buckets)
  return (record) =>
    record.kind === 'sibling' ||
    (!isOmitted(filter, record) &&
      !isOfCollection(record.tag) &&
      (record.expiresAt === 0 || record.expiresAt > nowMs) &&
      databaseOfKey(record.key) === 0)
}

/** Returns `buckets` with only those changes that give the key the bucket which it has in `later`. They stay sorted. */
export function withBucketOfKey(
  buckets: readonly BucketSettings[],
  later: readonly BucketSettings[],
  key: Uint8Array,
): readonly BucketSettings[] {
  const text = Buffer.from(key).toString()
  const owner = bucketOf(later, text)
  const kept = buckets.filter(({ prefix }) => !text.startsWith(prefix) || prefix.length < (owner?.prefix.length ?? 0))
  return owner === undefined ? kept : [...kept, owner].sort((a, b) => (a.prefix < b.prefix ? -1 : 1))
}

/**
 * Leaves out the multi-master keys of a base backup whose bucket is another one at the recovery point. Such a change is
 * possible only while the keys do not exist, unless they move, so they were deleted after the base.
 */
export function survivingSiblings(base: Layout, restored: Layout): SiblingFilter {
  const prefixes = new Set([...base, ...restored].map(({ prefix }) => prefix)).add('')
  return [...prefixes].sort(longestFirst).map((prefix) => {
    const [before, after] = [bucketOf(base, prefix), bucketOf(restored, prefix)]
    // A base may also have keys of a bucket that was created during its scan.
    const survives = before?.kind === 'multi-master' ? isSameBucket(before, after) : after?.kind === 'multi-master'
    return { prefix: Buffer.from(prefix), isOmitted: !survives }
  })
}
