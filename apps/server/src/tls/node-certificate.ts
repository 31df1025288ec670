import { constants, X509Certificate } from 'node:crypto'
import type { Server, TlsOptions } from 'node:tls'
import { type Cancel, every, type Runtime } from '@caskade/engine/internal'
import { ConfigError } from '../config/config-error.js'
import { checkRenewal, type Pems, readPems } from '../config/pem-files.js'
import type { TlsConfig } from '../config/tls-config.js'
import type { LogEvent } from '../log/event-log.js'
import { guardHandshakes } from './handshake-guard.js'
import { expiryWarning } from './transit-warnings.js'

const handshakeMs = 10_000
/** Interval at which the PEM files are checked for changes. Kubernetes replaces them without sending a signal. */
const reloadEveryMs = 60_000
const remindMs = 24 * 3600_000

/**
 * Owns a node's certificate, private key and trusted client CAs. `startNode` creates it, and every client TLS port
 * creates its server through `serve`.
 *
 * The files are reloaded every minute and on request. A change applies to new connections on all ports, and invalid
 * files never replace the certificate in use.
 */
export class NodeCertificate {
  readonly #config: TlsConfig
  readonly #handshakesMax: number
  readonly #clock: () => number
  readonly #log: LogEvent
  readonly #servers = new Set<Server>()
  readonly #timers: Cancel[]
  #pems: Pems
  /**
   * The reason why the last reload of the PEM files failed, or '' if it succeeded. It keeps the periodic reload from
   * logging the same failure again.
   */
  #failure = ''

  /**
   * Loads the PEM files. Throws a `ConfigError` if they are unusable, or if client certificates are enabled without a
   * CA file.
   */
  constructor(config: TlsConfig, node: { maxClients: number; clock: () => number; runtime: Runtime }, log: LogEvent) {
    const { clients = 'off', caFile } = config
    if (clients !== 'off' && caFile === undefined) throw new ConfigError(`--tls-clients ${clients} needs --tls-ca-file`)
    this.#config = clients === 'off' ? { ...config, caFile: undefined } : config
    this.#handshakesMax = node.maxClients
    this.#clock = node.clock
    this.#log = log
    this.#pems = readPems(this.#config)
    this.#timers = [
      every(node.runtime, reloadEveryMs, () => this.reload(false)),
      every(node.runtime, remindMs, () => this.#remind()),
    ]
  }

  get certificate(): X509Certificate {
    return new X509Certificate(this.#pems.cert!)
  }

  /** The certificate's expiry time, in milliseconds since the epoch. */
  get expiresAt(): number {
    return Date.parse(this.certificate.validTo)
  }

  get #options(): TlsOptions {
    const { clients = 'off' } = this.#config
    return {
      ...this.#pems,
      minVersion: 'TLSv1.2',
      // Disable session tickets, so that the client's certificate is verified on every connection.
      secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
      requestCert: clients !== 'off',
      rejectUnauthorized: clients === 'required',
      handshakeTimeout: handshakeMs,
      noDelay: true,
    }
  }

  /**
   * Creates the server of a TLS port, and keeps its certificate up to date. `create` must pass the options to
   * `node:tls` or `node:https`.
   */
  serve<CreatedServer extends Server>(create: (options: TlsOptions) => CreatedServer): CreatedServer {
    const server = create(this.#options)
    this.#servers.add(server)
    server.once('close', () => this.#servers.delete(server))
    guardHandshakes(server, this.#handshakesMax, (reason, fields) => this.#log('tls-refused', fields, reason))
    return server
  }

  /**
   * Reloads the PEM files for new connections, and keeps the old certificate if they are unusable. If `isRequested` is
   * false, only a changed outcome is logged.
   */
  reload(isRequested = true): void {
    try {
      const pems = readPems(this.#config)
      const isSame = JSON.stringify(pems) === JSON.stringify(this.#pems)
      checkRenewal(this.#pems, pems, this.#config, this.#clock())
      this.#failure = ''
      if (isSame && !isRequested) return
      this.#pems = pems
      for (const server of this.#servers) server.setSecureContext(this.#options)
      this.#log('certificate-reloaded', { expiresAt: new Date(this.expiresAt).toISOString() })
    } catch (error) {
      const reason = (error as Error).message
      if (isRequested || reason !== this.#failure) this.#log('certificate-not-reloaded', { reason })
      this.#failure = reason
    }
  }

  #remind(): void {
    const warning = expiryWarning(this.certificate, this.#clock())
    if (warning !== undefined) this.#log('unsafe-setup', { problem: warning.text }, `${warning.text} ${warning.advice}`)
  }

  close(): void {
    for (const cancel of this.#timers) cancel()
  }
}
