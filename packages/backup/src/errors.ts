export type BackupErrorCode =
  | 'CASKADE_BAD_TARGET'
  | 'CASKADE_WRONG_KEY'
  | 'CASKADE_NO_SUCH_MOMENT'
  | 'CASKADE_BAD_DESTINATION'
  | 'CASKADE_CORRUPTION'
  | 'CASKADE_UNAVAILABLE'

export class BackupError extends Error {
  override readonly name = 'BackupError'
  readonly code: BackupErrorCode

  constructor(code: BackupErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

/** The target refuses now, and may not later: rights and credentials change. A running backup tries again. */
export class TransientRefusal extends BackupError {
  constructor(message: string, options?: { cause?: unknown }) {
    super('CASKADE_BAD_TARGET', message, options)
  }
}

export const damaged = (object: string, what: string): BackupError =>
  new BackupError('CASKADE_CORRUPTION', `the object ${object} ${what}`)

export const codeOf = (error: unknown): unknown => (error as { code?: unknown } | undefined)?.code
