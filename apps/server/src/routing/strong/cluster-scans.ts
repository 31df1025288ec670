import { type ListedPage, type PageRange, WriteCursor } from '@caskade/cluster'
import { databasePrefixes, type Entry } from '@caskade/engine'
import { isListedIn, type RecordPurpose } from '@caskade/engine/internal'
import { entryAt } from '../../keyspace/forwarded-command-format.js'
import { continuation } from '../../keyspace/keys.js'
import type { EntryPage } from '../multi-master/bucket-listing.js'
import { partitionError } from '../request/partition-error.js'

import type { Partitions } from './partitions.js'

export interface ListedRange extends Partial<PageRange> {
  /** The database to list. Defaults to all databases. */
  readonly database?: number | undefined
  /** Selects which kinds of records to include. The default, `listed`, includes only those that clients see. */
  readonly purpose?: RecordPurpose
  /** Whether multi-master buckets are read at a majority or more, as the snapshot of a change stream needs. */
  readonly atMajority?: boolean
}

const noBytes = new Uint8Array()
const fullRange: PageRange = { after: noBytes, prefix: noBytes, limit: 10_000, bytesMax: 1 << 20, keysOnly: true }

/** Reads pages of a key range from all partitions of the cluster. */
export class ClusterScans {
  readonly #partitions: Partitions

  constructor(partitions: Partitions) {
    this.#partitions = partitions
  }

  /**
   * Returns the next page of records from all buckets of the cluster, in the order described at `BucketListing`. A page
   * may be empty even if more pages follow.
   */
  async page(range: ListedRange): Promise<EntryPage> {
    if (range.partitions?.size === 0) return { entries: [], last: undefined }
    return this.#partitions.listing.page({ ...fullRange, ...range }, (after) => this.strongPage({ ...range, after }))
  }

  /** Like `page`, without the multi-master buckets. */
  async strongPage(range: ListedRange): Promise<EntryPage> {
    const { records, last } = await this.list(range)
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(records); cursor.next(); ) entries.push(entryAt(cursor))
    const selection = { purpose: range.purpose ?? 'listed', database: range.database }
    return { entries: entries.filter((entry) => isListedIn(selection, entry)), last }
  }

  /**
   * Returns the next page of records from the strong buckets, in encoded form and without allocating per record. A page
   * for database 0 may also contain records of other databases.
   */
  async list({ database, filter, ...range }: ListedRange): Promise<ListedPage> {
    const page = await this.#partitions.node.list(
      {
        ...fullRange,
        prefix: databasePrefixes[database ?? 0]!,
        ...range,
        ...(filter && this.#partitions.hasRangeJobs && { filter }),
      },
      this.#partitions.deadline.timeoutMs,
    )
    if (page === undefined) throw partitionError('unavailable')
    return database === undefined ? page : { ...page, last: page.last && continuation(database, page.last) }
  }
}
