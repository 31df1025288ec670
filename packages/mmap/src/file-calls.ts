import { checkDescriptor, checkRange, regularFileSize } from './call-arguments.js'
import { errnoName, MmapError } from './mmap-error.js'
import { native } from './native.js'

/** The operation of `flock`: take an exclusive lock, take a shared lock, or release the lock. */
export type LockOperation = 'exclusive' | 'shared' | 'unlock'

/** The flock(2) flags: LOCK_EX or LOCK_SH combined with LOCK_NB, and LOCK_UN. */
const operations: Record<LockOperation, number> = { exclusive: 2 | 4, shared: 1 | 4, unlock: 8 }

/**
 * Takes, converts or releases the advisory lock of an open file, without waiting (flock). The kernel releases the lock
 * when the last copy of the descriptor is closed, and therefore also when the process exits.
 * @throws `EWOULDBLOCK` if another open file holds a conflicting lock, even one in this process.
 * @throws `EBADF` if the descriptor is not open.
 * @throws `ENOSYS` if this package is unavailable.
 * @example
 * ```ts
 * import { closeSync, openSync } from 'node:fs'
 * import { flock } from '@caskade/mmap'
 *
 * const fd = openSync('app.lock', 'a')
 * flock(fd, 'exclusive')
 * closeSync(fd) // releases the lock
 * ```
 */
export function flock(fd: number, operation: LockOperation): void {
  const calls = native('flock')
  const number = operations[operation]
  if (number === undefined) {
    throw new MmapError(
      'flock',
      'EINVAL',
      `the operation must be exclusive, shared or unlock, got ${JSON.stringify(operation)}`,
    )
  }
  checkDescriptor('flock', fd)
  if (calls.flock(fd, number) === -1) {
    throw new MmapError('flock', errnoName(calls.errno()), `cannot lock descriptor ${fd} (${operation})`)
  }
}

/**
 * Allocates disk space for the bytes `[offset, offset + length)` of a file, and extends the file if needed. New bytes
 * are zeros, and existing bytes are unchanged.
 *
 * Later writes to the range cannot fail for lack of space, except on copy-on-write file systems. This includes writes
 * through a mapping: the first write to a memory page needs all of that page's disk blocks, so the allocation is
 * rounded out to page boundaries within the file.
 * @throws `ENOSPC` if the disk is full.
 * @throws `EOPNOTSUPP` if the file system does not support preallocation. Write zeros instead.
 * @throws `EINVAL` if the range is empty or invalid.
 * @throws `EBADF` if the descriptor is not open for writing.
 * @throws `ENOSYS` if this package is unavailable.
 * @example
 * ```ts
 * import { closeSync, openSync } from 'node:fs'
 * import { fallocate } from '@caskade/mmap'
 *
 * const fd = openSync('counters.bin', 'a+')
 * fallocate(fd, 0, 1024 * 1024)
 * closeSync(fd)
 * ```
 */
export function fallocate(fd: number, offset: number, length: number): void {
  const calls = native('fallocate')
  const fileSize = regularFileSize('fallocate', fd)
  checkRange('fallocate', offset, length, Number.MAX_SAFE_INTEGER, 'largest file')
  if (length === 0) throw new MmapError('fallocate', 'EINVAL', 'an empty range cannot be allocated')
  const { pageSize } = calls
  const end = offset + length
  const first = offset - (offset % pageSize)
  const last = Math.max(end, Math.min(Math.ceil(end / pageSize) * pageSize, fileSize))
  while (calls.fallocate(fd, first, last - first, fileSize) === -1) {
    const code = errnoName(calls.errno())
    if (code === 'EINTR') continue
    throw new MmapError('fallocate', code, `cannot allocate ${length} bytes at offset ${offset} of descriptor ${fd}`)
  }
}

/** POSIX_FADV_DONTNEED */
const dontNeed = 4

/**
 * Asks Linux to drop the clean, unmapped pages in a file's bytes `[offset, offset + length)` from the page cache
 * (posix_fadvise). Does nothing on macOS.
 * @throws `EINVAL` if the range is outside the file.
 * @throws `ENOSYS` if this package is unavailable.
 */
export function dropCached(fd: number, offset: number, length: number): void {
  const calls = native('posix_fadvise')
  checkRange('posix_fadvise', offset, length, regularFileSize('posix_fadvise', fd), 'file')
  if (length > 0) calls.fadvise?.(fd, offset, length, dontNeed)
}

/** POSIX_FADV_RANDOM and POSIX_FADV_WILLNEED */
const fileAdviceNumbers = { random: 1, 'will-need': 3 }

/**
 * Gives Linux a hint about reads through a descriptor (posix_fadvise), and does nothing on macOS. `'random'` turns
 * read-ahead off. `'will-need'` starts reading the bytes `[offset, offset + length)` in the background, where a length
 * of 0 means the rest of the file. A hint that the system rejects is ignored.
 * @throws `EINVAL` if the advice is unknown, or the range is invalid.
 * @throws `EBADF` if `fd` is not a descriptor number.
 * @throws `ENOSYS` if this package is unavailable.
 */
export function adviseFile(fd: number, advice: 'random' | 'will-need', offset = 0, length = 0): void {
  const calls = native('posix_fadvise')
  if (!Object.hasOwn(fileAdviceNumbers, advice))
    throw new MmapError(
      'posix_fadvise',
      'EINVAL',
      `the fadvise hint must be 'random' or 'will-need', got ${String(advice)}`,
    )
  checkDescriptor('posix_fadvise', fd)
  checkRange('posix_fadvise', offset, length, Number.MAX_SAFE_INTEGER, 'largest file')
  calls.fadvise?.(fd, offset, length, fileAdviceNumbers[advice])
}
