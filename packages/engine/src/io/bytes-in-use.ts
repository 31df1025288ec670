import type { Storage } from './storage.js'

const zeros = new Uint8Array(64 << 10)

/**
 * Returns the number of bytes from `from` through the file's last non-zero byte. It avoids a mapping, because the file
 * may be sparse: on tmpfs, reading a hole through a mapping allocates space, and raises SIGBUS if there is none.
 */
export function bytesInUse(storage: Storage, path: string, from: number): number {
  using file = storage.open(path, false)
  const read = new Uint8Array(zeros.length)
  for (let end = file.size; end > from;) {
    const start = Math.max(from, end - zeros.length)
    const block = read.subarray(0, end - start)
    file.read(block, 0, block.length, start)
    if (Buffer.compare(block, zeros.subarray(0, block.length)) !== 0)
      return start - from + block.findLastIndex((byte) => byte !== 0) + 1
    end = start
  }
  return 0
}
