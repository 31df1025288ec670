import { slotOfKey } from '@caskade/engine'
import { partitionOfSlot } from '../placement/partition.js'

/**
 * The longest key of a client. The name of its hint, which contains the key in hexadecimal, must fit into a key of the
 * store.
 */
export const keyBytesMax = 32_000

const bucketBytes = 2

/**
 * A key as it is stored: the number of its bucket (big-endian), then the client's key. Only the client's key decides
 * the slot.
 */
export function storedKey(bucket: number, key: Uint8Array): Uint8Array {
  const size = key.length
  // Arrays of up to 64 bytes are in the JavaScript heap, which is faster than a slice of Buffer's pool.
  const stored = size < 62 ? new Uint8Array(bucketBytes + size) : Buffer.allocUnsafe(bucketBytes + size)
  stored[0] = bucket >>> 8
  stored[1] = bucket
  if (size < 48) for (let i = 0; i < size; i++) stored[bucketBytes + i] = key[i]!
  else stored.set(key, bucketBytes)
  return stored
}

export const clientKeyOf = (stored: Uint8Array): Uint8Array => stored.subarray(bucketBytes)

export const bucketOfKey = (stored: Uint8Array): number => (stored[0]! << 8) | stored[1]!

export const partitionOf = (stored: Uint8Array, partitions: number): number =>
  partitionOfSlot(slotOfKey(stored, bucketBytes, stored.length), partitions)
