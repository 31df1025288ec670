import { checkDescriptor, checkRange, regularFileSize } from './call-arguments.js'
import { errnoName, MmapError } from './mmap-error.js'
import { native } from './native.js'

export type LockOperation = 'exclusive' | 'shared' | 'unlock'

/** LOCK_EX and LOCK_SH with LOCK_NB, and LOCK_UN. */
const operations: Record<LockOperation, number> = { exclusive: 2 | 4, shared: 1 | 4, unlock: 8 }

/**
 * Takes, converts or releases the advisory lock of an open file. It does not wait: if another open file has the lock,
 * also one of this process, it throws `EWOULDBLOCK`. The kernel releases the lock when the last copy of the descriptor
 * is closed, so also when the process ends.
 */
export function flock(fd: number, operation: LockOperation): void {
  const calls = native('flock')
  const number = operations[operation]
  if (number === undefined) {
    throw new MmapError(
      'flock',
      'EINVAL',
      `the operation must be exclusive, shared or unlock, not ${JSON.stringify(operation)}`,
    )
  }
  checkDescriptor('flock', fd)
  if (calls.flock(fd, number) === -1) {
    throw new MmapError('flock', errnoName(calls.errno()), `cannot lock descriptor ${fd} (${operation})`)
  }
}

/**
 * Allocates disk space for `[offset, offset + length)` of a file, and extends the file if needed. New bytes are zeros,
 * existing bytes stay. Later writes to this range cannot fail because the disk is full, also through a mapping: the
 * first write to a memory page needs all disk blocks of the page, so those outside of the range are allocated too.
 * Throws `ENOSPC` if the disk is full, and `EOPNOTSUPP` if the file system has no such operation; then write zeros
 * instead.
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

/** Asks Linux to drop the clean, unmapped pages of a range from the page cache. Does nothing on other systems. */
export function dropCached(fd: number, offset: number, length: number): void {
  const calls = native('posix_fadvise')
  checkRange('posix_fadvise', offset, length, regularFileSize('posix_fadvise', fd), 'file')
  if (length > 0) calls.fadvise?.(fd, offset, length, dontNeed)
}
