import type { Store } from '../interface/store.js'
import { databaseCount, databaseOfKey } from '../keys/database-key-format.js'
import { tagIs } from '../keys/spaces.js'
import { type Steps, visitRecords } from './listing.js'

/**
 * Which keys to count: all user keys, or only those with an expiry. Collection pages, index entries, history and
 * transaction records are never counted.
 */
export type CensusScope = 'all' | 'expiring'

export interface KeyCount {
  keys: number
  /** Sum of the counted keys' expiry times, for computing their average. */
  expirySum: number
}

/**
 * Key of the store method that implements `keyCensus`. A symbol keeps the method out of the store's public interface.
 */
export const runKeyCensus: unique symbol = Symbol('runKeyCensus')

type CountedStore = Pick<Store, 'scan' | 'capabilities' | 'stats'> & {
  [runKeyCensus]?(scope: CensusScope): Steps<KeyCount[]>
}

export const scannedRecordsMax = 2000

export const emptyCensus = (): KeyCount[] => Array.from({ length: databaseCount }, () => ({ keys: 0, expirySum: 0 }))

export function addKeys(count: KeyCount, keys: number, expiresAt: number): void {
  count.keys += keys
  count.expirySum += keys * expiresAt
}

/**
 * Estimates the number of live keys in each Redis database. The work is bounded regardless of the store's size. May
 * throw `CorruptionError`.
 */
export const keyCensus = (store: CountedStore, scope: CensusScope): Steps<KeyCount[]> =>
  store[runKeyCensus]?.(scope) ?? scanCensus(store, scope)

/**
 * Estimates the key counts by extrapolating from the first records of a scan. In an unordered store, those are a random
 * sample.
 */
export function* scanCensus(store: CountedStore, scope: CensusScope): Steps<KeyCount[]> {
  const census = emptyCensus()
  let seen = 0
  yield* visitRecords(store, { keysOnly: true, limit: scannedRecordsMax }, ({ key, tag, expiresAt }) => {
    seen++
    const count = census[databaseOfKey(key)]
    if (count !== undefined && tagIs.counted(tag) && (scope === 'all' || expiresAt !== 0)) addKeys(count, 1, expiresAt)
  })
  const weight = seen < scannedRecordsMax ? 1 : store.stats().keysEstimate / seen
  return census.map(({ keys, expirySum }) => ({ keys: weight * keys, expirySum: weight * expirySum }))
}
