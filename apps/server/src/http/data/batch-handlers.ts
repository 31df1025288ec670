import type { Static } from 'typebox'
import { allByClock, inStoreTime } from '../../keyspace/clock-times.js'
import { JsonScanner, JsonSyntaxError, utf8Of } from '../../keyspace/json-scanner.js'
import type { Operation } from '../../keyspace/operations.js'
import { RequestError } from '../../keyspace/request-error.js'
import { rejectMember } from '../input/input-errors.js'
import { bodyOf } from '../input/json-body.js'
import { checkDeadline } from '../input/request-headers.js'
import { batchSiblingsMax, readKey, readLine, readOperation, writeTypes } from '../input/write-decoder.js'
import { jsonType, type KvContext, type Reply, requesterOf } from '../kv-context.js'
import {
  type BatchReadQuery,
  batchKeysMax,
  batchOperationsMax,
  tokenBytesMax,
  transactionKeysMax,
  type WriteQuery,
} from '../kv-schema.js'
import { itemsJson } from './record-json.js'

/* Handlers for multi-record requests. Each sets the response headers and returns the response body. */

/** Handles `POST /api/v1/kv/batch`, which reads several records. */
export async function readBatch(
  { router }: KvContext,
  query: Static<typeof BatchReadQuery>,
  body: Buffer | undefined,
  reply: Reply,
): Promise<string | Buffer> {
  const keys: Buffer[] = []
  readArray(bodyOf(body, mediaOf(reply), ['application/json']), 'keys', (scanner) => {
    checkAtMost(keys.length + 1, batchKeysMax, 'keys')
    keys.push(readKey(scanner))
  })
  const entries = await router.readMany(keys, query, requesterOf(reply), query.atomic ?? true)
  reply.header('content-type', jsonType)
  return itemsJson('{', keys, allByClock(router.store.clock.steps, entries))
}

/** Handles `POST /api/v1/kv/batch/write`. */
export async function writeBatch(
  { router, valueBytesMax }: KvContext,
  query: Static<typeof WriteQuery>,
  body: Buffer | undefined,
  reply: Reply,
): Promise<string | Buffer> {
  const media = mediaOf(reply)
  const given = readWrites(bodyOf(body, media, ['application/json', 'application/x-ndjson']), media, valueBytesMax)
  checkDeadline(reply.request.headers, router)
  const writes = given.map((write) => inStoreTime(router.store.clock.offsetMs, write))
  const isAtomic = query.atomic ?? true
  const { version } = await (isAtomic
    ? router.transact(writes, query, requesterOf(reply))
    : router.writePerPartition(writes, query, requesterOf(reply), query.replace ? 'replace' : 'add'))
  reply.header('content-type', jsonType)
  return JSON.stringify({ success: true, count: writes.length, version })
}

/** Handles `POST /api/v1/transactions`, which takes no query parameters. */
export async function runTransaction(
  { router, valueBytesMax }: KvContext,
  _query: unknown,
  body: Buffer | undefined,
  reply: Reply,
): Promise<string | Buffer> {
  const { operations, token } = readTransaction(bodyOf(body, mediaOf(reply), ['application/json']), valueBytesMax)
  checkDeadline(reply.request.headers, router)
  const stored = operations.map((operation) => inStoreTime(router.store.clock.offsetMs, operation))
  const { version, records: entries } = await router.transact(stored, {}, requesterOf(reply), token)
  const read = operations.filter(({ type }) => type === 'get').map(({ key }) => key)
  reply.header('content-type', jsonType)
  return itemsJson('{"success":true,', read, allByClock(router.store.clock.steps, entries), { version })
}

const mediaOf = (reply: Reply): string => reply.request.headers['content-type'] ?? ''

function checkAtMost(count: number, max: number, what: string): void {
  if (count > max)
    throw new RequestError('CASKADE_TOO_LARGE', `a request must have at most ${max} ${what}: split it into several`)
}

/**
 * Parses a body of the form `{"<name>": [...]}`, calling `element` for each item. If `acceptsToken` is set, the body
 * may also have a `token`, which is returned.
 */
function readArray(
  body: Buffer,
  name: string,
  element: (scanner: JsonScanner) => void,
  acceptsToken = false,
): Buffer | undefined {
  const members = acceptsToken ? [name, 'token'] : [name]
  const scanner = new JsonScanner(body)
  const seen = new Set<string>()
  let token: Buffer | undefined
  scanner.object(
    (member) => {
      if (seen.has(member) || !members.includes(member)) rejectMember(member, 'the body', members)
      seen.add(member)
      if (member === 'token') token = readToken(scanner)
      else scanner.array(() => element(scanner), `"${name}"`)
    },
    undefined,
    'the body',
  )
  scanner.finish()
  if (!seen.has(name)) throw new RequestError('CASKADE_BAD_REQUEST', `the body must be {"${name}": […]}`)
  return token
}

function readToken(scanner: JsonScanner): Buffer {
  const token = utf8Of(scanner.bytes, scanner.stringSlice('"token"'))
  if (token !== undefined && token.length > 0 && token.length <= tokenBytesMax) return token
  throw new RequestError(
    'CASKADE_BAD_REQUEST',
    `"token" must have 1 to ${tokenBytesMax} bytes of UTF-8, got ${token?.length ?? 'a lone surrogate'}`,
  )
}

function readLines(body: Buffer, line: (scanner: JsonScanner) => void): void {
  for (let start = 0, number = 1; start < body.length; number++) {
    const newline = body.indexOf(0x0a, start)
    const end = newline === -1 ? body.length : newline
    const scanner = new JsonScanner(body, start, end)
    try {
      if (scanner.peek() !== -1) line(scanner)
    } catch (error) {
      if (error instanceof JsonSyntaxError || error instanceof RequestError)
        throw new RequestError(error.code, `line ${number} of the body: ${error.message}`)
      throw error
    }
    start = end + 1
  }
}

function readWrites(body: Buffer, media: string, valueBytesMax: number): Operation[] {
  const writes: Operation[] = []
  let siblings = 0
  const hasLines = media.startsWith('application/x-ndjson')
  const operation = (scanner: JsonScanner) => {
    checkAtMost(writes.length + 1, batchOperationsMax, 'operations')
    writes.push(hasLines ? readLine(scanner, valueBytesMax) : readOperation(scanner, valueBytesMax, writeTypes))
    siblings += writes.at(-1)!.siblings?.length ?? 0
    checkAtMost(siblings, batchSiblingsMax, 'siblings')
  }
  if (hasLines) readLines(body, operation)
  else readArray(body, 'operations', operation)
  return writes
}

function readTransaction(body: Buffer, valueBytesMax: number) {
  const operations: Operation[] = []
  let siblings = 0
  const indexByKey = new Map<string, number>()
  const operation = (scanner: JsonScanner) => {
    const index = operations.length
    checkAtMost(index + 1, transactionKeysMax, 'keys')
    const read = readOperation(scanner, valueBytesMax, ['get', 'put', 'delete', 'check'])
    siblings += read.siblings?.length ?? 0
    checkAtMost(siblings, batchSiblingsMax, 'siblings')
    const name = read.key.toString('latin1')
    const earlier = indexByKey.get(name)
    if (earlier !== undefined)
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        `operations ${earlier} and ${index} have the same key: a transaction must use each key only once`,
      )
    indexByKey.set(name, index)
    operations.push(read)
  }
  const token = readArray(body, 'operations', operation, true)
  return { operations, token }
}
