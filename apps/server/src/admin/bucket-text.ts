// Formats the list of buckets for display. The admin page also imports this file, so it must not use Node APIs.
import { bytesText, countText } from '../number-text.js'
import type { BucketMove, BucketResponse } from '../routing/buckets/bucket-schema.js'

export const bucketColumns: readonly string[] = ['Prefix', 'Kind', 'N', 'R', 'W', 'Rule', 'Expiry']

/** Puts the default bucket last, and adds it if the node does not list it. */
export const withDefaultBucket = (buckets: readonly BucketResponse[]): BucketResponse[] => [
  ...buckets.filter(({ prefix }) => prefix !== ''),
  buckets.find(({ prefix }) => prefix === '') ?? { prefix: '', kind: 'strong', state: 'active' },
]

/** Shows N, R or W as it is in force, followed by the value that an unfinished change leads to. */
const countCell = (requested: number | undefined, inForce = requested): string =>
  inForce === requested ? String(requested ?? '-') : `${inForce} (then ${requested})`

const moveCell = ({ deletesBucket, keysMoved, keysTotal }: BucketMove): string =>
  `${deletesBucket ? 'deleting' : 'moving'}, ${Math.floor((100 * keysMoved) / (keysTotal || 1))} %`

/** Describes the progress of a key move in a sentence or two. The caller must escape it. */
export function moveText(prefix: string, { deletesBucket, to, keysMoved, keysTotal, problem }: BucketMove): string {
  const bucket = prefix === '' ? 'the default bucket' : `the bucket ${JSON.stringify(prefix)}`
  const goal = deletesBucket ? `out of it, and become ${to}` : `to its new ${to} settings`
  const progress = `The keys of ${bucket} are moving ${goal}: ${countText(keysMoved)} of about ${countText(keysTotal)} are done.`
  return problem === undefined ? progress : `${progress} The move is waiting: ${problem}.`
}

/** Returns the cells of `bucketColumns`. The caller must escape the prefix. */
export function bucketCells(bucket: BucketResponse): string[] {
  const { prefix, kind, state, n, r, w, rule = '-', siblingsMax, ttlSeconds, maxBytes, inForce, move } = bucket
  const limit = maxBytes === undefined ? '' : ` (up to ${bytesText(maxBytes)})`
  return [
    prefix === '' ? '(default)' : prefix,
    (state === 'active' ? kind : `${kind} (${move === undefined ? state : moveCell(move)})`) + limit,
    countCell(n, inForce?.n),
    countCell(r, inForce?.r),
    countCell(w, inForce?.w),
    siblingsMax === undefined ? rule : `${rule} (up to ${siblingsMax})`,
    ttlSeconds === undefined ? '-' : `${ttlSeconds} s`,
  ]
}
