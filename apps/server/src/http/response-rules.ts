import type { IncomingMessage, ServerResponse } from 'node:http'
import { entityTag } from '../keyspace/condition.js'
import type { RequestErrorCode } from '../keyspace/request-error.js'
import { type SlowLog, shortened } from '../redis/statistics/slow-log.js'
import { kind } from '../routing/request/operation-kinds.js'
import { largeReplyBytes, overloaded } from '../routing/request/response-limits.js'
import type { Traffic } from '../routing/request/traffic.js'
import type { Router } from '../routing/router.js'
import { originOf } from './auth/caller.js'
import { eventsType, isEventSource, retryStream } from './event-source.js'
import { errorBody, errorResponse } from './http-error.js'
import type { RequestHead } from './input/request-head.js'
import { hasBody } from './input/request-headers.js'
import { jsonType, type Reply } from './kv-context.js'
import type { HttpPort } from './port/http-port.js'

const lengthOf = (body: unknown): number => (typeof body === 'string' || Buffer.isBuffer(body) ? body.length : 0)
const isRead = (method: string, route: string): boolean =>
  method === 'GET' || method === 'HEAD' || route === '/api/v1/kv/batch'

/** Called for errors that the client did not cause. */
export type OnFailure = (error: unknown, code: RequestErrorCode, request: { method: string; route: string }) => void

/**
 * The handling that Fastify and `DirectRoute` share for every response: error formatting and logging, connection
 * closing, the response budget, metrics and the slow log.
 */
export class ResponseRules {
  readonly #port: HttpPort
  readonly #traffic: Traffic
  readonly #onFailure: OnFailure
  readonly #slowLog: SlowLog
  readonly #runtime: Router['runtime']

  constructor(port: HttpPort, { traffic, runtime }: Router, slowLog: SlowLog, onFailure: OnFailure) {
    this.#runtime = runtime
    this.#slowLog = slowLog
    this.#port = port
    this.#traffic = traffic
    this.#onFailure = onFailure
  }

  /**
   * Sets the status and headers of an error response, and returns its body. Server errors are logged, except for
   * overload and shutdown. `deleted` is the number of keys that a bulk deletion had deleted before it failed.
   */
  renderError(error: unknown, request: RequestHead, route: string, reply: Reply, deleted?: number): string {
    const { method = '', headers } = request
    const failure = { ...errorResponse(error), deleted }
    const { status, code, version } = failure
    if (status >= 500 && code !== 'CASKADE_OVERLOADED' && code !== 'CASKADE_CLOSED')
      this.#onFailure(error, code, { method, route })
    if (status >= 500 && isEventSource(request)) {
      reply.code(200)
      reply.header('content-type', eventsType)
      reply.header('cache-control', 'no-store')
      return retryStream(errorBody(failure))
    }
    if (code === 'CASKADE_OVERLOADED' || code === 'CASKADE_UNAVAILABLE') reply.header('retry-after', '1')
    if (status === 415 && 'content-encoding' in headers) reply.header('accept-encoding', 'identity')
    if (version !== undefined && version !== 0) reply.header('etag', entityTag(version))
    reply.code(status)
    reply.header('content-type', jsonType)
    return errorBody(failure)
  }

  /** Refuses the large response to a read if keeping it would disconnect clients that are not slow. @throws RequestError */
  checkRoom(method: string, route: string, body: unknown): void {
    const bytes = lengthOf(body)
    if (bytes >= largeReplyBytes && isRead(method, route) && !this.#port.responseBudget.hasRoomFor(bytes))
      throw overloaded()
  }

  beforeSend(request: IncomingMessage, response: ServerResponse, reply: Reply, body: unknown): void {
    // Close the connection if the node is stopping, or if the request body was not read, even if all of it has arrived.
    if (this.#port.isClosing || (hasBody(request.headers) && !request.readableEnded))
      reply.header('connection', 'close')
    const bytes = lengthOf(body)
    if (bytes >= largeReplyBytes) this.#port.openConnections.countResponse(response, bytes)
  }

  /** Adds a request for one key to the slow log of the Redis port, if it has taken long enough. */
  logIfSlow(request: RequestHead, key: Buffer, elapsedMs: number): void {
    const slowLog = this.#slowLog
    if (!slowLog.isSlow(elapsedMs) || !slowLog.admitsWait(elapsedMs, this.#runtime.nowMs())) return
    const args = ['HTTP', request.method!, shortened(key, 0, key.length)]
    slowLog.add(() => args, elapsedMs, this.#runtime.wallMs(), originOf(request).address, '')
  }

  recordSent(method: string, route: string, status: number, elapsedMs: number): void {
    this.#port.counters.add(method, route, status, elapsedMs / 1000)
    const traffic = this.#traffic
    // The admin page counts only requests for records.
    if (!traffic.isWatched || (!route.startsWith('/api/v1/kv') && route !== '/api/v1/transactions')) return
    traffic.latencies.add(isRead(method, route) ? kind.httpRead : kind.httpWrite, elapsedMs * 1000)
    // A missing record (404) or a failed condition (412) does not count as an error.
    if (status >= 400 && status !== 404 && status !== 412) traffic.httpErrors++
  }
}
