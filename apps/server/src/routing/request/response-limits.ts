import { RequestError } from '../../keyspace/request-error.js'

/** Maximum size of the records, as JSON, in a response to a batch read. Larger reads are rejected. */
export const responseBytesMax = 64 * 1024 * 1024
/** Total size of keys and values at which a page of scan results ends. */
export const pageBytesMax = 1024 * 1024

export const responseTooLarge = (): RequestError =>
  new RequestError('CASKADE_TOO_LARGE', `the response would exceed ${responseBytesMax} bytes: ask for fewer keys`)
