import type { Storage } from './storage.js'

const zeros = new Uint8Array(64 << 10)

/**
 * Number of bytes from `from` to the last one that is not zero. Most of them may have no disk space, so they are not
 * read through a mapping: tmpfs then allocates the space, and ends the process by SIGBUS if it has none.
 */
export function bytesInUse(storage: Storage, path: string, from: number): number {
  const file = storage.open(path, false)
  const read = new Uint8Array(zeros.length)
  try {
    for (let end = file.size; end > from; ) {
      const start = Math.max(from, end - zeros.length)
      const block = read.subarray(0, end - start)
      file.read(block, 0, block.length, start)
      if (Buffer.compare(block, zeros.subarray(0, block.length)) !== 0)
        return start - from + block.findLastIndex((byte) => byte !== 0) + 1
      end = start
    }
    return 0
  } finally {
    file.close()
  }
}
