import { prefixSuccessor } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors/errors.js'
import type { CatalogIndex } from '../../interface/catalog.js'
import type { Store } from '../../interface/store.js'
import type {
  IndexCheck,
  IndexDefinition,
  IndexPage,
  IndexQuery,
  IndexStatus,
  StoreIndexes,
} from '../../interface/store-indexes.js'
import { realRuntime } from '../../tools/runtime.js'
import type { DatabaseEnv, IndexReader } from '../database-env.js'
import { bytesOf, recordKeyOf, skipMarker } from './index-key-format.js'
import {
  checkIndexDefinition,
  checkIndexName,
  hasIndex,
  indexNamed,
  listedIndexes,
  withIndex,
  withoutIndex,
  withReset,
} from './index-policy.js'
import { checkIndexQuery, IndexRange } from './index-query.js'
import { IndexShape } from './index-shape.js'
import type { IndexSource } from './index-source.js'
import { decodeCursor, encodeCursor, positionIn } from './query-cursor-format.js'
import { explainQuery } from './query-hint.js'
import { QueryRun } from './query-run.js'
import { type Lister, type Markers, readMarkers, skippedMax } from './skipped-records.js'
import { countUnindexed, describeUnindexed, diagnoseEmptyIndex } from './unindexed-records.js'

type Source = Omit<IndexSource, 'pause'> & Partial<DatabaseEnv>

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
    const random = this.#random()
    const isExact = source.hasOldNodes?.() !== true
    if (isNew) await source.change((catalog) => withIndex(catalog, name, definition, random, isExact))
    await source.spread?.()
    return isNew
  }

  #random(): number {
    return (this.#source.runtime ?? realRuntime).random()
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
    const statuses = listedIndexes(this.#source.catalog).map((index) =>
      this.#throughUpgrade(index, (each) => this.#statusOf(each)).catch((error: CaskadeError) => {
        // The index was dropped meanwhile.
        if (error.code === 'CASKADE_UNKNOWN_INDEX') return []
        throw error
      }),
    )
    return (await Promise.all(statuses)).flat()
  }

  #readerOf(index: CatalogIndex): IndexReader {
    return this.#source.readerOf?.(index) ?? this.#source
  }

  async #statusOf(index: CatalogIndex): Promise<IndexStatus> {
    const { name, prefix, paths, building, version } = index
    const leaderless = this.#source.leaderless?.(index)
    const source = this.#readerOf(index)
    const builds = await leaderless?.builds()
    const problem = builds?.problem ?? (leaderless?.hasStrongKeys === false ? undefined : this.#problem())
    const status: IndexStatus = {
      name,
      prefix,
      paths: [...paths],
      isReady: !building,
      ...(version === undefined && { isOutdated: true }),
      ...(building && { scanned: building.scanned + (builds?.scanned ?? 0), ...(problem && { problem }) }),
      ...(builds !== undefined && builds.nodes.length > 0 && { buildingNodes: builds.nodes }),
      skipped: { longArrays: 0, twoArrays: 0, longKeys: 0 },
    }
    // Count skipped records only once the index is ready. Earlier counts would be incomplete, and waiting callers poll
    // often. An index that too few nodes have is listed too, to show their builds.
    if (building !== undefined || builds?.hasQuorum === false) return status
    const { counts, hasLoss } = await this.#readMarkers(source, index)
    if (hasLoss) return { ...status, isReady: false, scanned: 0 }
    const skipped = { ...status.skipped }
    for (const [reason, marker] of Object.entries(skipMarker))
      skipped[reason as keyof typeof skipMarker] = Math.min(counts.get(marker) ?? 0, skippedMax)
    const empty = await diagnoseEmptyIndex(source, index)
    return {
      ...status,
      skipped,
      ...(empty && { skipped: { ...skipped, unmatched: empty.unmatched }, hint: empty.hint }),
    }
  }

  /** Reads an index's markers. If one reports a loss, this starts a rebuild. */
  async #readMarkers(source: Lister, index: CatalogIndex): Promise<Markers> {
    const markers = await readMarkers(source, IndexShape.of(index))
    if (!markers.hasLoss) return markers
    const random = this.#random()
    await this.#source.change((catalog) => withReset(catalog, random, ({ number }) => number === index.number))
    return markers
  }

  /** Like `#readMarkers`, but throws after a loss. */
  async #requireMarkers(source: Lister, index: CatalogIndex): Promise<Markers> {
    const markers = await this.#readMarkers(source, index)
    if (!markers.hasLoss) return markers
    throw new CaskadeError(
      'CASKADE_INDEX_NOT_READY',
      `the index ${index.name} is being rebuilt, because records may have been lost: try again later`,
    )
  }

  /** Runs a read of an index, and repeats it if the index's successor has replaced it meanwhile. */
  async #throughUpgrade<T>(index: CatalogIndex, read: (index: CatalogIndex) => Promise<T>): Promise<T> {
    try {
      return await read(index)
    } catch (error) {
      const latest = indexNamed(this.#source.catalog, index.name)
      if (index.version !== undefined || latest?.version === undefined || latest.building !== undefined) throw error
      return read(latest)
    }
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
      const names = listedIndexes(catalog)
        .map((each) => each.name)
        .join(', ')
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
    return this.#throughUpgrade(this.#requireReady(name), async (index) => {
      const source = this.#readerOf(index)
      const markers = () => this.#requireMarkers(source, index)
      const page = await new QueryRun(source, new IndexRange(index, query), query, markers).run()
      this.#checkNotRebuilt(index)
      return page
    })
  }

  explain(name: string, query: IndexQuery = {}): Promise<string | undefined> {
    return explainQuery(this, name, query, () =>
      this.#throughUpgrade(this.#requireReady(name), (index) => describeUnindexed(this.#readerOf(index), index)),
    )
  }

  /**
   * Runs one step of an index's consistency check, which first scans the records for missing entries, and then the
   * entries for extra ones. Pass the result's `cursor` to continue. The cursor encodes the phase (0 or 1) and the last
   * key. The replicas of multi-master buckets follow, with cursors of their own.
   */
  async check(name: string, cursor?: string): Promise<IndexCheck> {
    if (!this.#isReady(name)) await this.#admit()
    const index = this.#requireReady(name)
    const shape = IndexShape.of(index)
    const leaderless = this.#source.leaderless?.(index)
    const purpose = `check ${index.number}`
    const atReplicas = `${purpose} at replicas`
    const from = cursor === undefined ? undefined : positionIn(shape, atReplicas, cursor)
    if (leaderless !== undefined && (cursor === undefined ? !leaderless.hasStrongKeys : from !== undefined)) {
      const { next, ...step } = await leaderless.check(from?.length ? from : undefined)
      return { ...step, ...(next && { cursor: encodeCursor(shape, atReplicas, next) }) }
    }
    // The last multi-master keys have become strong during the check.
    if (from !== undefined) return { records: 0, entries: 0, missing: [], extra: [], unindexed: {} }
    if (cursor === undefined) await this.#requireMarkers(this.#source, index)
    const position = cursor === undefined ? Uint8Array.of(0) : decodeCursor(shape, purpose, cursor)
    const isEntryPhase = position[0] === 1
    const gte = bytesOf(shape.entryPrefix)
    const range = isEntryPhase ? { gte, lt: prefixSuccessor(gte) } : { ...shape.keys, withValues: true }
    const { entries, last } = await this.#source.list({
      ...range,
      after: position.length > 1 ? position.subarray(1) : undefined,
    })
    const reader = this.#readerOf(index)
    const listed = entries
      .filter(({ key }) => isEntryPhase || shape.covers(key, 0, key.length))
      .filter(({ key }) => reader.isMultiMaster?.(isEntryPhase ? recordKeyOf(key) : key) !== true)
    const keys = listed.map(({ key }) => key)
    const found = await this.#source.work({ action: isEntryPhase ? 'find-extra' : 'find-missing', index, keys })
    this.#checkNotRebuilt(index)
    const next = last === undefined ? Uint8Array.of(1) : Buffer.concat([position.subarray(0, 1), last])
    return {
      ...(isEntryPhase
        ? { records: 0, entries: keys.length, missing: [], extra: found, unindexed: {} }
        : { records: keys.length, entries: 0, missing: found, extra: [], unindexed: countUnindexed(shape, listed) }),
      ...(!isEntryPhase || last !== undefined
        ? { cursor: encodeCursor(shape, purpose, next) }
        : leaderless && { cursor: encodeCursor(shape, atReplicas, new Uint8Array()) }),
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
  explain: refuse,
  check: refuse,
}

/**
 * Returns a store's secondary indexes. A Bitcask store has none, and creating, querying or checking one fails with
 * `CASKADE_WRONG_STORE`.
 */
export const indexesOf = (store: Pick<Store, 'catalog'>): StoreIndexes => store.catalog?.indexes ?? none
