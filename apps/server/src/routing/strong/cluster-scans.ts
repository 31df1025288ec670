import { type ListedPage, type PageRange, WriteCursor } from '@caskade/cluster/internal'
import { databasePrefixes, type Entry } from '@caskade/engine'
import { isListedIn, type RecordPurpose } from '@caskade/engine/internal'
import { entryAt } from '../../keyspace/forwarded-command-format.js'
import { continuation, type KeyRange } from '../../keyspace/keys.js'
import type { ListOrder } from '../../keyspace/list-order-format.js'
import type { LocalMember } from '../member/local-member.js'
import { boundsOf, partitionsOfRange } from '../request/key-selection.js'
import { partitionError } from '../request/partition-error.js'
import type { Deadline } from '../request/request-timeouts.js'

export interface ListedRange extends Partial<PageRange> {
  /** The database to list. Defaults to all databases. */
  readonly database?: number | undefined
  /** Selects which kinds of records to include. The default, `listed`, includes only those that clients see. */
  readonly purpose?: RecordPurpose
  /** Whether multi-master buckets are read at a majority or more, as the snapshot of a change stream needs. */
  readonly atMajority?: boolean
  /** Defaults to `key`. With `any`, the first page chooses the cheaper order. See `EntryPage.order`. */
  readonly order?: ListOrder | 'any' | undefined
  /** Fails with CASKADE_INDEX_NOT_READY instead of scanning a bucket whose key index is being built. */
  readonly needsKeyIndex?: boolean
  /** In the order of the stores, lists the keys of only one kind of bucket. */
  readonly only?: 'strong' | 'multi-master'
  /**
   * Leaves out the multi-master keys outside this range. Unlike the bounds, it may change between pages, because it does
   * not affect the order in which buckets are listed.
   */
  readonly within?: KeyRange | undefined
}

const noBytes = new Uint8Array()
/** The defaults of a `ListedRange`. */
export const fullRange: PageRange = {
  after: noBytes,
  prefix: noBytes,
  limit: 10_000,
  bytesMax: 1 << 20,
  keysOnly: true,
}

type Member = Pick<LocalMember, 'node' | 'timeouts' | 'partitionCount'>

/** Reads pages of a key range from all strong partitions. `BucketListing` adds the multi-master buckets. */
export class ClusterScans {
  readonly #localMember: Member

  constructor(localMember: Member) {
    this.#localMember = localMember
  }

  /** Returns the next page of records, in key order. A page may be empty even if more pages follow. */
  async page(range: ListedRange, deadline?: Deadline): Promise<{ entries: Entry[]; last: Uint8Array | undefined }> {
    const { records, last } = await this.list(range, deadline)
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(records); cursor.next();) entries.push(entryAt(cursor))
    const selection = { purpose: range.purpose ?? 'listed', database: range.database }
    return { entries: entries.filter((entry) => isListedIn(selection, entry)), last }
  }

  /**
   * Returns the next page of records from the strong buckets, in encoded form and without allocating per record. A page
   * for database 0 may also contain records of other databases.
   */
  async list(
    { database, filter, ...range }: ListedRange,
    deadline: Deadline = this.#localMember.timeouts.deadline(),
  ): Promise<ListedPage> {
    const partitions = partitionsOfRange(boundsOf(range), this.#localMember.partitionCount, range.partitions)
    if (partitions?.size === 0) return { records: noBytes, last: undefined }
    const page = await this.#localMember.node.list(
      {
        ...fullRange,
        prefix: databasePrefixes[database ?? 0]!,
        ...range,
        ...(partitions && { partitions }),
        ...(filter && { filter }),
      },
      deadline.timeoutMs,
    )
    if (page === undefined) throw partitionError('unavailable')
    return database === undefined
      ? page
      : { ...page, last: page.last && continuation(database, page.last, range.reverse) }
  }
}
