import type { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'

/** Fills `target` from `position` of the file. False: that would wait for the disk. */
export type ReadNow = (file: Descriptor, target: Uint8Array, position: number) => boolean

/** A read that takes longer has waited for the disk. One from the page cache takes some microseconds. */
const cachedReadMs = 0.05
/** So many bytes may take one more `cachedReadMs`. */
const bytesPerReadTime = 64 << 10
/** After a read that has waited, so many are refused. */
const refusedAfterWait = 64

/**
 * Asks the kernel, if the system can read without waiting. Otherwise it goes by the time of the reads before: then one in 65
 * reads from the disk blocks the thread.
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
      // A read that waits reports other errors.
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
