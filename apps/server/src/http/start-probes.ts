import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { type Cancel, every } from '@caskade/engine/internal'
import { httpLimits } from '../config/http-limits.js'
import { isLoopback } from '../config/loopback.js'
import type { NodeConfig } from '../config/node-config.js'
import { portsToOpen } from '../config/tls-config.js'
import type { ConnectionBudget } from '../connections/connection-budget.js'
import type { Logger } from '../log.js'
import { isNode } from '../node-flags.js'
import type { NodeCertificate } from '../tls/node-certificate.js'
import { eventsType, isEventSource, retryStream } from './event-source.js'
import { closeLingering } from './lingering-close.js'
import { readiness } from './readiness-response.js'
import { hasBody } from './request-headers.js'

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
  readonly #log: Logger
  readonly #cancelOpening: Cancel
  readonly #cancelWarning: Cancel
  readonly #certificate: NodeCertificate | undefined
  readonly #budget: ConnectionBudget | undefined
  readonly #servers: Server[] = []
  #reason = 'it opens its data directory'

  constructor(config: NodeConfig, log: Logger, certificate?: NodeCertificate, budget?: ConnectionBudget) {
    this.#budget = budget
    this.#config = config
    this.#certificate = certificate
    this.#log = log
    this.#cancelOpening = config.runtime.after(listenDelayMs, () => this.#listen())
    this.#cancelWarning = every(config.runtime, warnMs, () => log.warn({ event: 'still-starting' }, this.#reason))
    if (config.join.length > 0) this.#listen()
  }

  reportWaiting(reason: string): void {
    if (reason !== this.#reason) this.#log.info({ event: 'waiting' }, reason)
    this.#reason = reason
  }

  #listen(): void {
    if (this.#servers.length > 0) return
    const { plain, tls } = portsToOpen(this.#config)
    if (plain?.httpPort) this.#listenAt(plain.httpPort, createServer())
    if (tls?.httpPort) this.#listenAt(tls.httpPort, this.#certificate!.serve(createHttpsServer))
  }

  #listenAt(port: number, server: Server): void {
    this.#servers.push(server)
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
    const isTrusted = password === undefined || isLoopback(socket.remoteAddress ?? '')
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
    response.writeHead(path === '/livez' || isStream ? 200 : 503, {
      'content-type': isStream ? eventsType : 'application/json; charset=utf-8',
      'cache-control': 'no-store',
      connection: 'close',
    })
    response.end(isStream ? retryStream(json) : json)
  }

  /** Stops the probe servers, so that the node can open the ports. */
  async close(): Promise<void> {
    this.#cancelOpening?.()
    this.#cancelWarning?.()
    for (const server of this.#servers.splice(0)) {
      const closed = new Promise((resolve) => server.close(resolve))
      server.closeAllConnections()
      await closed
    }
  }
}
