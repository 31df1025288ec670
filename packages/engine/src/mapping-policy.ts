import { isMainThread } from 'node:worker_threads'
import type { OpenOptions } from './store.js'

/**
 * Resolves the `mmap` option for the current thread. By default, worker threads do not map files: a terminated worker
 * cannot clean up, so its mappings would hold the disk space of deleted files until the process exits.
 */
export const mappingFor = (option: OpenOptions['mmap'] = 'auto'): 'auto' | 'off' =>
  option === 'on' || (option === 'auto' && isMainThread) ? 'auto' : 'off'
