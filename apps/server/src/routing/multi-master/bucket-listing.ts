import type { PageRange } from '@caskade/cluster'
import { compareBytes } from '@caskade/engine'
import { bucketLabel, type MultiMasterBucket, strongBucketAdvice } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import { boundsOf, type KeySelection, rangeInBucket } from '../request/key-selection.js'
import type { ListedRange } from '../strong/cluster-scans.js'
import type { Partitions } from '../strong/partitions.js'
import { type BucketEntry, entryOf } from './multi-master.js'

export interface EntryPage {
  readonly entries: BucketEntry[]
  /** The key after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
}

type ListedPageRange = PageRange & Pick<ListedRange, 'atMajority'>
type StrongLister = (after: Uint8Array) => Promise<EntryPage>

const noBytes = new Uint8Array()
const noEntries: EntryPage = { entries: [], last: undefined }

/**
 * Merges strong and multi-master buckets into one paginated scan, for `ClusterScans.page`. A multi-master bucket appears
 * at its prefix's position in key order, and so before the buckets nested in it. Its own keys are in hash order.
 */
export class BucketListing {
  readonly #partitions: Partitions

  constructor(partitions: Partitions) {
    this.#partitions = partitions
  }

  /** Returns the multi-master buckets that store some of the selected keys. */
  bucketsIn(keys: KeySelection): MultiMasterBucket[] {
    return keys.database ? [] : (this.#partitions.buckets?.stored.multiMasterIn(boundsOf(keys)) ?? [])
  }

  /** Whether the strong partitions store some of the selected keys. */
  hasStrongKeys(keys: KeySelection): boolean {
    return keys.database !== 0 || this.#partitions.buckets?.stored.hasStrongKeysIn(boundsOf(keys)) !== false
  }

  /** Returns the next page across all buckets. `listStrong` fetches the strong keys after a given one. */
  async page(range: ListedPageRange & KeySelection, listStrong: StrongLister): Promise<EntryPage> {
    const buckets = this.bucketsIn(range)
    if (buckets.length === 0) return listStrong(range.after)
    if (range.reverse)
      throw new RequestError(
        'CASKADE_WRONG_BUCKET_KIND',
        `the multi-master ${bucketLabel(buckets[0]!)} cannot be listed in reverse, because its keys are not ` +
          `sorted across partitions: ${strongBucketAdvice}`,
      )
    const table = this.#partitions.buckets!.stored
    const hasStrongKeys = this.hasStrongKeys(range)
    const current = table.multiMasterOf(range.after)
    if (current !== undefined && buckets.includes(current)) {
      const page = await this.#pageOf(current, range, range.after.length === 0 ? undefined : range.after)
      if (page.last !== undefined) return page
    }
    for (let after: Uint8Array = current?.bytes ?? range.after; ; ) {
      const { entries, last } = hasStrongKeys ? await listStrong(after) : noEntries
      for (const bucket of buckets) {
        if (compareBytes(bucket.bytes, after) <= 0) continue
        if (last !== undefined && compareBytes(bucket.bytes, last) > 0) break
        const before = entries.filter(({ key }) => compareBytes(key, bucket.bytes) < 0)
        if (before.length > 0) return { entries: before, last: before.at(-1)!.key }
        const page = await this.#pageOf(bucket, range, undefined)
        if (page.last !== undefined) return page
      }
      // A strong page may end at a deleted key that now belongs to a multi-master bucket. As a cursor, that key would
      // lead back into the bucket.
      if (last === undefined || table.multiMasterOf(last) === undefined) return { entries, last }
      if (entries.length > 0) return { entries, last: entries.at(-1)!.key }
      after = last
    }
  }

  /**
   * Returns the next page of one bucket. `last` is `undefined` only if the page is empty and the bucket has no more
   * keys.
   */
  async #pageOf(bucket: MultiMasterBucket, range: ListedPageRange, after: Uint8Array | undefined): Promise<EntryPage> {
    const { limit, bytesMax, keysOnly, atMajority } = range
    const scanned = {
      // With a SCAN filter, scan the bucket without narrowing it to `range.prefix`, so that a page visits about COUNT
      // keys even if none matches. The caller filters the result.
      ...rangeInBucket(range.filter === undefined ? range : { ...range, prefix: noBytes }, bucket.bytes),
      partitions: [...(range.partitions ?? Array(this.#partitions.count).keys())].sort((a, b) => a - b),
      limit,
      bytesMax,
      detail: keysOnly ? 'metadata' : 'values',
      atMajority,
    } as const
    for (let from = after; ; ) {
      const { found, last } = await this.#partitions.bucketPages.next(bucket, { ...scanned, after: from })
      const entries = found.map(({ key, result }) => {
        const entry = entryOf(key, result!)!
        return keysOnly ? { ...entry, value: noBytes, siblings: undefined } : entry
      })
      // The scan may end at the tombstone of a key that now belongs to a nested bucket, which is no cursor of this one.
      if (last !== undefined && this.#partitions.buckets?.stored.of(last)?.prefix === bucket.prefix)
        return { entries, last }
      if (last === undefined || entries.length > 0) return { entries, last: entries.at(-1)?.key }
      from = last
    }
  }
}
