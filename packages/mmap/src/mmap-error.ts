import os from 'node:os'

/** Has the fields of Node's system errors: `code` is the name of the error, `errno` its negative number. */
export class MmapError extends Error {
  override readonly name = 'MmapError'
  readonly code: string
  readonly errno: number
  readonly syscall: string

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
 * Gives the first name of the synonyms `EWOULDBLOCK` and `EAGAIN`, and `EOPNOTSUPP` and `ENOTSUP`. The latter two are one
 * number on Linux, but two on macOS.
 */
export function errnoName(errno: number, names: ReadonlyMap<number, string> = nameByErrno): string {
  if (errno === errnoByName.EWOULDBLOCK) return 'EWOULDBLOCK'
  const name = names.get(errno) ?? `errno ${errno}`
  return name === 'ENOTSUP' ? 'EOPNOTSUPP' : name
}
