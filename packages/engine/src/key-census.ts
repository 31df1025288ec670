import { databaseCount, databaseOfKey } from './database-key-format.js'
import { type Steps, visitRecords } from './listing.js'
import { tagIs } from './spaces.js'
import type { Store } from './store.js'

/** All keys of users, or those with an expiry. Pages, index entries, history and notes of transactions never count. */
export type CensusScope = 'all' | 'expiring'

export interface KeyCount {
  keys: number
  /** The sum of their expiry times, for an average. */
  expirySum: number
}

/** The name of the method behind `keyCensus`, which is no part of a store's public interface. */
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

/** Estimates the live keys of each database. The work is bounded, whatever the size of the store. May throw `CorruptionError`. */
export const keyCensus = (store: CountedStore, scope: CensusScope): Steps<KeyCount[]> =>
  store[runKeyCensus]?.(scope) ?? scanCensus(store, scope)

/** Extrapolates from the first records of a scan. In an unordered store they are a random sample. */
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
