export type RecordErrorCode =
  /** The bytes are not a valid record. */
  | 'CASKADE_CORRUPTION'
  /** The context is malformed, or not one that this cluster has returned. */
  | 'CASKADE_BAD_CONTEXT'
  /** The context's timestamp is too far ahead of this node's clock. */
  | 'CASKADE_CLOCK_SKEW'
  /** The write would leave more siblings than the bucket allows. */
  | 'CASKADE_TOO_MANY_SIBLINGS'

export class RecordError extends Error {
  override readonly name = 'RecordError'
  readonly code: RecordErrorCode

  constructor(code: RecordErrorCode, message: string) {
    super(message)
    this.code = code
  }
}
