import { isAscii } from 'node:buffer'
import type { IncomingHttpHeaders } from 'node:http'
import { parse as parseContentType } from 'content-type'
import { RequestError } from '../keyspace/request-error.js'
import type { Router } from '../routing/router.js'

const wholeValue = 'a write replaces or deletes the whole value'
const oneMethod = 'send the request with that method'

/** Headers that would change the meaning of a write, and that no route obeys. With each: what to do instead. */
const refused = Object.entries({
  'Content-Range': wholeValue,
  Range: wholeValue,
  'If-Range': wholeValue,
  'X-HTTP-Method-Override': oneMethod,
  'X-HTTP-Method': oneMethod,
  'X-Method-Override': oneMethod,
  'Idempotency-Key': 'POST /api/v1/transactions runs only once if its body has a "token"',
  'Caskade-Expires-At': 'give ?ttlSeconds=, or "expiresAt" in a JSON body',
  'Caskade-Timestamp': 'the node sets the time of a write',
}).map(([name, advice]) => ({ name, field: name.toLowerCase(), advice }))

const unsupported = (name: string, advice: string): RequestError =>
  new RequestError(
    'CASKADE_BAD_REQUEST',
    `the header ${name} is not supported here, and nothing was changed: ${advice}`,
  )

/** For all methods but GET and HEAD. `isOfOneKey`: the route obeys `If-Match` and `If-None-Match`. @throws RequestError */
export function checkWriteHeaders(headers: IncomingHttpHeaders, isOfOneKey: boolean): void {
  for (const { name, field, advice } of refused) if (headers[field] !== undefined) throw unsupported(name, advice)
  const { 'if-match': ifMatch, 'content-encoding': coding, 'transfer-encoding': transfer } = headers
  if (!isOfOneKey && (ifMatch ?? headers['if-none-match']) !== undefined)
    throw unsupported(
      ifMatch === undefined ? 'If-None-Match' : 'If-Match',
      'it is for /api/v1/kv/{key}. In a batch or a transaction, give an operation a "condition"',
    )
  // With If-Match it has no meaning (RFC 9110, section 13.1.4).
  if (headers['if-unmodified-since'] !== undefined && ifMatch === undefined)
    throw unsupported('If-Unmodified-Since', 'send If-Match with the ETag of the record')
  if (transfer !== undefined && transfer.toLowerCase() !== 'chunked')
    throw unsupported(`Transfer-Encoding: ${transfer}`, 'only chunked is')
  if (coding !== undefined && !/^(?:identity)?$/i.test(coding))
    throw new RequestError(
      'CASKADE_UNSUPPORTED_MEDIA_TYPE',
      `a body is not decoded, and this one has "Content-Encoding: ${coding}": send it plain, or without that header to store the encoded bytes`,
    )
}

/** A client that has given up on a write must be able to rely on it not running much later. @throws RequestError */
export function checkDeadline(headers: IncomingHttpHeaders, router: Router): void {
  const deadline = headers['caskade-deadline']
  if (deadline === undefined) return
  if (!/^\d+$/.test(String(deadline)))
    throw new RequestError('CASKADE_BAD_REQUEST', 'caskade-deadline is in whole milliseconds since the epoch')
  if ((router.partitions?.clock() ?? router.runtime.wallMs()) > Number(deadline))
    throw new RequestError('CASKADE_TIMEOUT', 'the request arrived after its caskade-deadline: nothing was written')
}

export const hasBody = (headers: IncomingHttpHeaders): boolean =>
  headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0

/** JSON is read as UTF-8. Some clients name another charset by default, which does no harm to ASCII. @throws RequestError */
export function checkCharset(contentType: string, body: Buffer): void {
  if (!contentType.includes(';')) return
  const { charset = 'utf-8' } = parseContentType(contentType).parameters
  if (!/^utf-?8$/i.test(charset) && (!isAscii(body) || body.includes(0)))
    throw new RequestError('CASKADE_UNSUPPORTED_MEDIA_TYPE', `JSON is UTF-8, and this body has the charset ${charset}`)
}
