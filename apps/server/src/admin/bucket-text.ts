// Formats the list of buckets for display. The admin page also imports this file, so it must not use Node APIs.
import { bytesText } from '../number-text.js'
import type { BucketResponse } from '../routing/buckets/bucket-schema.js'

export const bucketColumns: readonly string[] = ['Prefix', 'Kind', 'N', 'R', 'W', 'Rule', 'Expiry']

/** Puts the default bucket last, and adds it if the node does not list it. */
export const withDefaultBucket = (buckets: readonly BucketResponse[]): BucketResponse[] => [
  ...buckets.filter(({ prefix }) => prefix !== ''),
  buckets.find(({ prefix }) => prefix === '') ?? { prefix: '', kind: 'strong', state: 'active' },
]

/** Shows N, R or W as it is in force, followed by the value that an unfinished change leads to. */
const countCell = (requested: number | undefined, inForce = requested): string =>
  inForce === requested ? String(requested ?? '-') : `${inForce} (then ${requested})`

/** Returns the cells of `bucketColumns`. The caller must escape the prefix. */
export function bucketCells(bucket: BucketResponse): string[] {
  const { prefix, kind, state, n, r, w, rule = '-', siblingsMax, ttlSeconds, maxBytes, inForce } = bucket
  const limit = maxBytes === undefined ? '' : ` (up to ${bytesText(maxBytes)})`
  return [
    prefix === '' ? '(default)' : prefix,
    (state === 'active' ? kind : `${kind} (${state})`) + limit,
    countCell(n, inForce?.n),
    countCell(r, inForce?.r),
    countCell(w, inForce?.w),
    siblingsMax === undefined ? rule : `${rule} (up to ${siblingsMax})`,
    ttlSeconds === undefined ? '-' : `${ttlSeconds} s`,
  ]
}
