import type { Bucket, BucketPrefix, Topology } from '@caskade/cluster'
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

/**
 * Maps keys to the buckets of one topology, by binary search over the bucket prefixes. Prefixes never nest, so a key
 * matches at most one bucket. The table is immutable: `Partitions` builds a new one for each topology.
 */
export class BucketTable {
  /** All buckets, sorted by prefix. */
  readonly all: readonly KeyBucket[]
  readonly multiMaster: readonly MultiMasterBucket[]

  constructor({ prefixes = [], buckets }: Pick<Topology, 'prefixes' | 'buckets'>) {
    this.all = prefixes
      .map((each) => ({
        ...each,
        bytes: Buffer.from(each.prefix),
        replication: buckets.find(({ name }) => name === each.multiMaster),
      }))
      .sort((a, b) => a.bytes.compare(b.bytes))
    this.multiMaster = this.all.filter(isMultiMaster)
  }

  named(prefix: string): KeyBucket | undefined {
    return this.all.find((each) => each.prefix === prefix)
  }

  /** Returns the key's bucket, or `undefined` for the default bucket. */
  of(key: Uint8Array, start = 0, end: number = key.length): KeyBucket | undefined {
    for (let low = 0, high = this.all.length; low < high; ) {
      const middle = (low + high) >> 1
      const order = comparePrefix(key, start, end, this.all[middle]!.bytes)
      if (order === 0) return this.all[middle]
      if (order < 0) high = middle
      else low = middle + 1
    }
    return undefined
  }

  /** Returns the key's multi-master bucket, or `undefined` if the key is in a strong bucket. */
  multiMasterOf(key: Uint8Array, start = 0, end: number = key.length): MultiMasterBucket | undefined {
    const bucket = this.of(key, start, end)
    return isMultiMaster(bucket) ? bucket : undefined
  }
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

/** Whether a key can have both prefixes. */
export const prefixesOverlap = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a)

export const bucketLabel = ({ prefix }: Pick<KeyBucket, 'prefix'>): string => `bucket ${JSON.stringify(prefix)}`

export const needsStrongMessage = (what: string, bucket: KeyBucket): string =>
  `${what} needs a strong bucket, and the key is in the multi-master ${bucketLabel(bucket)}`

export const bucketChangingError = (bucket: Pick<KeyBucket, 'prefix'>): RequestError =>
  new RequestError('CASKADE_UNAVAILABLE', `the ${bucketLabel(bucket)} is being created or deleted: try again`)
