import fs from 'node:fs'
import { LockedError } from '../errors/errors.js'
import type { StorageLock } from './storage.js'

const registryKey = Symbol.for('caskade.ownLocks')

/**
 * Maps each lock that this thread holds to its directory's real path. The map is global, so that reloaded copies of
 * this module share it.
 */
function ownLocks(): Map<StorageLock, string> {
  const global = globalThis as { [registryKey]?: Map<StorageLock, string> }
  global[registryKey] ??= new Map()
  return global[registryKey]
}

/**
 * Acquires a lock and registers it, so that a `LockedError` can name this process even when the lock file has no pid:
 * for shared locks, after the file was deleted, and on Windows.
 */
export function trackLock(directory: string, acquire: () => StorageLock): StorageLock {
  const locks = ownLocks()
  const path = realPathOf(directory)
  try {
    const lock = acquire()
    locks.set(lock, path)
    return {
      release() {
        locks.delete(lock)
        lock.release()
      },
    }
  } catch (error) {
    const isOwn = error instanceof LockedError && error.pid === undefined && [...locks.values()].includes(path)
    throw isOwn ? new LockedError(directory, process.pid) : error
  }
}

function realPathOf(directory: string): string {
  try {
    return fs.realpathSync.native(directory)
  } catch {
    return directory
  }
}
