import type { Server, Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { type Cancel, invariant, measureOpenFiles, type OpenFiles, type Runtime } from '@caskade/engine/internal'
import { ConfigError } from '../config/config-error.js'
import type { LogEvent } from '../log/event-log.js'
import { countText } from '../number-text.js'
import { tcpOf } from '../tls/handshake-guard.js'
import { limitFor, openFilesMin, type Share, shareOf } from './share-policy.js'

/**
 * Minimum interval at which the open files are counted. With more than 1,000, it is a millisecond for each, because
 * older kernels must list them.
 */
const checkMsMin = 1000
/** Time within which a connection that was not admitted must complete its TLS handshake and send a health check. */
const excessMs = 5000
const raiseAdvice = '(ulimit -n, or LimitNOFILE with systemd)'

/** The budget's figures, as read by the metrics and the checkup. */
export interface ConnectionStats {
  /** Number of admitted connections. */
  readonly open: number
  readonly share: Share
  /** Total connections that were refused for lack of files. */
  readonly refused: number
  /** Total admitted connections that were closed because the node needed their files. */
  readonly closed: number
}

/** A connection that was not admitted. Its port must refuse it, unless it sends a health check. */
export interface ExcessConnection {
  /** The limit that it exceeds: the clients' share of open files, or the maximum of its port. */
  readonly exceeds: 'share' | 'port'
  /** Set by the port once it serves a health check. The connection then has no deadline, and is not refused. */
  isServed: boolean
  /** Set by the port. Called just before the budget closes the connection. */
  beforeClose?: () => void
}

interface Excess extends ExcessConnection {
  readonly server: Server
  /** The TCP socket, or the TLS socket once its handshake is complete. */
  socket: Socket
}

interface Admitted {
  socket: Socket
  /** `socket.bytesRead` at the last check that found the share exceeded. */
  bytesRead: number
}

/** Throws a `ConfigError` if the limit of open files is too low for a node. */
export function checkOpenFilesLimit({ limit }: OpenFiles = measureOpenFiles()): void {
  if (limit < openFilesMin)
    throw new ConfigError(
      `the limit of open files must be at least ${openFilesMin}, but is ${limit}: raise it to 65536 ${raiseAdvice}`,
    )
}

/**
 * Keeps the connections of all client ports within their share of the process's open files (`shareOf`). `startNode`
 * creates it, and each port passes its servers to `watch`.
 *
 * A connection counts from the moment it is accepted, whether or not it ever sends a byte. One beyond the share is an
 * excess connection, of which only a few stay open at a time. The share shrinks as the store grows, and admitted
 * connections are then closed, idle ones first.
 */
export class ConnectionBudget implements ConnectionStats {
  refused = 0
  closed = 0
  readonly #runtime: Runtime
  readonly #log: LogEvent
  readonly #measure: () => OpenFiles
  /** Both maps are keyed by TCP socket, oldest first. */
  readonly #admitted = new Map<Socket, Admitted>()
  readonly #excess = new Map<Socket, Excess>()
  #share: Share
  #cancelCheck: Cancel | undefined

  constructor(runtime: Runtime, log: LogEvent, measure: () => OpenFiles = measureOpenFiles) {
    this.#runtime = runtime
    this.#log = log
    this.#measure = measure
    this.#share = shareOf(measure(), 0)
  }

  get open(): number {
    return this.#admitted.size
  }

  get share(): Share {
    return this.#share
  }

  /** Starts the periodic checks. Call it when the store is open, and before any client is admitted. */
  start(maxClients: number): void {
    this.#check()
    const { limit, clients, ownFiles } = this.#share
    if (clients >= maxClients) return
    this.#log(
      'few-open-files',
      { limit, clients },
      `the limit of ${countText(limit)} open files allows only ${countText(clients)} client connections, but ` +
        `--max-clients is ${countText(maxClients)}: raise the limit to ${limitFor(maxClients, ownFiles)} or more ${raiseAdvice}`,
    )
  }

  stop(): void {
    this.#cancelCheck?.()
  }

  /** Counts the connections of a server, and admits at most `connectionsMax` of them. */
  watch(server: Server, connectionsMax = Infinity): void {
    let count = 0
    server.prependListener('connection', (socket: Socket) => {
      if (count >= connectionsMax) this.#addExcess(server, socket, 'port')
      else if (this.#admitted.size >= this.#share.clients) this.#addExcess(server, socket, 'share')
      else {
        count++
        this.#admitted.set(socket, { socket, bytesRead: 0 })
        socket.once('close', () => {
          count--
          this.#admitted.delete(socket)
        })
      }
    })
    server.prependListener('secureConnection', (socket: TLSSocket) => {
      const connection = this.#admitted.get(tcpOf(socket)) ?? this.#excess.get(tcpOf(socket))
      if (connection !== undefined) connection.socket = socket
    })
  }

  /** Returns `undefined` if the connection of this TCP or TLS socket was admitted. */
  excessOf(socket: Socket): ExcessConnection | undefined {
    return this.#excess.size === 0 ? undefined : this.#excess.get(tcpOf(socket))
  }

  #addExcess(server: Server, socket: Socket, exceeds: Excess['exceeds']): void {
    while (this.#excess.size >= this.#share.excess) this.#closeExcess(this.#leastUseful())
    const excess: Excess = { server, socket, exceeds, isServed: false }
    const port = socket.localPort
    const cancelDeadline = this.#runtime.after(excessMs, () => excess.isServed || this.#closeExcess(socket))
    this.#excess.set(socket, excess)
    socket.once('close', () => {
      cancelDeadline()
      this.#excess.delete(socket)
      if (exceeds === 'port' || excess.isServed) return
      this.refused++
      this.#log('clients-refused', { port, connections: this.open, limit: this.#share.limit })
    })
  }

  /**
   * Chooses the excess connection that makes room for a new one, from the port that has the most. A silent connection is
   * preferred only in the older half, because a new health check has not sent anything yet either.
   */
  #leastUseful(): Socket {
    const byServer = new Map<Server, [Socket, Excess][]>()
    let most: [Socket, Excess][] = []
    for (const [tcp, excess] of this.#excess) {
      const ofServer = byServer.getOrInsert(excess.server, [])
      if (ofServer.push([tcp, excess]) > most.length) most = ofServer
    }
    invariant(most.length > 0, 'the share must leave room for an excess connection')
    const [socket] =
      most.slice(0, most.length >> 1).find(([tcp, { socket }]) => tcp.bytesRead === 0 || socket.writableEnded) ??
      most.find(([, { isServed }]) => !isServed) ??
      most[0]!
    return socket
  }

  #closeExcess(socket: Socket): void {
    const excess = this.#excess.get(socket)
    this.#excess.delete(socket)
    excess?.beforeClose?.()
    excess?.socket.destroy()
  }

  #check(): void {
    const files = this.#measure()
    this.#share = shareOf(files, this.#admitted.size + this.#excess.size)
    this.#cancelCheck = this.#runtime.after(Math.max(checkMsMin, files.open ?? 0), () => this.#check())
    if (this.open > this.#share.closesAbove) this.#closeAdmitted(this.open - this.#share.clients)
    if (this.open > this.#share.clients)
      for (const admitted of this.#admitted.values()) admitted.bytesRead = admitted.socket.bytesRead
  }

  /** Closes idle connections before active ones, and newer ones before older ones. */
  #closeAdmitted(count: number): void {
    const isActive = ({ socket, bytesRead }: Admitted) => Number(socket.bytesRead !== bytesRead)
    const inOrder = [...this.#admitted].reverse().sort(([, a], [, b]) => isActive(a) - isActive(b))
    for (const [tcp, { socket }] of inOrder.slice(0, count)) {
      this.#admitted.delete(tcp)
      socket.destroy()
    }
    this.closed += count
    this.#log('clients-closed', { count, limit: this.#share.limit })
  }
}
