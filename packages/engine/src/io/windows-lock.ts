import fs from 'node:fs'
import { dirname } from 'node:path'
import { LockedError } from '../errors/errors.js'
import { Descriptor } from './descriptor.js'
import { readHolder, writeHolder } from './file-lock.js'
import type { LockMode, StorageLock } from './storage.js'

/** libuv's UV_FS_O_EXLOCK flag, which Node passes through. It opens the file with sharing mode 0 (exclusive). */
const exclusiveOpenFlag = 0x1000_0000

/** The exclusive locks that this thread holds, keyed by lock file path. */
const held = new Map<string, StorageLock>()

/**
 * Locks a file on Windows, which has no flock. Writers open the file in exclusive sharing mode, which conflicts with
 * any other open, and readers open it normally. Windows closes the file when the process dies.
 *
 * If the runtime ignores the exclusive flag, only the pid in the file protects the store. See `lockFile` for the
 * weaknesses of pid files.
 */
export function lockFileOnWindows(path: string, mode: LockMode): StorageLock {
  const { O_RDWR, O_RDONLY, O_CREAT } = fs.constants
  if (mode === 'shared' && !fs.existsSync(path)) return { release: () => {} }
  const file = openUnlessBusy(path, mode === 'shared' ? O_RDONLY : O_RDWR | O_CREAT | exclusiveOpenFlag)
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

/** Releases this thread's Windows lock on `path`, if any, because not even the holder can delete a locked file. */
export const releaseForRemoval = (path: string): void => held.get(path)?.release()

function openUnlessBusy(path: string, flags: number): Descriptor | undefined {
  try {
    return new Descriptor('lock', path, flags)
  } catch (error) {
    if (((error as Error).cause as NodeJS.ErrnoException | undefined)?.code === 'EBUSY') return undefined
    throw error
  }
}
