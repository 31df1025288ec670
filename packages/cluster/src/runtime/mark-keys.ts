import { markKey } from '../strong/journal/command-view.js'
import { tokenKeys } from './engine-strong-store.js'

/**
 * Returns a function that maps a key and its partition to the key of a virtual record whose version changes whenever
 * the key is written. `WATCH` uses it to detect writes to an absent key (see `markKey`).
 */
export function markKeys(partitions: number): (key: Uint8Array, partition: number) => Uint8Array {
  const tokenKey = tokenKeys(partitions)
  // The internal key of an empty idempotency token is the partition's internal key prefix plus one byte, so dropping
  // that byte gives the prefix.
  return (key, partition) => markKey(tokenKey(new Uint8Array(), partition).subarray(0, -1), key)
}
