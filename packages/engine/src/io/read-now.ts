import type { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'

/**
 * A non-blocking read that fills `target` from file offset `position`. Returns `false` if it would have to wait for the
 * disk.
 */
export type ReadNow = (file: Descriptor, target: Uint8Array, position: number) => boolean

/** A read that takes longer than this is assumed to have gone to disk. A page cache hit takes a few microseconds. */
const cachedReadMs = 0.05
/**
 * The duration above which a read counts as a disk read grows with the read's length: by `cachedReadMs` for every this
 * many bytes.
 */
const bytesPerReadTime = 64 << 10
/**
 * After a read that was slow enough to have gone to disk, this many further reads are assumed to miss the page cache.
 * `ReadNow` returns `false` for them without reading.
 */
const refusedAfterWait = 64

/**
 * Creates a `ReadNow`, which uses the kernel's non-blocking reads if they are supported. Otherwise it does a blocking
 * read, and if that was slow, reports the next 64 reads as page cache misses. One in 65 disk reads then still blocks
 * the thread.
 */
export function nonBlockingReader(
  native: MmapModule | undefined,
  now: () => number = () => performance.now(),
): ReadNow {
  let kernel = native
  let refused = 0
  return (file, target, position) => {
    try {
      if (kernel !== undefined) return kernel.readCached(file.fd, target, position) === target.length
    } catch (error) {
      if (!(error instanceof kernel!.MmapError)) throw error
      // Treat other errors as a cache miss. The caller's blocking read will report them.
      if (error.code !== 'ENOSYS' && error.code !== 'EOPNOTSUPP') return false
      kernel = undefined
    }
    if (refused > 0) {
      refused--
      return false
    }
    const start = now()
    file.read(target, 0, target.length, position)
    if (now() - start > cachedReadMs * (1 + target.length / bytesPerReadTime)) refused = refusedAfterWait
    return true
  }
}
