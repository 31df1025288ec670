import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { dirname } from 'node:path'
import { CaskadeError, isPassing, LockedError } from '../errors/errors.js'
import { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'
import type { LockMode, StorageLock } from './storage.js'
import { attempt } from './storage-error.js'

/**
 * Tries to flock(2) a descriptor without blocking. Returns `true` on success, `false` if the lock is held elsewhere,
 * and `undefined` if this method is unavailable.
 */
export type LockMethod = (fd: number, mode: LockMode) => boolean | undefined

/**
 * Locks a file with flock(2). The kernel releases the lock when the process dies, whereas a suspended process keeps it.
 * The lock belongs to the open file description, so a second open fails even in the same process or its workers.
 *
 * Node cannot call flock. Without FFI, a child process (`flock` from util-linux or BusyBox, or perl) inherits the
 * descriptor, locks it and exits, which leaves the file locked.
 *
 * Rejected alternatives: an abstract Unix socket is invisible to other network namespaces and to programs that use
 * flock. A pid or timestamp file can be taken from a suspended holder, and two processes can both claim a stale one.
 *
 * The file contains the holder's pid, for error messages only. A lock on a deleted file excludes no other process: see
 * `lockDirectory`.
 */
export function lockFile(path: string, mode: LockMode, methods: readonly LockMethod[]): StorageLock {
  const { O_RDWR, O_RDONLY, O_CREAT } = fs.constants
  if (mode === 'shared' && !fs.existsSync(path)) return { release: () => {} }
  const file = new Descriptor('lock', path, mode === 'shared' ? O_RDONLY : O_RDWR | O_CREAT)
  try {
    if (!tryLock(file, mode, methods)) throw new LockedError(dirname(path), readHolder(file))
    if (mode === 'exclusive') writeHolder(file, `${process.pid}\n`)
  } catch (error) {
    file.close()
    throw error
  }
  let held = true
  return {
    release: () => {
      // Clear the pid, so that later error messages do not name this process.
      if (held && mode === 'exclusive') writeHolder(file, '')
      held = false
      file.close()
    },
  }
}

/**
 * Locks the directory that contains the lock file at `path`, and then the file itself. The directory lock still holds
 * if the file is deleted. The file lock is needed to lock out Caskade 0.2.0 and older, and other clients of a network
 * file system.
 */
export function lockDirectory(path: string, mode: LockMode, methods: readonly LockMethod[]): StorageLock {
  const directory = tryLockDirectory(path, mode, methods)
  try {
    const file = lockFile(path, mode, methods)
    return {
      release() {
        try {
          file.release()
        } finally {
          directory?.close()
        }
      },
    }
  } catch (error) {
    directory?.close()
    throw error
  }
}

/**
 * Locks the lock file's directory, or throws `LockedError` if it is held. Returns `undefined` after any other
 * non-transient error, because file systems without directory locks report many different codes.
 */
function tryLockDirectory(path: string, mode: LockMode, methods: readonly LockMethod[]): Descriptor | undefined {
  let directory: Descriptor | undefined
  try {
    // The trailing `/.` allows the directory to be a symbolic link despite `O_NOFOLLOW`.
    directory = new Descriptor('lock', `${dirname(path)}/.`, fs.constants.O_RDONLY)
    if (tryLock(directory, mode, methods)) return directory
  } catch (error) {
    directory?.close()
    if (isPassing(error)) throw error
    return undefined
  }
  directory.close()
  throw new LockedError(dirname(path), holderAt(path))
}

function holderAt(path: string): number | undefined {
  let file: Descriptor | undefined
  try {
    file = new Descriptor('lock', path, fs.constants.O_RDONLY)
    return readHolder(file)
  } catch {
    return undefined
  } finally {
    file?.close()
  }
}

export function lockMethods(mmap: MmapModule | undefined): LockMethod[] {
  return mmap ? [lockBySyscall(mmap)] : [lockByFlockCommand, lockByPerl]
}

function lockBySyscall(mmap: MmapModule): LockMethod {
  return (fd, mode) => {
    try {
      mmap.flock(fd, mode)
      return true
    } catch (error) {
      if (error instanceof mmap.MmapError && error.code === 'EWOULDBLOCK') return false
      throw error
    }
  }
}

const perlProgram =
  'use Fcntl ":flock"; use Errno; open(F, "<&=", 3) and flock(F, ($ARGV[0] eq "shared" ? LOCK_SH : LOCK_EX) | LOCK_NB) and exit 0;' +
  'exit 1 if $!{EWOULDBLOCK}; print STDERR $!; exit 2'

/**
 * Creates a lock method that runs an external command. The command inherits the file as descriptor 3, and exits with 0
 * on success, 1 if the lock is held elsewhere, or another code on failure.
 */
function lockByCommand(command: string, commandArguments: (mode: LockMode) => string[]): LockMethod {
  return (fd, mode) => {
    const { error, status, stderr } = spawnSync(command, commandArguments(mode), {
      stdio: ['ignore', 'ignore', 'pipe', fd],
      encoding: 'utf8',
    })
    if ((error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT') return undefined
    if (error) throw error
    if (status === 0) return true
    // BusyBox's flock also exits with 1 when the call fails, but then prints the reason.
    if (status === 1 && !stderr.startsWith('flock:')) return false
    throw new Error(`the command ${command} failed: ${stderr.trim()}`)
  }
}

export const lockByFlockCommand = lockByCommand('flock', (mode) => [mode === 'shared' ? '-s' : '-x', '-n', '3'])
export const lockByPerl = lockByCommand('perl', (mode) => ['-e', perlProgram, mode])

function tryLock(file: Descriptor, mode: LockMode, methods: readonly LockMethod[]): boolean {
  for (const method of methods) {
    const isLocked = attempt('lock', file.path, () => method(file.fd, mode))
    if (isLocked !== undefined) return isLocked
  }
  throw new CaskadeError(
    'CASKADE_IO',
    `cannot lock ${file.path}: install the optional npm package koffi, or the program flock or perl`,
  )
}

export function writeHolder(file: Descriptor, text: string): void {
  try {
    file.truncate(0)
    const line = Buffer.from(text)
    file.write(line, 0, line.length, 0)
  } catch {
    // Ignore errors such as a full disk: the lock is valid without the pid.
  }
}

/**
 * Returns the lock holder's pid, or `undefined` if the holder has not written it yet or runs in another pid namespace.
 */
export function readHolder(file: Descriptor): number | undefined {
  const line = Buffer.alloc(32)
  // Use a single read and accept a short result, because the holder may be truncating the file concurrently.
  attempt('read', file.path, () => fs.readSync(file.fd, line, 0, line.length, 0))
  const pid = Number.parseInt(line.toString('latin1'), 10)
  return pid > 0 && isAlive(pid) ? pid : undefined
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
