import { isMainThread } from 'node:worker_threads'
import type { OpenOptions } from '../interface/store.js'
import { tableBytesFor } from '../io/memory-limit.js'

/**
 * Resolves the `mmap` option for the current thread. By default, worker threads do not map files: a terminated worker
 * cannot clean up, so its mappings would hold the disk space of deleted files until the process exits.
 */
export const mappingFor = (option: OpenOptions['mmap'] = 'auto'): 'auto' | 'off' =>
  option === 'on' || (option === 'auto' && isMainThread) ? 'auto' : 'off'

/**
 * Returns the default of `mappedBytes`: the tables that fit in the memory, and at least 1 GiB. Under `ulimit -v` it
 * stays at that minimum, to leave the address space to the application.
 */
export const defaultMappedBytes = (memoryBytes: number, areAddressesScarce: boolean): number =>
  Math.max(2 ** 30, areAddressesScarce ? 0 : tableBytesFor(memoryBytes))

/** Returns the default of `tableMemoryBytes`. Under `ulimit -v` it is 0, to avoid starting another thread. */
export const defaultTableMemoryBytes = (memoryBytes: number, areAddressesScarce: boolean): number =>
  areAddressesScarce ? 0 : tableBytesFor(memoryBytes)
