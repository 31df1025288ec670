import { Buffer } from 'node:buffer'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { performance } from 'node:perf_hooks'
import type { TSchema } from 'typebox'
import { percentDecode } from '../keyspace/percent-bytes.js'
import type { Caller } from './auth/caller.js'
import type { Logins } from './auth/logins.js'
import { readBatch, runTransaction, writeBatch } from './data/batch-handlers.js'
import { deleteRecord, getRecord, putRecord } from './data/record-handlers.js'
import { type BodyReader, type BodyType, bodyTypes } from './input/body-reader.js'
import { queryValidator } from './input/query-validator.js'
import type { RequestChecks } from './input/request-checks.js'
import type { RequestHead } from './input/request-head.js'
import { recordRoute } from './input/request-headers.js'
import type { KvContext, Reply } from './kv-context.js'
import { BatchReadQuery, DeleteQuery, NoQuery, PutQuery, ReadQuery, WriteQuery } from './kv-schema.js'
import { countedResponseBytesMin, type ResponseRules } from './response-rules.js'

type ResponseBody = string | Buffer | undefined
/** A route handler. `query` has already been validated against the endpoint's schema. */
type Handler = (
  context: KvContext,
  key: Buffer,
  query: never,
  body: Buffer | undefined,
  reply: Reply,
) => Promise<ResponseBody>

interface Endpoint {
  readonly route: string
  readonly parseQuery: ReturnType<typeof queryValidator>
  readonly handle: Handler
}

const endpoint = (route: string, query: TSchema, handle: Handler): Endpoint => ({
  route,
  parseQuery: queryValidator(query),
  handle,
})

const recordEndpoints = new Map<string | undefined, Endpoint>([
  ['GET', endpoint(recordRoute, ReadQuery, (context, key, query, _, reply) => getRecord(context, key, query, reply))],
  ['PUT', endpoint(recordRoute, PutQuery, putRecord)],
  ['DELETE', endpoint(recordRoute, DeleteQuery, deleteRecord)],
])

const postEndpoints = new Map(
  (
    [
      ['/api/v1/kv/batch', BatchReadQuery, readBatch],
      ['/api/v1/kv/batch/write', WriteQuery, writeBatch],
      ['/api/v1/transactions', NoQuery, runTransaction],
    ] as const
  ).map(([path, schema, handle]): [string, Endpoint] => [
    path,
    endpoint(path, schema, (context, _, query, body, reply) => handle(context, query, body, reply)),
  ]),
)

const keyStart = recordRoute.indexOf(':')
const recordPath = recordRoute.slice(0, keyStart)
const noKey = Buffer.alloc(0)
const noQuery = { value: {} }

/** Common spellings of `Content-Type`. Requests with any other spelling are left to Fastify. */
const commonTypes = new Map<string | undefined, BodyType>(
  bodyTypes.flatMap((type) =>
    ['', '; charset=utf-8', ';charset=utf-8', '; charset=UTF-8', ';charset=UTF-8'].map(
      (charset): [string, BodyType] => [type + charset, type],
    ),
  ),
)

/**
 * A request that the Fastify-free fast path (`DirectRoute`) has accepted, together with the response being built for
 * it.
 */
export class DirectCall implements Reply {
  readonly startMs = performance.now()
  readonly head: RequestHead
  readonly request: Reply['request']
  readonly endpoint: Endpoint
  readonly key: Buffer
  readonly query: unknown
  /** The body's content type, or `undefined` if the request has no body. */
  readonly bodyType: BodyType | undefined
  status = 200
  /** The response headers, as alternating names and values. */
  readonly headers: (string | number)[] = []
  body: ResponseBody = undefined
  /** Whether the response has `connection: close`. */
  closes = false

  constructor(head: RequestHead, caller: Caller, matched: Endpoint, key: Buffer, query: unknown, type?: BodyType) {
    this.head = head
    this.request = { headers: head.headers, caller }
    this.endpoint = matched
    this.key = key
    this.query = query
    this.bodyType = type
  }

  code(status: number): void {
    this.status = status
  }

  header(name: string, value: string | number): void {
    const { headers } = this
    let at = 0
    while (at < headers.length && headers[at] !== name) at += 2
    headers[at] = name
    headers[at + 1] = value
    if (name === 'connection') this.closes = true
  }
}

/**
 * Fast path that serves common single-key, batch and transaction requests without Fastify, whose overhead exceeds all
 * the other work. `SocketConnection` calls `match` and `handle`, and `HttpPort` calls `tryServe` for requests that
 * node:http has parsed.
 *
 * It shares its checks, handlers and response rules with the Fastify routes, so both behave identically. A request that
 * is unusual or fails a check is left to Fastify.
 */
export class DirectRoute {
  readonly #context: KvContext
  readonly #checks: RequestChecks
  readonly #logins: Logins
  readonly #bodies: BodyReader
  readonly #responseRules: ResponseRules
  #turn: Promise<void> | undefined

  constructor(
    context: KvContext,
    checks: RequestChecks,
    logins: Logins,
    bodies: BodyReader,
    responseRules: ResponseRules,
  ) {
    this.#context = context
    this.#checks = checks
    this.#logins = logins
    this.#bodies = bodies
    this.#responseRules = responseRules
  }

  /**
   * Routes and checks a request without executing it. Returns a `DirectCall` to pass to `handle`, or the reason why
   * Fastify must handle the request.
   */
  match(head: RequestHead): DirectCall | 'route' | 'syntax' | 'checks' {
    const { method, url = '', headers } = head
    const queryStart = url.indexOf('?')
    const path = queryStart === -1 ? url : url.slice(0, queryStart)
    const isRecordPath = method !== 'POST' && path.startsWith(recordPath)
    const matched = isRecordPath ? recordEndpoints.get(method) : method === 'POST' ? postEndpoints.get(path) : undefined
    if (matched === undefined) return 'route'
    if (headers['transfer-encoding'] !== undefined || headers.expect !== undefined) return 'syntax'
    const length = headers['content-length'] ?? '0'
    const declaredType = method === 'GET' ? undefined : headers['content-type']
    const type = commonTypes.get(declaredType)
    if (type === undefined && (declaredType !== undefined || length !== '0')) return 'syntax'
    if (type !== undefined && Number(length) > this.#bodies.bytesMax(type)) return 'checks'
    const query = queryStart === -1 ? noQuery : matched.parseQuery({ text: url.slice(queryStart + 1) })
    if ('error' in query) return 'checks'
    let key: Buffer = noKey
    try {
      this.#checks.checkAccess(head, url, matched.route)
      this.#checks.checkSupported(head, matched.route)
      if (isRecordPath) key = percentDecode(path.slice(keyStart))
    } catch {
      return 'checks'
    }
    const caller = this.#logins.authenticateSync(head)
    return caller === undefined ? 'checks' : new DirectCall(head, caller, matched, key, query.value, type)
  }

  /**
   * Runs the handler and stores the response in `call`. `bodySource` is the request body, or a promise for it. Never
   * rejects.
   */
  async handle(call: DirectCall, bodySource: Buffer | Promise<Buffer> | undefined): Promise<void> {
    const { head, bodyType, endpoint: matched } = call
    let isRead = false
    let body: ResponseBody
    try {
      const bytes = bodySource instanceof Promise ? await bodySource : bodySource
      if (bodyType !== undefined) this.#bodies.check(bytes!, head.headers, bodyType)
      isRead = true
      this.#checks.checkOpen(head.method!, matched.route)
      body = await matched.handle(this.#context, call.key, call.query as never, bodyType && bytes, call)
      this.#checks.checkOpen(head.method!, matched.route, true)
    } catch (error) {
      // Close the connection if the body could not be read, as Fastify does.
      if (!isRead) call.header('connection', 'close')
      body = this.#responseRules.renderError(error, head, matched.route, call)
    }
    call.body = body
    if (body !== undefined) call.header('content-length', Buffer.byteLength(body))
    // Delay only small responses to the end of the event loop turn. Large ones would pile up in memory meanwhile,
    // because they count against the memory budget only once they are being sent.
    if (body === undefined || body.length < countedResponseBytesMin) await this.#endOfTurn()
  }

  /**
   * Resolves at the end of the event loop turn. Writing responses back to back is faster than interleaving them with
   * request handling.
   */
  #endOfTurn(): Promise<void> {
    this.#turn ??= new Promise((resolve) =>
      setImmediate(() => {
        this.#turn = undefined
        resolve()
      }),
    )
    return this.#turn
  }

  /** Records the metrics of a sent response, and returns the request's duration in milliseconds. */
  recordSent(call: DirectCall, status = call.status): number {
    const elapsedMs = performance.now() - call.startMs
    this.#responseRules.recordSent(call.head.method!, call.endpoint.route, status, elapsedMs)
    return elapsedMs
  }

  /**
   * Serves a request that node:http has parsed. Returns false, without touching the request, if Fastify must handle it.
   */
  tryServe(request: IncomingMessage, response: ServerResponse): boolean {
    const call = this.match(request)
    if (typeof call === 'string') return false
    response.on('finish', () => this.recordSent(call, response.statusCode))
    const body = call.bodyType && this.#bodies.receive(request, response, call.bodyType)
    void this.handle(call, body).then(() => {
      // `Connections.fail` has already responded, because the body timed out or was malformed.
      if (response.headersSent) return
      this.#responseRules.beforeSend(request, response, call, call.body)
      response.writeHead(call.status, call.headers as string[]).end(call.body)
    })
    return true
  }
}
