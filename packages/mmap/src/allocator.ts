import { loadKoffi, unavailableReason } from './native.js'

/** Controls glibc's malloc. Both calls affect the whole process, so they are for its owner and not for a library. */
export interface Allocator {
  /**
   * Blocks of `mmapBytes` (at most 32 MiB) or more get their own mapping, and an arena shrinks when `trimBytes` are free at its
   * end. By default glibc raises both thresholds whenever a larger block is freed, up to 32 and 64 MiB.
   */
  setThresholds(mmapBytes: number, trimBytes: number): void
  /** malloc_trim: returns the free pages between used blocks to the system. */
  trim(): void
}

/** `M_TRIM_THRESHOLD` and `M_MMAP_THRESHOLD` of malloc.h. */
const [trimThreshold, mmapThreshold] = [-1, -3]

/** Bun 1.3 crashes when it collects the handle of a library. */
let libc: import('koffi').LibraryHandle | undefined

/** `undefined`: koffi cannot be loaded, or the C library is not glibc. */
export function allocator(): Allocator | undefined {
  if (unavailableReason() !== undefined) return undefined
  try {
    libc ??= loadKoffi().load(null)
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
