/*
 * llhttp and node:http know a fixed set of methods, which lacks the BATCH_GET of batch reads. Such a request is
 * therefore rewritten to POST, after the parser has rejected it.
 */

const requestStart = 'BATCH_GET /api/v1/kv/batch'

/** Replaces the method without moving the rest of the request, because parsers skip line breaks before a request. */
export const paddedPost = '\r\n\r\n\nPOST'

/** Whether the first `length` bytes of `input` begin a BATCH_GET request, or `'partial'` if they are too few to tell. */
export function isBatchGet(input: Buffer, length: number): boolean | 'partial' {
  const text = input.toString('latin1', 0, Math.min(length, requestStart.length + 1))
  return requestStart.startsWith(text) ? 'partial' : text === `${requestStart} ` || text === `${requestStart}?`
}
