import type { FailedCondition } from './operations.js'

/**
 * The error codes of failed requests. They are part of the API, so a code never changes its meaning. Each port maps
 * them to its own replies.
 */
export type RequestErrorCode =
  | 'CASKADE_BAD_REQUEST'
  | 'CASKADE_INVALID_JSON'
  | 'CASKADE_JSON_TOO_DEEP'
  | 'CASKADE_INVALID_KEY'
  | 'CASKADE_INVALID_VALUE'
  | 'CASKADE_WRONG_BUCKET_KIND'
  | 'CASKADE_WRONG_STORE'
  | 'CASKADE_BAD_CURSOR'
  | 'CASKADE_HISTORY_OFF'
  | 'CASKADE_TOO_OLD'
  | 'CASKADE_UNAUTHORIZED'
  | 'CASKADE_FORBIDDEN'
  | 'CASKADE_FORBIDDEN_HOST'
  | 'CASKADE_FORBIDDEN_ORIGIN'
  | 'CASKADE_NOT_FOUND'
  | 'CASKADE_NO_SUCH_BUCKET'
  | 'CASKADE_UNKNOWN_INDEX'
  | 'CASKADE_INDEX_EXISTS'
  | 'CASKADE_INDEX_NOT_READY'
  | 'CASKADE_NO_ROUTE'
  | 'CASKADE_METHOD_NOT_ALLOWED'
  | 'CASKADE_NOT_ACCEPTABLE'
  | 'CASKADE_TIMEOUT'
  | 'CASKADE_BACKUP_EXISTS'
  | 'CASKADE_BACKUP_RUNNING'
  | 'CASKADE_BUCKET_EXISTS'
  | 'CASKADE_BUCKET_NOT_EMPTY'
  | 'CASKADE_TOO_MANY_SIBLINGS'
  | 'CASKADE_TOKEN_REUSED'
  | 'CASKADE_UPGRADE_NEEDED'
  | 'CASKADE_CONDITION_FAILED'
  | 'CASKADE_TOO_LARGE'
  | 'CASKADE_UNSUPPORTED_MEDIA_TYPE'
  | 'CASKADE_EXPECTATION_FAILED'
  | 'CASKADE_HEADERS_TOO_LARGE'
  | 'CASKADE_INTERNAL'
  | 'CASKADE_CORRUPTION'
  | 'CASKADE_UNCERTAIN'
  | 'CASKADE_IO'
  | 'CASKADE_OVERLOADED'
  | 'CASKADE_UNAVAILABLE'
  | 'CASKADE_READ_ONLY'
  | 'CASKADE_CLOSED'
  | 'CASKADE_DISK_FULL'
  | 'CASKADE_EXHAUSTED'

/** A request failure with a code, independent of the port (Redis or HTTP) that received the request. */
export class RequestError extends Error {
  override readonly name = 'RequestError'
  readonly code: RequestErrorCode
  /**
   * The record's actual version, or 0 if the record is missing. Set only if the condition of a single operation has
   * failed.
   */
  readonly version: number | undefined
  /** All failed conditions of a request with several operations. */
  readonly failed: readonly FailedCondition[] | undefined

  constructor(code: RequestErrorCode, message: string, version?: number, failed?: readonly FailedCondition[]) {
    super(message)
    this.code = code
    this.version = version
    this.failed = failed
  }
}
