import { yieldCpu } from '../tools/cpu-yield.js'
import type { Storage } from './storage.js'

/** A job cannot yield its core inside a read, and the kernel copies this much in a fraction of a millisecond. */
const pieceBytes = 256 << 10

/**
 * Reads the first `length` bytes of a file, by default all of it, into a new buffer. It avoids a mapping, because
 * another thread may truncate the file after `length`, and accessing a truncated page kills the process.
 */
export function readWhole(storage: Storage, path: string, length?: number): Uint8Array {
  using file = storage.open(path, false)
  const bytes = new Uint8Array(length ?? file.size)
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    yieldCpu()
    file.read(bytes, at, Math.min(pieceBytes, bytes.length - at), at)
  }
  return bytes
}
