import { type IncomingMessage, METHODS, type ServerResponse, STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import type { HttpCounters } from '../admin/metrics/http-counters.js'
import type { HttpLimits } from '../config/http-limits.js'
import type { RequestErrorCode } from '../keyspace/request-error.js'
import type { ByteBudget, Reservation } from './byte-budget.js'
import { errorBody, errorStatus } from './http-error.js'
import { jsonType } from './kv-context.js'
import { closeLingering } from './lingering-close.js'

/** Longest request line with headers, in bytes. It is also Node's default. */
export const headerBytesMax = 16 * 1024
/** Estimated memory of a request that waits for the one before it. */
const waitingRequestBytes = 4096

interface Connection {
  /** The response to the latest request. */
  latest: ServerResponse | undefined
  /** `latest` is not closed. Under Deno a response does not tell that. */
  isBusy: boolean
  /** Requests that wait for the one before them. */
  waiting: number
  /** `socket.bytesRead` when `latest` was closed. If it is greater now, another request has begun to arrive. */
  bytesRead: number
  /** A malformed request came, or the connection is closing: later requests are ignored. */
  failed: boolean
  /** Unsent answers and waiting requests. */
  reservation: Reservation
}

const methods = new Set(METHODS)

/**
 * Runs the requests of each connection one after another. A request starts when the answer before it has been handed to
 * the operating system, so that a client which pipelines requests and reads slowly has one answer in memory, not all of
 * them.
 */
export class Connections {
  readonly #open = new Map<Socket, Connection>()
  readonly #responseBudget: ByteBudget
  readonly #counters: HttpCounters
  readonly #limits: HttpLimits
  #closing = false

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
    // Node resumes the socket at the end of every request.
    const resume = socket.resume.bind(socket)
    socket.resume = () => (connection.waiting > 0 ? socket : resume())
    // node:http calls it after a response with "connection: close".
    socket.destroySoon = () => {
      socket.destroySoon = () => {}
      socket.resume = resume
      const { failed, waiting, latest } = connection
      // A client that did not ask for the close may have pipelined more. A stopping node does not wait for idle clients.
      const maySendMore = failed || waiting > 0 || !latest?.req.complete || (latest.shouldKeepAlive && !this.#closing)
      connection.failed = true
      if (maySendMore) closeLingering(socket, this.#limits, latest?.req)
      else socket.end(() => socket.destroy())
    }
  }

  /** Calls `run` when the requests before this one are done. */
  queue(request: IncomingMessage, response: ServerResponse, run: () => void): void {
    const { socket } = request
    const connection = this.#open.get(socket)
    if (connection === undefined || connection.failed) return
    const previous = connection.isBusy ? connection.latest : undefined
    connection.latest = response
    connection.isBusy = true
    response.on('close', () => {
      connection.bytesRead = socket.bytesRead
      if (connection.latest !== response) return
      connection.isBusy = false
      if (this.#closing) socket.destroySoon()
    })
    // Node's parser accepts RTSP, whose methods no route can have.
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
    // One request per turn of the event loop: other connections must not wait for a long pipeline.
    previous.once('close', () => setImmediate(next))
  }

  /** Counts the bytes of an answer until it is sent. */
  countResponse(response: ServerResponse, bytes: number): void {
    const connection = response.socket === null ? undefined : this.#open.get(response.socket)
    if (connection === undefined) return
    this.#responseBudget.reserve(connection.reservation, bytes)
    response.once('close', () => this.#responseBudget.release(connection.reservation, bytes))
  }

  /** Answers a malformed or late request, after the requests before it, and closes the connection. */
  fail(socket: Socket, code: string | undefined): void {
    const connection = this.#open.get(socket)
    if (connection?.failed === true) return
    this.#counters.clientErrors++
    if (connection === undefined || !socket.writable || code === 'ECONNRESET') {
      socket.destroy()
      return
    }
    connection.failed = true
    // Requests that will be ignored must not pile up in node:http while earlier ones are answered.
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

  /** Closes idle connections now, and the others when their answers are sent. */
  closeIdle(): void {
    this.#closing = true
    for (const [socket, { isBusy, bytesRead }] of this.#open)
      if (!isBusy && socket.bytesRead === bytesRead) socket.destroy()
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
        `request line and headers have at most ${headerBytesMax} bytes: a longer key goes into the body ` +
          'of POST /api/v1/kv/batch or batch/write',
      )
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return errorOf('CASKADE_TIMEOUT', 'the request took too long to arrive')
    default:
      return errorOf('CASKADE_BAD_REQUEST', 'this is not a well-formed HTTP/1.1 request')
  }
}
