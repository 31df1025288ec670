import fs from 'node:fs'
import { storageError } from './storage-error.js'

/** No process has this descriptor, so a sync that is allowed fails with EBADF. */
const unusedFd = 2 ** 31 - 1

/**
 * Throws if Node's permission model forbids fsync, which depends on the version of Node. Without this check, a writer would
 * change files, and fail only at its first sync.
 */
export function checkSyncIsPermitted(directory: string): void {
  if (process.permission === undefined) return
  try {
    fs.fsyncSync(unusedFd)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_ACCESS_DENIED') throw storageError('write to', directory, error)
  }
}
