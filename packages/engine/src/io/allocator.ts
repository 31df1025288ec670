import { installedMmap } from './load-mmap.js'

/** `Allocator` of `@caskade/mmap`. The engine bundles that package, so its published types must not import from it. */
export interface Allocator {
  setThresholds(mmapBytes: number, trimBytes: number): void
  trim(): void
}

/** Controls glibc's malloc for the whole process. `undefined` without glibc or koffi. */
export const installedAllocator = (): Allocator | undefined => installedMmap()?.allocator()
