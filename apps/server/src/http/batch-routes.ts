import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { JsonScanner, JsonSyntaxError, utf8Of } from '../keyspace/json-scanner.js'
import type { Operation } from '../keyspace/operations.js'
import { RequestError } from '../keyspace/request-error.js'
import { answerBytesMax } from '../routing/answer-limits.js'
import { transactionKeysMax } from '../routing/partitions.js'
import { bodyOf } from './json-body.js'
import { askerOf, jsonType, type KvContext } from './kv-context.js'
import {
  answers,
  BatchAnswer,
  BatchBody,
  BatchWrittenAnswer,
  batchKeysMax,
  batchOperationsMax,
  NoQuery,
  Operation as OperationSchema,
  ReadQuery,
  SessionHeader,
  TransactionAnswer,
  TransactionBody,
  tokenBytesMax,
  WriteBody,
  WriteQuery,
} from './kv-schema.js'
import { pastExpiryWarning } from './past-expiry.js'
import { pushItemsJson } from './record-json.js'
import { readKey, readLine, readOperation, unknownMember } from './write-decoder.js'

function atMost(count: number, max: number, what: string): void {
  if (count > max) throw new RequestError('CASKADE_TOO_LARGE', `a request has at most ${max} ${what}: split it`)
}

/** Reads `{"<name>": [...]}`, perhaps with a member `token`, which is returned. */
function readArray(
  body: Buffer,
  name: string,
  element: (scanner: JsonScanner) => void,
  takesToken = false,
): Buffer | undefined {
  const members = takesToken ? [name, 'token'] : [name]
  const scanner = new JsonScanner(body)
  const seen = new Set<string>()
  let token: Buffer | undefined
  scanner.object((found) => {
    if (seen.has(found) || !members.includes(found)) unknownMember(found, 'the body', members)
    seen.add(found)
    if (found === 'token') token = readToken(scanner)
    else scanner.array(() => element(scanner))
  })
  scanner.finish()
  if (!seen.has(name)) throw new RequestError('CASKADE_BAD_REQUEST', `the body must be {"${name}": […]}`)
  return token
}

function readToken(scanner: JsonScanner): Buffer {
  const token = utf8Of(scanner.bytes, scanner.stringSlice())
  if (token !== undefined && token.length > 0 && token.length <= tokenBytesMax) return token
  throw new RequestError('CASKADE_BAD_REQUEST', `a token is text of 1 to ${tokenBytesMax} bytes`)
}

function readLines(body: Buffer, line: (scanner: JsonScanner) => void): void {
  for (let start = 0, number = 1; start < body.length; number++) {
    const found = body.indexOf(0x0a, start)
    const end = found === -1 ? body.length : found
    const scanner = new JsonScanner(body, start, end)
    try {
      if (scanner.peek() !== -1) line(scanner)
    } catch (error) {
      if (error instanceof JsonSyntaxError)
        throw new RequestError(error.code, `line ${number} of the body: ${error.message}`)
      if (error instanceof RequestError)
        throw new RequestError(error.code, `line ${number} of the body: ${error.message}`)
      throw error
    }
    start = end + 1
  }
}

function readWrites(body: Buffer, media: string, valueBytesMax: number): Operation[] {
  const writes: Operation[] = []
  const hasLines = media.startsWith('application/x-ndjson')
  const operation = (scanner: JsonScanner) => {
    atMost(writes.length + 1, batchOperationsMax, 'operations')
    writes.push(hasLines ? readLine(scanner, valueBytesMax) : readOperation(scanner, valueBytesMax, ['put', 'delete']))
  }
  if (hasLines) readLines(body, operation)
  else readArray(body, 'operations', operation)
  return writes
}

function readTransaction(body: Buffer, valueBytesMax: number) {
  const operations: Operation[] = []
  const places = new Map<string, number>()
  const operation = (scanner: JsonScanner) => {
    const place = operations.length
    atMost(place + 1, transactionKeysMax, 'keys')
    const read = readOperation(scanner, valueBytesMax, ['get', 'put', 'delete', 'check'])
    const name = read.key.toString('latin1')
    const earlier = places.get(name)
    if (earlier !== undefined)
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        `operations ${earlier} and ${place} have the same key: a transaction takes each key once`,
      )
    places.set(name, place)
    operations.push(read)
  }
  const token = readArray(body, 'operations', operation, true)
  return { operations, token }
}

/** A client that has given up on a request must be able to rely on it not running much later. */
function checkDeadline(header: string | string[] | undefined, nowMs: number): void {
  if (header === undefined) return
  if (!/^\d+$/.test(String(header)))
    throw new RequestError('CASKADE_BAD_REQUEST', 'caskade-deadline is in whole milliseconds since the epoch')
  if (nowMs > Number(header))
    throw new RequestError('CASKADE_TIMEOUT', 'the request arrived after its caskade-deadline: nothing was written')
}

/** `POST` of `/api/v1/kv/batch`, which reads, `/api/v1/kv/batch/write` and `/api/v1/transactions`. */
export function batchRoutes({ router, valueBytesMax }: KvContext): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/kv/batch',
      {
        schema: {
          summary: 'Read many records',
          description: `Up to ${batchKeysMax} keys, and ${answerBytesMax} bytes of values.`,
          headers: SessionHeader,
          querystring: ReadQuery,
          body: { content: { 'application/json': { schema: BatchBody } } },
          response: answers(BatchAnswer, [400, 413, 415, 503]),
        },
      },
      async (request, reply) => {
        const body = bodyOf(request.body, request.headers['content-type'] ?? '', ['application/json'])
        const keys: Buffer[] = []
        readArray(body, 'keys', (scanner) => {
          atMost(keys.length + 1, batchKeysMax, 'keys')
          keys.push(readKey(scanner))
        })
        const pieces: Buffer[] = [Buffer.from('{"items":')]
        pushItemsJson(pieces, keys, await router.readMany(keys, request.query, askerOf(reply)))
        pieces.push(Buffer.from('}'))
        return reply.type(jsonType).send(Buffer.concat(pieces))
      },
    )

    app.post(
      '/api/v1/kv/batch/write',
      {
        schema: {
          summary: 'Write many records, all or nothing',
          description:
            `Up to ${batchOperationsMax} operations, applied in order. Conditions are checked against the ` +
            'state before the batch. With application/x-ndjson the body has one operation per line, as ' +
            'exports do. The answer has the version of the last write. A batch that arrives after the time in ' +
            'the header caskade-deadline (milliseconds since the epoch) is refused.',
          headers: SessionHeader,
          querystring: WriteQuery,
          body: {
            content: { 'application/json': { schema: WriteBody }, 'application/x-ndjson': { schema: OperationSchema } },
          },
          response: answers(BatchWrittenAnswer, [400, 408, 409, 412, 413, 415, 503, 507]),
        },
      },
      async (request, reply) => {
        const media = request.headers['content-type'] ?? ''
        const body = bodyOf(request.body, media, ['application/json', 'application/x-ndjson'])
        const writes = readWrites(body, media, valueBytesMax)
        checkDeadline(request.headers['caskade-deadline'], router.partitions?.clock() ?? router.runtime.wallMs())
        const isAtomic = request.query.atomic ?? true
        const { version } = await (isAtomic
          ? router.transact(writes, request.query, askerOf(reply))
          : router.writeParts(writes, request.query, askerOf(reply), request.query.replace ? 'replace' : 'add'))
        const warning = pastExpiryWarning(writes)
        return reply.type(jsonType).send(JSON.stringify({ success: true, count: writes.length, version, warning }))
      },
    )

    app.post(
      '/api/v1/transactions',
      {
        schema: {
          summary: 'Read and write several records at once',
          description:
            `Up to ${transactionKeysMax} operations, each with another key. All are done, or none if a condition does not ` +
            'hold. Nobody sees a part of them. Reads see the records as they were before.',
          headers: SessionHeader,
          querystring: NoQuery,
          body: { content: { 'application/json': { schema: TransactionBody } } },
          response: answers(TransactionAnswer, [400, 409, 412, 413, 415, 503, 507]),
        },
      },
      async (request, reply) => {
        const body = bodyOf(request.body, request.headers['content-type'] ?? '', ['application/json'])
        const { operations, token } = readTransaction(body, valueBytesMax)
        const { version, records: found } = await router.transact(operations, {}, askerOf(reply), token)
        const read = operations.filter(({ type }) => type === 'get').map(({ key }) => key)
        const pieces: Buffer[] = [Buffer.from('{"success":true,"items":')]
        pushItemsJson(pieces, read, found)
        const rest = JSON.stringify({ version, warning: pastExpiryWarning(operations) })
        pieces.push(Buffer.from(rest === '{}' ? '}' : `,${rest.slice(1)}`))
        return reply.type(jsonType).send(Buffer.concat(pieces))
      },
    )
  }
}
