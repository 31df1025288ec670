import { multiMasterKeyBytesMax } from '@caskade/cluster/internal'
import {
  type BucketTable,
  bucketChangingError,
  bucketLabel,
  type MultiMasterBucket,
} from '../../keyspace/bucket-table.js'
import { type KeyList, keyProblem } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { Request } from './request.js'

/**
 * Validates a request's keys and their buckets. Returns the error for the client, or `undefined` if the request may
 * run.
 */
export function refusalOf(request: Request, table: BucketTable | undefined): RequestError | undefined {
  const buckets = table && request.hasChannels !== true ? table : undefined
  const { keyCount } = request
  // A key that is written to another database gets that database's prefix, which may make it too long. For a single-key
  // command such as MOVE, do not check that here, because the key may not exist, and then nothing is written. `KeyView`
  // checks the length when it writes the key.
  const database = (keyCount > 1 && request.targetDatabase) || request.database
  for (let i = 0; i < keyCount; i++) {
    const problem =
      (buckets && lengthProblem(buckets, request, i)) ??
      keyProblem(database, request.keyBytes(i), request.keyStart(i), request.keyEnd(i))
    if (problem === undefined || request.isPage?.(i) === true) continue
    if (!isEmpty(request, i) || request.allowsEmptyKey !== true) return new RequestError('CASKADE_INVALID_KEY', problem)
  }
  // Only a request that cannot wait any longer gets here. Other nodes may be writing to the target already.
  if (buckets?.held?.phase === 'closed' && isHeld(buckets, request)) return bucketChangingError(buckets.move!)
  const byBucket = buckets && bucketProblem(buckets, request)
  return byBucket === undefined ? undefined : new RequestError('CASKADE_WRONG_BUCKET_KIND', byBucket)
}

/** Whether the request has a key in the window of a move. */
function isHeld({ held }: BucketTable, request: Request): boolean {
  for (let i = 0; i < request.keyCount && held !== undefined; i++)
    if (held.has(request.keyBytes(i), request.keyStart(i), request.keyEnd(i)) && isInFirstDatabase(request, i))
      return true
  return false
}

/** Returns an error message if a key is too long for its multi-master bucket. */
function lengthProblem(buckets: BucketTable, request: Request, index: number): string | undefined {
  const length = request.keyEnd(index) - request.keyStart(index)
  const bucket = length > multiMasterKeyBytesMax ? bucketAt(buckets, request, index) : undefined
  if (bucket === undefined) return undefined
  return `a key in the multi-master ${bucketLabel(bucket)} must have 1 to ${multiMasterKeyBytesMax} bytes, got ${length}`
}

const isEmpty = (keys: KeyList, index: number): boolean => keys.keyStart(index) === keys.keyEnd(index)

/** Whether a request uses a key in database 0. MOVE uses its key in two databases, and COPY one key in each. */
function isInFirstDatabase({ database, targetDatabase, keyCount }: Request, index: number): boolean {
  if (targetDatabase === undefined || index < keyCount - 1) return !database
  return targetDatabase === 0 || (keyCount === 1 && !database)
}

/** Returns the multi-master bucket of a request's key, if it has one. Only Redis database 0 has buckets. */
export function bucketAt(buckets: BucketTable, request: Request, index: number): MultiMasterBucket | undefined {
  const start = request.keyStart(index)
  const end = request.keyEnd(index)
  const bucket = buckets.multiMasterOf(request.keyBytes(index), start, end)
  return bucket !== undefined && start < end && isInFirstDatabase(request, index) ? bucket : undefined
}

/** Returns the bucket of the request's first multi-master key, if it has one. */
export function firstBucketOf(buckets: BucketTable, request: Request): MultiMasterBucket | undefined {
  for (let i = 0; i < request.keyCount; i++) {
    const bucket = bucketAt(buckets, request, i)
    if (bucket !== undefined) return bucket
  }
  return undefined
}

/**
 * Returns an error message if the request has keys in a multi-master bucket but is not supported there, otherwise
 * `undefined`.
 */
function bucketProblem(buckets: BucketTable, request: Request): string | undefined {
  if (request.database && request.targetDatabase !== 0) return undefined
  let first: MultiMasterBucket | undefined
  let hasStrongKeys = false
  for (let i = 0; i < request.keyCount; i++) {
    const bucket = bucketAt(buckets, request, i)
    first ??= bucket
    hasStrongKeys ||= bucket === undefined
  }
  return first && request.bucketProblem(first, hasStrongKeys, hasStrongKeys && areStrongKeysMoving(buckets, request))
}

function areStrongKeysMoving(buckets: BucketTable, request: Request): boolean {
  for (let i = 0; i < request.keyCount; i++) {
    const key = request.keyBytes(i).subarray(request.keyStart(i), request.keyEnd(i))
    if (bucketAt(buckets, request, i) === undefined && !buckets.isMoving(key)) return false
  }
  return true
}
