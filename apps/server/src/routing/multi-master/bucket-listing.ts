import type { PageRange } from '@caskade/cluster/internal'
import { compareBytes } from '@caskade/engine'
import { bucketLabel, type MultiMasterBucket, strongBucketAdvice } from '../../keyspace/bucket-table.js'
import { hasKeys, intersection } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import { boundsOf, type KeySelection, rangeInBucket } from '../request/key-selection.js'
import type { Deadline } from '../request/request-timeouts.js'
import type { ClusterScans } from '../strong/cluster-scans.js'
import { fullRange, type ListedRange } from '../strong/cluster-scans.js'
import type { BucketPages } from './bucket-pages.js'
import { type BucketEntry, entryOf } from './multi-master.js'

export interface EntryPage {
  readonly entries: BucketEntry[]
  /** The key after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
}

type ListedPageRange = PageRange & Pick<ListedRange, 'atMajority' | 'within'>

const noBytes = new Uint8Array()
const noEntries: EntryPage = { entries: [], last: undefined }

interface BucketListingDeps {
  readonly localMember: Pick<LocalMember, 'buckets' | 'partitionCount'>
  readonly scans: Pick<ClusterScans, 'page'>
  readonly bucketPages: Pick<BucketPages, 'next'>
}

/**
 * Merges strong and multi-master buckets into one paginated scan. A multi-master bucket appears at its prefix's
 * position in key order, and so before the buckets nested in it. Its own keys are in hash order.
 */
export class BucketListing {
  readonly #deps: BucketListingDeps
  readonly #localMember: BucketListingDeps['localMember']

  constructor(deps: BucketListingDeps) {
    this.#deps = deps
    this.#localMember = deps.localMember
  }

  /** Returns the multi-master buckets that store some of the selected keys. */
  bucketsIn(keys: KeySelection): MultiMasterBucket[] {
    return keys.database ? [] : (this.#localMember.buckets?.stored.multiMasterIn(boundsOf(keys)) ?? [])
  }

  /** Whether the strong partitions store some of the selected keys. */
  hasStrongKeys(keys: KeySelection): boolean {
    return keys.database !== 0 || this.#localMember.buckets?.stored.hasStrongKeysIn(boundsOf(keys)) !== false
  }

  /** Returns the next page across all buckets. A page may be empty even if more pages follow. */
  async page(listed: ListedRange, deadline?: Deadline): Promise<EntryPage> {
    if (listed.partitions?.size === 0) return { entries: [], last: undefined }
    const range = { ...fullRange, ...listed }
    const listStrong = (after: Uint8Array): Promise<EntryPage> => this.#deps.scans.page({ ...listed, after }, deadline)
    const buckets = range.only === 'strong' ? [] : this.bucketsIn(range)
    const skipsStrong = range.only === 'multi-master'
    if (buckets.length === 0) return skipsStrong ? noEntries : listStrong(range.after)
    if (range.reverse)
      throw new RequestError(
        'CASKADE_WRONG_BUCKET_KIND',
        `the multi-master ${bucketLabel(buckets[0]!)} cannot be listed in reverse, because its keys are not ` +
          `sorted across partitions: with the package, pass a limit, or ${strongBucketAdvice}`,
      )
    const table = this.#localMember.buckets!.stored
    const hasStrongKeys = !skipsStrong && this.hasStrongKeys(range)
    const current = table.multiMasterOf(range.after)
    const pageOf = async (bucket: MultiMasterBucket, after?: Uint8Array): Promise<EntryPage | undefined> => {
      const page = await this.#pageOf(bucket, range, after, deadline)
      if (page.last !== undefined || (!hasStrongKeys && bucket === buckets.at(-1))) return page
      // The bucket has ended, but other keys may follow.
      return page.entries.length === 0 ? undefined : { ...page, last: page.entries.at(-1)!.key }
    }
    if (current !== undefined && buckets.includes(current)) {
      const page = await pageOf(current, range.after.length === 0 ? undefined : range.after)
      if (page !== undefined) return page
    }
    for (let after: Uint8Array = current?.bytes ?? range.after; ;) {
      const { entries, last } = hasStrongKeys ? await listStrong(after) : noEntries
      for (const bucket of buckets) {
        if (compareBytes(bucket.bytes, after) <= 0) continue
        if (last !== undefined && compareBytes(bucket.bytes, last) > 0) break
        const before = entries.filter(({ key }) => compareBytes(key, bucket.bytes) < 0)
        if (before.length > 0) return { entries: before, last: before.at(-1)!.key }
        const page = await pageOf(bucket)
        if (page !== undefined) return page
      }
      // A strong page may end at a deleted key that now belongs to a multi-master bucket. As a cursor, that key would
      // lead back into the bucket.
      if (last === undefined || table.multiMasterOf(last) === undefined) return { entries, last }
      if (entries.length > 0) return { entries, last: entries.at(-1)!.key }
      after = last
    }
  }

  /** Returns the next page of one bucket. `last` is `undefined` if the bucket has no more keys. */
  async #pageOf(
    bucket: MultiMasterBucket,
    range: ListedPageRange,
    after: Uint8Array | undefined,
    deadline?: Deadline,
  ): Promise<EntryPage> {
    const { limit, bytesMax, keysOnly, atMajority, within } = range
    // With a SCAN filter, scan the bucket without narrowing it to `range.prefix`, so that a page visits about COUNT
    // keys even if none matches. The caller filters the result.
    const bounds = rangeInBucket(range.filter === undefined ? range : { ...range, prefix: noBytes }, bucket.bytes)
    const narrowed = within === undefined ? bounds : intersection(bounds, within)
    if (within !== undefined && !hasKeys(narrowed)) return noEntries
    const scanned = {
      ...narrowed,
      partitions: [...(range.partitions ?? Array(this.#localMember.partitionCount).keys())].sort((a, b) => a - b),
      limit,
      bytesMax,
      detail: keysOnly ? 'metadata' : 'values',
      atMajority,
    } as const
    for (let from = after; ;) {
      const { found, last } = await this.#deps.bucketPages.next(bucket, { ...scanned, after: from }, deadline)
      const entries = found.map(({ key, result }) => {
        const entry = entryOf(key, result!)!
        return keysOnly ? { ...entry, value: noBytes, siblings: undefined } : entry
      })
      // The scan may end at the tombstone of a key that now belongs to a nested bucket, which is no cursor of this one.
      if (last === undefined || this.#localMember.buckets?.stored.of(last)?.prefix === bucket.prefix)
        return { entries, last }
      if (entries.length > 0) return { entries, last: entries.at(-1)!.key }
      from = last
    }
  }
}
