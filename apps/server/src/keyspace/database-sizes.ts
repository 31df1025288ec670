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
  /** Those with an expiry. Absent: they were not counted, see `withExpiries`. */
  readonly expiring?: KeyCount
}

/** Clients and monitors ask for sizes regularly. That must not make the writer sort all that it writes. */
function* countWithoutSortingAhead(store: Store, range: ListRange): Steps<Required<DatabaseSize>> {
  const size = { keys: 0, expiring: { keys: 0, expirySum: 0 } }
  yield* visitRecords(store, { ...range, keysOnly: true, sortsAhead: false }, ({ expiresAt }) => {
    size.keys++
    if (expiresAt !== 0) addKeys(size.expiring, 1, expiresAt)
  })
  return size
}

/**
 * About how many keys the store has, by database. Up to `countedMax` are counted exactly: in each database of an ordered
 * store, or in all of an unordered one.
 */
export function* databaseSizes(store: Store, countedMax = 1000): Steps<DatabaseSize[]> {
  const { keysEstimate } = store.stats()
  try {
    return yield* (store.capabilities.ordered ? countedSizes : sampledSizes)(store, keysEstimate, countedMax)
  } catch (error) {
    // Clients send INFO when they connect, so it must work with a damaged table too.
    if (!(error instanceof CorruptionError)) throw error
    return [{ keys: keysEstimate }]
  }
}

/** About how many keys all databases have. The estimate of the store also counts the pages of collections. */
export function* estimatedKeys(store: Store): Steps<number> {
  if (store.isFormatRaised !== true || !(yield* mayHave(store, hiddenPrefix(hiddenSpace.owner))))
    return store.stats().keysEstimate
  return Math.round(sum((yield* databaseSizes(store, 20_000)).map(({ keys }) => keys)))
}

/** Adds an estimate of the expiring keys to the databases in which they were not counted. */
export function* withExpiries(store: Store, sizes: readonly DatabaseSize[]): Steps<readonly DatabaseSize[]> {
  if (sizes.every(({ keys, expiring }) => keys === 0 || expiring !== undefined)) return sizes
  const census = yield* censusUnlessDamaged(store, 'expiring')
  return sizes.map(({ keys, expiring }, database) => ({ keys, expiring: expiring ?? census?.[database] }))
}

/** About how many keys all databases have. Unlike `estimatedKeys` it never sorts a memtable, so it suits every scrape. */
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

/** A look at one space does not sort a memtable that has none of its records. */
function* mayHave(store: Store, prefix: Uint8Array): Steps<boolean> {
  try {
    return !store.capabilities.ordered || (yield* countWithoutSortingAhead(store, { prefix, limit: 1 })).keys > 0
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    return false
  }
}

/** Whether a database other than 0 may have keys. It sorts nothing if they are not used. */
export function* mayHaveDatabases(store: Store): Steps<boolean> {
  for (const prefix of databasePrefixes.slice(1)) if (yield* mayHave(store, prefix)) return true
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
  // The large databases share the keys that were not counted with the pages of collections, by their bytes.
  const bytes = [...databasePrefixes.map((prefix) => ({ prefix })), pageKeys].map((range, index) => {
    if (counts[index]! < limit) return 0
    return Math.max(1, store.approximateSize(range) - (index === 0 ? store.approximateSize(databaseKeys) : 0))
  })
  const uncounted = keysEstimate - sum(counts.filter((count) => count < limit))
  return sizes.map((size, database) =>
    size.keys < limit ? size : { keys: Math.max(limit, (uncounted * bytes[database]!) / sum(bytes)) },
  )
}

/** The first keys in the order of their hashes are a random sample. */
function* sampledSizes(store: Store, keysEstimate: number, limit: number): Steps<DatabaseSize[]> {
  const { entries } = yield* listPage(store, { keysOnly: true, limit })
  const weight = entries.length < limit ? 1 : keysEstimate / limit
  const found = entries.filter(({ tag }) => tagIs.counted(tag)).map(({ key }) => databaseOfKey(key))
  return databasePrefixes.map((_, database) => ({ keys: weight * found.filter((each) => each === database).length }))
}

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
