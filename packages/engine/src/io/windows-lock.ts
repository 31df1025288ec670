import fs from 'node:fs'
import { dirname } from 'node:path'
import { LockedError } from '../errors.js'
import { Descriptor } from './descriptor.js'
import { readHolder, writeHolder } from './file-lock.js'
import type { LockMode, StorageLock } from './storage.js'

/** UV_FS_O_EXLOCK of libuv, which Node passes on: the file is opened with the sharing mode 0. */
const unshared = 0x1000_0000

/** By path. */
const held = new Map<string, StorageLock>()

/**
 * Windows has no flock, but it refuses to open a file that is open without sharing, and to open a file without sharing that
 * is open at all. So writers open it so, and readers as usual. The system closes it when the process dies.
 *
 * A runtime that ignores the flag leaves only the pid in the file: see `lockFile` for what that cannot do.
 */
export function lockFileOnWindows(path: string, mode: LockMode): StorageLock {
  const { O_RDWR, O_RDONLY, O_CREAT } = fs.constants
  if (mode === 'shared' && !fs.existsSync(path)) return { release: () => {} }
  const file = openUnlessBusy(path, mode === 'shared' ? O_RDONLY : O_RDWR | O_CREAT | unshared)
  if (file === undefined) throw new LockedError(dirname(path), undefined)
  const second = openUnlessBusy(path, O_RDONLY)
  second?.close()
  const holder = second && readHolder(file)
  if (holder !== undefined) {
    file.close()
    throw new LockedError(dirname(path), holder)
  }
  if (mode === 'shared') return { release: () => file.close() }
  if (second !== undefined) writeHolder(file, `${process.pid}\n`)
  const lock = {
    release() {
      if (held.get(path) !== lock) return
      held.delete(path)
      writeHolder(file, '')
      file.close()
    },
  }
  held.set(path, lock)
  return lock
}

/** Not even its holder can remove a locked file. */
export const releaseForRemoval = (path: string): void => held.get(path)?.release()

function openUnlessBusy(path: string, flags: number): Descriptor | undefined {
  try {
    return new Descriptor('lock', path, flags)
  } catch (error) {
    if (((error as Error).cause as NodeJS.ErrnoException | undefined)?.code === 'EBUSY') return undefined
    throw error
  }
}
