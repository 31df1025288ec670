import type { PageRange } from '@caskade/cluster/internal'
import { compareBytes } from '@caskade/engine'
import {
  type BucketTable,
  bucketLabel,
  isMultiMaster,
  type MultiMasterBucket,
  storeLayoutIn,
} from '../../keyspace/bucket-table.js'
import { hasKeys, intersection, isInRange, type KeyRange, rangeAfter, rangeUnder } from '../../keyspace/keys.js'
import { type ListOrder, placeAfterMove, strongPlace, withMove } from '../../keyspace/list-order-format.js'
import { overlaps } from '../../keyspace/moving-keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import { boundsOf, type KeySelection, partitionsOfRange, rangeInBucket } from '../request/key-selection.js'
import type { Deadline } from '../request/request-timeouts.js'
import type { ClusterScans } from '../strong/cluster-scans.js'
import { fullRange, type ListedRange } from '../strong/cluster-scans.js'
import type { BucketPages, BucketRange } from './bucket-pages.js'
import { ordersKeys, prefersKeyIndex } from './indexes/key-index.js'
import { type BucketEntry, entryOf, valueBytesOf } from './multi-master.js'

export interface EntryPage {
  readonly entries: BucketEntry[]
  /** The key after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
  /** The `order` with which the listing continues after `last`, or after one of the entries. Absent for `key`. */
  readonly order?: ListOrder
}

type ListedPageRange = PageRange & ListedRange

/** Adjacent keys of one store. */
interface StoreRange extends KeyRange {
  /** `undefined` for the strong partitions. */
  readonly bucket: MultiMasterBucket | undefined
}

const noBytes = new Uint8Array()
const noEntries: EntryPage = { entries: [], last: undefined }

interface BucketListingDeps {
  readonly localMember: Pick<
    LocalMember,
    'node' | 'runtime' | 'buckets' | 'partitionCount' | 'timeouts' | 'windowEnded'
  >
  readonly scans: Pick<ClusterScans, 'page'>
  readonly bucketPages: Pick<BucketPages, 'next'>
}

/** Merges strong and multi-master buckets into one paginated scan, in one of the orders of `ListOrder`. */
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

  /**
   * Returns the number of the latest move of the selected keys, 0 if there has been none, or `undefined` during one.
   * Work that takes the stores one by one is right if it finds the same number before and afterwards.
   */
  lastMoveOf(keys: KeySelection): number | undefined {
    const { buckets, node } = this.#localMember
    const past = node.topology?.pastKeyMoves
    if (keys.database || (past ?? buckets?.move) === undefined) return 0
    const range = boundsOf(keys)
    if (buckets?.isMovingIn(range)) return undefined
    return past?.findLast(({ prefix }) => overlaps(range, rangeUnder(Buffer.from(prefix))))?.number ?? 0
  }

  /** Returns the next page across all buckets. A page may be empty even if more pages follow. */
  async page(listed: ListedRange, deadline?: Deadline): Promise<EntryPage> {
    if (listed.partitions?.size === 0) return noEntries
    const range = { ...fullRange, ...listed }
    const order = range.order === 'any' ? this.#cheaperOrder(range) : (range.order ?? 'key')
    if (order !== 'key') return this.#betweenMoves(listed, order, deadline)
    const localMember = this.#localMember
    for (let patience = deadline; ;) {
      const table = localMember.buckets?.stored
      let page: EntryPage | undefined
      try {
        page = await this.#inKeyOrder(listed, table, deadline)
      } catch (error) {
        // Unless a move has closed one of the keys meanwhile.
        if (this.#isSettled(table, rangeAfter(boundsOf(range), range.after, range.reverse))) throw error
      }
      if (page !== undefined && this.#isSettled(table, coveredBy(range, page))) return page
      patience ??= localMember.timeouts.deadline()
      await localMember.windowEnded(patience)
      if (localMember.runtime.nowMs() >= patience.atMs)
        throw new RequestError('CASKADE_UNAVAILABLE', 'the listed keys are moving to another bucket: try again')
    }
  }

  /**
   * Whether the keys of the range are still where `table` has them. If this node has learned of a change only now, a page
   * may lack keys that were acknowledged before it. While its window is closed, other nodes may be using the target.
   */
  #isSettled(table: BucketTable | undefined, range: KeyRange): boolean {
    const latest = this.#localMember.buckets?.stored
    const isClosedIn = ({ held }: BucketTable): boolean => held?.phase === 'closed' && overlaps(held, range)
    if ([table, latest].some((each) => each !== undefined && isClosedIn(each))) return false
    return latest === table || storeLayoutIn(latest, range) === storeLayoutIn(table, range)
  }

  /** Lists in the order of the stores, which a move upsets. So the position names the latest move. */
  async #betweenMoves(listed: ListedRange, order: Exclude<ListOrder, 'key'>, deadline?: Deadline): Promise<EntryPage> {
    const move = this.lastMoveOf(listed)
    const place = move === undefined || order === 'store' ? order : placeAfterMove(order, move)
    const page =
      move === undefined || place === undefined ? undefined : await this.#inStoreOrder(listed, place, deadline)
    if (page !== undefined && this.lastMoveOf(listed) === move)
      return typeof page.order === 'number' ? { ...page, order: withMove(page.order, move!) } : page
    throw new RequestError(
      'CASKADE_BAD_CURSOR',
      'keys are moving to another bucket, or have moved since this unordered listing began: list them in key order, ' +
        'or start again after the move',
    )
  }

  /** A whole bucket is cheaper to scan, and a part of one to find through its key index. */
  #cheaperOrder(range: ListedPageRange): ListOrder {
    if (this.lastMoveOf(range) === undefined) return 'key'
    const buckets = this.bucketsIn(range)
    const prefersIndex = buckets.some((bucket) => prefersKeyIndex(this.#localMember, bucket, boundsOf(range)))
    return prefersIndex || (buckets.length === 0 && ordersKeys(this.#localMember)) ? 'key' : 'store'
  }

  async #inKeyOrder(listed: ListedRange, table: BucketTable | undefined, deadline?: Deadline): Promise<EntryPage> {
    if (this.bucketsIn(listed).length === 0) return this.#deps.scans.page(listed, deadline)
    const range = { ...fullRange, ...listed }
    const { reverse, needsKeyIndex } = range
    const parts = storeRangesIn(table!, boundsOf(range), range.database === 0).filter((part) =>
      hasKeys(rangeAfter(part, range.after, reverse)),
    )
    const entries: BucketEntry[] = []
    let { limit, bytesMax } = range
    for (const { bucket, ...part } of reverse ? parts.reverse() : parts) {
      if (limit <= 0 || bytesMax <= 0) return { entries, last: entries.at(-1)!.key }
      const next = { ...part, limit, bytesMax, after: isInRange(range.after, part) ? range.after : noBytes }
      const keyOrder = reverse ? 'descending' : 'ascending'
      const page = await (bucket === undefined
        ? this.#deps.scans.page({ ...listed, ...next }, deadline)
        : this.#read(bucket, range, { ...next, keyOrder, needsKeyIndex }, deadline))
      for (const entry of page.entries) {
        entries.push(entry)
        limit--
        bytesMax -= entry.key.length + valueBytesOf(entry)
      }
      if (page.last !== undefined) return { entries, last: page.last }
    }
    return { entries, last: undefined }
  }

  async #inStoreOrder(listed: ListedRange, order: Exclude<ListOrder, 'key'>, deadline?: Deadline): Promise<EntryPage> {
    const range = { ...fullRange, ...listed }
    const listStrong = (after: Uint8Array): Promise<EntryPage> => this.#deps.scans.page({ ...listed, after }, deadline)
    const buckets = range.only === 'strong' ? [] : this.bucketsIn(range)
    const skipsStrong = range.only === 'multi-master'
    // The prefix of the multi-master bucket that has listed `after`. That bucket may have been deleted since.
    const table = this.#localMember.buckets?.stored
    const place = order === 'store' ? (table?.multiMasterOf(range.after)?.bytes.length ?? strongPlace) : order
    const prefix = place === strongPlace ? undefined : range.after.subarray(0, place)
    const start = prefix ?? range.after
    if (buckets.length === 0)
      return { ...(skipsStrong ? noEntries : await listStrong(range.only ? range.after : start)), order: strongPlace }
    if (range.reverse)
      throw new RequestError(
        'CASKADE_WRONG_BUCKET_KIND',
        `an unordered listing of the multi-master ${bucketLabel(buckets[0]!)} cannot be reversed: use a client ` +
          'after 0.6.0 and run "caskade upgrade finish", or with the package, pass a limit',
      )
    const hasStrongKeys = !skipsStrong && this.hasStrongKeys(range)
    const pageOf = async (bucket: MultiMasterBucket, after?: Uint8Array): Promise<EntryPage | undefined> => {
      const page = { ...(await this.#scan(bucket, range, after, deadline)), order: bucket.bytes.length }
      if (page.last !== undefined || (!hasStrongKeys && bucket === buckets.at(-1))) return page
      // The bucket has ended, but other keys may follow.
      return page.entries.length === 0 ? undefined : { ...page, last: page.entries.at(-1)!.key }
    }
    const current = prefix && buckets.find(({ bytes }) => bytes.equals(prefix))
    if (current !== undefined) {
      const page = await pageOf(current, range.after.length === 0 ? undefined : range.after)
      if (page !== undefined) return page
    }
    for (let after = start; ;) {
      const { entries, last } = hasStrongKeys ? await listStrong(after) : noEntries
      for (const bucket of buckets) {
        if (compareBytes(bucket.bytes, after) <= 0) continue
        if (last !== undefined && compareBytes(bucket.bytes, last) > 0) break
        const before = entries.filter(({ key }) => compareBytes(key, bucket.bytes) < 0)
        if (before.length > 0) return { entries: before, last: before.at(-1)!.key, order: strongPlace }
        const page = await pageOf(bucket)
        if (page !== undefined) return page
      }
      // A strong page may end at a deleted key that now belongs to a multi-master bucket. As a cursor without its
      // store, that key would lead back into the bucket.
      if (last === undefined || table!.multiMasterOf(last) === undefined) return { entries, last, order: strongPlace }
      if (entries.length > 0) return { entries, last: entries.at(-1)!.key, order: strongPlace }
      after = last
    }
  }

  /** Returns the next page of one bucket in the order of its store. `last` is `undefined` if it has no more keys. */
  async #scan(
    bucket: MultiMasterBucket,
    range: ListedPageRange,
    after: Uint8Array | undefined,
    deadline?: Deadline,
  ): Promise<EntryPage> {
    const { limit, bytesMax, within } = range
    // With a SCAN filter, scan the bucket without narrowing it to `range.prefix`, so that a page visits about COUNT
    // keys even if none matches. The caller filters the result.
    const bounds = rangeInBucket(range.filter === undefined ? range : { ...range, prefix: noBytes }, bucket.bytes)
    const narrowed = within === undefined ? bounds : intersection(bounds, within)
    if (within !== undefined && !hasKeys(narrowed)) return noEntries
    for (let from = after; ;) {
      const { entries, last } = await this.#read(bucket, range, { ...narrowed, limit, bytesMax, after: from }, deadline)
      // The scan may end at the tombstone of a key that now belongs to a nested bucket, which is no cursor of this one.
      if (last === undefined || this.#localMember.buckets?.stored.of(last)?.prefix === bucket.prefix)
        return { entries, last }
      if (entries.length > 0) return { entries, last: entries.at(-1)!.key }
      from = last
    }
  }

  async #read(
    bucket: MultiMasterBucket,
    range: ListedPageRange,
    page: Omit<BucketRange, 'partitions' | 'detail'>,
    deadline?: Deadline,
  ): Promise<EntryPage> {
    const { keysOnly, atMajority } = range
    const { partitionCount } = this.#localMember
    const selected = partitionsOfRange(boundsOf(range), partitionCount, range.partitions)
    const partitions = [...(selected ?? Array(partitionCount).keys())].sort((a, b) => a - b)
    if (partitions.length === 0) return noEntries
    const detail = keysOnly ? 'metadata' : 'values'
    const { found, last } = await this.#deps.bucketPages.next(
      bucket,
      { ...page, partitions, detail, atMajority },
      deadline,
    )
    const entries = found.map(({ key, result }) => {
      const entry = entryOf(key, result!)!
      return keysOnly ? { ...entry, value: noBytes, siblings: undefined } : entry
    })
    return { entries, last }
  }
}

/** Returns the keys about which a page in key order says something. */
function coveredBy(range: ListedPageRange, { last }: EntryPage): KeyRange {
  const rest = rangeAfter(boundsOf(range), range.after, range.reverse)
  if (last === undefined) return rest
  return intersection(
    rest,
    range.reverse ? { gte: last, lt: undefined } : { gte: noBytes, lt: Buffer.concat([last, Buffer.of(0)]) },
  )
}

/** Splits a range by the stores that have its keys, in ascending order. */
function storeRangesIn(table: BucketTable, range: KeyRange, isDatabase0: boolean): StoreRange[] {
  const parts: StoreRange[] = []
  const addStrong = (gte: Uint8Array, lt: Uint8Array | undefined): void => {
    if (isDatabase0 ? table.hasStrongKeysIn({ gte, lt }) : hasKeys({ gte, lt }))
      parts.push({ gte, lt, bucket: undefined })
  }
  let from: Uint8Array | undefined = range.gte
  for (const { gte, lt, bucket } of table.spansIn(range)) {
    if (!isMultiMaster(bucket)) continue
    addStrong(from!, gte)
    // Only reserved keys lie between the two spans, and no bucket has those.
    parts.push({ gte: parts.at(-1)?.bucket === bucket ? parts.pop()!.gte : gte, lt, bucket })
    from = lt
  }
  if (from !== undefined) addStrong(from, range.lt)
  return parts
}
