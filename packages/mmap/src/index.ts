import { unavailableReason } from './native.js'

export { type Allocator, allocator } from './allocator.js'
export { dropCached, fallocate, flock, type LockOperation } from './file-calls.js'
export { type Advice, type CloseOptions, type MapOptions, type Mapping, map } from './mapping.js'
export { MmapError } from './mmap-error.js'
export { unavailableReason } from './native.js'
export { type OpenSsl, openSsl } from './openssl.js'
export { type PageRange, populatePages, releasePages } from './page-range.js'
export { readCached } from './read-cached.js'
export { openSharedMemory, removeSharedMemory, type SharedMemory } from './shared-memory.js'

/** Whether this platform is supported. If not, all calls throw `ENOSYS`, and `unavailableReason()` says why. */
export function available(): boolean {
  return unavailableReason() === undefined
}
