// The first line of an export, with the buckets and indexes. See docs/internals/import.md#export-header-format.
import { type BucketResponse, siblingsDefault } from '../../routing/buckets/bucket-schema.js'
import { RecordError } from './line-writes.js'

export type ExportedBucket = Pick<
  BucketResponse,
  'prefix' | 'kind' | 'n' | 'r' | 'w' | 'rule' | 'siblingsMax' | 'ttlSeconds' | 'maxBytes'
>

export interface ExportedIndex {
  readonly name: string
  readonly prefix: string
  readonly paths: readonly string[]
}

/** What a database has besides its records, as far as a file carries it. */
export interface DatabaseLayout {
  readonly buckets: readonly ExportedBucket[]
  readonly indexes: readonly ExportedIndex[]
}

export interface ExportHeader extends DatabaseLayout {
  /** The prefix of all exported keys. */
  readonly prefix: string
}

/** The member that marks a JSON object as a header. Its value is the version of the format. */
export const headerMember = 'caskadeExport'
const version = 1

/** Returns the name of the file with the header of a CSV export. */
export const headerFileOf = (path: string): string => `${path}.header.json`

/** Returns the bucket of the keys that begin with `prefix` and are in no nested bucket. */
export const bucketAt = (buckets: readonly ExportedBucket[], prefix: string): ExportedBucket | undefined =>
  buckets
    .filter((each) => prefix.startsWith(each.prefix))
    .toSorted((a, b) => a.prefix.length - b.prefix.length)
    .at(-1)

/** Returns the settings of the buckets that exist, without their current state. */
export const exportedBuckets = (buckets: readonly BucketResponse[]): ExportedBucket[] =>
  buckets
    .filter(({ state }) => state !== 'creating')
    .flatMap(({ state: _state, inForce: _inForce, before: _before, warning: _warning, move, ...settings }) => {
      if (move === undefined) return settings
      return move.copiedAs === undefined ? [] : ({ prefix: settings.prefix, ...move.copiedAs } as ExportedBucket)
    })

/** Whether a bucket is a default bucket as `--default-bucket` gives it to a new cluster. */
function isPlainDefault({ prefix, rule = 'lww', ttlSeconds = 0, n = 1, r = 1, w = 1 }: ExportedBucket): boolean {
  const majority = Math.floor(n / 2) + 1
  return prefix === '' && rule === 'lww' && ttlSeconds === 0 && r === majority && w === majority
}

/** An export has no size limits. A bucket that differs from the keys around it only by its limit goes with it. */
function withoutLimits(buckets: readonly ExportedBucket[]): ExportedBucket[] {
  const isPlain = (bucket: ExportedBucket | undefined): boolean =>
    bucket?.kind !== 'multi-master' && !bucket?.ttlSeconds
  return buckets.flatMap(({ maxBytes, ...bucket }) => {
    const others = buckets.filter(({ prefix }) => prefix !== bucket.prefix)
    return maxBytes !== undefined && isPlain(bucket) && isPlain(bucketAt(others, bucket.prefix)) ? [] : bucket
  })
}

/** Returns the header for an export of the keys with `prefix`, or `undefined` if they need none. */
export function headerOf(layout: DatabaseLayout, prefix = ''): ExportHeader | undefined {
  const all = withoutLimits(layout.buckets)
  const enclosing = bucketAt(all, prefix)
  const buckets = all.filter((each) => each === enclosing || each.prefix.startsWith(prefix))
  const indexes = layout.indexes
    .filter((each) => each.prefix.startsWith(prefix))
    .map(({ name, prefix, paths }) => ({ name, prefix, paths }))
  return indexes.length === 0 && buckets.every(isPlainDefault) ? undefined : { prefix, buckets, indexes }
}

export const encodeHeader = (header: ExportHeader): Buffer =>
  Buffer.from(`${JSON.stringify({ [headerMember]: version, ...header })}\n`)

type Fields = Record<string, (value: unknown) => boolean>

const isText = (value: unknown): boolean => typeof value === 'string'
const isCount = (value: unknown): boolean => value === undefined || (Number.isInteger(value) && Number(value) > 0)
const bucketFields: Record<Exclude<keyof ExportedBucket, 'maxBytes'>, Fields[string]> = {
  prefix: isText,
  kind: (value) => value === 'strong' || value === 'multi-master',
  n: isCount,
  r: isCount,
  w: isCount,
  rule: (value) => value === undefined || value === 'lww' || value === 'siblings',
  siblingsMax: isCount,
  ttlSeconds: (value = 0) => typeof value === 'number' && value >= 0,
}
const indexFields: Fields = { name: isText, prefix: isText, paths: (all) => Array.isArray(all) && all.every(isText) }
const headerFields: Fields = {
  [headerMember]: (value) => value === version,
  prefix: isText,
  buckets: Array.isArray,
  indexes: Array.isArray,
}

function check(what: string, object: unknown, fields: Fields): void {
  const members: Record<string, unknown> = { ...(object as object) }
  for (const name of [...Object.keys(fields), ...Object.keys(members)])
    if (!Object.hasOwn(fields, name) || !fields[name]!(members[name]))
      throw new RecordError(
        0,
        `${what} has a wrong, missing or unknown member ${JSON.stringify(name.slice(0, 40))}: correct it, or leave ` +
          'out all buckets and indexes with --records-only',
      )
}

/** Validates a parsed header, and puts `keyPrefix` before its prefixes. Throws a `RecordError` if it is invalid. */
export function decodeHeader(json: unknown, keyPrefix: string): ExportHeader {
  if (Number((json as Record<string, unknown> | null)?.[headerMember]) > version)
    throw new RecordError(0, 'a newer release has written this export: import it with that release')
  check('the header of the export', json, headerFields)
  const { prefix, buckets, indexes } = json as ExportHeader
  for (const [i, bucket] of buckets.entries()) check(`bucket ${i + 1} of the header`, bucket, bucketFields)
  for (const [i, index] of indexes.entries()) check(`index ${i + 1} of the header`, index, indexFields)
  return {
    prefix: keyPrefix + prefix,
    buckets: buckets.map((bucket) => ({
      ...(bucket.kind === 'multi-master' && { rule: 'lww' }),
      ...(bucket.rule === 'siblings' && { siblingsMax: siblingsDefault }),
      ...bucket,
      prefix: keyPrefix + bucket.prefix,
    })),
    indexes: indexes.map((index) => ({ ...index, prefix: keyPrefix + index.prefix })),
  }
}
