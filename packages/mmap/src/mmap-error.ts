import os from 'node:os'

/** The error that this package throws. Like Node's system errors, it has `code`, `errno` and `syscall`. */
export class MmapError extends Error {
  override readonly name = 'MmapError'
  /** The error's symbolic name, such as `'ENOSPC'`. */
  readonly code: string
  /** The negated error number, as in Node's system errors. */
  readonly errno: number
  /** The system call that failed or whose arguments were invalid, such as `'mmap'`. */
  readonly syscall: string

  /** Creates an error with the message `syscall: code: what`. */
  constructor(syscall: string, code: string, what: string) {
    super(`${syscall}: ${code}: ${what}`)
    this.code = code
    this.errno = -(errnoByName[code] ?? 0)
    this.syscall = syscall
  }
}

const errnoByName: Record<string, number> = os.constants.errno
const nameByErrno = new Map(Object.entries(errnoByName).map(([name, errno]) => [errno, name]))

/**
 * Returns the name of an error number. Among synonyms, it prefers `EWOULDBLOCK` to `EAGAIN`, and `EOPNOTSUPP` to
 * `ENOTSUP`. The latter pair is one number on Linux, but two on macOS.
 */
export function errnoName(errno: number, names: ReadonlyMap<number, string> = nameByErrno): string {
  if (errno === errnoByName.EWOULDBLOCK) return 'EWOULDBLOCK'
  const name = names.get(errno) ?? `errno ${errno}`
  return name === 'ENOTSUP' ? 'EOPNOTSUPP' : name
}
