import { loadKoffi, unavailableReason } from './native.js'

/**
 * Controls glibc's malloc. Both calls affect the entire process, so they are meant for applications, not for libraries.
 */
export interface Allocator {
  /**
   * Fixes two malloc thresholds through mallopt, both in bytes. Allocations of at least `mmapBytes` (at most 32 MiB)
   * get their own mapping, and an arena shrinks when `trimBytes` are free at its end. By default, glibc raises both
   * thresholds whenever a larger block is freed, up to 32 and 64 MiB.
   */
  setThresholds(mmapBytes: number, trimBytes: number): void
  /** Returns the free pages between used blocks to the operating system, through malloc_trim. */
  trim(): void
}

/** `M_TRIM_THRESHOLD` and `M_MMAP_THRESHOLD` of malloc.h. */
const [trimThreshold, mmapThreshold] = [-1, -3]

/**
 * Returns the controls of glibc's malloc, or `undefined` if this package is unavailable or the C library is not glibc.
 */
export function allocator(): Allocator | undefined {
  if (unavailableReason() !== undefined) return undefined
  try {
    const libc = loadKoffi().load(null)
    const mallopt = libc.func('mallopt', 'int', ['int', 'int'])
    const trim = libc.func('malloc_trim', 'int', ['size_t'])
    return {
      setThresholds(mmapBytes, trimBytes) {
        mallopt(mmapThreshold, mmapBytes)
        mallopt(trimThreshold, trimBytes)
      },
      trim: () => void trim(0),
    }
  } catch {
    return undefined
  }
}
