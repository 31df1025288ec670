import { isAscii } from 'node:buffer'
import type { IncomingHttpHeaders } from 'node:http'
import { requestTimeOf } from '@caskade/cluster/internal'
import { parse as parseContentType } from 'content-type'
import { RequestError } from '../../keyspace/request-error.js'
import type { Router } from '../../routing/router.js'

export const recordPath = '/api/v1/kv/'
export const recordRoute = `${recordPath}:key` as const
/** Read-only routes that use POST because their keys are in the body. */
const readOnlyRoutes = new Set(['/api/v1/kv/batch', '/api/v1/collections/members'])

/** Whether a request may modify data or settings. */
export const isMutation = (method: string, route: string): boolean =>
  method !== 'GET' && method !== 'HEAD' && !readOnlyRoutes.has(route)

const wholeValueAdvice = 'a write replaces or deletes the whole value'
const methodAdvice = 'send the request with that method'

/**
 * Headers that would change the meaning of a write but that no route supports, each with advice for the error message.
 */
const unsupportedHeaders = new Map(
  Object.entries({
    'Content-Range': wholeValueAdvice,
    Range: wholeValueAdvice,
    If: 'send If-Match with the ETag of the record',
    'If-Range': wholeValueAdvice,
    'X-HTTP-Method-Override': methodAdvice,
    'X-HTTP-Method': methodAdvice,
    'X-Method-Override': methodAdvice,
    'Idempotency-Key': 'to run a write only once, send it to POST /api/v1/transactions with a "token"',
    'Caskade-Expires-At': 'use ?ttlSeconds=, or "expiresAt" in a JSON body',
    'Caskade-Timestamp': 'the node sets the time of a write',
  }).map(([name, advice]) => [name.toLowerCase(), { name, advice }]),
)
/**
 * Whether a header is a condition (`If-`) or specific to this API (`caskade-`). An unknown header of these kinds was
 * probably meant to restrict the write, so it must not be ignored.
 */
const isRestrictingHeader = (field: string): boolean => field.startsWith('if-') || field.startsWith('caskade-')
/**
 * The known `If-` and `caskade-` headers. Writes can ignore If-Modified-Since, which applies only to reads (RFC 9110,
 * section 13.1.3).
 */
const knownRestrictingHeaders = new Set([
  'if-match',
  'if-none-match',
  'if-modified-since',
  'if-unmodified-since',
  'caskade-context',
  'caskade-deadline',
  'caskade-session',
])
/**
 * Headers of which Node keeps only the first occurrence. Repeated condition and context headers are joined instead, so
 * their parsers can check them.
 */
const singleFields = ['content-type', 'authorization']
/** Node silently drops headers or trailers beyond this count. */
const fieldsMax = 1000

const unsupported = (name: string, advice: string): RequestError =>
  new RequestError(
    'CASKADE_BAD_REQUEST',
    `the header ${name} is not supported here, and nothing was changed: ${advice}`,
  )

/**
 * Rejects headers that a write would otherwise ignore. Applies to all methods except GET and HEAD.
 * @throws RequestError
 */
export function checkWriteHeaders(headers: IncomingHttpHeaders, rawHeaders: readonly string[], route: string): void {
  const isSingleKey = route === recordRoute
  let count = 0
  for (const field in headers) {
    count++
    const refusal = unsupportedHeaders.get(field)
    if (refusal !== undefined) throw unsupported(refusal.name, refusal.advice)
    if (isRestrictingHeader(field) && !knownRestrictingHeaders.has(field) && !readOnlyRoutes.has(route))
      throw unsupported(field, '/openapi.json lists the headers of each request')
  }
  checkFieldCount(rawHeaders)
  if (2 * count < rawHeaders.length) checkRepeated(headers, rawHeaders)
  if (!isSingleKey && headers['caskade-context'] && !readOnlyRoutes.has(route))
    throw unsupported('Caskade-Context', 'only /api/v1/kv/{key} accepts it. In a batch, set "context" on the operation')
  const { 'if-match': ifMatch, 'content-encoding': coding, 'transfer-encoding': transfer } = headers
  if (!isSingleKey && (ifMatch ?? headers['if-none-match']) !== undefined)
    throw unsupported(
      ifMatch === undefined ? 'If-None-Match' : 'If-Match',
      'only /api/v1/kv/{key} accepts it. In a batch or a transaction, set "condition" on the operation',
    )
  // If-Unmodified-Since can be ignored only if If-Match is present (RFC 9110, section 13.1.4).
  if (headers['if-unmodified-since'] !== undefined && ifMatch === undefined)
    throw unsupported('If-Unmodified-Since', 'send If-Match with the ETag of the record')
  if (transfer !== undefined && transfer.toLowerCase() !== 'chunked')
    throw unsupported(`Transfer-Encoding: ${transfer}`, 'use chunked, or Content-Length')
  if (coding !== undefined && !/^(?:identity)?$/i.test(coding))
    throw new RequestError(
      'CASKADE_UNSUPPORTED_MEDIA_TYPE',
      `"Content-Encoding: ${coding}" is not supported: ` +
        'send the body uncompressed. To store compressed bytes as they are, omit the header',
    )
}

function checkFieldCount(raw: readonly string[]): void {
  if (raw.length >= 2 * fieldsMax)
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `a write must have fewer than ${fieldsMax} headers, and fewer than ${fieldsMax} trailers`,
    )
}

function checkRepeated(headers: IncomingHttpHeaders, raw: readonly string[]): void {
  for (let i = 0; i < raw.length; i += 2) {
    const field = raw[i]!.toLowerCase()
    if (singleFields.includes(field) && raw[i + 1] !== headers[field])
      throw new RequestError('CASKADE_BAD_REQUEST', `the request has two different ${raw[i]} headers: send only one`)
  }
}

/**
 * Rejects trailers that would restrict a write or describe its body, because trailers are never honoured.
 * @throws RequestError
 */
export function checkTrailers(raw: readonly string[]): void {
  checkFieldCount(raw)
  for (let i = 0; i < raw.length; i += 2) {
    const field = raw[i]!.toLowerCase()
    if (
      isRestrictingHeader(field) ||
      unsupportedHeaders.has(field) ||
      singleFields.includes(field) ||
      field === 'content-encoding'
    )
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        `${raw[i]} is not supported as a trailer, and nothing was changed: send it as a header`,
      )
  }
}

/**
 * Rejects a request that arrives after its `caskade-deadline`, so that a write which the client has abandoned cannot
 * run much later.
 * @throws RequestError
 */
export function checkDeadline(headers: IncomingHttpHeaders, router: Router): void {
  const deadline = headers['caskade-deadline']
  if (deadline === undefined) return
  if (!/^\d+$/.test(String(deadline)))
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `caskade-deadline must be in whole milliseconds since the epoch, got ${JSON.stringify(deadline)}`,
    )
  const { localMember, runtime } = router
  const nowMs =
    localMember === undefined ? runtime.wallMs() : requestTimeOf(localMember.node.now) - router.store.clock.offsetMs
  if (nowMs > Number(deadline))
    throw new RequestError('CASKADE_TIMEOUT', 'the request arrived after its caskade-deadline: nothing was written')
}

export const hasBody = (headers: IncomingHttpHeaders): boolean =>
  headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0

/**
 * Rejects a body that declares a charset other than UTF-8, unless the body is plain ASCII. Some clients declare another
 * charset by default.
 * @throws RequestError
 */
export function checkCharset(contentType: string, body: Buffer): void {
  if (!contentType.includes(';')) return
  const { charset = 'utf-8' } = parseContentType(contentType).parameters
  if (!/^utf-?8$/i.test(charset) && (!isAscii(body) || body.includes(0)))
    throw new RequestError(
      'CASKADE_UNSUPPORTED_MEDIA_TYPE',
      `JSON must be in UTF-8, but Content-Type has the charset ${charset}`,
    )
}
