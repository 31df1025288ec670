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
  type ListedStore,
  type ListRange,
  paging,
  type Steps,
  sorting,
  tagIs,
  visiting,
} from '@caskade/engine/internal'

/** Clients and monitors ask for sizes regularly. That must not make the writer sort all that it writes. */
const countWithoutSortingAhead = (store: Store, range: ListRange): Steps<number> =>
  countIn(store, { ...range, sortsAhead: false })

/**
 * About how many keys the store has, by database. Up to `countedMax` are counted exactly: in each database of an ordered
 * store, or in all of an unordered one.
 */
export function* databaseSizes(store: Store, countedMax = 1000): Steps<number[]> {
  const { keysEstimate } = store.stats()
  try {
    return yield* (store.capabilities.ordered ? countedSizes : sampledSizes)(store, keysEstimate, countedMax)
  } catch (error) {
    // Clients send INFO when they connect, so it must work with a damaged table too.
    if (!(error instanceof CorruptionError)) throw error
    return [keysEstimate]
  }
}

/** About how many keys all databases have. The estimate of the store also counts the pages of collections. */
export function* estimatedKeys(store: Store): Steps<number> {
  if (store.isFormatRaised !== true || !(yield* mayHave(store, hiddenPrefix(hiddenSpace.owner))))
    return store.stats().keysEstimate
  return Math.round(sum(yield* databaseSizes(store, 20_000)))
}

/** A look at one space does not sort a memtable that has none of its records. */
function* mayHave(store: Store, prefix: Uint8Array): Steps<boolean> {
  try {
    return !store.capabilities.ordered || (yield* countWithoutSortingAhead(store, { prefix, limit: 1 })) > 0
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

export function* countIn(store: ListedStore, range: ListRange): Steps<number> {
  let count = 0
  yield* visiting(store, { ...range, keysOnly: true }, () => count++)
  return count
}

function* countedSizes(store: Store, keysEstimate: number, limit: number): Steps<number[]> {
  const counts: number[] = []
  for (const database of databasePrefixes.keys())
    counts.push(yield* countWithoutSortingAhead(store, { purpose: 'counted', database, limit }))
  if (!counts.includes(limit)) return counts
  counts.push(yield* countWithoutSortingAhead(store, { ...pageKeys, limit }))
  yield* sorting(store)
  // The large databases share the keys that were not counted with the pages of collections, by their bytes.
  const bytes = [...databasePrefixes.map((prefix) => ({ prefix })), pageKeys].map((range, index) => {
    if (counts[index]! < limit) return 0
    return Math.max(1, store.approximateSize(range) - (index === 0 ? store.approximateSize(databaseKeys) : 0))
  })
  const uncounted = keysEstimate - sum(counts.filter((count) => count < limit))
  return counts.slice(0, -1).map((count, database) => Math.max(count, (uncounted * bytes[database]!) / sum(bytes)))
}

/** The first keys in the order of their hashes are a random sample. */
function* sampledSizes(store: Store, keysEstimate: number, limit: number): Steps<number[]> {
  const { entries } = yield* paging(store, { keysOnly: true, limit })
  const weight = entries.length < limit ? 1 : keysEstimate / limit
  const found = entries.filter(({ tag }) => tagIs.counted(tag)).map(({ key }) => databaseOfKey(key))
  return databasePrefixes.map((_, database) => weight * found.filter((each) => each === database).length)
}

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
