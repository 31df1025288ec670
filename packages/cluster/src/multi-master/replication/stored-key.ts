import { slotOfKey } from '@caskade/engine'
import { partitionOfSlot } from '../../placement/partition.js'

/**
 * The longest key of a client. The name of its hint, which contains the key in hexadecimal, must fit into a key of the
 * store.
 */
export const keyBytesMax = 32_000

/** Length of a stored key before the client's key. */
export const keyHeadBytes = 4
const leafBits = 12
export const leafCount: number = 1 << leafBits

/**
 * A key as it is stored: the number of its bucket, its leaf of the hash tree (both u16, big-endian), then the client's
 * key. So the keys of a leaf are one range in each bucket. Only the client's key decides the slot.
 */
export function storedKey(bucket: number, key: Uint8Array): Uint8Array {
  const size = keyHeadBytes + key.length
  // Arrays of up to 64 bytes are in the JavaScript heap, which is faster than a slice of Buffer's pool.
  const stored = size < 64 ? new Uint8Array(size) : Buffer.allocUnsafe(size)
  // FNV-1a and a finalizer. It must never change, because it is stored.
  let hash = 0x811c9dc5
  for (let i = 0; i < key.length; i++) {
    stored[keyHeadBytes + i] = key[i]!
    hash = Math.imul(hash ^ key[i]!, 0x01000193)
  }
  const leaf = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b) >>> (32 - leafBits)
  stored[0] = bucket >>> 8
  stored[1] = bucket
  stored[2] = leaf >>> 8
  stored[3] = leaf
  return stored
}

/** What all stored keys of a bucket begin with, or those of one of its leaves. */
export const keyPrefix = (bucket: number, leaf?: number): Uint8Array =>
  Uint8Array.of(bucket >>> 8, bucket, ...(leaf === undefined ? [] : [leaf >>> 8, leaf]))

export const clientKeyOf = (stored: Uint8Array): Uint8Array => stored.subarray(keyHeadBytes)
export const leafOfKey = (stored: Uint8Array): number => ((stored[2]! << 8) | stored[3]!) & (leafCount - 1)
export const bucketOfKey = (stored: Uint8Array): number => (stored[0]! << 8) | stored[1]!

export const partitionOf = (stored: Uint8Array, partitions: number): number =>
  partitionOfSlot(slotOfKey(stored, keyHeadBytes, stored.length), partitions)
