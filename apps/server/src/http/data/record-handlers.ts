import type { IncomingHttpHeaders } from 'node:http'
import { collectionTypeOf, isOfCollection, valueTag } from '@caskade/engine'
import { byClock, inStoreTime } from '../../keyspace/clock-times.js'
import { checkConditions, entityTag, headerConditions, isNotModified } from '../../keyspace/condition.js'
import { JsonScanner } from '../../keyspace/json-scanner.js'
import { type Operation, withoutValue } from '../../keyspace/operations.js'
import { RequestError } from '../../keyspace/request-error.js'
import { keyPermission } from '../../redis/acl-checks.js'
import { contextFrom, contextHeader } from '../../routing/multi-master/context-text.js'
import type { BucketEntry } from '../../routing/multi-master/multi-master.js'
import type { Quorum, WriteResult } from '../../routing/multi-master-route.js'
import type { Arrival } from '../../routing/request/request-timeouts.js'
import { ConvertingSink } from '../../routing/request/result-sink.js'
import type { Router } from '../../routing/router.js'
import { storedKeyCheck } from '../auth/caller.js'
import { typeChooser } from '../input/accept.js'
import { isEmptyBody } from '../input/json-body.js'
import { checkDeadline, hasBody } from '../input/request-headers.js'
import { checkKey, checkValueLength, readDeletion, readOperation, ttlMsOf } from '../input/write-decoder.js'
import {
  bytesType,
  jsonType,
  type KvContext,
  type Reply,
  type Responding,
  type ResponseBody,
  requesterOf,
} from '../kv-context.js'
import { bufferOf } from './json-writer.js'
import { recordJson, writtenJson } from './record-json.js'

/*
 * Handlers for single-record requests. Each sets the status and headers of its reply, and passes it the body. It may
 * throw instead.
 */

const readTypeFor = typeChooser(['application/json', bytesType])
/** This error is created once, because capturing a stack trace takes longer than reading a key. */
const notFound = new RequestError('CASKADE_NOT_FOUND', 'there is no record with this key')
const batchKey = Buffer.from('batch')
const batchNeedsPost = new RequestError(
  'CASKADE_NOT_FOUND',
  'there is no record with the key "batch". For a batch read, use POST /api/v1/kv/batch',
)

export function getRecord(
  { router }: KvContext,
  key: Buffer,
  quorum: Quorum,
  _body: unknown,
  reply: Responding,
  arrival?: Arrival,
): void {
  checkKey(key)
  const type = readTypeFor(reply.request.headers.accept)
  const sink = new ConvertingSink(reply, (entry: BucketEntry | undefined) => {
    addEpoch(router, reply)
    const needsMembers = entry !== undefined && type !== bytesType && isOfCollection(entry.tag)
    return needsMembers
      ? respondWithMembers(router, key, type, reply)
      : respondWith(byClock(router.store.clock.steps, entry), key, type, reply)
  })
  router.submitRead(key, quorum, requesterOf(reply), sink, arrival)
}

/** In a cluster, tells the client whether its slot map is current. */
function addEpoch({ route: { epoch } }: Router, reply: Reply): void {
  if (epoch) reply.header('caskade-epoch', epoch)
}

async function respondWithMembers(router: Router, key: Buffer, type: string, reply: Reply): Promise<ResponseBody> {
  // A sink must not submit a request before it has returned.
  await undefined
  return respondWith(byClock(router.store.clock.steps, await router.readMembers(key)), key, type, reply)
}

function respondWith(entry: BucketEntry | undefined, key: Buffer, type: string, reply: Reply): ResponseBody {
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = reply.request.headers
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

export function putRecord(
  { router, valueBytesMax }: KvContext,
  key: Buffer,
  query: Quorum & { readonly ttlSeconds?: number },
  body: Buffer | undefined,
  reply: Responding,
  arrival?: Arrival,
): void {
  checkKey(key)
  const { headers } = reply.request
  const write = withHeaders(readPut(headers, key, body, query.ttlSeconds, valueBytesMax), headers)
  checkDeadline(headers, router)
  const sink = new ConvertingSink(reply, (written: WriteResult) => {
    addEpoch(router, reply)
    reply.header('content-type', jsonType)
    reply.header('etag', entityTag(written.version))
    return writtenJson(byClock(router.store.clock.steps, withVisibleSiblings(reply, key, written)))
  })
  router.submitWrite(inStoreTime(router.store.clock.offsetMs, write), query, requesterOf(reply), sink, arrival)
}

export function deleteRecord(
  { router }: KvContext,
  key: Buffer,
  query: Quorum,
  body: Buffer | undefined,
  reply: Responding,
  arrival?: Arrival,
): void {
  checkKey(key)
  const { headers } = reply.request
  const write = withHeaders(readDelete(headers, key, body), headers)
  checkDeadline(headers, router)
  const sink = new ConvertingSink(reply, (written: WriteResult) => {
    addEpoch(router, reply)
    reply.header('content-type', jsonType)
    return written.context === undefined
      ? '{"success":true}'
      : writtenJson(byClock(router.store.clock.steps, withVisibleSiblings(reply, key, written)))
  })
  router.submitWrite(write, query, requesterOf(reply), sink, arrival)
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
