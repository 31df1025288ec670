import type { PageRange } from '@caskade/cluster'
import { bucketLabel, comparePrefix, type MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { Partitions } from '../partitions.js'
import { type KeySelection, rangeInBucket } from '../ranges/key-selection.js'
import { type BucketEntry, entryOf } from './multi-master.js'

export interface EntryPage {
  readonly entries: BucketEntry[]
  /** The next page begins after this key. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
}

const noBytes = new Uint8Array()
const orderOf = (key: Uint8Array, prefix: Uint8Array) => comparePrefix(key, 0, key.length, prefix)

/** Lists all buckets. A multi-master bucket has its place in the order of all keys, but its own keys are in the order of their hashes. */
export class BucketListing {
  readonly #partitions: Partitions

  constructor(partitions: Partitions) {
    this.#partitions = partitions
  }

  /** The multi-master buckets that may have keys of the range. */
  bucketsIn(range: KeySelection): MultiMasterBucket[] {
    const all = this.#partitions.buckets?.multiMaster ?? []
    return all.filter(({ bytes, state }) => state !== 'creating' && rangeInBucket(range, bytes) !== undefined)
  }

  /** The next page of all buckets. `listStrong` gives that of the strong ones. */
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

  /** `last` is `undefined` only if the page is empty and the bucket has ended. */
  async #pageOf(bucket: MultiMasterBucket, range: PageRange, after: Uint8Array | undefined): Promise<EntryPage> {
    const { limit, bytesMax, keysOnly } = range
    const { found, last } = await this.#partitions.bucketPages.next(bucket, {
      // SCAN visits about COUNT keys, also if none has the prefix. Its caller filters again.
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
