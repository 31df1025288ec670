import { hash, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { addressFrom, addressText, type ClientAddresses, isTls } from '@caskade/cluster/internal'
import { type Cancel, every } from '@caskade/engine/internal'
import { listenBacklog } from '../../config/listen-backlog.js'
import { type NodeConfig, peerAddress } from '../../config/node-config.js'
import type { ConnectionBudget } from '../../connections/connection-budget.js'
import type { LogEvent } from '../../log/event-log.js'
import { defaultLimits } from '../../redis/resp-limits.js'
import type { Sentinel } from '../../redis/sentinel/sentinel.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import type { NodeCertificate } from '../../tls/node-certificate.js'
import { SentinelAddressExchange, type SentinelAddresses } from './sentinel-addresses.js'
import { SentinelConnection } from './sentinel-connection.js'

const sweepMs = 1000
/**
 * The Sentinel port accepts at most one connection per 512 KiB of the node's memory limit. In the worst case, a
 * connection buffers about 256 KiB.
 */
const memoryBytesPerConnection = 512 * 1024

const digest = (password: string | Uint8Array): Buffer => hash('sha256', password, 'buffer')

/**
 * The plain and TLS ports that speak only the Redis Sentinel protocol.
 *
 * node.ts opens them if they are configured. This class owns their listeners and connections, checks the Sentinel
 * password, and exchanges the port addresses with peers. Its connections have no access to data, and do not count
 * against the Redis port's connection limit.
 */
export class SentinelPort {
  readonly ports: { plain?: number; tls?: number } = {}
  readonly #config: NodeConfig
  readonly #sentinel: Sentinel
  readonly #log: LogEvent
  readonly #budget: ConnectionBudget
  readonly #servers: Server[] = []
  readonly #connections = new Set<SentinelConnection>()
  readonly #stopSweeping: Cancel
  #others: SentinelAddressExchange | undefined
  #nextId = 1

  constructor(config: NodeConfig, sentinel: Sentinel, log: LogEvent, budget: ConnectionBudget) {
    this.#budget = budget
    this.#config = config
    this.#sentinel = sentinel
    this.#log = log
    this.#stopSweeping = every(config.runtime, sweepMs, () => {
      const nowMs = config.runtime.nowMs()
      for (const connection of this.#connections) connection.sweep(nowMs)
    })
  }

  /**
   * Opens the configured ports. `advertised` gives the addresses of the node's other ports. Rejects with the errors of
   * `net.Server`, such as `EADDRINUSE`.
   */
  async open(
    advertised: ClientAddresses,
    certificate: NodeCertificate | undefined,
    localMember: LocalMember | undefined,
  ): Promise<void> {
    const config = this.#config
    const own: SentinelAddresses = {}
    for (const kind of ['plain', 'tls'] as const) {
      const { sentinelPort, advertiseSentinel } = (kind === 'tls' ? config.tls : config) ?? {}
      if (sentinelPort === undefined) continue
      const port = await this.#listen(sentinelPort, kind === 'tls' ? certificate : undefined)
      const { host } = addressFrom((kind === 'tls' ? advertised.tls! : advertised).resp)!
      this.ports[kind] = port
      own[kind] = addressText(
        advertiseSentinel ? peerAddress(advertiseSentinel, 'advertise-sentinel', port) : { host, port },
      )
    }
    this.#others = localMember && new SentinelAddressExchange(localMember, config.runtime, own)
  }

  async close(): Promise<void> {
    this.#stopSweeping()
    this.#others?.stop()
    const closed = this.#servers.splice(0).map((server) => new Promise((resolve) => server.close(resolve)))
    for (const connection of this.#connections) connection.close()
    await Promise.all(closed)
  }

  async #listen(port: number, certificate: NodeCertificate | undefined): Promise<number> {
    const accept = (socket: Socket): void => {
      socket.on('error', () => {})
      if (server.listening && socket.remoteAddress !== undefined) this.#accept(socket)
      else socket.destroy()
    }
    const server: Server =
      certificate?.serve((options) => createTlsServer(options, accept)) ?? createServer({ noDelay: true }, accept)
    this.#budget.watch(server)
    await once(server.listen({ port, host: this.#config.respHost, backlog: listenBacklog }), 'listening')
    server.on('error', ({ message }) => this.#log('sentinel-port-failed', { reason: message }))
    this.#servers.push(server)
    return (server.address() as AddressInfo).port
  }

  #accept(socket: Socket): void {
    const { maxClients, memoryLimitBytes, runtime, sentinelPassword } = this.#config
    const client = addressText({ host: socket.remoteAddress!, port: socket.remotePort! })
    const isFull = this.#connections.size >= Math.min(maxClients, memoryLimitBytes / memoryBytesPerConnection)
    if (isFull || this.#budget.excessOf(socket) !== undefined) {
      if (isFull) this.#log('sentinel-port-full', { client })
      socket.end('-ERR max number of clients reached\r\n')
      socket.destroySoon()
      return
    }
    socket.allowHalfOpen = true
    socket.setKeepAlive(true, defaultLimits.keepAliveMs)
    const checkLogin = (user: string, password: Uint8Array): boolean => {
      const isValid = timingSafeEqual(digest(password), digest(sentinelPassword!)) && user === 'default'
      if (!isValid) this.#log('login-refused', { client }, 'a login at the Sentinel port was refused')
      return isValid
    }
    const connection = new SentinelConnection(socket, this.#sentinel, runtime, {
      id: this.#nextId++,
      localAddress: addressText({ host: socket.localAddress!, port: socket.localPort! }),
      checkLogin: sentinelPassword === undefined ? undefined : checkLogin,
      sentinelAddressOf: ({ number }) => this.#others?.of(number)?.[isTls(socket) ? 'tls' : 'plain'],
    })
    this.#connections.add(connection)
    socket.once('close', () => this.#connections.delete(connection))
    connection.serve().catch((error: unknown) => {
      if (!socket.destroyed) this.#log('sentinel-connection-crashed', { client, err: error })
      connection.close()
    })
  }
}
