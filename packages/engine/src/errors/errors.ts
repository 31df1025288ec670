/**
 * The `code` of a `CaskadeError`, for errors that an operator or application can act on. A code never changes its
 * meaning. Invalid arguments, such as a wrong type or an oversized key, throw a `TypeError` or `RangeError` instead.
 * See docs/reference/errors.md.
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
  | 'CASKADE_TOO_MANY_CONFLICTS'
  // The remaining codes occur only with a server.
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

/** Base class of Caskade's operational errors. Check `code`, which is stable, rather than the message. */
export class CaskadeError extends Error {
  override readonly name: string = 'CaskadeError'
  /** Stable identifier of the kind of error, such as `CASKADE_DISK_FULL`. */
  readonly code: ErrorCode

  constructor(code: ErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

/** Whether `error` is a `CaskadeError` with the code `CASKADE_DISK_FULL`. */
export const isDiskFull = (error: unknown): error is CaskadeError =>
  error instanceof CaskadeError && error.code === 'CASKADE_DISK_FULL'

/**
 * Whether `error` is transient (`CASKADE_DISK_FULL` or `CASKADE_EXHAUSTED`). The call may succeed once disk space, file
 * descriptors or threads are available.
 */
export const isPassing = (error: unknown): error is CaskadeError =>
  isDiskFull(error) || (error instanceof CaskadeError && error.code === 'CASKADE_EXHAUSTED')

/** Stored bytes do not match their checksum or format. The code is `CASKADE_CORRUPTION`. */
export class CorruptionError extends CaskadeError {
  override readonly name = 'CorruptionError'
  /** Path of the corrupt file. */
  readonly file: string
  /** Byte offset in the file at which the corrupt record, block or header begins. */
  readonly offset: number

  constructor(file: string, offset: number, what: string, options?: { cause?: unknown }) {
    super('CASKADE_CORRUPTION', `${file} is damaged at offset ${offset}: ${what}`, options)
    this.file = file
    this.offset = offset
  }
}

/**
 * A file of an open store was deleted, moved or replaced, so the next open would not find new writes. The code is
 * `CASKADE_IO`.
 */
export class FilesLostError extends CaskadeError {
  override readonly name = 'FilesLostError'

  constructor(file: string, what: string) {
    super('CASKADE_IO', `${file} was ${what} while it was in use`)
  }
}

/** Some of the writes requested from `Store.changes` are no longer retained. The code is `CASKADE_TOO_OLD`. */
export class TooOldError extends CaskadeError {
  override readonly name = 'TooOldError'
  /** The smallest `since` that `changes` currently accepts. */
  readonly oldest: number

  constructor(since: number, oldest: number) {
    super(
      'CASKADE_TOO_OLD',
      `the changes since ${since} are no longer kept, only those since ${oldest}: ` +
        'read all records again, and raise changesBytes',
    )
    this.oldest = oldest
  }
}

/** The directory is already open, in another process or in this one. The code is `CASKADE_LOCKED`. */
export class LockedError extends CaskadeError {
  override readonly name = 'LockedError'
  /** Id of the process that holds the lock, if known. */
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

/**
 * A file needs an encryption key that was not given, or is unencrypted although a key was given. Nothing was changed.
 * The code is `CASKADE_WRONG_KEY`.
 */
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
        'add that key to the end of the list',
    )
  }

  static plain(file: string): WrongKeyError {
    return new WrongKeyError(
      `${file} is not encrypted, but a key was given: ` +
        'encrypt the directory with "caskade key rewrite" or encryptStore(), or open it without a key',
    )
  }
}

/**
 * The directory was written by a newer release, in a format that this release cannot read. The code is
 * `CASKADE_NEWER_FORMAT`.
 */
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

/** A `RangeError` for a request that is well-formed but exceeds a limit, such as the size of an atomic batch. */
export class LimitError extends RangeError {}
