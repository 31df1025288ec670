/**
 * The `code` of a `BackupError`.
 * - `CASKADE_BAD_TARGET`: the target is invalid, rejects the credentials, has no backup, or belongs to another
 *   database.
 * - `CASKADE_WRONG_KEY`: the key is malformed or not the target's, or a write key was given for reading.
 * - `CASKADE_NO_SUCH_MOMENT`: the requested point in time cannot be restored.
 * - `CASKADE_BAD_DESTINATION`: the restore's destination is not empty, or cannot hold the backup, or the options
 *   leave out all records.
 * - `CASKADE_CORRUPTION`: a backup object or a temporary restore file is missing or corrupt.
 * - `CASKADE_UNAVAILABLE`: the object store is unreachable, or a wrong clock keeps a base backup from completing.
 */
export type BackupErrorCode =
  | 'CASKADE_BAD_TARGET'
  | 'CASKADE_WRONG_KEY'
  | 'CASKADE_NO_SUCH_MOMENT'
  | 'CASKADE_BAD_DESTINATION'
  | 'CASKADE_CORRUPTION'
  | 'CASKADE_UNAVAILABLE'

/** An operational error of a backup or restore. Check `code`, which is stable, rather than the message. */
export class BackupError extends Error {
  override readonly name = 'BackupError'
  /** Stable identifier of the kind of error. */
  readonly code: BackupErrorCode

  constructor(code: BackupErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

/**
 * A rejection by the backup storage that may be temporary, since permissions and credentials can change. A running
 * backup retries after it.
 */
export class TransientRefusal extends BackupError {
  constructor(message: string, options?: { cause?: unknown }) {
    super('CASKADE_BAD_TARGET', message, options)
  }
}

export const damaged = (object: string, what: string): BackupError =>
  new BackupError('CASKADE_CORRUPTION', `the object ${object} ${what}`)

export const nothingLeft = (): BackupError =>
  new BackupError(
    'CASKADE_BAD_DESTINATION',
    'nothing was restored, because all records of the backup are in multi-master buckets: ' +
      'restore without --no-buckets (in the library, without "buckets: false")',
  )

export const codeOf = (error: unknown): unknown => (error as { code?: unknown } | undefined)?.code
