import type { Buffer } from 'node:buffer'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import { receiveInto } from '@caskade/cluster/internal'
import { ownedBuffer } from '@caskade/engine'
import { invariant } from '@caskade/engine/internal'
import type { DelegationReason } from '../../admin/metrics/http-counters.js'
import { largeReplyBytes } from '../../routing/request/response-limits.js'
import type { DirectCall, DirectRoute, Responder } from '../direct-route.js'
import type { Reservation } from '../port/byte-budget.js'
import { closeLingering } from '../port/lingering-close.js'
import { isBatchGet, paddedPost } from './batch-get.js'
import { OwnHeads } from './known-heads.js'
import type { ParsedRequest, Unparsed } from './llhttp.js'
import { SocketBridge } from './socket-bridge.js'
import type { SocketPath } from './socket-path.js'

/**
 * Maximum number of socket reads for one request before it is left to node:http. Each read parses the request again
 * from its start.
 */
const readsMax = 64
/** As in node:http, an idle connection stays open this much longer than the `Keep-Alive` header announces. */
const keepAliveMarginMs = 1000

/**
 * One HTTP client connection whose requests are parsed and served straight from the socket where possible. `SocketPath`
 * creates it, and calls `checkTimeouts` periodically.
 *
 * It serves one complete request at a time, if `DirectRoute` accepts the request, and never writes protocol errors
 * itself. Any other request is delegated to node:http from its first byte, through a stand-in stream (`SocketBridge`).
 * This class takes over again once node:http has no request in progress.
 */
export class SocketConnection implements Responder {
  readonly #path: SocketPath
  readonly #socket: Socket
  /** The stream that stands in for the socket. Set only while node:http serves the connection. */
  #bridge: SocketBridge | undefined
  /**
   * The stand-in stream that node:http used last. It is kept for reuse, because creating one takes longer than serving
   * a request.
   */
  #idleBridge: SocketBridge | undefined
  /** Received bytes that have not been served yet. They always start at the first byte of a request. */
  #pending: Buffer | undefined
  #reads = 0
  readonly #heads = new OwnHeads()
  /**
   * The pending request, once its headers have passed the checks. As in node:http, the checks are not repeated when the
   * body arrives.
   */
  #admitted: DirectCall | undefined
  /**
   * The time at which the connection started waiting for its first request or for the rest of a request. `undefined` if
   * it is not waiting.
   */
  #waitingSinceMs: number | undefined = performance.now()
  /** Whether a request is running, or is waiting for the server to create its HTTP route handlers on first use. */
  #isBusy = false
  /**
   * This connection's share of the memory budget for request bodies. It covers `#pending` and the running request's
   * body.
   */
  readonly #received: Reservation = { bytes: 0, sinceMs: 0, abort: undefined }
  readonly #unsent: Reservation = { bytes: 0, sinceMs: 0, abort: () => this.destroy() }

  constructor(path: SocketPath, socket: Socket) {
    this.#path = path
    this.#socket = socket
    const { port } = path
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (this.#bridge === undefined) port.openConnections.fail(socket, error.code)
      else this.#bridge.destroy(error)
    })
    socket.on('end', () => {
      if (this.#bridge === undefined) this.#continue()
      else this.#bridge.push(null)
    })
    socket.on('timeout', () => this.destroy())
    socket.once('close', () => {
      this.#bridge?.destroy()
      this.#idleBridge?.destroy()
      port.bodyBudget.release(this.#received)
      port.responseBudget.release(this.#unsent)
    })
    this.#restartIdleTimer()
    receiveInto(socket, path.parser.input, (bytes, length) => this.#receive(bytes, length))
  }

  #restartIdleTimer(): void {
    this.#socket.setTimeout(this.#path.limits.idleTimeoutMs + keepAliveMarginMs)
  }

  #receive(bytes: Buffer, length: number): void {
    if (this.#bridge !== undefined) this.#bridge.feed(bytes.subarray(0, length))
    else if (bytes === this.#path.parser.input && this.#pending === undefined && !this.#isBusy) this.#serve(length)
    else {
      this.#buffer(bytes.subarray(0, length))
      if (this.#isBusy) this.#socket.pause()
      else this.#continue()
    }
  }

  #buffer(bytes: Buffer): void {
    const pending = ownedBuffer((this.#pending?.length ?? 0) + bytes.length)
    bytes.copy(pending, this.#pending?.copy(pending))
    this.#pending = pending
    this.#reads++
    this.#path.port.bodyBudget.reserve(this.#received, bytes.length)
  }

  #takePending(): Buffer | undefined {
    const pending = this.#pending
    this.#pending = this.#admitted = undefined
    this.#reads = 0
    if (pending !== undefined) this.#path.port.bodyBudget.release(this.#received, pending.length)
    return pending
  }

  /** Processes the buffered input, unless a request is running. */
  #continue(): void {
    const socket = this.#socket
    if (this.#isBusy || socket.destroyed) return
    if (socket.isPaused()) socket.resume()
    const pending = this.#pending
    const { parser } = this.#path
    if (pending === undefined) {
      if (socket.readableEnded) socket.destroySoon()
    } else if (pending.length > parser.input.length) this.#delegate('size')
    else this.#serve(pending.copy(parser.input))
  }

  /**
   * Parses the first `length` bytes of the parser's input, and then runs the request, waits for more input, or
   * delegates to node:http.
   */
  #serve(length: number): void {
    const { parser, heads, port } = this.#path
    const { direct } = port
    const repeated = this.#admitted === undefined ? heads.parse(this.#heads, length, this.#socket) : undefined
    const repeatedCall = repeated && direct!.matchRepeated(repeated, repeated.body.length, parser.input)
    if (repeatedCall !== undefined) {
      port.counters.repeatedHeads++
      this.#run(direct!, repeated!, repeatedCall)
      return
    }
    let request = parser.parse(length, this.#socket)
    if (request === 'syntax' || request === 'fallback') request = this.#parseBatchGet(length) ?? request
    if (request === 'blank') {
      this.#takePending()
      this.#continue()
      return
    }
    const call = typeof request === 'string' ? request : (this.#admitted ?? direct?.match(request) ?? 'starting')
    if (typeof call !== 'string' && (request as ParsedRequest).body !== undefined) {
      if (call.isSingle && this.#admitted === undefined)
        heads.learn(this.#heads, length, request as ParsedRequest, call.admission)
      this.#run(direct!, request as ParsedRequest, call)
      return
    }
    if (this.#pending === undefined) this.#buffer(parser.input.subarray(0, length))
    if (call === 'starting') this.#waitForRoutes()
    else if (call === 'partial') this.#waitForRest(undefined)
    else if (typeof call === 'string') this.#delegate(call)
    else this.#waitForRest(call)
  }

  /** Parses a BATCH_GET request as a POST. Returns `undefined` for any other request. */
  #parseBatchGet(length: number): ParsedRequest | Unparsed | undefined {
    const { parser } = this.#path
    const match = isBatchGet(parser.input, length)
    if (match !== true) return match || undefined
    parser.input.write(paddedPost)
    this.#pending?.write(paddedPost)
    return parser.parse(length, this.#socket)
  }

  #waitForRoutes(): void {
    this.#isBusy = true
    void this.#path.port.prepare().then(() => {
      this.#isBusy = false
      this.#continue()
    })
  }

  #waitForRest(admitted: DirectCall | undefined): void {
    this.#admitted = admitted
    if (this.#reads === 1 || this.#waitingSinceMs === undefined) this.#waitingSinceMs = performance.now()
    if (this.#socket.readableEnded) this.#delegate('syntax')
    else if (this.#reads >= readsMax) this.#delegate('slow')
    // Hand the request to node:http if the memory budget for bodies is full, because only a body that node:http reads
    // can be aborted to free memory.
    else if (this.#path.port.bodyBudget.isFull) this.#delegate('size')
  }

  #run(direct: DirectRoute, request: ParsedRequest, call: DirectCall): void {
    const body = request.body!
    this.#isBusy = true
    this.#waitingSinceMs = undefined
    this.#takePending()
    const { port } = this.#path
    port.counters.directRequests++
    if (body.length > 0) port.bodyBudget.reserve(this.#received, body.length)
    direct.handle(call, body, this)
  }

  respond(reply: DirectCall): void {
    const { port, responses } = this.#path
    const direct = port.direct!
    const request = reply.head as ParsedRequest
    const { length } = reply.requestBody!
    if (length > 0) port.bodyBudget.release(this.#received, length)
    if (!this.#socket.writable) {
      this.destroy()
      return
    }
    if (port.isClosing) reply.header('connection', 'close')
    const rest = responses.send(this.#socket, reply, request.keepsAlive)
    if (rest === undefined) {
      this.#finish(direct, request, reply)
      return
    }
    const bodyBytes = reply.body?.length ?? 0
    if (bodyBytes >= largeReplyBytes) port.responseBudget.reserve(this.#unsent, bodyBytes)
    responses.queue(this.#socket, rest, (error) => {
      port.responseBudget.release(this.#unsent)
      if (!error) this.#finish(direct, request, reply)
    })
  }

  #finish(direct: DirectRoute, { keepsAlive }: ParsedRequest, reply: DirectCall): void {
    const held = this.#received.bytes + this.#unsent.bytes
    const pending = this.#pending?.length ?? 0
    invariant(
      held <= pending,
      'after a response, a connection must hold only its %s bytes of input, not %s',
      pending,
      held,
    )
    const elapsedMs = direct.recordSent(reply)
    if (keepsAlive && !reply.closes) {
      // After a slow request, restart the socket's idle timeout, so that the client gets its full keep-alive time. The
      // timeout has been running since the request arrived, because `ResponseWriter.send` does not restart it.
      if (elapsedMs > keepAliveMarginMs / 2) this.#restartIdleTimer()
      this.#isBusy = false
      this.#continue()
    } else if (this.#pending !== undefined || (keepsAlive && !this.#path.port.isClosing)) {
      this.#takePending()
      closeLingering(this.#use(this.#newBridge()), this.#path.limits)
    } else this.#socket.destroySoon()
  }

  #newBridge(): SocketBridge {
    const bridge = new SocketBridge(this.#socket, () => {
      this.#idleBridge = bridge
      this.#bridge = this.#waitingSinceMs = undefined
      this.#continue()
    })
    // Add a listener that ignores errors. node:http removes its own error listener after a CONNECT request, and an
    // error without any listener would be thrown.
    return bridge.on('error', () => {})
  }

  #use(bridge: SocketBridge): SocketBridge {
    this.#bridge = bridge
    // If the client has finished sending, end the bridge's input too. Use a microtask, so that the caller can first
    // pass the buffered bytes to the bridge.
    if (this.#socket.readableEnded) queueMicrotask(() => bridge.push(null))
    return bridge
  }

  #delegate(reason: DelegationReason): void {
    const { port, accept } = this.#path
    port.counters.delegations[reason]++
    // If the request arrived in a single socket read, nothing has waited for it. Clear the start time of the request
    // timeout, which may date from when the connection was opened.
    if (this.#reads === 1 && reason !== 'slow') this.#waitingSinceMs = undefined
    const idle = this.#idleBridge
    this.#idleBridge = undefined
    // The cached `SocketBridge` may be unusable, because a stopping node destroys idle ones.
    const bridge = this.#use(idle === undefined || idle.destroyed ? this.#newBridge() : idle)
    if (bridge === idle) bridge.reuse()
    else bridge.attach(accept)
    const pending = this.#takePending()
    if (pending !== undefined) bridge.feed(pending)
  }

  /**
   * Delegates a slow request to node:http, and enforces its timeouts. They count from the request's first byte, whereas
   * node:http's own timeouts would start only at the delegation.
   */
  checkTimeouts(nowMs: number): void {
    if (this.#waitingSinceMs === undefined || this.#isBusy) return
    const { limits, port } = this.#path
    // While the node is stopping, only its drain time limits a request whose headers were accepted.
    if (port.isClosing && this.#admitted !== undefined) return
    const waitedMs = nowMs - this.#waitingSinceMs
    const delegateAfterMs = this.#pending === undefined ? limits.headersTimeoutMs : limits.checkIntervalMs
    if (this.#bridge === undefined && waitedMs >= delegateAfterMs) this.#delegate('slow')
    const bridge = this.#bridge
    if (bridge === undefined || bridge.hasCompleteRequest || bridge.readableLength > 0) return
    if (waitedMs >= (bridge.request === undefined ? limits.headersTimeoutMs : limits.requestTimeoutMs))
      port.openConnections.fail(bridge as unknown as Socket, 'ERR_HTTP_REQUEST_TIMEOUT')
  }

  /** Whether no request is running or arriving. While node:http serves the connection, `Connections` knows that. */
  get isIdle(): boolean {
    return this.#bridge === undefined && this.#pending === undefined && !this.#isBusy
  }

  destroy(): void {
    this.#bridge?.destroy()
    this.#socket.destroy()
  }
}
