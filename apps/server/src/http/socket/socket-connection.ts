import { Buffer } from 'node:buffer'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import { receiveInto } from '@caskade/cluster'
import type { DelegationReason } from '../../admin/metrics/http-counters.js'
import type { Reservation } from '../byte-budget.js'
import type { DirectCall, DirectRoute } from '../direct-route.js'
import { closeLingering } from '../lingering-close.js'
import { countedResponseBytesMin } from '../response-rules.js'
import type { ParsedRequest } from './llhttp.js'
import { SocketBridge } from './socket-bridge.js'
import type { SocketPath } from './socket-path.js'

/** Maximum number of reads for one request. Each read parses the request from its start. */
const readsMax = 64
/** As in node:http, an idle connection stays open a little longer than the `Keep-Alive` header says. */
const keepAliveMarginMs = 1000

/**
 * A client's connection on the socket path. It serves one whole request at a time, if `DirectRoute` takes it, and makes no
 * error of its own. Any other request goes to node:http from its first byte, through a `SocketBridge`.
 */
export class SocketConnection {
  readonly #path: SocketPath
  readonly #socket: Socket
  /** Present while node:http serves the connection. */
  #bridge: SocketBridge | undefined
  /** Kept for the next hand-over, because a new bridge costs more than a request. */
  #idleBridge: SocketBridge | undefined
  /** Received bytes that are not served yet. They begin with the first byte of a request. */
  #pending: Buffer | undefined
  #reads = 0
  /** The pending request, once its headers have passed the checks. As in node:http, they are not checked again. */
  #admitted: DirectCall | undefined
  /** Since when the connection waits for the rest of a request, or for its first one. */
  #waitingSinceMs: number | undefined = performance.now()
  /** A request is running, or waits for the routes to be built. */
  #isBusy = false
  /** `#pending` and the running request's body, in the budget of bodies. */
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
    this.#pending = Buffer.concat(this.#pending === undefined ? [bytes] : [this.#pending, bytes])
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

  /** Goes on with what has arrived, unless a request is running. */
  #continue(): void {
    const socket = this.#socket
    if (this.#isBusy || socket.destroyed) return
    if (socket.isPaused()) socket.resume()
    const pending = this.#pending
    const { parser, port } = this.#path
    if (pending === undefined) {
      if (socket.readableEnded || port.isClosing) socket.destroySoon()
    } else if (pending.length > parser.input.length) this.#delegate('size')
    else this.#serve(pending.copy(parser.input))
  }

  /** Decides about the first `length` bytes of the parser's input. */
  #serve(length: number): void {
    const { parser, port } = this.#path
    const request = parser.parse(length, this.#socket)
    if (request === 'blank') {
      this.#takePending()
      this.#continue()
      return
    }
    const { direct } = port
    const call = typeof request === 'string' ? request : (this.#admitted ?? direct?.match(request) ?? 'starting')
    if (typeof call !== 'string' && (request as ParsedRequest).body !== undefined) {
      this.#run(direct!, request as ParsedRequest, call)
      return
    }
    if (this.#pending === undefined) this.#buffer(parser.input.subarray(0, length))
    if (call === 'starting') this.#waitForRoutes()
    else if (call === 'partial') this.#waitForRest(undefined)
    else if (typeof call === 'string') this.#delegate(call)
    else this.#waitForRest(call)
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
    // Only a body that node:http reads can be refused to make room.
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
    void direct.handle(call, body).then(() => {
      if (body.length > 0) port.bodyBudget.release(this.#received, body.length)
      this.#send(direct, request, call)
    })
  }

  #send(direct: DirectRoute, request: ParsedRequest, reply: DirectCall): void {
    const { port, responses } = this.#path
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
    if (bodyBytes >= countedResponseBytesMin) port.responseBudget.reserve(this.#unsent, bodyBytes)
    responses.queue(this.#socket, rest, (error) => {
      port.responseBudget.release(this.#unsent)
      if (!error) this.#finish(direct, request, reply)
    })
  }

  #finish(direct: DirectRoute, { keepsAlive }: ParsedRequest, reply: DirectCall): void {
    const elapsedMs = direct.recordSent(reply)
    if (keepsAlive && !reply.closes) {
      // The idle timer runs since the request arrived, because a direct write does not restart it.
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
    // node:http stops listening for errors after a CONNECT.
    return bridge.on('error', () => {})
  }

  #use(bridge: SocketBridge): SocketBridge {
    this.#bridge = bridge
    // After the pending bytes, which the caller feeds.
    if (this.#socket.readableEnded) queueMicrotask(() => bridge.push(null))
    return bridge
  }

  #delegate(reason: DelegationReason): void {
    const { port, accept } = this.#path
    port.counters.delegations[reason]++
    // A request that arrived in one read has not waited, whatever the age of its connection.
    if (this.#reads === 1 && reason !== 'slow') this.#waitingSinceMs = undefined
    const idle = this.#idleBridge
    this.#idleBridge = undefined
    // A stopping node destroys idle bridges.
    const bridge = this.#use(idle === undefined || idle.destroyed ? this.#newBridge() : idle)
    if (bridge === idle) bridge.reuse()
    else bridge.attach(accept)
    const pending = this.#takePending()
    if (pending !== undefined) bridge.feed(pending)
  }

  /** Hands a slow request over. Its timeouts count from its first byte, while those of node:http begin only then. */
  checkTimeouts(nowMs: number): void {
    if (this.#waitingSinceMs === undefined || this.#isBusy) return
    const { limits, port } = this.#path
    // While the node stops, node:http would refuse a request that is already admitted.
    if (port.isClosing && this.#admitted !== undefined) return
    const waitedMs = nowMs - this.#waitingSinceMs
    const delegateAfterMs = this.#pending === undefined ? limits.headersTimeoutMs : limits.checkIntervalMs
    if (this.#bridge === undefined && waitedMs >= delegateAfterMs) this.#delegate('slow')
    const bridge = this.#bridge
    if (bridge === undefined || bridge.hasCompleteRequest || bridge.readableLength > 0) return
    if (waitedMs >= (bridge.request === undefined ? limits.headersTimeoutMs : limits.requestTimeoutMs))
      port.openConnections.fail(bridge as unknown as Socket, 'ERR_HTTP_REQUEST_TIMEOUT')
  }

  /** Does nothing while node:http serves the connection, which `Connections` then closes. */
  closeIfIdle(): void {
    if (this.#bridge === undefined && this.#pending === undefined && !this.#isBusy) this.destroy()
  }

  destroy(): void {
    this.#bridge?.destroy()
    this.#socket.destroy()
  }
}
