import { bucketLabel } from '../../keyspace/bucket-table.js'
import { misfitReason, type StoreRule } from '../../keyspace/record-fit.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { BucketEntry } from '../multi-master/multi-master.js'

/* What the target of a key move cannot hold or do. */

/** Whether each record of `source` fits into `target`, so that none needs to be read beforehand. */
export function takesAll(source: StoreRule, target: StoreRule): boolean {
  if (source === undefined) return false
  return source.rule === 'lww' && (target === undefined || target.rule === 'lww')
}

/** Returns why the target cannot hold the record, or `undefined` if it can. */
export function misfitOf(entry: BucketEntry, target: StoreRule): string | undefined {
  const problem = misfitReason(entry, target)
  return problem && `the key ${JSON.stringify(Buffer.from(entry.key.subarray(0, 100)).toString())} ${problem}`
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
    'Each key gets a new version.',
  ].filter((note) => note !== false)
}
