import {
  CorruptionError,
  databaseKeys,
  databaseOfKey,
  databasePrefixes,
  hiddenPrefix,
  hiddenSpace,
  pageKeys,
  type Store,
} from '@caskade/engine'
import {
  addKeys,
  type CensusScope,
  type KeyCount,
  keyCensus,
  type ListableStore,
  type ListRange,
  listPage,
  type Steps,
  sortSteps,
  tagIs,
  visitRecords,
} from '@caskade/engine/internal'

export interface DatabaseSize {
  readonly keys: number
  /** Statistics of the keys that have an expiry. Absent if they were not counted: see `withExpiries`. */
  readonly expiring?: KeyCount
}

/**
 * Counts keys without making later writes more expensive. After an ordinary scan, the store sorts new memtable writes
 * as they arrive, which `sortsAhead: false` prevents. Clients and monitors poll sizes regularly, so ordinary scans
 * would keep that sorting on permanently.
 */
function* countWithoutSortingAhead(store: Store, range: ListRange): Steps<Required<DatabaseSize>> {
  const size = { keys: 0, expiring: { keys: 0, expirySum: 0 } }
  yield* visitRecords(store, { ...range, keysOnly: true, sortsAhead: false }, ({ expiresAt }) => {
    size.keys++
    if (expiresAt !== 0) addKeys(size.expiring, 1, expiresAt)
  })
  return size
}

/**
 * Estimates the number of keys in each database. Counts are exact up to `countedMax`, which applies per database in an
 * ordered store, and to the total in an unordered store.
 */
export function* databaseSizes(store: Store, countedMax = 1000): Steps<DatabaseSize[]> {
  const { keysEstimate } = store.stats()
  try {
    return yield* (store.capabilities.ordered ? countedSizes : sampledSizes)(store, keysEstimate, countedMax)
  } catch (error) {
    // Fall back to the store's own key estimate: clients send INFO when they connect, so INFO must work despite a
    // corrupt table.
    if (!(error instanceof CorruptionError)) throw error
    return [{ keys: keysEstimate }]
  }
}

/**
 * Estimates the total number of keys in all databases. Unlike the store's own estimate, this one excludes the B-tree
 * pages of collections.
 */
export function* estimatedKeys(store: Store): Steps<number> {
  if (store.isFormatRaised !== true || !(yield* mayHavePrefix(store, hiddenPrefix(hiddenSpace.owner))))
    return store.stats().keysEstimate
  return Math.round(sum((yield* databaseSizes(store, 20_000)).map(({ keys }) => keys)))
}

/** Adds an estimate of the expiring keys to the databases in which they were not counted. */
export function* withExpiries(store: Store, sizes: readonly DatabaseSize[]): Steps<readonly DatabaseSize[]> {
  if (sizes.every(({ keys, expiring }) => keys === 0 || expiring !== undefined)) return sizes
  const census = yield* censusUnlessDamaged(store, 'expiring')
  return sizes.map(({ keys, expiring }, database) => ({ keys, expiring: expiring ?? census?.[database] }))
}

/**
 * Estimates the total number of keys in all databases. Unlike `estimatedKeys`, it never sorts a memtable, so it is
 * cheap enough for every metrics scrape.
 */
export function* sampledKeys(store: Store): Steps<number> {
  const census = yield* censusUnlessDamaged(store, 'all')
  return census === undefined ? store.stats().keysEstimate : Math.round(sum(census.map(({ keys }) => keys)))
}

function* censusUnlessDamaged(store: Store, scope: CensusScope): Steps<KeyCount[] | undefined> {
  try {
    return yield* keyCensus(store, scope)
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    return undefined
  }
}

/**
 * Whether the store may have a key with this prefix. A scan normally sorts the memtables first. This probe skips that
 * for memtables that have no records in the prefix's key space (a Redis database or a kind of internal record).
 */
function* mayHavePrefix(store: Store, prefix: Uint8Array): Steps<boolean> {
  try {
    return !store.capabilities.ordered || (yield* countWithoutSortingAhead(store, { prefix, limit: 1 })).keys > 0
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    return false
  }
}

/**
 * Whether a Redis database other than 0 may have keys. If those databases are unused, the check is cheap, because it
 * does not have to sort a memtable as a scan would.
 */
export function* mayHaveDatabases(store: Store): Steps<boolean> {
  for (const prefix of databasePrefixes.slice(1)) if (yield* mayHavePrefix(store, prefix)) return true
  return false
}

export function* countIn(store: ListableStore, range: ListRange): Steps<number> {
  let count = 0
  yield* visitRecords(store, { ...range, keysOnly: true }, () => count++)
  return count
}

function* countedSizes(store: Store, keysEstimate: number, limit: number): Steps<DatabaseSize[]> {
  const sizes: DatabaseSize[] = []
  for (const database of databasePrefixes.keys())
    sizes.push(yield* countWithoutSortingAhead(store, { purpose: 'counted', database, limit }))
  const counts = sizes.map(({ keys }) => keys)
  if (!counts.includes(limit)) return sizes
  counts.push((yield* countWithoutSortingAhead(store, { ...pageKeys, limit })).keys)
  yield* sortSteps(store)
  // Estimate the key ranges whose count stopped at `limit`, which may be databases or the B-tree pages of collections.
  // Divide the store's remaining estimated keys among those ranges, in proportion to their sizes in bytes.
  const bytes = [...databasePrefixes.map((prefix) => ({ prefix })), pageKeys].map((range, index) => {
    if (counts[index]! < limit) return 0
    return Math.max(1, store.approximateSize(range) - (index === 0 ? store.approximateSize(databaseKeys) : 0))
  })
  const uncounted = keysEstimate - sum(counts.filter((count) => count < limit))
  return sizes.map((size, database) =>
    size.keys < limit ? size : { keys: Math.max(limit, (uncounted * bytes[database]!) / sum(bytes)) },
  )
}

/**
 * Estimates the key count of each database in an unordered store. Such a store lists keys in hash order, so its first
 * `limit` keys are a random sample.
 */
function* sampledSizes(store: Store, keysEstimate: number, limit: number): Steps<DatabaseSize[]> {
  const { entries } = yield* listPage(store, { keysOnly: true, limit })
  const weight = entries.length < limit ? 1 : keysEstimate / limit
  const found = entries.filter(({ tag }) => tagIs.counted(tag)).map(({ key }) => databaseOfKey(key))
  return databasePrefixes.map((_, database) => ({ keys: weight * found.filter((each) => each === database).length }))
}

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
