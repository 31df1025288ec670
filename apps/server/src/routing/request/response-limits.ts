import { RequestError } from '../../keyspace/request-error.js'

/** Maximum size of the records, as JSON, in a response to a batch read. Larger reads are rejected. */
export const responseBytesMax = 64 * 1024 * 1024
/** Total size of keys and values at which a page of scan results ends. */
export const pageBytesMax = 1024 * 1024
/** Replies from this size on count against the budgets for unsent ones. */
export const largeReplyBytes = 64 * 1024
/** For this long, an unsent reply counts as part of a burst. After that, its client is taken for slow. */
export const freshMs = 2000

export const overloaded = (): RequestError =>
  new RequestError('CASKADE_OVERLOADED', 'the node has too many large values in transit: try again in a moment')

export const responseTooLarge = (): RequestError =>
  new RequestError('CASKADE_TOO_LARGE', `the response would exceed ${responseBytesMax} bytes: ask for fewer keys`)
