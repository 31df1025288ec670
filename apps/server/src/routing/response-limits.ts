import { RequestError } from '../keyspace/request-error.js'

/** Bytes of records as JSON in an answer to `batch`; more are refused. */
export const responseBytesMax = 64 * 1024 * 1024
/** Bytes of keys and values after which a page of a listing ends. */
export const pageBytesMax = 1024 * 1024

export const responseTooLarge = (): RequestError =>
  new RequestError('CASKADE_TOO_LARGE', `the answer has more than ${responseBytesMax} bytes: ask for fewer keys`)
