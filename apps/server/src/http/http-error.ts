import type { FailedCondition } from '../keyspace/operations.js'
import { RequestError, type RequestErrorCode } from '../keyspace/request-error.js'

/** The HTTP status of each error code. */
export const errorStatus = {
  CASKADE_BAD_REQUEST: 400,
  CASKADE_INVALID_JSON: 400,
  CASKADE_JSON_TOO_DEEP: 400,
  CASKADE_INVALID_KEY: 400,
  CASKADE_INVALID_VALUE: 400,
  CASKADE_WRONG_BUCKET_KIND: 400,
  CASKADE_BAD_CURSOR: 400,
  CASKADE_UNAUTHORIZED: 401,
  CASKADE_FORBIDDEN: 403,
  CASKADE_FORBIDDEN_HOST: 403,
  CASKADE_FORBIDDEN_ORIGIN: 403,
  CASKADE_NOT_FOUND: 404,
  CASKADE_NO_SUCH_BUCKET: 404,
  CASKADE_UNKNOWN_INDEX: 404,
  CASKADE_NO_ROUTE: 404,
  CASKADE_METHOD_NOT_ALLOWED: 405,
  CASKADE_NOT_ACCEPTABLE: 406,
  CASKADE_TIMEOUT: 408,
  CASKADE_BACKUP_EXISTS: 409,
  CASKADE_BACKUP_RUNNING: 409,
  CASKADE_BUCKET_EXISTS: 409,
  CASKADE_INDEX_EXISTS: 409,
  CASKADE_INDEX_NOT_READY: 409,
  CASKADE_BUCKET_NOT_EMPTY: 409,
  CASKADE_TOO_MANY_SIBLINGS: 409,
  CASKADE_TOKEN_REUSED: 409,
  CASKADE_UPGRADE_NEEDED: 409,
  CASKADE_WRONG_STORE: 409,
  CASKADE_HISTORY_OFF: 409,
  CASKADE_TOO_OLD: 410,
  CASKADE_CONDITION_FAILED: 412,
  CASKADE_TOO_LARGE: 413,
  CASKADE_UNSUPPORTED_MEDIA_TYPE: 415,
  CASKADE_EXPECTATION_FAILED: 417,
  CASKADE_HEADERS_TOO_LARGE: 431,
  CASKADE_INTERNAL: 500,
  CASKADE_CORRUPTION: 500,
  CASKADE_UNCERTAIN: 500,
  CASKADE_IO: 500,
  CASKADE_OVERLOADED: 503,
  CASKADE_UNAVAILABLE: 503,
  CASKADE_READ_ONLY: 503,
  CASKADE_CLOSED: 503,
  CASKADE_EXHAUSTED: 503,
  CASKADE_DISK_FULL: 507,
} as const satisfies Record<RequestErrorCode, number>

export interface ErrorResponse {
  status: number
  code: RequestErrorCode
  message: string
  version: number | undefined
  failed?: readonly FailedCondition[] | undefined
  deleted?: number | undefined
}

const isKnown = (code: unknown): code is RequestErrorCode =>
  typeof code === 'string' && Object.hasOwn(errorStatus, code)

/** Fastify error codes that have an equivalent in this API. */
const fastifyCodes = new Map<unknown, RequestErrorCode>(
  Object.entries({
    FST_ERR_CTP_BODY_TOO_LARGE: 'CASKADE_TOO_LARGE',
    FST_ERR_CTP_EMPTY_JSON_BODY: 'CASKADE_INVALID_JSON',
  }),
)

/**
 * Converts an error into its HTTP response. An unexpected error gets a fixed message, because its own message may
 * contain data. The caller logs such errors.
 */
export function errorResponse(error: unknown): ErrorResponse {
  const code: unknown = typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined
  const message = Error.isError(error) ? error.message : String(error)
  if (isKnown(code)) {
    const { version, failed } = error instanceof RequestError ? error : {}
    return { status: errorStatus[code], code, message, version, failed }
  }
  if (code === 'FST_ERR_CTP_INVALID_MEDIA_TYPE')
    return {
      status: 415,
      code: 'CASKADE_UNSUPPORTED_MEDIA_TYPE',
      message:
        'Content-Type must be application/json (with curl: -H "content-type: application/json"), ' +
        'application/x-ndjson or application/octet-stream',
      version: undefined,
    }
  if (code === 'EMFILE' || code === 'ENFILE')
    return {
      status: 503,
      code: 'CASKADE_EXHAUSTED',
      message: 'the node is out of file descriptors: try again later',
      version: undefined,
    }
  const translated = fastifyCodes.get(code)
  if (translated !== undefined)
    return { status: errorStatus[translated], code: translated, message, version: undefined }
  if (typeof code === 'string' && code.startsWith('FST_') && (error as { statusCode?: number }).statusCode! < 500)
    return { status: 400, code: 'CASKADE_BAD_REQUEST', message, version: undefined }
  // Engine errors without an entry in `errorStatus` become internal errors, but keep their message.
  if (typeof code === 'string' && code.startsWith('CASKADE_'))
    return { status: 500, code: 'CASKADE_INTERNAL', message, version: undefined }
  return {
    status: 500,
    code: 'CASKADE_INTERNAL',
    message: 'unexpected error: see the log of the node',
    version: undefined,
  }
}

export const errorBody = ({ code, message, version, failed, deleted }: ErrorResponse): string =>
  JSON.stringify({ error: { code, message }, version, failed, deleted })
