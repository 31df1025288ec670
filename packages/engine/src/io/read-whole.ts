import type { Storage } from './storage.js'

/**
 * Reads the first `length` bytes of a file, by default all of it, into a new buffer. It avoids a mapping, because
 * another thread may truncate the file after `length`, and accessing a truncated page kills the process.
 */
export function readWhole(storage: Storage, path: string, length?: number): Uint8Array {
  using file = storage.open(path, false)
  const bytes = new Uint8Array(length ?? file.size)
  file.read(bytes, 0, bytes.length, 0)
  return bytes
}
