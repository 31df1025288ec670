import cluster from 'node:cluster'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { type Cancel, every } from '@caskade/engine/internal'
import { httpLimits } from '../../config/http-limits.js'
import type { NodeConfig } from '../../config/node-config.js'
import { portsToOpen } from '../../config/tls-config.js'
import type { ConnectionBudget } from '../../connections/connection-budget.js'
import type { LogEvent } from '../../log/event-log.js'
import { isNode } from '../../node-flags.js'
import { pendingHandshakes } from '../../tls/handshake-guard.js'
import type { NodeCertificate } from '../../tls/node-certificate.js'
import { readiness } from '../admin/readiness-response.js'
import { isLocalRequest } from '../auth/authorization.js'
import { eventsType, isEventSource, retryStream } from '../event-source.js'
import { hasBody } from '../input/request-headers.js'
import { closeGraceMs, closeServer, type ListeningSocket } from './graceful-close.js'
import { closeLingering } from './lingering-close.js'

/**
 * Delay before the temporary server for health probes starts listening. If the node starts within this time, the HTTP
 * port opens only once the node is really serving.
 */
const listenDelayMs = 1000
const warnMs = 10_000

/**
 * A temporary server on the HTTP port while the node is starting. It reports that the node is alive, and what the
 * startup is waiting for.
 */
export class StartProbes {
  readonly #config: NodeConfig
  readonly #log: LogEvent
  readonly #cancelOpening: Cancel
  readonly #cancelWarning: Cancel
  readonly #certificate: NodeCertificate | undefined
  readonly #budget: ConnectionBudget | undefined
  /** Keyed by port. */
  readonly #servers = new Map<number, Server>()
  #reason = 'it is opening its data directory'

  constructor(config: NodeConfig, log: LogEvent, certificate?: NodeCertificate, budget?: ConnectionBudget) {
    this.#budget = budget
    this.#config = config
    this.#certificate = certificate
    this.#log = log
    this.#cancelOpening = config.runtime.after(listenDelayMs, () => this.#listen())
    this.#cancelWarning = every(config.runtime, warnMs, () => log('still-starting', {}, this.#reason))
    if (config.join.length > 0) this.#listen()
  }

  reportWaiting(reason: string): void {
    if (reason !== this.#reason) this.#log('waiting', {}, reason)
    this.#reason = reason
  }

  #listen(): void {
    if (this.#servers.size > 0) return
    const { plain, tls } = portsToOpen(this.#config)
    if (plain?.httpPort) this.#listenAt(plain.httpPort, createServer())
    if (tls?.httpPort) this.#listenAt(tls.httpPort, this.#certificate!.serve(createHttpsServer))
  }

  #listenAt(port: number, server: Server): void {
    this.#servers.set(port, server)
    server.maxConnections = this.#config.maxClients
    // Admit no connection for long, because it is not yet known how many files the store needs.
    if (isNode) this.#budget?.watch(server, 0)
    server.on('request', (request, response) => this.#respond(request, response))
    // Ignore listen errors. The node reports an unavailable port later, when it opens the real server.
    server.on('error', () => {}).listen(port, this.#config.httpHost)
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    const { url = '', socket } = request
    const { password } = this.#config
    const isTrusted = password === undefined || isLocalRequest(request)
    const reason = `the node is starting, and ${this.#reason}`
    const notReady = readiness([reason], isTrusted)
    const path = url.replace(/\?.*/s, '')
    const error = { code: 'CASKADE_UNAVAILABLE', message: notReady.reasons![0] }
    const body = path === '/livez' ? { status: 'alive' } : path === '/readyz' ? notReady : { error }
    const json = JSON.stringify(body)
    const isStream = isEventSource(request)
    // node:http calls `destroySoon` after the response, when an upload may still be arriving. Discard that input before
    // closing, so that the client gets the response instead of a reset.
    if (hasBody(request.headers)) socket.destroySoon = () => closeLingering(socket, httpLimits, request)
    // A 503 does not tell a proxy that nothing was applied, so deploy/nginx.conf asks for a status that does.
    const refusal = request.headers['x-starting-status'] === '429' ? 429 : 503
    response.writeHead(path === '/livez' || isStream ? 200 : refusal, {
      'content-type': isStream ? eventsType : 'application/json; charset=utf-8',
      'cache-control': 'no-store',
      connection: 'close',
    })
    response.end(isStream ? retryStream(json) : json)
  }

  /**
   * Frees a port for the node's real server, which must listen at once on the returned socket, if there is one. Closing
   * that socket would reset the connections in its queue. Accepted connections still get a response for a while.
   */
  async release(port: number): Promise<ListeningSocket | undefined> {
    const server = this.#servers.get(port) as (Server & { _handle: object | null }) | undefined
    // Under Bun and Deno, and in a worker of node:cluster, a server has no socket of its own to pass on.
    if (!server?.listening || !isNode || !cluster.isPrimary) {
      await this.#close([port], 0)
      return undefined
    }
    const handle = server._handle!
    server._handle = null
    void this.#close([port], closeGraceMs({ ...httpLimits, ...this.#config.httpLimits }, this.#config.drainMs))
    return { handle }
  }

  close(): Promise<void> {
    return this.#close([...this.#servers.keys()], 0)
  }

  async #close(ports: number[], graceMs: number): Promise<void> {
    this.#cancelOpening?.()
    this.#cancelWarning?.()
    for (const port of ports) {
      const server = this.#servers.get(port)
      if (server === undefined) continue
      this.#servers.delete(port)
      const served = { destroy: () => server.closeAllConnections() }
      await closeServer(server, () => [served, ...pendingHandshakes(server)], graceMs)
    }
  }
}
