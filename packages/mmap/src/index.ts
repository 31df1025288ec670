import { unavailableReason } from './native.js'

export { type Allocator, allocator } from './allocator.js'
export { adviseFile, dropCached, fallocate, flock, type LockOperation } from './file-calls.js'
export { type Advice, type CloseOptions, type MapOptions, type Mapping, map } from './mapping.js'
export { MmapError } from './mmap-error.js'
export { unavailableReason } from './native.js'
export { type OpenSsl, openSsl } from './openssl.js'
export { type PageRange, populatePages, releasePages } from './page-range.js'
export { readCached } from './read-cached.js'
export { openSharedMemory, removeSharedMemory, type SharedMemory } from './shared-memory.js'

/**
 * Returns whether this package works on this platform. If not, `unavailableReason()` returns the reason, `allocator()`
 * and `openSsl()` return `undefined`, and the other functions throw `ENOSYS`.
 */
export function available(): boolean {
  return unavailableReason() === undefined
}
