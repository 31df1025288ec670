import { installedMmap } from './load-mmap.js'

/**
 * A copy of `Allocator` from `@caskade/mmap`. The engine bundles that package, so the engine's published types cannot
 * import from it.
 */
export interface Allocator {
  setThresholds(mmapBytes: number, trimBytes: number): void
  trim(): void
}

/** Returns the process-wide controls for glibc's malloc, or `undefined` without glibc or koffi. */
export const installedAllocator = (): Allocator | undefined => installedMmap()?.allocator()
