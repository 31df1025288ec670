/**
 * Converts a Level key to its stored form. Level allows the empty key, but the engine does not, so an empty or all-zero
 * key is stored with one extra zero byte. All other keys are stored unchanged. This preserves key order, and range
 * bounds are converted in the same way.
 */
export function storedKey(key: Uint8Array): Uint8Array {
  if (!isZeros(key, key.length)) return key
  return new Uint8Array(key.length + 1)
}

/** The inverse of `storedKey`. The result shares memory with `stored`. */
export function levelKey(stored: Uint8Array): Uint8Array {
  return isZeros(stored, stored.length) ? stored.subarray(1) : stored
}

/** Whether all of `bytes[0, end)` is zero. */
export function isZeros(bytes: Uint8Array, end: number): boolean {
  for (let i = 0; i < end; i++) if (bytes[i] !== 0) return false
  return true
}
