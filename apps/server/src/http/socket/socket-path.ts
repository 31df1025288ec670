import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { Duplex } from 'node:stream'
import type { HttpLimits } from '../../config/http-limits.js'
import type { HttpPort } from '../http-port.js'
import { requestParser } from './llhttp.js'
import { ResponseWriter } from './response-writer.js'
import { SocketConnection } from './socket-connection.js'

/** Takes the connections of an HTTP server before node:http sees them: docs/server/internals.md#the-http-socket-path. */
export class SocketPath {
  readonly port: HttpPort
  readonly limits: HttpLimits
  readonly parser = requestParser()
  readonly responses: ResponseWriter
  /** Gives a connection to node:http. */
  readonly accept: (socket: Duplex) => void
  readonly #connections = new Set<SocketConnection>()

  /** `event`: the one for which node:http listens, as the last listener so far. */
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

  closeIdle(): void {
    for (const connection of this.#connections) connection.closeIfIdle()
  }

  closeAll(): void {
    for (const connection of this.#connections) connection.destroy()
  }
}
