import { type Bucket, type BucketPrefix, hiddenKeys, type Topology } from '@caskade/cluster'
import { changesStore } from '@caskade/cluster/internal'
import { compareBytes, databaseKeys } from '@caskade/engine'
import { restoreKey } from '@caskade/engine/internal'
import { hasKeys, intersection, isInRange, type KeyRange, rangeUnder } from './keys.js'
import { RequestError } from './request-error.js'

export interface KeyBucket extends BucketPrefix {
  /** The prefix as bytes. */
  readonly bytes: Buffer
  /** The multi-master replication settings, or `undefined` for a strong bucket. */
  readonly replication: Bucket | undefined
}

export interface MultiMasterBucket extends KeyBucket {
  readonly replication: Bucket
}

export const isMultiMaster = (bucket: KeyBucket | undefined): bucket is MultiMasterBucket =>
  bucket?.replication !== undefined

/** A range of keys that all belong to one bucket. It ends where the next span begins. */
export interface KeySpan extends KeyRange {
  /** `undefined` for strong keys without a bucket. */
  readonly bucket: KeyBucket | undefined
}

/**
 * The keys of databases 1 to 15, internal records, and the key that marks an unfinished restore. They belong to no
 * bucket, not even the default one.
 */
const reservedRanges: readonly KeyRange[] = [
  databaseKeys,
  rangeUnder(hiddenKeys),
  { gte: Buffer.from(restoreKey), lt: Buffer.from(`${restoreKey}\0`) },
]

const isReserved = (key: Uint8Array): boolean => reservedRanges.some((range) => isInRange(key, range))

/**
 * Maps keys to the buckets of one topology. The longest matching prefix wins, so the prefixes divide the key space into
 * spans, which a binary search finds. The table is immutable: `LocalMember` builds a new one for each topology.
 */
export class BucketTable {
  /** All buckets, sorted by prefix. */
  readonly all: readonly KeyBucket[]
  readonly multiMaster: readonly MultiMasterBucket[]
  /**
   * The table without the buckets that are being created. It says where existing keys are stored, so listings use it.
   */
  readonly stored: BucketTable
  readonly #spans: readonly KeySpan[]

  constructor({ prefixes = [], buckets }: Pick<Topology, 'prefixes' | 'buckets'>) {
    this.all = prefixes
      .map((each) => ({
        ...each,
        bytes: Buffer.from(each.prefix),
        replication: buckets.find(({ name }) => name === each.multiMaster),
      }))
      .sort((a, b) => a.bytes.compare(b.bytes))
    this.multiMaster = this.all.filter(isMultiMaster)
    this.#spans = spansOf(this.all)
    const created = prefixes.filter(({ state }) => state !== 'creating')
    this.stored = created.length === prefixes.length ? this : new BucketTable({ prefixes: created, buckets })
  }

  named(prefix: string): KeyBucket | undefined {
    return this.all.find((each) => each.prefix === prefix)
  }

  /** Returns the bucket of a stored key, or `undefined` if the key is strong and has no bucket. */
  of(key: Uint8Array, start = 0, end: number = key.length): KeyBucket | undefined {
    const spans = this.#spans
    let low = 0
    for (let high = spans.length - 1; low < high; ) {
      const middle = (low + high + 1) >> 1
      if (comparePrefix(key, start, end, spans[middle]!.gte) < 0) high = middle - 1
      else low = middle
    }
    return spans[low]!.bucket
  }

  /** Returns the key's multi-master bucket, or `undefined` if the key is strong. */
  multiMasterOf(key: Uint8Array, start = 0, end: number = key.length): MultiMasterBucket | undefined {
    const bucket = this.of(key, start, end)
    return isMultiMaster(bucket) ? bucket : undefined
  }

  /** Returns the parts of the range that hold keys of database 0, in ascending order. */
  spansIn(range: KeyRange): KeySpan[] {
    return this.#spans
      .filter(({ gte }) => !isReserved(gte))
      .map((span) => ({ ...intersection(span, range), bucket: span.bucket }))
      .filter(hasKeys)
  }

  /** Returns the multi-master buckets to which keys of the range belong, sorted by prefix. */
  multiMasterIn(range: KeyRange): MultiMasterBucket[] {
    const found = new Set(this.spansIn(range).map(({ bucket }) => bucket))
    return this.multiMaster.filter((bucket) => found.has(bucket))
  }

  /** Whether some keys of database 0 in the range are strong. */
  hasStrongKeysIn(range: KeyRange): boolean {
    return this.spansIn(range).some(({ bucket }) => !isMultiMaster(bucket))
  }
}

/** Describes which store has which keys. */
export function storeLayoutOf(table: BucketTable | undefined): string {
  const all = table?.all ?? []
  return JSON.stringify(all.filter((each) => changesStore(all, each)).map((each) => [each.prefix, each.multiMaster]))
}

function spansOf(buckets: readonly KeyBucket[]): KeySpan[] {
  const bounds = [rangeUnder(new Uint8Array()), ...buckets.map(({ bytes }) => rangeUnder(bytes)), ...reservedRanges]
    .flatMap(({ gte, lt }) => (lt === undefined ? [gte] : [gte, lt]))
    .sort(compareBytes)
    .filter((bound, i, all) => i === 0 || compareBytes(all[i - 1]!, bound) !== 0)
  // Of the prefixes that a key has, the longest sorts last.
  const bucketOf = (key: Uint8Array) => buckets.findLast(({ bytes }) => comparePrefix(key, 0, key.length, bytes) === 0)
  return bounds.map((gte, i) => ({ gte, lt: bounds[i + 1], bucket: isReserved(gte) ? undefined : bucketOf(gte) }))
}

/**
 * Returns 0 if the key has the prefix. Otherwise the result is negative if the key sorts before all keys with the
 * prefix, and positive if it sorts after them.
 */
export function comparePrefix(key: Uint8Array, start: number, end: number, prefix: Uint8Array): number {
  for (let i = 0; i < prefix.length; i++) {
    const order = start + i < end ? key[start + i]! - prefix[i]! : -1
    if (order !== 0) return order
  }
  return 0
}

export const bucketLabel = ({ prefix }: Pick<KeyBucket, 'prefix'>): string =>
  prefix === '' ? 'default bucket' : `bucket ${JSON.stringify(prefix)}`

/** Ends the errors of requests that need a strong bucket. */
export const strongBucketAdvice = 'give such keys a strong bucket with "caskade bucket put PREFIX --kind strong"'

export const needsStrongMessage = (what: string, bucket: KeyBucket): string =>
  `${what} needs a strong bucket, but the key is in the multi-master ${bucketLabel(bucket)}: ${strongBucketAdvice}`

export const bucketChangingError = (bucket: Pick<KeyBucket, 'prefix'>): RequestError =>
  new RequestError('CASKADE_UNAVAILABLE', `the ${bucketLabel(bucket)} is being created or deleted: try again`)
