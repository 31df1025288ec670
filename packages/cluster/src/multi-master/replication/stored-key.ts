import { slotOfKey } from '@caskade/engine'
import { partitionOfSlot } from '../../placement/partition.js'

/** Maximum length of a client key. A hint's name contains the key in hexadecimal, and must fit into a store key. */
export const keyBytesMax = 32_000

/** Length of a stored key's prefix: the bucket number and the hash tree leaf. */
export const keyHeadBytes = 4
const leafBits = 12
export const leafCount: number = 1 << leafBits

/**
 * Builds a stored key: the bucket number, the hash tree leaf (both u16, big-endian), then the client's key. Each leaf
 * is thus one key range per bucket. The hash slot, which determines the partition, depends only on the client's key.
 */
export function storedKey(bucket: number, key: Uint8Array): Uint8Array {
  const size = keyHeadBytes + key.length
  // V8 allocates arrays of up to 64 bytes on the JavaScript heap, which is faster than slicing Buffer's pool.
  const stored = size < 64 ? new Uint8Array(size) : Buffer.allocUnsafe(size)
  writeStoredKey(stored, bucket, key)
  return stored
}

/** Writes the result of `storedKey` at the start of `target`, and returns its length. */
export function writeStoredKey(target: Uint8Array, bucket: number, key: Uint8Array): number {
  // FNV-1a with a finalizer. This hash must never change, because it selects the hash tree leaf, which is part of the
  // stored key.
  let hash = 0x811c9dc5
  for (let i = 0; i < key.length; i++) {
    target[keyHeadBytes + i] = key[i]!
    hash = Math.imul(hash ^ key[i]!, 0x01000193)
  }
  const leaf = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b) >>> (32 - leafBits)
  target[0] = bucket >>> 8
  target[1] = bucket
  target[2] = leaf >>> 8
  target[3] = leaf
  return keyHeadBytes + key.length
}

/** Returns the common prefix of all stored keys of a bucket, or of one hash tree leaf in that bucket. */
export const keyPrefix = (bucket: number, leaf?: number): Uint8Array =>
  Uint8Array.of(bucket >>> 8, bucket, ...(leaf === undefined ? [] : [leaf >>> 8, leaf]))

export const clientKeyOf = (stored: Uint8Array): Uint8Array => stored.subarray(keyHeadBytes)
export const clientKeyHasPrefix = (stored: Uint8Array, prefix: Uint8Array): boolean =>
  prefix.every((byte, i) => stored[keyHeadBytes + i] === byte)
export const leafOfKey = (stored: Uint8Array): number => leafOfKeyAt(stored, 0)
export const bucketOfKey = (stored: Uint8Array): number => bucketOfKeyAt(stored, 0)
export const leafOfKeyAt = (bytes: Uint8Array, start: number): number =>
  ((bytes[start + 2]! << 8) | bytes[start + 3]!) & (leafCount - 1)
export const bucketOfKeyAt = (bytes: Uint8Array, start: number): number => (bytes[start]! << 8) | bytes[start + 1]!

/** Returns the index of a leaf's hash in `LeafTable.hashes`. */
export const leafAt = (partition: number, leaf: number): number => 2 * (partition * leafCount + leaf)

export const partitionOf = (stored: Uint8Array, partitions: number, end: number = stored.length): number =>
  partitionOfSlot(slotOfKey(stored, keyHeadBytes, end), partitions)
