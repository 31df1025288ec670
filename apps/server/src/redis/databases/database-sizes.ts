import { CorruptionError, databaseKeys, databaseOfKey, databasePrefixes, pageKeys, type Store } from '@caskade/engine'
import { databaseRecords, isHidden } from '../../keyspace/keys.js'

/** So many keys are counted, in each database of an ordered store, or in all of an unordered one. */
const countedMax = 1000

/** About how many keys the store has, by database. Small numbers are exact. */
export function databaseSizes(store: Store): number[] {
  const { keysEstimate } = store.stats()
  try {
    return countedSizes(store, keysEstimate)
  } catch (error) {
    // Clients send INFO when they connect, so it must work with a damaged table too.
    if (!(error instanceof CorruptionError)) throw error
    return [keysEstimate]
  }
}

function countedSizes(store: Store, keysEstimate: number): number[] {
  if (!store.capabilities.ordered) return sampledSizes(store, keysEstimate)
  const counts = databasePrefixes.map((_, database) => {
    let count = 0
    for (const _ of databaseRecords(store, database, { keysOnly: true })) if (++count === countedMax) break
    return count
  })
  // The large databases share the keys that were not counted with the pages of collections, by their bytes.
  const bytes = databasePrefixes.map((prefix, database) => {
    if (counts[database]! < countedMax) return 0
    return store.approximateSize({ prefix }) - (database === 0 ? store.approximateSize(databaseKeys) : 0)
  })
  const keysPerByte =
    (keysEstimate - sum(counts.filter((count) => count < countedMax))) /
    (sum(bytes) + store.approximateSize(pageKeys) || 1)
  return counts.map((count, database) => Math.max(count, bytes[database]! * keysPerByte))
}

/** The first keys in the order of their hashes are a random sample. */
function sampledSizes(store: Store, keysEstimate: number): number[] {
  const sample = [...store.scan({ keysOnly: true, limit: countedMax })]
  const weight = sample.length < countedMax ? 1 : keysEstimate / countedMax
  const found = sample.filter(({ tag }) => !isHidden(tag)).map(({ key }) => databaseOfKey(key))
  return databasePrefixes.map((_, database) => weight * found.filter((each) => each === database).length)
}

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
