import { CaskadeError, type ErrorCode } from '../errors/errors.js'

const adviceByCode: Record<string, string> = {
  ENOSPC: 'free some space on its disk; what is stored stays readable',
  EDQUOT: 'free some space or raise the disk quota of this user; what is stored stays readable',
  EMFILE: 'raise the limit of open files of this process (ulimit -n)',
  ENFILE: 'raise the limit of open files of the machine (fs.file-max)',
  EACCES: 'check its owner and permissions',
  EPERM: 'check its owner, permissions and attributes',
  EROFS: 'its file system is mounted read-only: remount it writable, or open another directory',
  EEXIST: 'an unexpected file has this name: find out what created it, and move it away',
  ENOENT: 'it or its directory was removed or never created: restore it from a backup if it should exist',
  ELOOP: 'it is a symbolic link where a file was expected: move it away',
  ERR_ACCESS_DENIED:
    "Node's permission model forbids calls that a store needs: run without --permission, or connect to a server",
  EIO: 'the device failed: read the kernel log, then check the disk',
}

/** Errors that clear once disk space or descriptors are freed. Background work is retried after them. */
const transientFailures: Record<string, ErrorCode> = {
  ENOSPC: 'CASKADE_DISK_FULL',
  EDQUOT: 'CASKADE_DISK_FULL',
  EMFILE: 'CASKADE_EXHAUSTED',
  ENFILE: 'CASKADE_EXHAUSTED',
}

/** Turns the error of a system call into a `CaskadeError`, with the original as `cause`. */
export function storageError(operation: string, path: string, cause: unknown): CaskadeError {
  if (cause instanceof CaskadeError) return cause
  const { code = '', message = String(cause) } = cause as NodeJS.ErrnoException
  const advice = adviceByCode[code]
  return new CaskadeError(
    transientFailures[code] ?? 'CASKADE_IO',
    `cannot ${operation} ${path}: ${advice ? `${message.replace(/\.$/, '')}; ${advice}` : message}`,
    { cause },
  )
}

/** Runs a file operation, and converts any error to a `CaskadeError`. */
export function attempt<T>(operation: string, path: string, action: () => T): T {
  try {
    return action()
  } catch (error) {
    throw storageError(operation, path, error)
  }
}
