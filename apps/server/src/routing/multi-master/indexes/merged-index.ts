import { mayMissWrites } from '@caskade/cluster/internal'
import { type CatalogIndex, compareBytes, type Entry, recordKeyOf } from '@caskade/engine'
import {
  type IndexReader,
  IndexShape,
  type Page,
  type PageRange,
  pageBytesMax,
  pagesOf,
} from '@caskade/engine/internal'
import {
  type BucketTable,
  bucketChangingError,
  isMultiMaster,
  type KeyBucket,
  type KeySpan,
  type MultiMasterBucket,
  storeLayoutIn,
} from '../../../keyspace/bucket-table.js'
import { overlaps } from '../../../keyspace/moving-keys.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { Deadline } from '../../request/request-timeouts.js'
import { entryOf, valueBytesOf } from '../multi-master.js'
import { BucketIndex, type BucketIndexDeps } from './bucket-index.js'
import { prefersKeyIndex } from './key-index.js'

const retryMs = 20
/** A bucket's sample ends after this many empty pages, because few of its keys may have the index's prefix. */
const samplePagesMax = 4

/** A multi-master bucket, or `undefined` for the strong partitions. */
type KeyStore = MultiMasterBucket | undefined

/** An entry, with the bucket from which its record has yet to be read. */
interface Candidate {
  readonly entry: Entry
  readonly store: KeyStore
}

/**
 * One request's reader of an index whose keys may be in any stores (docs/internals/cluster/bucket-indexes.md#several-stores).
 * All stores order their entries alike, so it merges their pages, and a cursor stays valid wherever the keys move.
 */
export class MergedIndex implements IndexReader {
  readonly #deps: BucketIndexDeps
  readonly #index: CatalogIndex
  readonly #strong: IndexReader
  readonly #deadline: Deadline | undefined

  constructor(deps: BucketIndexDeps, index: CatalogIndex, strong: IndexReader, deadline?: Deadline) {
    this.#deps = deps
    this.#index = index
    this.#strong = strong
    this.#deadline = deadline
  }

  get #table(): BucketTable | undefined {
    return this.#deps.localMember.buckets?.stored
  }

  get #spans(): KeySpan[] {
    return this.#table?.spansIn(IndexShape.of(this.#index).keys) ?? []
  }

  /** A bucket with keys of the index that is being created or deleted, or whose keys are being copied. */
  get #closed(): Pick<KeyBucket, 'prefix'> | undefined {
    const { held, move } = this.#table ?? {}
    if (held?.phase === 'closed' && overlaps(held, IndexShape.of(this.#index).keys)) return move
    return this.#spans.find(({ bucket }) => bucket !== undefined && bucket.state !== 'active')?.bucket
  }

  get #layout(): string {
    return storeLayoutIn(this.#table, IndexShape.of(this.#index).keys)
  }

  get #timeoutMs(): number {
    return (this.#deadline ?? this.#deps.localMember.timeouts.deadline()).timeoutMs
  }

  /**
   * Keys leave a store only after all members have seen their span closed. So a page is complete if the spans were open,
   * and are still the same after it.
   */
  async list(range: PageRange): Promise<Page> {
    // Only records whose keys are too long for a multi-master bucket are listed by their keys.
    if (range.withValues) return this.#strong.list(range)
    const { runtime, node } = this.#deps.localMember
    for (const deadlineMs = runtime.nowMs() + this.#timeoutMs; ; await runtime.sleep(retryMs)) {
      const spans = this.#spans
      const [closed, layout] = [this.#closed, this.#layout]
      const hasChanged = (): boolean => this.#closed !== undefined || this.#layout !== layout
      try {
        const page = closed === undefined ? await this.#listIn(storesOf(spans), range) : undefined
        if (page !== undefined && !hasChanged()) return page
      } catch (error) {
        if (!hasChanged()) throw error
      }
      if (runtime.nowMs() < deadlineMs && !node.isClosed) continue
      if (closed !== undefined) throw bucketChangingError(closed)
      throw new RequestError('CASKADE_UNAVAILABLE', `a bucket of the index ${this.#index.name} is changing: try again`)
    }
  }

  async #listIn(stores: readonly KeyStore[], range: PageRange): Promise<Page> {
    if (stores.every((store) => store === undefined)) return this.#strong.list(range)
    const table = this.#table!
    const listIn = (store: KeyStore): Promise<Page> =>
      store === undefined
        ? this.#strong.list(range)
        : new BucketIndex(this.#deps, this.#index, store.replication.number, this.#deadline).candidates(range)
    const pages = await Promise.all(stores.map(listIn))
    const compare = (a: Uint8Array, b: Uint8Array): number => (range.reverse ? compareBytes(b, a) : compareBytes(a, b))
    // Beyond the earliest of the pages' ends, a store may have entries that it has not sent.
    const [end] = pages.flatMap(({ last }) => (last === undefined ? [] : [last])).sort(compare)
    const all = pages
      .flatMap(({ entries }, i) => entries.map((entry): Candidate => ({ entry, store: stores[i] })))
      .filter(({ entry }) => end === undefined || compare(entry.key, end) <= 0)
      .filter(({ entry, store }) => stores.length === 1 || isIn(table, store, recordKeyOf(entry.key)))
      .sort((a, b) => compare(a.entry.key, b.entry.key))
    const candidates = all.slice(0, range.limit)
    const last = candidates.length < all.length ? candidates.at(-1)!.entry.key : end
    return range.withRecords
      ? this.#read(table, candidates, last)
      : { entries: candidates.map(({ entry }) => entry), last }
  }

  /** Reads the multi-master candidates at a quorum, until the page is full. */
  async #read(table: BucketTable, candidates: readonly Candidate[], last: Uint8Array | undefined): Promise<Page> {
    const { multiMaster, localMember } = this.#deps
    const reads = candidates.flatMap(({ entry, store }) => {
      if (store === undefined) return []
      const key = recordKeyOf(entry.key)
      const options = mayMissWrites(store.replication) ? ({ widensTo: 'reachable' } as const) : { isPlain: true }
      return { bucket: table.multiMasterOf(key)!, key, options }
    })
    const results = await multiMaster.readEach(reads, pageBytesMax, () => localMember.runtime.nowMs() + this.#timeoutMs)
    const entries: Entry[] = []
    let [bytes, used] = [0, 0]
    for (const [i, candidate] of candidates.entries()) {
      const { key } = candidate.entry
      if (candidate.store !== undefined && used === results.length)
        return { entries, last: candidates[i - 1]!.entry.key }
      const entry = candidate.store === undefined ? candidate.entry : entryOf(key, results[used++]!)
      if (entry === undefined) continue
      entries.push(entry)
      bytes += valueBytesOf(entry)
      if (bytes >= pageBytesMax) return { entries, last: key }
    }
    return { entries, last }
  }

  isMultiMaster(key: Uint8Array): boolean {
    return !isIn(this.#table, undefined, key)
  }

  async *sample(range: PageRange): AsyncGenerator<Pick<Page, 'entries'>, undefined> {
    const table = this.#table
    for (const store of storesOf(this.#spans))
      for await (const { entries } of store ? this.#sampleIn(store, range.limit!) : pagesOf(this.#strong, range))
        yield { entries: entries.filter(({ key }) => isIn(table, store, key)) }
  }

  async *#sampleIn(bucket: MultiMasterBucket, limit: number): AsyncGenerator<Pick<Page, 'entries'>, undefined> {
    const { localMember, bucketPages } = this.#deps
    const partitions = [...Array(localMember.partitionCount).keys()]
    const { keys } = IndexShape.of(this.#index)
    const keyOrder = prefersKeyIndex(localMember, bucket, keys) ? 'ascending' : undefined
    const range = { ...keys, keyOrder, partitions, limit, bytesMax: pageBytesMax } as const
    let after: Uint8Array | undefined
    for (let emptyPages = 0; emptyPages < samplePagesMax;) {
      const { found, last } = await bucketPages.next(bucket, { ...range, after, detail: 'values' })
      yield { entries: found.flatMap(({ key, result }) => entryOf(key, result!) ?? []) }
      if (last === undefined) return
      if (found.length === 0) emptyPages++
      after = last
    }
  }
}

/** Without spans, all keys are strong. */
function storesOf(spans: readonly KeySpan[]): KeyStore[] {
  const stores = spans.map(({ bucket }) => (isMultiMaster(bucket) ? bucket : undefined))
  return spans.length === 0 ? [undefined] : [...new Map(stores.map((each) => [each?.multiMaster, each])).values()]
}

/** Whether the table gives the key to this store. The marker of a loss has no key, and concerns every query. */
const isIn = (table: BucketTable | undefined, store: KeyStore, key: Uint8Array): boolean =>
  key.length === 0 || table?.multiMasterOf(key)?.multiMaster === store?.multiMaster
