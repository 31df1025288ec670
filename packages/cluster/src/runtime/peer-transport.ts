import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { measureOpenFiles, type Runtime, realRuntime } from '@caskade/engine/internal'
import type { NodeInfo } from '../node/node-info.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { lowestProtocol } from '../port/protocol.js'
import type { Address } from './address.js'
import {
  acceptHandshake,
  exchangeNodeInfo,
  HandshakeError,
  initiateHandshake,
  type OwnHello,
  type PeerInfo,
} from './handshake.js'
import type { HandshakeVerdict, Hello } from './handshake-format.js'
import { PeerLink } from './peer-link.js'
import {
  acceptWithTls,
  beginsWithTls,
  connectWithTls,
  credentialsOf,
  type PeerCredential,
  type PeerSecret,
  PeerTlsError,
} from './peer-tls.js'

/** Callbacks of a `PeerTransport`. They must not throw. */
export interface PeerTransportSink {
  /** Delivers a frame, which is valid only until the call returns. */
  received(from: NodeId, frame: Uint8Array): void
  /**
   * The connection to the node was lost or could not be opened, so unanswered frames may be lost. If `wasSent`, they
   * may also have arrived.
   */
  disconnected(from: NodeId, wasSent: boolean): void
  /** The node's machine refused the connection, so no process listens at its address. */
  absent(id: NodeId): void
  /** A connection to the node has been established. */
  present(id: NodeId): void
  /** A member has reported that an operator declared this node lost, and that the cluster continues without it. */
  givenUp?(): void
  /**
   * An authenticated caller has sent its node info. May return the node info to reply with, overriding
   * `PeerTransportOptions.card`.
   */
  visited?(nodeInfo: NodeInfo): NodeInfo | undefined
  /** The process at the address of node `id` claims to belong to another cluster, or to none. */
  metStranger?(id: NodeId, address: Address): void
  /** The send buffer for the node has drained, so `isFull` may be false again. */
  writable(to: NodeId): void
  event(name: string, details: Readonly<Record<string, string | number>>): void
}

const ignore = () => {}

/** Ignores all callbacks, for a transport that only exchanges node info. */
export const noopSink: PeerTransportSink = {
  received: ignore,
  disconnected: ignore,
  absent: ignore,
  present: ignore,
  writable: ignore,
  event: ignore,
}

export interface PeerTransportOptions extends Omit<OwnHello, 'lowest' | 'secret'> {
  /**
   * The source of time and timers that `PeerTransport.runtime` returns. The transport's own socket timeouts always use
   * real time.
   */
  readonly runtime?: Runtime | undefined
  readonly secret: PeerSecret
  /**
   * The protocol version in this node's stored topology. Peers that do not support that version are rejected (see
   * `PeerTransport.protocol`).
   */
  readonly protocol?: number | undefined
  readonly listen: Address
  /** Returns the current address of another node. */
  readonly addressOf: (id: NodeId) => Address | undefined
  /** Opens a connection to another node. Defaults to a direct TCP connection. */
  readonly connect?: ((address: Address) => Socket) | undefined
  /** Whether an operator has declared a node lost, in which case its connections are rejected. */
  readonly isGivenUp?: (id: NodeId) => boolean
  /**
   * Returns this node's self-description for other nodes. If absent, the node describes itself as `joining`. No node
   * can join this one while it describes itself as `stranger`, which means that it runs at the address of another
   * cluster's member.
   */
  readonly card?: () => NodeInfo
  /** Number of unsent bytes for one node at which `isFull` becomes true. */
  readonly peerBytesMax: number
  readonly sink: PeerTransportSink
}

/** Timeout for connecting and completing the handshake. */
const handshakeTimeoutMs = 3000
/**
 * Maximum number of incoming connections that are not authenticated yet. A further one closes the oldest. Under a low
 * limit of open files, the maximum is a sixteenth of that limit.
 */
const unauthenticatedMax = 64
/**
 * If a peer's existing connection has delivered no byte for this long, a new connection from that peer is accepted as
 * its replacement.
 */
const quietMs = 1000
const retryMinMs = 50
const retryMaxMs = 1000
/** Number of unsent bulk bytes for one node at which further bulk frames are dropped. */
const bulkBytesMax = 1 << 20

const noAnswerMessage = 'it does not answer'

type Handshake<T> = (socket: Socket, own: OwnHello) => Promise<T>

const isAboutCredential = (error: unknown) =>
  error instanceof PeerTlsError || (error instanceof HandshakeError && error.verdict === 'other secret')

/** State of one of the two connections to another node: the one for commands, or the one for bulk transfers. */
interface Peer {
  readonly id: NodeId
  /**
   * Whether this is the bulk connection. No command depends on it, so the sink is not notified when it opens or closes.
   */
  readonly isBulk: boolean
  link: PeerLink | undefined
  isDialing: boolean
  /** An address at which the node was just discovered. It overrides `addressOf` for the next dial only. */
  seenAt: Address | undefined
  /** Earliest time of the next dial. */
  nextDialAtMs: number
  retryMs: number
  timer: NodeJS.Timeout | undefined
  /** Why the last dial failed. Repeats of the same failure are not logged. */
  failure: string
  /** Frames that are queued until a connection is established. */
  waiting: Uint8Array[]
  waitingBytes: number
}

/**
 * The TCP transport between nodes, used by `RunningNode`. It owns the peer port, and two connections per peer: one for
 * commands and one for bulk transfers. Frames may be lost, but are never resent.
 *
 * Connections are authenticated, bidirectional, and dialled on demand by whichever node has something to send. If two
 * nodes dial each other simultaneously, the connection from the lower node id wins. See
 * docs/internals/cluster/peer-formats.md.
 */
export class PeerTransport {
  /** The cluster id for handshakes. Set it as soon as it is known. */
  clusterId: string | undefined
  readonly #options: PeerTransportOptions
  readonly #peers = new Map<NodeId, Peer>()
  readonly #bulkPeers = new Map<NodeId, Peer>()
  readonly #server: Server
  /** All open sockets. */
  readonly #sockets = new Set<Socket>()
  readonly #unauthenticated = new Set<Socket>()
  readonly #unauthenticatedMax = Math.min(unauthenticatedMax, Math.ceil(measureOpenFiles().limit / 16))
  #protocol: number
  #isClosed = false

  /** Creates a transport, and resolves once it is listening on `port`. */
  static async open(options: PeerTransportOptions): Promise<PeerTransport> {
    const transport = new PeerTransport(options)
    const { host, port } = options.listen
    await new Promise<void>((resolve, reject) => {
      // Errors after startup, such as running out of file descriptors, are ignored. They fail only one connection,
      // which the peer retries.
      transport.#server.on('error', reject).listen({ host, port }, resolve)
    })
    return transport
  }

  private constructor(options: PeerTransportOptions) {
    this.#options = options
    this.clusterId = options.clusterId
    this.#protocol = options.protocol ?? lowestProtocol
    this.#server = createServer({ noDelay: true }, (socket) => void this.#onConnection(socket))
  }

  get #ownHello(): Omit<OwnHello, 'secret'> {
    const { id, run } = this.#options
    return { clusterId: this.clusterId, id, run, lowest: this.#protocol }
  }

  /** Raises the cluster's protocol. Peers that do not support it are disconnected, and their handshakes rejected. */
  set protocol(protocol: number) {
    if (protocol <= this.#protocol) return
    this.#protocol = protocol
    for (const { link } of [...this.#peers.values(), ...this.#bulkPeers.values()])
      if (link !== undefined && link.highest < protocol) link.close()
  }

  get runtime(): Runtime {
    return this.#options.runtime ?? realRuntime
  }

  get port(): number {
    const address = this.#server.address()
    return typeof address === 'object' && address !== null ? address.port : 0
  }

  get #nodeInfo(): NodeInfo {
    return this.#options.card?.() ?? { state: 'joining' }
  }

  isConnected(id: NodeId): boolean {
    return this.#peers.get(id)?.link !== undefined
  }

  /** Whether bytes have arrived from the peer within `quietMs`, even if they do not form a complete frame yet. */
  isReceiving(from: NodeId): boolean {
    const link = this.#peers.get(from)?.link
    return link !== undefined && performance.now() - link.receivedAtMs < quietMs
  }

  /** Whether the send buffer for the node is full. While it is, the caller should hold messages back. */
  isFull(to: NodeId): boolean {
    const peer = this.#peers.get(to)
    return peer !== undefined && this.#unsentBytes(peer) >= this.#options.peerBytesMax
  }

  #unsentBytes({ link, waitingBytes }: Peer): number {
    link?.endIfSilent()
    return link?.unsentBytes ?? waitingBytes
  }

  /**
   * Sends a frame, dialling first if necessary. If the dial fails, the frame is dropped and the sink gets
   * `disconnected`.
   */
  send(to: NodeId, frame: Uint8Array): void {
    this.#send(this.#peerOf(to, false), frame)
  }

  /**
   * Sends a frame on the bulk connection, so that other frames do not queue behind it. The frame may be dropped
   * silently.
   */
  sendBulk(to: NodeId, frame: Uint8Array): void {
    const peer = this.#peerOf(to, true)
    if (this.#unsentBytes(peer) < bulkBytesMax) this.#send(peer, frame)
  }

  #send(peer: Peer, frame: Uint8Array): void {
    peer.link?.endIfSilent()
    if (peer.link !== undefined) peer.link.send(frame)
    else {
      peer.waiting.push(frame)
      peer.waitingBytes += frame.length
      this.#dialSoon(peer)
    }
  }

  #peerOf(id: NodeId, isBulk: boolean): Peer {
    const peers = isBulk ? this.#bulkPeers : this.#peers
    const peer = peers.getOrInsertComputed(id, () => ({
      id,
      isBulk,
      link: undefined,
      isDialing: false,
      seenAt: undefined,
      nextDialAtMs: 0,
      retryMs: retryMinMs,
      timer: undefined,
      failure: '',
      waiting: [],
      waitingBytes: 0,
    }))
    return peer
  }

  #dropQueued(peer: Peer): void {
    clearTimeout(peer.timer)
    peer.timer = undefined
    peer.waiting = []
    peer.waitingBytes = 0
  }

  // Dialling other nodes

  /** Dials the node at this address instead of the one from `addressOf`, unless it is already connected. */
  dialAt(id: NodeId, address: Address): void {
    const peer = this.#peerOf(id, false)
    if (peer.link !== undefined || this.#isClosed) return
    peer.seenAt = address
    if (!peer.isDialing) void this.#dial(peer)
  }

  #dialSoon(peer: Peer): void {
    if (peer.isDialing || peer.timer !== undefined || this.#isClosed) return
    const delayMs = peer.nextDialAtMs - performance.now()
    if (delayMs <= 0) void this.#dial(peer)
    else
      peer.timer = setTimeout(() => {
        peer.timer = undefined
        if (peer.link === undefined && !peer.isDialing && peer.waiting.length > 0) void this.#dial(peer)
      }, delayMs)
  }

  async #dial(peer: Peer): Promise<void> {
    peer.isDialing = true
    const { id, isBulk } = peer
    let isPeerDialing = false
    const address = peer.seenAt ?? this.#options.addressOf(id)
    peer.seenAt = undefined
    try {
      if (address === undefined) throw new Error('the address of the peer is not known')
      const purpose = isBulk ? 'bulk' : 'commands'
      const [socket, hello] = await this.#handshake(address, (each, own) => initiateHandshake(each, own, purpose, id))
      peer.isDialing = false
      this.#onConnected(socket, { ...hello, purpose })
      return
    } catch (error) {
      // The peer rejects a handshake with `connected` if it is dialling this node itself, or already has a connection
      // to it. That does not count as a failed dial.
      isPeerDialing = error instanceof HandshakeError && error.verdict === 'connected'
      if (!isPeerDialing) this.#onDialFailed(peer, error as NodeJS.ErrnoException)
      const other = error instanceof HandshakeError && error.verdict === undefined ? error.hello : undefined
      if (other !== undefined && other.clusterId !== this.clusterId) this.#options.sink.metStranger?.(id, address!)
    }
    peer.isDialing = false
    if (peer.seenAt !== undefined && peer.link === undefined && !this.#isClosed) return this.#dial(peer)
    peer.nextDialAtMs = performance.now() + peer.retryMs * (0.5 + Math.random())
    peer.retryMs = Math.min(2 * peer.retryMs, retryMaxMs)
    if (peer.link !== undefined || peer.waiting.length === 0) return
    if (isPeerDialing) this.#dialSoon(peer)
    else {
      // None of the queued frames has left this node. But if the queue was full, the sender has held further frames
      // back because of `isFull`, and will send them later. In that case, report that frames may still arrive
      // (`wasSent`).
      const wasSent = peer.waitingBytes >= this.#options.peerBytesMax
      this.#dropQueued(peer)
      if (!isBulk) this.#options.sink.disconnected(id, wasSent)
    }
  }

  #onDialFailed(peer: Peer, { code, message }: NodeJS.ErrnoException): void {
    const { sink } = this.#options
    if (this.#isClosed) return
    if (message !== peer.failure) sink.event('peer-not-reached', { peer: peer.id, reason: message })
    peer.failure = message
    if (code === 'ECONNREFUSED' && peer.link === undefined && !peer.isBulk) sink.absent(peer.id)
  }

  /** Connects and shakes hands, trying each credential in turn until the peer accepts one. */
  async #handshake<T>(address: Address, handshake: Handshake<T>): Promise<[Socket, T]> {
    let refusal: unknown
    for (const credential of credentialsOf(this.#options.secret))
      try {
        return await this.#handshakeWith(credential, address, handshake)
      } catch (error) {
        if (!isAboutCredential(error)) throw error
        refusal = error
      }
    throw refusal
  }

  async #handshakeWith<T>(
    { secret, isTls }: PeerCredential,
    { host, port }: Address,
    handshake: Handshake<T>,
  ): Promise<[Socket, T]> {
    if (this.#isClosed) throw new Error('this node is shutting down')
    const socket = this.#track(this.#options.connect?.({ host, port }) ?? connect({ host, port, noDelay: true }))
    try {
      return await this.#withTimeout(
        socket,
        once(socket, 'connect').then<Socket>(() => (isTls ? connectWithTls(socket, secret) : socket)),
        (opened) => handshake(opened, { ...this.#ownHello, secret }),
      )
    } catch (error) {
      if (error instanceof HandshakeError && error.verdict === 'given up') this.#options.sink.givenUp?.()
      throw error
    }
  }

  /** Runs an identity check, and returns the hello of the node at this address, with its node id and cluster id. */
  async identify(address: Address): Promise<Hello> {
    const [socket, hello] = await this.#handshake(address, (each, own) => initiateHandshake(each, own, 'question'))
    socket.destroy()
    return hello
  }

  /**
   * Exchanges node info with the node at this address. If `misses` is given, that node is told that this node is
   * looking for the unreachable member with that number (see `MemberNodeInfo`).
   */
  async exchangeNodeInfo(address: Address, misses?: MemberNumber, { ofAnyCluster = false } = {}): Promise<PeerInfo> {
    const cluster = ofAnyCluster && { clusterId: undefined }
    const nodeInfo = { ...this.#nodeInfo, ...(misses !== undefined && { misses }) }
    const [socket, peerInfo] = await this.#handshake(address, (each, own) =>
      exchangeNodeInfo(each, { ...own, ...cluster }, nodeInfo),
    )
    socket.destroy()
    return peerInfo
  }

  // Accepting and authenticating incoming connections

  async #onConnection(socket: Socket): Promise<void> {
    this.#track(socket)
    const { remoteAddress: address = '' } = socket
    const [oldest] = this.#unauthenticated
    if (this.#unauthenticated.size >= this.#unauthenticatedMax && this.#unauthenticated.delete(oldest!))
      oldest!.destroy()
    this.#unauthenticated.add(socket)
    let isTls = false
    const secrets = (): string[] =>
      credentialsOf(this.#options.secret).flatMap((each) => (each.isTls === isTls ? each.secret : []))
    const open = async () => {
      isTls = await beginsWithTls(socket)
      return isTls ? acceptWithTls(socket, secrets()) : socket
    }
    try {
      const [opened, hello] = await this.#withTimeout(socket, open(), (each) =>
        acceptHandshake(each, this.#ownHello, secrets(), {
          evaluate: (hello) => this.#evaluate(hello),
          onNodeInfo: (nodeInfo) => this.#options.sink.visited?.(nodeInfo) ?? this.#nodeInfo,
        }),
      )
      if (hello.purpose === 'question' || hello.purpose === 'visit') opened.destroySoon()
      else this.#onConnected(opened, hello)
    } catch (error) {
      if (!(error instanceof HandshakeError)) throw error
      const { verdict } = error
      const isTlsMissing = verdict === 'other secret' && secrets().length === 0
      const reason = isTlsMissing ? 'the connecting node does not use TLS, but this node requires it' : error.message
      const isOfTls = isTlsMissing || error instanceof PeerTlsError
      if (verdict !== 'connected' && !this.#isClosed)
        this.#options.sink.event(isOfTls ? 'peer-tls-refused' : 'peer-refused', { address, reason })
    } finally {
      this.#unauthenticated.delete(socket)
    }
  }

  #evaluate({ id, run, purpose }: Hello): HandshakeVerdict {
    const peer = (purpose === 'bulk' ? this.#bulkPeers : this.#peers).get(id)
    if (id === this.#options.id) return run === this.#options.run ? 'connected' : 'other process'
    if (this.#options.isGivenUp?.(id) === true) return 'given up'
    if (this.#nodeInfo.state === 'stranger') return 'no member'
    if (peer === undefined || purpose === 'question' || purpose === 'visit') return 'welcome'
    const { link, isDialing } = peer
    const isAlive = link !== undefined && link.run === run && performance.now() - link.receivedAtMs < quietMs
    return isAlive || (isDialing && this.#options.id < id) ? 'connected' : 'welcome'
  }

  // Setting up and closing connections of either direction

  #track(socket: Socket): Socket {
    this.#sockets.add(socket)
    socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket))
    return socket
  }

  /**
   * Waits for a connection to open, and runs `handshake` on it. Both must finish within `handshakeTimeoutMs`. The
   * promise `opening` supplies the open connection: either `socket` itself, or a TLS socket on top of it.
   */
  async #withTimeout<T>(
    socket: Socket,
    opening: Promise<Socket>,
    handshake: (socket: Socket) => Promise<T>,
  ): Promise<[Socket, T]> {
    let isLate = false
    const timer = setTimeout(() => {
      isLate = true
      socket.destroy(new Error(noAnswerMessage))
    }, handshakeTimeoutMs)
    let opened = socket
    try {
      opened = await opening
      return [opened, await handshake(opened)]
    } catch (error) {
      // Flush before closing, because the last bytes written give the peer the reason for the failure.
      opened.destroySoon()
      throw isLate && error instanceof PeerTlsError ? new HandshakeError(noAnswerMessage) : error
    } finally {
      clearTimeout(timer)
    }
  }

  #onConnected(socket: Socket, hello: Hello): void {
    const { id, purpose } = hello
    const isBulk = purpose === 'bulk'
    const peer = this.#peerOf(id, isBulk)
    const { sink } = this.#options
    const before = peer.link
    const link = new PeerLink(hello, socket, {
      received: (frame) => sink.received(id, frame),
      writable: () => sink.writable(id),
      ended: (reason) => {
        if (reason !== undefined) sink.event('peer-refused', { address: id, reason })
        if (this.#isClosed) return
        if (!isBulk) sink.disconnected(id, true)
        if (peer.link !== link) return
        peer.link = undefined
        // Dial the peer again. If the peer's process has exited, the refused connection reveals that quickly.
        if (!isBulk && this.#options.addressOf(id) !== undefined) this.#dialSoon(peer)
      },
    })
    peer.link = link
    peer.seenAt = undefined
    before?.close()
    peer.retryMs = retryMinMs
    peer.failure = ''
    if (!isBulk) sink.present(id)
    const { waiting } = peer
    this.#dropQueued(peer)
    // Close the connection if the cluster's protocol was raised during the handshake beyond what the peer supports.
    if (link.highest < this.#protocol) link.close()
    else for (const frame of waiting) link.send(frame)
  }

  /** Closes both connections to the node, and drops the frames that are queued for it. */
  disconnect(id: NodeId): void {
    for (const peer of [this.#peers.get(id), this.#bulkPeers.get(id)]) {
      if (peer === undefined) continue
      const hasDropped = peer.waiting.length > 0 && !peer.isBulk
      this.#dropQueued(peer)
      peer.link?.close()
      // Defer the callback, so that it does not re-enter the caller.
      if (hasDropped) queueMicrotask(() => this.#options.sink.disconnected(id, true))
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const peer of [...this.#peers.values(), ...this.#bulkPeers.values()]) this.#dropQueued(peer)
    // Destroy the sockets with an error. Otherwise a pending dial would wait for its timeout.
    for (const socket of this.#sockets) socket.destroy(new Error('this node is shutting down'))
    await new Promise((resolve) => this.#server.close(resolve))
  }
}
