import { type BucketOptions, expiresAtMax, multiMasterKeyBytesMax } from '@caskade/cluster/internal'
import { isOfCollection } from '@caskade/engine'
import { bucketLabel } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import { type BucketEntry, valueBytesMaxIn } from '../multi-master/multi-master.js'

/* What the target of a key move cannot hold or do. A store is given by its rule, or as `undefined` if it is strong. */

export type StoreRule = BucketOptions['resolution'] | undefined

/** Whether each record of `source` fits into `target`, so that none needs to be read beforehand. */
export function takesAll(source: StoreRule, target: StoreRule): boolean {
  if (source === undefined) return false
  return source.rule === 'lww' && (target === undefined || target.rule === 'lww')
}

/** Returns why the target cannot hold the record, or `undefined` if it can. */
export function misfitOf(entry: BucketEntry, target: StoreRule): string | undefined {
  const problem = problemOf(entry, target)
  return problem && `the key ${JSON.stringify(Buffer.from(entry.key.subarray(0, 100)).toString())} ${problem}`
}

function problemOf(entry: BucketEntry, target: StoreRule): string | undefined {
  const values = entry.siblings ?? [entry]
  const countMax = target === undefined || target.rule === 'lww' ? 1 : target.siblingsMax
  if (values.length > countMax) return `has ${values.length} siblings, but can keep only ${countMax}: merge them`
  if (target === undefined) return undefined
  if (isOfCollection(entry.tag))
    return 'is a hash, list, set, sorted set or stream: give it a strong bucket of its own first, or delete it'
  if (entry.key.length > multiMasterKeyBytesMax) return `is longer than ${multiMasterKeyBytesMax} bytes: rename it`
  // `import --follow` keeps keys from expiring by such a time, from which it later computes the real one.
  if (entry.expiresAt > expiresAtMax)
    return 'expires after the year 10889: give it an earlier expiry, or let an unfinished "caskade import --follow" end'
  const bytesMax = valueBytesMaxIn(target)
  if (values.some(({ value }) => value.length > bytesMax)) return `has a value above ${bytesMax} bytes: shorten it`
  return undefined
}

export const misfitError = (prefix: string, misfits: readonly string[]): RequestError =>
  new RequestError(
    'CASKADE_BUCKET_NOT_EMPTY',
    `the keys of the ${bucketLabel({ prefix })} cannot move, because ${misfits.join('; ')}`,
  )

/** Says what changes for the clients of the keys. */
export function moveNotes(source: StoreRule, target: StoreRule): string[] {
  const keepsSiblings = (rule: StoreRule): boolean => rule !== undefined && rule.rule !== 'lww'
  return [
    source === undefined &&
      'The keys will refuse transactions, WATCH, scripts with several keys, collections and consistency=strong, and will not be evicted.',
    target === undefined &&
      'The keys will refuse contexts and consistency=all, and their writes will need a majority. If maxmemory is set, it can evict them.',
    keepsSiblings(source) && !keepsSiblings(target) && 'Concurrent writes will no longer be kept as siblings.',
    keepsSiblings(target) && !keepsSiblings(source) && 'A write without a context will add a sibling.',
    'Each key gets a new version. Backups pause until the move has ended, and a continuous one then takes a new base.',
  ].filter((note) => note !== false)
}
