/**
 * Detaches `buffer`, so that every array over it has length 0. Returns `false` if this runtime cannot detach it; the
 * arrays then still reach the memory.
 */
export function detach(buffer: ArrayBuffer): boolean {
  try {
    buffer.transfer(0)
  } catch {
    // Ignore the error: the `byteLength` check below shows whether the buffer was detached.
  }
  return buffer.byteLength === 0
}
