import type { IncomingHttpHeaders } from 'node:http'
import { collectionTypeOf, isOfCollection, valueTag } from '@caskade/engine'
import { checkConditions, entityTag, headerConditions, isNotModified } from '../../keyspace/condition.js'
import { JsonScanner } from '../../keyspace/json-scanner.js'
import { type Operation, withoutValue } from '../../keyspace/operations.js'
import { RequestError } from '../../keyspace/request-error.js'
import { keyPermission } from '../../redis/acl-checks.js'
import { contextFrom, contextHeader } from '../../routing/multi-master/context-text.js'
import type { Quorum, WriteResult } from '../../routing/multi-master-route.js'
import { storedKeyCheck } from '../auth/caller.js'
import { typeChooser } from '../input/accept.js'
import { isEmptyBody } from '../input/json-body.js'
import { checkDeadline, hasBody } from '../input/request-headers.js'
import { checkKey, checkValueLength, readDeletion, readOperation, ttlMsOf } from '../input/write-decoder.js'
import { bytesType, jsonType, type KvContext, type Reply, requesterOf } from '../kv-context.js'
import { bufferOf } from './json-writer.js'
import { recordJson, writtenJson } from './record-json.js'

/* Handlers for single-record requests. Each sets the response status and headers, and returns the response body. */

const readTypeFor = typeChooser(['application/json', bytesType])
/** This error is created once, because capturing a stack trace takes longer than reading a key. */
const notFound = new RequestError('CASKADE_NOT_FOUND', 'there is no record with this key')
const batchKey = Buffer.from('batch')
const batchNeedsPost = new RequestError(
  'CASKADE_NOT_FOUND',
  'there is no record with the key "batch". For a batch read, use POST /api/v1/kv/batch',
)

export async function getRecord(
  { router }: KvContext,
  key: Buffer,
  quorum: Quorum,
  reply: Reply,
): Promise<string | Buffer | undefined> {
  checkKey(key)
  const { accept, 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = reply.request.headers
  const type = readTypeFor(accept)
  let entry = await router.read(key, quorum, requesterOf(reply))
  if (entry !== undefined && type !== bytesType && isOfCollection(entry.tag)) entry = await router.readMembers(key)
  if (entry === undefined) throw hasBody(reply.request.headers) && key.equals(batchKey) ? batchNeedsPost : notFound
  if (ifMatch !== undefined) checkConditions(headerConditions({ 'if-match': ifMatch }), entry.version)
  const isRaw = type === bytesType && entry.siblings === undefined
  const collection = isRaw ? collectionTypeOf(entry.tag) : undefined
  if (collection !== undefined)
    throw new RequestError(
      'CASKADE_NOT_ACCEPTABLE',
      `this key holds a ${collection}, which can be returned only as JSON: send "Accept: application/json"`,
    )
  reply.header('etag', entityTag(entry.version, isRaw))
  reply.header('vary', 'accept')
  if (ifNoneMatch !== undefined && isNotModified(ifNoneMatch, entry.version)) {
    reply.code(304)
    return undefined
  }
  if (isRaw) {
    if (entry.expiresAt !== 0) reply.header('caskade-expires-at', entry.expiresAt)
    if (entry.writtenAt !== 0) reply.header('caskade-timestamp', entry.writtenAt)
    reply.header('content-type', bytesType)
    reply.header('x-content-type-options', 'nosniff')
    return bufferOf(entry.value)
  }
  if (entry.siblings !== undefined) {
    reply.code(300)
    reply.header('cache-control', 'no-store')
  }
  reply.header('content-type', jsonType)
  return recordJson(entry)
}

export async function putRecord(
  { router, valueBytesMax }: KvContext,
  key: Buffer,
  query: Quorum & { readonly ttlSeconds?: number },
  body: Buffer | undefined,
  reply: Reply,
): Promise<string | Buffer> {
  checkKey(key)
  const { headers } = reply.request
  const write = withHeaders(readPut(headers, key, body, query.ttlSeconds, valueBytesMax), headers)
  checkDeadline(headers, router)
  const written = await router.write(write, query, requesterOf(reply))
  reply.header('content-type', jsonType)
  reply.header('etag', entityTag(written.version))
  return writtenJson(withVisibleSiblings(reply, key, written))
}

export async function deleteRecord(
  { router }: KvContext,
  key: Buffer,
  query: Quorum,
  body: Buffer | undefined,
  reply: Reply,
): Promise<string | Buffer> {
  checkKey(key)
  const { headers } = reply.request
  const write = withHeaders(readDelete(headers, key, body), headers)
  checkDeadline(headers, router)
  const written = await router.write(write, query, requesterOf(reply))
  reply.header('content-type', jsonType)
  return written.context === undefined ? '{"success":true}' : writtenJson(withVisibleSiblings(reply, key, written))
}

function readPut(
  headers: IncomingHttpHeaders,
  key: Buffer,
  body: Buffer | undefined,
  ttlSeconds: number | undefined,
  valueBytesMax: number,
): Operation {
  const ttlMs = ttlSeconds === undefined ? 0 : ttlMsOf(ttlSeconds)
  if (body === undefined)
    throw new RequestError(
      'CASKADE_UNSUPPORTED_MEDIA_TYPE',
      `a PUT must have a body: application/json such as {"value": "hello"}, or ${bytesType}`,
    )
  const media = headers['content-type'] ?? ''
  if (media.startsWith(bytesType)) {
    checkValueLength(body.length, valueBytesMax)
    return { type: 'put', key, value: body, tag: valueTag.binary, expiresAt: 0, ttlMs, conditions: [] }
  }
  if (!media.startsWith('application/json'))
    throw new RequestError(
      'CASKADE_UNSUPPORTED_MEDIA_TYPE',
      `Content-Type must be application/json or ${bytesType}, got ${media}`,
    )
  const scanner = new JsonScanner(body)
  const write = readOperation(scanner, valueBytesMax, ['put'], key)
  scanner.finish()
  if (ttlMs === 0) return write
  if (write.expiresAt + write.ttlMs !== 0)
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      'the expiry must be given either in the body or in the query, not in both',
    )
  return { ...write, ttlMs }
}

function readDelete(headers: IncomingHttpHeaders, key: Buffer, body: Buffer | undefined): Operation {
  if (isEmptyBody(body)) return withoutValue('delete', key)
  const media = headers['content-type'] ?? ''
  if (media.startsWith('application/json')) return readDeletion(new JsonScanner(body!), key)
  throw new RequestError(
    'CASKADE_BAD_REQUEST',
    `the body of a DELETE must be application/json with "condition" or "context", got ${media}: nothing was deleted`,
  )
}

/**
 * Adds the conditions from `If-Match` and `If-None-Match` to those in the body. Throws if a header and the body give
 * different causal contexts, because the router would silently use the header's.
 */
function withHeaders(write: Operation, headers: IncomingHttpHeaders): Operation {
  const context = headers[contextHeader] as string | undefined
  if (context !== undefined && write.context !== undefined && Buffer.compare(contextFrom(context), write.context) !== 0)
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `the body and the header ${contextHeader} have different causal contexts: send only one`,
    )
  if (headers['if-match'] === undefined && headers['if-none-match'] === undefined) return write
  return { ...write, conditions: [...headerConditions(headers), ...write.conditions] }
}

/**
 * Removes the siblings from a write's result unless the user may read the key, because they contain other clients'
 * values.
 */
const withVisibleSiblings = ({ request }: Reply, key: Buffer, written: WriteResult): WriteResult =>
  written.siblings === undefined || request.caller!.may('get', [storedKeyCheck(key, keyPermission.read)])
    ? written
    : { ...written, siblings: undefined }
