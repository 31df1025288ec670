/**
 * Codes of the errors that an operator or a program can act on. They never change their meaning. Wrong arguments (a
 * wrong type, a key that is too long) are a `TypeError` or `RangeError` instead.
 */
export type ErrorCode =
  | 'CASKADE_CORRUPTION'
  | 'CASKADE_LOCKED'
  | 'CASKADE_READ_ONLY'
  | 'CASKADE_DISK_FULL'
  | 'CASKADE_IO'
  | 'CASKADE_EXHAUSTED'
  | 'CASKADE_CLOSED'
  | 'CASKADE_NEWER_FORMAT'
  | 'CASKADE_UNCERTAIN'
  | 'CASKADE_ABORTED'
  | 'CASKADE_TOO_OLD'
  | 'CASKADE_WRONG_STORE'
  | 'CASKADE_WRONG_KEY'
  | 'CASKADE_HISTORY_OFF'
  | 'CASKADE_BAD_CURSOR'
  | 'CASKADE_UNKNOWN_INDEX'
  | 'CASKADE_INDEX_EXISTS'
  | 'CASKADE_INDEX_NOT_READY'
  // Only with a server.
  | 'CASKADE_UNAVAILABLE'
  | 'CASKADE_UNAUTHORIZED'
  | 'CASKADE_FORBIDDEN'
  | 'CASKADE_OVERLOADED'
  | 'CASKADE_TOO_LARGE'
  | 'CASKADE_BAD_REQUEST'
  | 'CASKADE_INTERNAL'
  | 'CASKADE_WRONG_BUCKET_KIND'
  | 'CASKADE_TOO_MANY_SIBLINGS'
  | 'CASKADE_UPGRADE_NEEDED'

export class CaskadeError extends Error {
  override readonly name: string = 'CaskadeError'
  readonly code: ErrorCode

  constructor(code: ErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

export const isDiskFull = (error: unknown): error is CaskadeError =>
  error instanceof CaskadeError && error.code === 'CASKADE_DISK_FULL'

/** Whether the same call may succeed later: with free disk space, or with free file descriptors. */
export const isPassing = (error: unknown): error is CaskadeError =>
  isDiskFull(error) || (error instanceof CaskadeError && error.code === 'CASKADE_EXHAUSTED')

/** Bytes do not match their checksum or format. `offset` is where the damaged record, block or header begins. */
export class CorruptionError extends CaskadeError {
  override readonly name = 'CorruptionError'
  readonly file: string
  readonly offset: number

  constructor(file: string, offset: number, what: string, options?: { cause?: unknown }) {
    super('CASKADE_CORRUPTION', `${file} is damaged at offset ${offset}: ${what}`, options)
    this.file = file
    this.offset = offset
  }
}

/** A file of an open store is no longer in its directory, so the next open would not find what is written. */
export class FilesLostError extends CaskadeError {
  override readonly name = 'FilesLostError'

  constructor(file: string, what: string) {
    super('CASKADE_IO', `${file} was ${what} while it was in use`)
  }
}

/** Some of the changes requested are no longer kept. */
export class TooOldError extends CaskadeError {
  override readonly name = 'TooOldError'
  /** The smallest `since` that `changes` accepts now. */
  readonly oldest: number

  constructor(since: number, oldest: number) {
    super(
      'CASKADE_TOO_OLD',
      `changes since ${since} are no longer kept, only those since ${oldest}: ` +
        'read all records again, and set changesBytes higher',
    )
    this.oldest = oldest
  }
}

/** The directory is open in another process, or as another store in this one. `pid`: of that process, if known. */
export class LockedError extends CaskadeError {
  override readonly name = 'LockedError'
  readonly pid: number | undefined

  constructor(directory: string, pid: number | undefined) {
    const owner = pid === undefined ? 'another process' : `process ${pid}`
    const reason =
      pid === process.pid
        ? 'is already open in this process: share it, or close it first. If modules are reloaded, as in Vite or Next.js, ' +
          'open it once: globalThis.db ??= open(…)'
        : `is in use by ${owner}: stop it first, or open another directory`
    super('CASKADE_LOCKED', `${directory} ${reason}`)
    this.pid = pid
  }
}

/** A file needs an encryption key that was not given, or it is not encrypted although a key was. Nothing was changed. */
export class WrongKeyError extends CaskadeError {
  override readonly name = 'WrongKeyError'

  private constructor(message: string) {
    super('CASKADE_WRONG_KEY', message)
  }

  static missing(file: string, id?: string): WrongKeyError {
    return new WrongKeyError(
      `${file} is encrypted${id === undefined ? '' : ` with the key ${id}`}, and no key was given: ` +
        'give it with --encryption-key-file, or with the option encryption',
    )
  }

  static unknown(file: string, id: string, given: readonly string[]): WrongKeyError {
    return new WrongKeyError(
      `${file} is encrypted with the key ${id}, which is not among those given (${given.join(', ')}): ` +
        'give that key too, after the newest one',
    )
  }

  static plain(file: string): WrongKeyError {
    return new WrongKeyError(
      `${file} is not encrypted, but a key was given: ` +
        'encrypt the directory with "caskade key rewrite" or encryptStore(), or open it without a key',
    )
  }
}

/** The directory was written by a newer version of this library. */
export class NewerFormatError extends CaskadeError {
  override readonly name = 'NewerFormatError'

  constructor(file: string, found: number, supported: number) {
    super(
      'CASKADE_NEWER_FORMAT',
      `${file} has format version ${found}, this release reads up to ${supported}: ` +
        'open it with the release that wrote it, or a later one',
    )
  }
}

/** What was asked for is valid, but more than a limit allows. */
export class LimitError extends RangeError {}
