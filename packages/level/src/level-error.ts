import { CaskadeError, type ErrorCode } from '@caskade/engine'

/** An error with one of abstract-level's `LEVEL_…` codes. */
export class LevelError extends Error {
  override readonly name = 'LevelError'
  readonly code: string

  constructor(code: string, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

const levelCodes: Partial<Record<ErrorCode, string>> = {
  CASKADE_LOCKED: 'LEVEL_LOCKED',
  CASKADE_CORRUPTION: 'LEVEL_CORRUPTION',
  CASKADE_READ_ONLY: 'LEVEL_READONLY',
  CASKADE_CLOSED: 'LEVEL_DATABASE_NOT_OPEN',
  CASKADE_ABORTED: 'LEVEL_ABORTED',
}

/** Converts an engine error to a `LevelError`, with the original as its `cause`. Returns other errors unchanged. */
export function toLevelError(error: unknown): unknown {
  if (!(error instanceof CaskadeError)) return error
  return new LevelError(levelCodes[error.code] ?? 'LEVEL_IO_ERROR', error.message, { cause: error })
}

/** Extends `toLevelError`: also maps an oversized key or value to `LEVEL_INVALID_KEY` or `LEVEL_INVALID_VALUE`. */
export function toWriteError(error: unknown): unknown {
  if (!(error instanceof RangeError)) return toLevelError(error)
  const code = /^(key|value) must have/.exec(error.message)?.[1]
  return code === undefined
    ? error
    : new LevelError(`LEVEL_INVALID_${code.toUpperCase()}`, error.message, { cause: error })
}
