import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { Duplex } from 'node:stream'
import type { HttpLimits } from '../../config/http-limits.js'
import type { HttpPort } from '../port/http-port.js'
import { KnownHeads } from './known-heads.js'
import { requestParser } from './llhttp.js'
import { ResponseWriter } from './response-writer.js'
import { SocketConnection } from './socket-connection.js'

/**
 * Intercepts an HTTP server's connections before node:http sees them, so that common requests are served directly from
 * the socket. `HttpPort` creates one instance per server.
 *
 * It owns the `SocketConnection` objects, their shared response writer, and the timer that checks their timeouts. See
 * docs/internals/server.md#the-http-socket-path.
 */
export class SocketPath {
  readonly port: HttpPort
  readonly limits: HttpLimits
  readonly parser = requestParser()
  readonly heads = new KnownHeads(this.parser.input)
  readonly responses: ResponseWriter
  /** Passes a connection to node:http. */
  readonly accept: (socket: Duplex) => void
  readonly #connections = new Set<SocketConnection>()

  /**
   * `event` is the server's event for new connections. Its last registered listener must be node:http's, which this
   * constructor replaces.
   */
  constructor(server: Server, event: 'connection' | 'secureConnection', port: HttpPort, limits: HttpLimits) {
    this.port = port
    this.limits = limits
    this.responses = new ResponseWriter(limits.idleTimeoutMs)
    const listener = server.listeners(event).at(-1) as (socket: Duplex) => void
    this.accept = (socket) => {
      listener.call(server, socket)
      port.openConnections.add(socket as Socket)
    }
    server.off(event, listener).on(event, (socket: Socket) => {
      if (socket.destroyed) return
      if (port.excessOf(socket) !== undefined) return this.accept(socket)
      const connection = new SocketConnection(this, socket)
      this.#connections.add(connection)
      socket.once('close', () => this.#connections.delete(connection))
    })
    const timer = setInterval(() => {
      const nowMs = performance.now()
      for (const connection of this.#connections) connection.checkTimeouts(nowMs)
    }, limits.checkIntervalMs).unref()
    server.once('close', () => clearInterval(timer))
  }

  idle(): SocketConnection[] {
    return [...this.#connections].filter(({ isIdle }) => isIdle)
  }

  closeAll(): void {
    for (const connection of this.#connections) connection.destroy()
  }
}
