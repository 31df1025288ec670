import { markKey } from '../strong/journal/command-view.js'
import { tokenKeys } from './engine-strong-store.js'

/**
 * Returns a function that maps a key and its partition to the key of a marker record. That record is not stored, but
 * has a version that changes whenever the original key is written. `WATCH` uses it to detect writes to a key that does
 * not exist (see `markKey`).
 */
export function markKeys(partitions: number): (key: Uint8Array, partition: number) => Uint8Array {
  const tokenKey = tokenKeys(partitions)
  // `markKey` needs the prefix of the partition's internal keys. To get it, build the internal key of an empty
  // idempotency token, which is that prefix plus one byte, and drop the last byte.
  return (key, partition) => markKey(tokenKey(new Uint8Array(), partition).subarray(0, -1), key)
}
