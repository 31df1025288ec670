import type { PageRange } from '@caskade/cluster'
import { bucketLabel, comparePrefix, type MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { Partitions } from '../partitions.js'
import { type KeySelection, rangeInBucket } from '../ranges/key-selection.js'
import { type BucketEntry, entryOf } from './multi-master.js'

export interface EntryPage {
  readonly entries: BucketEntry[]
  /** The key after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
}

const noBytes = new Uint8Array()
const orderOf = (key: Uint8Array, prefix: Uint8Array) => comparePrefix(key, 0, key.length, prefix)

/**
 * Merges strong and multi-master buckets into one paginated scan, for `Partitions.page`. A multi-master bucket appears
 * at its prefix's position in key order, but its own keys are in hash order.
 */
export class BucketListing {
  readonly #partitions: Partitions

  constructor(partitions: Partitions) {
    this.#partitions = partitions
  }

  /** Returns the multi-master buckets that overlap the range. */
  bucketsIn(range: KeySelection): MultiMasterBucket[] {
    const all = this.#partitions.buckets?.multiMaster ?? []
    return all.filter(({ bytes, state }) => state !== 'creating' && rangeInBucket(range, bytes) !== undefined)
  }

  /** Returns the next page across all buckets. `listStrong` fetches the next page of the strong buckets. */
  async page(range: PageRange, listStrong: () => Promise<EntryPage>): Promise<EntryPage> {
    let strong: EntryPage | undefined
    for (const bucket of this.bucketsIn(range)) {
      const { bytes } = bucket
      if (range.reverse)
        throw new RequestError(
          'CASKADE_WRONG_BUCKET_KIND',
          `the keys of the multi-master ${bucketLabel(bucket)} have no order, so they cannot be listed in reverse`,
        )
      const order = orderOf(range.after, bytes)
      if (order > 0) continue
      if (order < 0) {
        strong ??= await listStrong()
        if (strong.last !== undefined && orderOf(strong.last, bytes) < 0) break
        const before = strong.entries.filter(({ key }) => orderOf(key, bytes) < 0)
        if (before.length > 0) return { entries: before, last: before.at(-1)!.key }
      }
      const page = await this.#pageOf(bucket, range, order === 0 ? range.after : undefined)
      if (page.last !== undefined) return page
    }
    return strong ?? listStrong()
  }

  /**
   * Returns the next page of one bucket. `last` is `undefined` only if the page is empty and the bucket has no more
   * keys.
   */
  async #pageOf(bucket: MultiMasterBucket, range: PageRange, after: Uint8Array | undefined): Promise<EntryPage> {
    const { limit, bytesMax, keysOnly } = range
    const { found, last } = await this.#partitions.bucketPages.next(bucket, {
      // With a SCAN filter, scan the bucket without narrowing it to `range.prefix`, so that a page visits about COUNT
      // keys even if none matches. The caller filters the result.
      ...rangeInBucket(range.filter === undefined ? range : { ...range, prefix: noBytes }, bucket.bytes)!,
      partitions: [...(range.partitions ?? Array(this.#partitions.count).keys())].sort((a, b) => a - b),
      after,
      limit,
      bytesMax,
      detail: keysOnly ? 'metadata' : 'values',
    })
    const entries = found.map(({ key, result }) => {
      const entry = entryOf(key, result!)!
      return keysOnly ? { ...entry, value: noBytes, siblings: undefined } : entry
    })
    return { entries, last: last ?? entries.at(-1)?.key }
  }
}
