import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, type Server, type ServerResponse } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { promisify } from 'node:util'
import { leakCheck } from '@caskade/engine/internal'
import { HttpCounters } from '../../admin/metrics/http-counters.js'
import { type HttpLimits, httpLimits } from '../../config/http-limits.js'
import { listenBacklog } from '../../config/listen-backlog.js'
import type { ConnectionBudget, ExcessConnection } from '../../connections/connection-budget.js'
import { isNode } from '../../node-flags.js'
import { pendingHandshakes } from '../../tls/handshake-guard.js'
import type { NodeCertificate } from '../../tls/node-certificate.js'
import type { DirectRoute } from '../direct-route.js'
import { SocketBridge } from '../socket/socket-bridge.js'
import { SocketPath } from '../socket/socket-path.js'
import { BalancerWatch } from './balancer-watch.js'
import { ByteBudget } from './byte-budget.js'
import { Connections, headerBytesMax } from './connections.js'
import { isHealthCheck, refusalText, refuseRequest } from './excess-requests.js'
import { type Closable, closeGraceMs, closeServer, type ListeningSocket, untilAccepted } from './graceful-close.js'
import { IncomingRequest } from './incoming-request.js'

export interface HttpRouter {
  /** Fastify's routes. */
  routing: RequestListener
  direct: DirectRoute | undefined
}

export interface HttpPortOptions {
  limits: Partial<HttpLimits> | undefined
  bodyBytesMax: number
  connectionBudget?: ConnectionBudget | undefined
  /** Creates the request handlers. Called once. */
  createRouter: () => Promise<HttpRouter>
  onError: (error: unknown) => void
  /** Called when the port closes. It must end any streaming responses that are not in `openStreams`. */
  onClose: () => void
}

/**
 * Owns a node's HTTP servers, with and without TLS, along with their connections, memory budgets and counters.
 * `createHttpServer` creates it, and the node calls `listen` and `close`.
 *
 * Each request goes to the first of three handlers that accepts it: `SocketPath` (bypasses node:http and Fastify),
 * `DirectRoute` behind node:http (bypasses Fastify), or Fastify. All servers share the same budgets. See
 * docs/internals/server.md#the-http-socket-path.
 */
export class HttpPort {
  readonly counters = new HttpCounters()
  /** Memory budget for request bodies. `responseBudget` is the budget for unsent responses. */
  readonly bodyBudget: ByteBudget
  readonly responseBudget: ByteBudget
  readonly openConnections: Connections
  /** Abort controllers of the streaming responses, which never end by themselves. `close` aborts them. */
  readonly openStreams = new Set<AbortController>()
  /** The fast path that bypasses Fastify. `undefined` until `prepare` has finished. */
  direct: DirectRoute | undefined
  /** Whether the port has stopped listening. It still serves requests, but each response closes its connection. */
  isClosing = false
  readonly #options: HttpPortOptions
  readonly #limits: HttpLimits
  readonly #servers: Server[] = []
  readonly #socketPaths = new Map<Server, SocketPath>()
  readonly #balancer = new BalancerWatch()
  /** Aborted when the connections must close immediately. */
  readonly #cutOff = new AbortController()
  #route: RequestListener = (request, response) => void this.prepare().then(() => this.#route(request, response))
  #prepared: Promise<void> | undefined
  #closed: Promise<void> | undefined

  constructor(options: HttpPortOptions) {
    this.#options = options
    const lingerBytes = Math.max(httpLimits.lingerBytes, 2 * options.bodyBytesMax)
    const limits = { ...httpLimits, lingerBytes, ...options.limits }
    const bytesInFlightMax = Math.max(limits.bytesInFlightMax, 2 * options.bodyBytesMax)
    this.bodyBudget = new ByteBudget(bytesInFlightMax)
    this.responseBudget = new ByteBudget(bytesInFlightMax)
    this.openConnections = new Connections(this.responseBudget, this.counters, limits)
    this.#limits = limits
  }

  #createServer(tls: NodeCertificate | undefined): Server {
    const limits = this.#limits
    const onRequest: RequestListener = (request, response) => {
      const { socket } = request
      const isBridged = socket instanceof SocketBridge
      const excess = isBridged ? undefined : this.excessOf(socket)
      this.#balancer.observe(request.headers)
      if (this.isClosing || (request as IncomingRequest).offersUpgrade) response.setHeader('connection', 'close')
      this.openConnections.queue(request, response, () =>
        excess === undefined ? this.#route(request, response) : this.#serveExcess(excess, request, response),
      )
      if (!isBridged) return
      if (socket.request !== undefined) this.counters.delegations.pipelined++
      socket.track(request, response)
    }
    const options = {
      headersTimeout: limits.headersTimeoutMs,
      requestTimeout: limits.requestTimeoutMs,
      keepAliveTimeout: limits.idleTimeoutMs,
      connectionsCheckingInterval: limits.checkIntervalMs,
      maxHeaderSize: headerBytesMax,
      insecureHTTPParser: false,
      // `requestedHost` checks the Host header instead. Node would send its own error response, and a second one if the
      // request is also malformed.
      requireHostHeader: false,
      ...(isNode && { IncomingMessage: IncomingRequest }),
    }
    const server: Server =
      tls?.serve((secure) => createHttpsServer({ ...secure, ...options }, onRequest)) ??
      createServer(options, onRequest)
    // Without these listeners Node sends "100 Continue" before the request is checked.
    server.on('checkContinue', onRequest).on('checkExpectation', onRequest)
    const event = tls ? 'secureConnection' : 'connection'
    // Bypassing the HTTP server with `SocketPath` works only on Node.js, because the servers of Bun and Deno do not
    // read from a node:net socket.
    const hasSocketPath = isNode && limits.hasDirectRoute !== false && limits.hasSocketPath !== false
    const socketPath = hasSocketPath ? new SocketPath(server, event, this, limits) : undefined
    if (socketPath !== undefined) this.#socketPaths.set(server, socketPath)
    else server.on(event, (socket: Socket) => socket.destroyed || this.openConnections.add(socket))
    server.on('clientError', ({ code }: NodeJS.ErrnoException, socket) =>
      this.openConnections.fail(socket as Socket, code ?? ''),
    )
    server.setTimeout(limits.idleTimeoutMs)
    this.#limitConnections(server, event)
    return server
  }

  #limitConnections(server: Server, event: 'connection' | 'secureConnection'): void {
    const { connectionBudget } = this.#options
    // The HTTP servers of Bun and Deno do not report their sockets, so they can only drop connections.
    if (connectionBudget === undefined || !isNode) {
      server.maxConnections = this.#limits.connectionsMax
      server.on('drop', () => this.counters.connectionsDropped++)
      return
    }
    connectionBudget.watch(server, this.#limits.connectionsMax)
    server.on(event, (socket: Socket) => {
      const excess = this.excessOf(socket)
      if (excess === undefined) return
      excess.beforeClose = () => {
        if (socket.writable && socket.bytesWritten === 0) socket.write(refusalText(excess))
      }
      socket.once('close', () => {
        if (!excess.isServed) this.counters.connectionsDropped++
      })
    })
  }

  /** Returns `undefined` unless the connection exceeds a limit. Only node:http may serve such a connection. */
  excessOf(socket: Socket): ExcessConnection | undefined {
    return this.#options.connectionBudget?.excessOf(socket)
  }

  #serveExcess(excess: ExcessConnection, request: IncomingMessage, response: ServerResponse): void {
    if (isHealthCheck(request)) {
      excess.isServed = true
      this.#route(request, response.setHeader('connection', 'close'))
    } else refuseRequest(excess, request, response)
  }

  /** Creates the router, once. If this is not called in advance, the first request triggers it and waits. */
  prepare(): Promise<void> {
    this.#prepared ??= this.#options.createRouter().then(({ routing, direct }) => {
      this.direct = direct
      this.#route = (request, response) => direct?.tryServe(request, response) || routing(request, response)
    })
    return this.#prepared
  }

  async connections(): Promise<number> {
    const counts = await Promise.all(this.#servers.map((server) => promisify(server.getConnections).call(server)))
    return counts.reduce((sum, count) => sum + count, 0)
  }

  async listen(port: number, host: string, tls?: NodeCertificate, socket?: ListeningSocket): Promise<AddressInfo> {
    const server = this.#createServer(tls)
    if (socket === undefined) server.listen({ port, host, backlog: listenBacklog })
    else server.listen(socket, listenBacklog)
    this.#servers.push(server)
    await once(server, 'listening')
    // Accepting a connection can fail later (EMFILE). Open connections are not affected.
    server.on('error', this.#options.onError)
    return server.address() as AddressInfo
  }

  /**
   * Stops listening and closes the connections, within `drainMs`. A second call with 0 closes all connections
   * immediately. See docs/reference/configuration.md#stopping.
   */
  async close(drainMs: number): Promise<void> {
    if (this.#closed !== undefined && drainMs === 0) this.#cutOff.abort()
    const drainTimer = setTimeout(() => this.#cutOff.abort(), drainMs)
    this.#closed ??= this.#drain(drainMs)
    await this.#closed
    clearTimeout(drainTimer)
    void leakCheck.expectZero?.('the HTTP port', () => ({
      bodyBytes: this.bodyBudget.used,
      responseBytes: this.responseBudget.used,
      streams: this.openStreams.size,
    }))
  }

  async #drain(drainMs: number): Promise<void> {
    const { signal } = this.#cutOff
    const graceMs = closeGraceMs(this.#limits, drainMs)
    if (graceMs > 0) {
      // Responses keep their connections open until the listeners are closed, or clients would reconnect just then.
      await this.#balancer.untilAvoided(drainMs / 2, signal)
      await untilAccepted(this.#servers, graceMs)
    }
    this.isClosing = this.openConnections.isClosing = true
    const closed = this.#servers.map((server) => closeServer(server, () => this.#idleConnections(server), graceMs))
    this.#options.onClose()
    for (const stream of this.openStreams) stream.abort()
    if (signal.aborted) this.#closeAll()
    else signal.addEventListener('abort', () => this.#closeAll())
    await Promise.all(closed)
  }

  #idleConnections(server: Server): Closable[] {
    const onSocketPath = this.#socketPaths.get(server)?.idle() ?? []
    return [...pendingHandshakes(server), ...onSocketPath, ...this.openConnections.idle()]
  }

  #closeAll(): void {
    for (const server of this.#servers) {
      for (const socket of pendingHandshakes(server)) socket.destroy()
      server.closeAllConnections()
      this.#socketPaths.get(server)?.closeAll()
    }
  }
}
