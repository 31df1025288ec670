import { prefixSuccessor } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors/errors.js'
import type { CatalogIndex } from '../../interface/catalog.js'
import type { Entry, Store } from '../../interface/store.js'
import type {
  IndexCheck,
  IndexDefinition,
  IndexPage,
  IndexQuery,
  IndexStatus,
  StoreIndexes,
} from '../../interface/store-indexes.js'
import { realRuntime } from '../../tools/runtime.js'
import { type DatabaseEnv, pageBytesMax, pagesOf } from '../database-env.js'
import { diagnoseEmptyIndex } from './empty-index.js'
import { bytesOf, recordKeyOf, skipMarker } from './index-key-format.js'
import { checkIndexDefinition, checkIndexName, hasIndex, indexNamed, withIndex, withoutIndex } from './index-policy.js'
import { checkIndexQuery, decodeCursor, encodeCursor, IndexRange } from './index-query.js'
import { IndexShape } from './index-shape.js'
import type { IndexSource } from './index-source.js'

type Source = Omit<IndexSource, 'pause'> & Partial<DatabaseEnv>

const pageRecordsMax = 1000
/** Maximum number of `list` calls for one query page. After that, the page is returned even if it is not full. */
const listingsMax = 16
const countedMax = 10_000

/**
 * Creates, drops, lists, queries and checks a database's secondary indexes. The same class serves a standalone store
 * and a cluster, through its source. For a store, get it with `indexesOf(store)`.
 *
 * It edits the catalog and reads index entries, but writes none: commits maintain them, and `IndexBuilder` backfills
 * them. See docs/internals/engine/indexes.md.
 */
export class Indexes implements StoreIndexes {
  readonly #source: Source
  readonly #problem: () => IndexStatus['problem']

  constructor(source: IndexSource | DatabaseEnv, problem: () => IndexStatus['problem']) {
    this.#problem = problem
    this.#source = source
  }

  async create(name: string, definition: IndexDefinition): Promise<boolean> {
    checkIndexDefinition(name, definition)
    const source = this.#source
    const catchingUp = this.#admit()
    if (catchingUp !== undefined) await catchingUp
    const isNew = !hasIndex(source.catalog, name, definition)
    const random = (source.runtime ?? realRuntime).random()
    if (isNew) await source.change((catalog) => withIndex(catalog, name, definition, random))
    await source.spread?.()
    return isNew
  }

  async drop(name: string): Promise<boolean> {
    checkIndexName(name)
    const source = this.#source
    const catchingUp = this.#admit()
    if (catchingUp !== undefined) await catchingUp
    const existed = indexNamed(source.catalog, name) !== undefined
    if (existed) await source.change((catalog) => withoutIndex(catalog, name))
    await source.spread?.()
    return existed
  }

  /**
   * Checks that the database is usable, and fetches its newest metadata. The client may have just changed an index
   * through another node, and expects to see that change here.
   */
  #admit(): Promise<void> | undefined {
    this.#source.admit()
    return this.#source.catchUp?.()
  }

  async list(): Promise<IndexStatus[]> {
    await this.#admit()
    const statuses = (this.#source.catalog?.indexes ?? []).map((index) =>
      this.#statusOf(index).catch((error: CaskadeError) => {
        // The index was dropped meanwhile.
        if (error.code === 'CASKADE_UNKNOWN_INDEX') return []
        throw error
      }),
    )
    return (await Promise.all(statuses)).flat()
  }

  async #statusOf(index: CatalogIndex): Promise<IndexStatus> {
    const { name, prefix, paths, building } = index
    const leaderless = this.#source.leaderless?.(index)
    const source = leaderless ?? this.#source
    const builds = await leaderless?.builds()
    const problem = builds === undefined ? this.#problem() : builds.problem
    const status: IndexStatus = {
      name,
      prefix,
      paths: [...paths],
      isReady: !building,
      ...(building && { scanned: (builds ?? building).scanned, ...(problem && { problem }) }),
      ...(builds !== undefined && builds.nodes.length > 0 && { buildingNodes: builds.nodes }),
      skipped: { longArrays: 0, twoArrays: 0, longKeys: 0 },
    }
    // Count skipped records only once the index is ready. Earlier counts would be incomplete, and waiting callers poll
    // often. An index that too few nodes have is listed too, to show their builds.
    if (building !== undefined || builds?.hasQuorum === false) return status
    const skipped = { ...status.skipped }
    for (const [reason, marker] of Object.entries(skipMarker))
      skipped[reason as keyof typeof skipMarker] = await this.#count(source, IndexShape.of(index).entryPrefix + marker)
    const empty = await diagnoseEmptyIndex(source, index)
    return {
      ...status,
      skipped,
      ...(empty && { skipped: { ...skipped, unmatched: empty.unmatched }, hint: empty.hint }),
    }
  }

  async #count(source: Pick<DatabaseEnv, 'list'>, prefix: string): Promise<number> {
    const gte = bytesOf(prefix)
    let count = 0
    for await (const { entries } of pagesOf(source, { gte, lt: prefixSuccessor(gte) })) {
      count += entries.length
      if (count >= countedMax) return countedMax
    }
    return count
  }

  #isReady(name: string): boolean {
    const index = indexNamed(this.#source.catalog, name)
    return index !== undefined && index.building === undefined
  }

  #requireReady(name: string): CatalogIndex {
    this.#source.admit()
    const { catalog } = this.#source
    const index = indexNamed(catalog, name)
    if (index === undefined) {
      checkIndexName(name)
      const names = catalog?.indexes?.map((each) => each.name).join(', ')
      throw new CaskadeError(
        'CASKADE_UNKNOWN_INDEX',
        `there is no index ${name}: ${names ? `the indexes are ${names}` : 'create it first'}`,
      )
    }
    if (index.building === undefined) return index
    const progress = this.#source.leaderless?.(index) ? '' : `, with ${index.building.scanned} records indexed so far`
    throw new CaskadeError('CASKADE_INDEX_NOT_READY', `the index ${name} is being built${progress}: try again later`)
  }

  /** Throws if the index was dropped or rebuilt during a read, because the entries that were read may be incomplete. */
  #checkNotRebuilt({ name, number }: CatalogIndex): void {
    if (this.#requireReady(name).number !== number)
      throw new CaskadeError('CASKADE_INDEX_NOT_READY', `the index ${name} was rebuilt during the query: try again`)
  }

  async query(name: string, query: IndexQuery = {}): Promise<IndexPage> {
    checkIndexQuery(query)
    if (!this.#isReady(name)) await this.#admit()
    const index = this.#requireReady(name)
    const range = new IndexRange(index, query)
    const { gte, lt } = range
    const { reverse, cursor } = query
    const limit = Math.min(query.limit ?? pageRecordsMax, pageRecordsMax)
    let after = cursor === undefined ? undefined : range.keyOf(cursor)
    const entries: Entry[] = []
    if (range.isEmpty || limit === 0) return { entries }
    const source = this.#source.leaderless?.(index) ?? this.#source
    let bytes = 0
    for (let listings = 0; listings < listingsMax && entries.length < limit && bytes < pageBytesMax; listings++) {
      const page = await source.list({
        gte,
        lt,
        after,
        reverse,
        limit: limit - entries.length,
        withRecords: true,
      })
      const skipsRecheck = page.isOfOneMoment === true && !range.isInexact
      for (const entry of page.entries) {
        bytes += entry.value.length
        if (!skipsRecheck && !range.matches(entry)) continue
        entry.key = recordKeyOf(entry.key)
        entries.push(entry)
      }
      after = page.last
      if (after === undefined) break
    }
    this.#checkNotRebuilt(index)
    return after === undefined ? { entries } : { entries, cursor: range.cursorAfter(after) }
  }

  /**
   * Runs one step of an index's consistency check, which first scans the records for missing entries, and then the
   * entries for extra ones. Pass the result's `cursor` to continue. The cursor encodes the phase (0 or 1) and the last
   * key.
   */
  async check(name: string, cursor?: string): Promise<IndexCheck> {
    if (!this.#isReady(name)) await this.#admit()
    const index = this.#requireReady(name)
    const shape = IndexShape.of(index)
    const leaderless = this.#source.leaderless?.(index)
    const purpose = `check ${index.number}${leaderless ? ' at replicas' : ''}`
    if (leaderless !== undefined) {
      const { next, ...step } = await leaderless.check(
        cursor === undefined ? cursor : decodeCursor(shape, purpose, cursor),
      )
      return { ...step, ...(next && { cursor: encodeCursor(shape, purpose, next) }) }
    }
    const position = cursor === undefined ? Uint8Array.of(0) : decodeCursor(shape, purpose, cursor)
    const isEntryPhase = position[0] === 1
    const gte = bytesOf(shape.entryPrefix)
    const range = isEntryPhase ? { gte, lt: prefixSuccessor(gte) } : shape.keys
    const { entries, last } = await this.#source.list({
      ...range,
      after: position.length > 1 ? position.subarray(1) : undefined,
    })
    const keys = entries.map(({ key }) => key).filter((key) => isEntryPhase || shape.covers(key, 0, key.length))
    const found = await this.#source.work({ action: isEntryPhase ? 'find-extra' : 'find-missing', index, keys })
    this.#checkNotRebuilt(index)
    const next = last === undefined ? Uint8Array.of(1) : Buffer.concat([position.subarray(0, 1), last])
    return {
      ...(isEntryPhase
        ? { records: 0, entries: keys.length, missing: [], extra: found }
        : { records: keys.length, entries: 0, missing: found, extra: [] }),
      ...(!(isEntryPhase && last === undefined) && { cursor: encodeCursor(shape, purpose, next) }),
    }
  }
}

async function refuse(): Promise<never> {
  throw new CaskadeError(
    'CASKADE_WRONG_STORE',
    'a bitcask store does not support indexes, which need ordered keys: ' +
      'turn it into an lsm store with "caskade convert"',
  )
}

const none: StoreIndexes = {
  create: refuse,
  drop: async () => false,
  list: async () => [],
  query: refuse,
  check: refuse,
}

/**
 * Returns a store's secondary indexes. A Bitcask store has none, and creating, querying or checking one fails with
 * `CASKADE_WRONG_STORE`.
 */
export const indexesOf = (store: Pick<Store, 'catalog'>): StoreIndexes => store.catalog?.indexes ?? none
