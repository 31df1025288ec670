import { type IncomingMessage, METHODS, type ServerResponse, STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import type { HttpCounters } from '../../admin/metrics/http-counters.js'
import type { HttpLimits } from '../../config/http-limits.js'
import type { RequestErrorCode } from '../../keyspace/request-error.js'
import { errorBody, errorStatus } from '../http-error.js'
import { jsonType } from '../kv-context.js'
import type { ByteBudget, Reservation } from './byte-budget.js'
import { closeLingering } from './lingering-close.js'

/** Maximum size of the request line and headers, in bytes. This equals Node's default. */
export const headerBytesMax = 16 * 1024
/** Estimated memory use of a pipelined request that is waiting for its predecessor. */
const waitingRequestBytes = 4096

interface Connection {
  /** The response to the latest request. */
  latest: ServerResponse | undefined
  /** Whether `latest` is still open. It is tracked here because Deno's responses do not expose it. */
  isBusy: boolean
  /** Number of pipelined requests that are waiting for their predecessors. */
  waiting: number
  /**
   * The value of `socket.bytesRead` when `latest` closed. A higher current value means that another request has started
   * to arrive.
   */
  bytesRead: number
  /** Set after a malformed request, or when the connection is closing. Later requests are ignored. */
  failed: boolean
  /** Memory reserved for unsent responses and waiting requests. */
  reservation: Reservation
}

const methods = new Set(METHODS)

/**
 * Tracks the connections that node:http serves, and runs each connection's requests one at a time. `HttpPort` passes it
 * every request and client error.
 *
 * A request starts only after the previous response has been handed to the operating system. A client that pipelines
 * requests and reads slowly therefore has only one response in memory. Waiting requests and large unsent responses
 * count against the response budget.
 */
export class Connections {
  /** Set by the port when it stops listening. */
  isClosing = false
  readonly #open = new Map<Socket, Connection>()
  readonly #responseBudget: ByteBudget
  readonly #counters: HttpCounters
  readonly #limits: HttpLimits

  constructor(responseBudget: ByteBudget, counters: HttpCounters, limits: HttpLimits) {
    this.#limits = limits
    this.#responseBudget = responseBudget
    this.#counters = counters
  }

  add(socket: Socket): void {
    const reservation = { bytes: 0, sinceMs: 0, abort: () => void socket.destroy() }
    const connection: Connection = {
      latest: undefined,
      isBusy: false,
      waiting: 0,
      bytesRead: 0,
      failed: false,
      reservation,
    }
    this.#open.set(socket, connection)
    socket.once('close', () => {
      this.#open.delete(socket)
      this.#responseBudget.release(reservation)
    })
    // Keep the socket paused while requests are waiting. Node would otherwise resume it at the end of every request.
    const resume = socket.resume.bind(socket)
    socket.resume = () => (connection.waiting > 0 ? socket : resume())
    // node:http calls `destroySoon` after a response with "connection: close".
    socket.destroySoon = () => {
      socket.destroySoon = () => {}
      socket.resume = resume
      const { failed, waiting, latest } = connection
      // If more input may arrive, half-close the socket and discard that input (a lingering close). A keep-alive client
      // may have pipelined more requests, so it counts too, unless the node is stopping and must not wait for idle
      // clients.
      const maySendMore = failed || waiting > 0 || !latest?.req.complete || (latest.shouldKeepAlive && !this.isClosing)
      connection.failed = true
      if (maySendMore) closeLingering(socket, this.#limits, latest?.req)
      else socket.end(() => socket.destroy())
    }
  }

  /** Calls `run` once the connection's earlier requests have finished. */
  queue(request: IncomingMessage, response: ServerResponse, run: () => void): void {
    const { socket } = request
    const connection = this.#open.get(socket)
    if (connection === undefined || connection.failed) return
    const previous = connection.isBusy ? connection.latest : undefined
    connection.latest = response
    connection.isBusy = true
    response.on('close', () => {
      connection.bytesRead = socket.bytesRead
      if (connection.latest === response) connection.isBusy = false
    })
    // Reject RTSP methods, which Node's parser accepts but no route can handle.
    if (!methods.has(request.method!)) {
      this.fail(socket, undefined)
      return
    }
    if (previous === undefined) {
      run()
      return
    }
    connection.waiting++
    this.#responseBudget.reserve(connection.reservation, waitingRequestBytes)
    socket.pause()
    const next = () => {
      connection.waiting--
      this.#responseBudget.release(connection.reservation, waitingRequestBytes)
      if (connection.waiting === 0) socket.resume()
      if (socket.writable && !response.writableEnded) run()
    }
    // Run one request per event loop turn, so that a long pipeline does not starve other connections.
    previous.once('close', () => setImmediate(next))
  }

  /** Counts a response's bytes against the memory budget for responses until it has been sent. */
  countResponse(response: ServerResponse, bytes: number): void {
    const connection = response.socket === null ? undefined : this.#open.get(response.socket)
    if (connection === undefined) return
    this.#responseBudget.reserve(connection.reservation, bytes)
    response.once('close', () => this.#responseBudget.release(connection.reservation, bytes))
  }

  /**
   * Sends an error response for a malformed or timed-out request, after the responses to earlier requests, and closes
   * the connection.
   */
  fail(socket: Socket, code: string | undefined): void {
    const connection = this.#open.get(socket)
    if (connection?.failed === true) return
    if (code !== 'ECONNRESET') this.#counters.clientErrors++
    if (connection === undefined || !socket.writable || code === 'ECONNRESET') {
      socket.destroy()
      return
    }
    connection.failed = true
    // Discard further input, so that ignored requests do not pile up in node:http while earlier responses are being
    // sent.
    socket.removeAllListeners('data').on('data', () => {})
    const { latest } = connection
    const [status, body] = failure(code)
    const headers = { 'content-type': jsonType, 'content-length': Buffer.byteLength(body), connection: 'close' }
    const respondRaw = () => {
      const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
      if (socket.writable) socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join('')}\r\n${body}`)
      socket.destroySoon()
    }
    if (latest === undefined || !connection.isBusy) respondRaw()
    else if (latest.req.complete) latest.once('close', respondRaw)
    else if (latest.headersSent) latest.once('close', () => socket.destroySoon())
    else latest.writeHead(status, headers).end(body)
  }

  /** The connections on which no request is running or arriving. */
  idle(): Socket[] {
    return [...this.#open].flatMap(([socket, { isBusy, bytesRead }]) =>
      !isBusy && socket.bytesRead === bytesRead ? [socket] : [],
    )
  }
}

function failure(code: string | undefined): [status: number, body: string] {
  const errorOf = (errorCode: RequestErrorCode, message: string): [number, string] => [
    errorStatus[errorCode],
    errorBody({ status: errorStatus[errorCode], code: errorCode, message, version: undefined }),
  ]
  switch (code) {
    case 'HPE_HEADER_OVERFLOW':
      return errorOf(
        'CASKADE_HEADERS_TOO_LARGE',
        `the request line and headers must have at most ${headerBytesMax} bytes: send a longer key in the body ` +
          'of POST /api/v1/kv/batch or batch/write',
      )
    case 'HPE_INVALID_METHOD':
      return errorOf(
        'CASKADE_BAD_REQUEST',
        'the request is not valid HTTP/1.1, or its method is unknown. Instead of BATCH_GET, send POST /api/v1/kv/batch',
      )
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return errorOf('CASKADE_TIMEOUT', 'the request took too long to arrive')
    default:
      return errorOf('CASKADE_BAD_REQUEST', 'the request is not valid HTTP/1.1')
  }
}
