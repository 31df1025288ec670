import fs from 'node:fs'
import { storageError } from './storage-error.js'

/** A descriptor number that is never in use, so that a permitted fsync on it fails with EBADF. */
const unusedFd = 2 ** 31 - 1

/**
 * Throws if Node's permission model is on, which always forbids fsync. Without this check, a writer
 * would modify files and fail only at its first fsync.
 */
export function checkSyncIsPermitted(directory: string): void {
  if (process.permission === undefined) return
  try {
    fs.fsyncSync(unusedFd)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_ACCESS_DENIED') throw storageError('write to', directory, error)
  }
}
