import { Buffer } from 'node:buffer'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { performance } from 'node:perf_hooks'
import type { TSchema } from 'typebox'
import { percentDecode } from '../keyspace/percent-bytes.js'
import type { Arrival } from '../routing/request/request-timeouts.js'
import { largeReplyBytes } from '../routing/request/response-limits.js'
import { settleWith } from '../routing/request/result-sink.js'
import { runSingles, type SingleRequest } from '../routing/single-run.js'
import type { Caller } from './auth/caller.js'
import type { Logins } from './auth/logins.js'
import { readBatch, runTransaction, writeBatch } from './data/batch-handlers.js'
import { deleteRecord, getRecord, putRecord } from './data/record-handlers.js'
import { type BodyReader, type BodyType, bodyTypes } from './input/body-reader.js'
import { queryValidator } from './input/query-validator.js'
import type { RequestChecks } from './input/request-checks.js'
import type { RequestHead } from './input/request-head.js'
import { recordPath, recordRoute } from './input/request-headers.js'
import type { KvContext, Responding, ResponseBody } from './kv-context.js'
import { BatchReadQuery, DeleteQuery, NoQuery, PutQuery, ReadQuery, WriteQuery } from './kv-schema.js'
import type { ResponseRules } from './response-rules.js'

/** A route handler, which may also throw instead of calling `call`. `query` has passed the endpoint's schema. */
type Handler = (
  context: KvContext,
  key: Buffer,
  query: never,
  body: Buffer | undefined,
  call: DirectCall,
  arrival: Arrival | undefined,
) => void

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
  ['GET', endpoint(recordRoute, ReadQuery, getRecord)],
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
    endpoint(path, schema, (context, _, query, body, call) => call.succeeded(handle(context, query, body, call))),
  ]),
)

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

/** What `DirectRoute.match` has derived from a request's head, apart from its key and its user. */
export interface Admission {
  readonly endpoint: Endpoint
  readonly query: unknown
  /** The body's content type, or `undefined` if the request has no body. */
  readonly bodyType: BodyType | undefined
}

/** A head like one that was admitted before. It has only the headers that handlers read, and no `url`. */
export interface RepeatedHead extends RequestHead {
  readonly admission: Admission
  readonly key: Buffer
  /** Where the input has the value of `Authorization`. Both are 0 without that header. */
  readonly loginStart: number
  readonly loginEnd: number
}

export interface Responder {
  /** Sends the response. A long one may come from inside the cluster node, so its sending must start no request. */
  respond(call: DirectCall): void
}

/**
 * A request that the Fastify-free fast path (`DirectRoute`) has accepted, together with the response being built for
 * it.
 */
export class DirectCall implements Responding, SingleRequest {
  readonly startMs = performance.now()
  readonly head: RequestHead
  readonly request: Responding['request']
  readonly admission: Admission
  readonly key: Buffer
  requestBody: Buffer | undefined = undefined
  responder: Responder | undefined = undefined
  status = 200
  /** The response headers, as alternating names and values. */
  readonly headers: (string | number)[] = []
  body: ResponseBody = undefined
  /** Whether the response has `connection: close`. */
  closes = false
  readonly #route: DirectRoute

  constructor(route: DirectRoute, head: RequestHead, caller: Caller, admission: Admission, key: Buffer) {
    this.#route = route
    this.head = head
    this.request = { headers: head.headers, caller }
    this.admission = admission
    this.key = key
  }

  get isSingle(): boolean {
    return this.admission.endpoint.route === recordRoute
  }

  get isRead(): boolean {
    return this.head.method === 'GET'
  }

  start(arrival: Arrival | undefined): void {
    this.#route.start(this, arrival)
  }

  succeeded(body: ResponseBody | Promise<ResponseBody>): void {
    if (body instanceof Promise) settleWith(this, body)
    else this.#route.succeed(this, body)
  }

  failed(error: unknown): void {
    this.#route.fail(this, error)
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
  /** The single requests that have arrived in this turn, and the calls whose short responses are ready. */
  #arrived: DirectCall[] = []
  #ready: DirectCall[] = []
  #isTurnDue = false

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
      if (isRecordPath) key = percentDecode(path.slice(recordPath.length))
    } catch {
      return 'checks'
    }
    const caller = this.#logins.authenticateSync(head)
    return caller === undefined
      ? 'checks'
      : new DirectCall(this, head, caller, { endpoint: matched, query: query.value, bodyType: type }, key)
  }

  /**
   * Like `match`, with only the checks whose results can change or depend on the request. Returns `undefined` if `match`
   * must decide. `input` has the bytes of the request.
   */
  matchRepeated(head: RepeatedHead, bodyBytes: number, input: Buffer): DirectCall | undefined {
    const { admission, loginStart, loginEnd } = head
    if (!this.#checks.canServeRecords) return undefined
    if (admission.bodyType !== undefined && bodyBytes > this.#bodies.bytesMax(admission.bodyType)) return undefined
    const caller =
      loginEnd === 0
        ? this.#logins.authenticateSync(head)
        : this.#logins.authenticateCached(head, input, loginStart, loginEnd)
    return caller && new DirectCall(this, head, caller, admission, head.key)
  }

  /** Runs a request. One for a single key starts at the end of the event loop turn, together with the others. */
  handle(call: DirectCall, body: Buffer | undefined, responder: Responder): void {
    call.requestBody = body
    call.responder = responder
    if (call.isSingle) {
      this.#arrived.push(call)
      this.#scheduleTurn()
    } else this.start(call, undefined)
  }

  start(call: DirectCall, arrival: Arrival | undefined): void {
    const { head, requestBody } = call
    const { endpoint: matched, query, bodyType } = call.admission
    try {
      if (bodyType !== undefined) this.#bodies.check(requestBody!, head.headers, bodyType)
    } catch (error) {
      this.#failUnread(call, error)
      return
    }
    try {
      this.#checks.checkOpen(head.method!, matched.route)
      matched.handle(this.#context, call.key, query as never, bodyType && requestBody, call, arrival)
    } catch (error) {
      this.fail(call, error)
    }
  }

  succeed(call: DirectCall, body: ResponseBody): void {
    try {
      this.#checks.checkOpen(call.head.method!, call.admission.endpoint.route, true)
      this.#responseRules.checkRoom(call.head.method!, call.admission.endpoint.route, body)
    } catch (error) {
      this.fail(call, error)
      return
    }
    this.#complete(call, body)
  }

  fail(call: DirectCall, error: unknown): void {
    this.#complete(call, this.#responseRules.renderError(error, call.head, call.admission.endpoint.route, call))
  }

  /** Closes the connection if the body could not be read, as Fastify does. */
  #failUnread(call: DirectCall, error: unknown): void {
    call.header('connection', 'close')
    this.fail(call, error)
  }

  #complete(call: DirectCall, body: ResponseBody): void {
    call.body = body
    if (body !== undefined)
      call.header('content-length', typeof body === 'string' ? Buffer.byteLength(body) : body.length)
    // Writing responses back to back is faster than interleaving them with request handling. Long ones would pile up in
    // memory meanwhile, because they count against the memory budget only once they are being sent.
    if (body !== undefined && body.length >= largeReplyBytes) call.responder!.respond(call)
    else {
      this.#ready.push(call)
      this.#scheduleTurn()
    }
  }

  #scheduleTurn(): void {
    if (this.#isTurnDue) return
    this.#isTurnDue = true
    setImmediate(this.#endTurn)
  }

  readonly #endTurn = (): void => {
    const arrived = this.#arrived
    this.#arrived = []
    if (arrived.length > 0) runSingles(this.#context.router, arrived)
    const ready = this.#ready
    this.#ready = []
    this.#isTurnDue = false
    for (const call of ready) call.responder!.respond(call)
  }

  /** Records the metrics of a sent response, and returns the request's duration in milliseconds. */
  recordSent(call: DirectCall, status = call.status): number {
    const elapsedMs = performance.now() - call.startMs
    this.#responseRules.recordSent(call.head.method!, call.admission.endpoint.route, status, elapsedMs)
    if (call.isSingle) this.#responseRules.logIfSlow(call.head, call.key, elapsedMs)
    return elapsedMs
  }

  /**
   * Serves a request that node:http has parsed. Returns false, without touching the request, if Fastify must handle it.
   */
  tryServe(request: IncomingMessage, response: ServerResponse): boolean {
    const call = this.match(request)
    if (typeof call === 'string') return false
    response.on('finish', () => this.recordSent(call, response.statusCode))
    const responder: Responder = {
      respond: () => {
        // `Connections.fail` has already responded, because the body timed out or was malformed.
        if (response.headersSent) return
        this.#responseRules.beforeSend(request, response, call, call.body)
        response.writeHead(call.status, call.headers as string[]).end(call.body)
      },
    }
    const { bodyType } = call.admission
    call.responder = responder
    if (bodyType === undefined) this.handle(call, undefined, responder)
    else
      this.#bodies.receive(request, response, bodyType).then(
        (body) => this.handle(call, body, responder),
        (error: unknown) => this.#failUnread(call, error),
      )
    return true
  }
}
