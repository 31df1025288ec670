import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { type Runtime, realRuntime } from '@caskade/engine/internal'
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
import { type HandshakeVerdict, type Hello, supportsNodeInfo } from './handshake-format.js'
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

/** The calls must not throw. */
export interface PeerTransportSink {
  /** The frame is valid until it returns. */
  received(from: NodeId, frame: Uint8Array): void
  /** What was sent to the node, and not answered, may be lost. `wasSent`: it may also have arrived. */
  disconnected(from: NodeId, wasSent: boolean): void
  /** No process listens at the node's address, says its machine. */
  absent(id: NodeId): void
  /** There is a connection to the node. */
  present(id: NodeId): void
  /** A member says that the cluster has given up this node. */
  givenUp?(): void
  /** A node that knows the secret has shown its card. May return the one that it gets. */
  visited?(nodeInfo: NodeInfo): NodeInfo | undefined
  /** A node of another cluster that has no cards has called from `host`. `isProven`: it knows the secret. */
  calledWithoutCard?(hello: Hello, host: string, isProven: boolean): void
  /** What answers at the address of the node says that it is of another cluster, or of none. */
  metStranger?(id: NodeId, address: Address): void
  /** `isFull` may be false again. */
  writable(to: NodeId): void
  event(name: string, details: Readonly<Record<string, string | number>>): void
}

const ignore = () => {}

/** For a transport that only pays and receives visits. */
export const noopSink: PeerTransportSink = {
  received: ignore,
  disconnected: ignore,
  absent: ignore,
  present: ignore,
  writable: ignore,
  event: ignore,
}

export interface PeerTransportOptions extends Omit<OwnHello, 'lowest' | 'secret'> {
  /** For those who use the transport. Its own deadlines are for sockets, and in real time. */
  readonly runtime?: Runtime | undefined
  readonly secret: PeerSecret
  /** Of the stored topology. See `PeerTransport.protocol`. */
  readonly protocol?: number | undefined
  readonly listen: Address
  /** Where another node can be reached now. */
  readonly addressOf: (id: NodeId) => Address | undefined
  /** Opens a connection to another node. Absent: TCP, as it is. */
  readonly connect?: ((address: Address) => Socket) | undefined
  /** Calls of such a node are refused. */
  readonly isGivenUp?: (id: NodeId) => boolean
  /** For visits. Absent: that of a node that is joining. Nobody joins a node with the card of a stranger. */
  readonly card?: () => NodeInfo
  /** So many bytes may wait for one node. */
  readonly peerBytesMax: number
  readonly sink: PeerTransportSink
}

/** Time for connecting and shaking hands. */
const handshakeTimeoutMs = 3000
/** Connections from nodes that have not proven anything yet. If there are more, the oldest one is closed. */
const unauthenticatedMax = 64
/** After so long without any byte, a node may replace its connection by a new one. */
const quietMs = 1000
const retryMinMs = 50
const retryMaxMs = 1000
/** While so much bulk waits for a node, more is dropped. */
const bulkBytesMax = 1 << 20

const noAnswerMessage = 'it does not answer'

type Handshake<T> = (socket: Socket, own: OwnHello) => Promise<T>

const isAboutCredential = (error: unknown) =>
  error instanceof PeerTlsError || (error instanceof HandshakeError && error.verdict === 'other secret')

/** One of the two ways to another node. */
interface Peer {
  readonly id: NodeId
  /** The sink does not hear when this connection begins or ends: no command depends on it. */
  readonly isBulk: boolean
  link: PeerLink | undefined
  isDialing: boolean
  /** For the next call only: the node was just seen there. */
  seenAt: Address | undefined
  /** Not before this time is it called again. */
  nextDialAtMs: number
  retryMs: number
  timer: NodeJS.Timeout | undefined
  /** Why the last call has failed. It is told once. */
  failure: string
  /** Frames for the next connection. */
  waiting: Uint8Array[]
  waitingBytes: number
}

/**
 * Connections to the other nodes: one for each, and another one for bulk. Both nodes use them, and whoever has something
 * to say opens them. If two nodes call each other at the same moment, the call of the one with the lower id counts.
 */
export class PeerTransport {
  /** Set it once, when it is known. */
  clusterId: string | undefined
  readonly #options: PeerTransportOptions
  readonly #peers = new Map<NodeId, Peer>()
  readonly #bulkPeers = new Map<NodeId, Peer>()
  readonly #server: Server
  /** All open sockets. */
  readonly #sockets = new Set<Socket>()
  readonly #unauthenticated = new Set<Socket>()
  #protocol: number
  #isClosed = false

  /** Listens at once: see `port`. */
  static async open(options: PeerTransportOptions): Promise<PeerTransport> {
    const transport = new PeerTransport(options)
    const { host, port } = options.listen
    await new Promise<void>((resolve, reject) => {
      // Later errors, such as a lack of descriptors, only cost one call, which the other node repeats.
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

  /** That of the cluster. Nodes that do not speak it are refused, and lose their connections. */
  set protocol(protocol: number) {
    if (protocol <= this.#protocol) return
    this.#protocol = protocol
    for (const { link } of [...this.#peers.values(), ...this.#bulkPeers.values()])
      if (link !== undefined && link.highest < protocol) link.close()
  }

  /** The highest protocol that a connected node speaks. */
  highestProtocolOf(id: NodeId): number | undefined {
    return this.#peers.get(id)?.link?.highest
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

  /** See `NodeSink.isReceiving`. */
  isReceiving(from: NodeId): boolean {
    const link = this.#peers.get(from)?.link
    return link !== undefined && performance.now() - link.receivedAtMs < quietMs
  }

  /** While this is true, messages for the node should wait. */
  isFull(to: NodeId): boolean {
    const peer = this.#peers.get(to)
    return peer !== undefined && this.#unsentBytes(peer) >= this.#options.peerBytesMax
  }

  #unsentBytes({ link, waitingBytes }: Peer): number {
    link?.endIfSilent()
    return link?.unsentBytes ?? waitingBytes
  }

  /** Sends it as soon as there is a connection. If there is none soon, the sink hears `disconnected`. */
  send(to: NodeId, frame: Uint8Array): void {
    this.#send(this.#peerOf(to, false), frame)
  }

  /** Sends it on the second connection, so that other frames do not wait behind it. It may be lost without notice. */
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
    let peer = peers.get(id)
    if (peer === undefined) {
      peer = {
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
      }
      peers.set(id, peer)
    }
    return peer
  }

  #dropQueued(peer: Peer): void {
    clearTimeout(peer.timer)
    peer.timer = undefined
    peer.waiting = []
    peer.waitingBytes = 0
  }

  // Calling

  /** Connects to the node at this address, whichever one `addressOf` has. */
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
      if (address === undefined) throw new Error('its address is not known')
      const purpose = isBulk ? 'bulk' : 'commands'
      const [socket, hello] = await this.#handshake(address, (each, own) => initiateHandshake(each, own, purpose, id))
      peer.isDialing = false
      this.#onConnected(socket, { ...hello, purpose })
      return
    } catch (error) {
      // The other node is calling this one.
      isPeerDialing = error instanceof HandshakeError && error.verdict === 'connected'
      if (!isPeerDialing) this.#onDialFailed(peer, error as NodeJS.ErrnoException)
      const other = error instanceof HandshakeError && error.verdict === undefined ? error.hello : undefined
      if (other !== undefined && other.clusterId !== this.clusterId && supportsNodeInfo(other))
        this.#options.sink.metStranger?.(id, address!)
    }
    peer.isDialing = false
    if (peer.seenAt !== undefined && peer.link === undefined && !this.#isClosed) return this.#dial(peer)
    peer.nextDialAtMs = performance.now() + peer.retryMs * (0.5 + Math.random())
    peer.retryMs = Math.min(2 * peer.retryMs, retryMaxMs)
    if (peer.link !== undefined || peer.waiting.length === 0) return
    if (isPeerDialing) this.#dialSoon(peer)
    else {
      // While it was full, the caller has kept frames, which will be sent later.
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

  /** Those that count now, and for this caller. */
  #credentials(caller?: Hello): PeerCredential[] {
    const wasMember = this.#options.clusterId !== undefined && this.#options.protocol !== undefined
    const isAmongMembers = wasMember && (caller === undefined || caller.clusterId === this.clusterId)
    const protocol = Math.max(this.#protocol, caller?.highest ?? 0)
    return credentialsOf(this.#options.secret).filter(
      ({ upToProtocol }) => upToProtocol === undefined || (isAmongMembers && protocol <= upToProtocol),
    )
  }

  /** Tries one credential after the other, as long as the node there refuses them. */
  async #handshake<T>(address: Address, handshake: Handshake<T>): Promise<[Socket, T]> {
    let refusal: unknown
    for (const credential of this.#credentials())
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
    if (this.#isClosed) throw new Error('this node stops')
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

  /** Who is at this address, and in which cluster. A node that joins has to ask. */
  async identify(address: Address): Promise<Hello> {
    const [socket, hello] = await this.#handshake(address, (each, own) => initiateHandshake(each, own, 'question'))
    socket.destroy()
    return hello
  }

  /** Exchanges cards with the node at this address. `misses`: see `MemberNodeInfo`. */
  async exchangeNodeInfo(address: Address, misses?: MemberNumber, { ofAnyCluster = false } = {}): Promise<PeerInfo> {
    const cluster = ofAnyCluster && { clusterId: undefined }
    const nodeInfo = { ...this.#nodeInfo, ...(misses !== undefined && { misses }) }
    const [socket, peerInfo] = await this.#handshake(address, (each, own) =>
      exchangeNodeInfo(each, { ...own, ...cluster }, nodeInfo),
    )
    socket.destroy()
    return peerInfo
  }

  // Being called

  async #onConnection(socket: Socket): Promise<void> {
    this.#track(socket)
    const { remoteAddress: address = '' } = socket
    const [oldest] = this.#unauthenticated
    if (this.#unauthenticated.size >= unauthenticatedMax) oldest!.destroy()
    this.#unauthenticated.add(socket)
    let isTls = false
    const secrets = (caller?: Hello): string[] =>
      this.#credentials(caller).flatMap((each) => (each.isTls === isTls ? each.secret : []))
    const open = async () => {
      isTls = await beginsWithTls(socket)
      return isTls ? acceptWithTls(socket, secrets()) : socket
    }
    try {
      const [opened, hello] = await this.#withTimeout(socket, open(), (each) =>
        acceptHandshake(each, this.#ownHello, secrets, {
          evaluate: (hello) => this.#evaluate(hello),
          onNodeInfo: (nodeInfo) => this.#options.sink.visited?.(nodeInfo) ?? this.#nodeInfo,
        }),
      )
      if (hello.purpose === 'question' || hello.purpose === 'visit') opened.destroySoon()
      else this.#onConnected(opened, hello)
    } catch (error) {
      if (!(error instanceof HandshakeError)) throw error
      const { hello, verdict } = error
      if (
        hello?.clusterId !== undefined &&
        hello.clusterId !== this.clusterId &&
        !supportsNodeInfo(hello) &&
        verdict !== 'other secret'
      )
        this.#options.sink.calledWithoutCard?.(hello, address, verdict !== undefined)
      const isTlsMissing = verdict === 'other secret' && secrets().length === 0
      const reason = isTlsMissing ? 'the caller does not use TLS, and this node requires it' : error.message
      const name = isTlsMissing || error instanceof PeerTlsError ? 'peer-tls-refused' : 'peer-refused'
      if (verdict !== 'connected' && !this.#isClosed) this.#options.sink.event(name, { address, reason })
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

  // Connections

  #track(socket: Socket): Socket {
    this.#sockets.add(socket)
    socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket))
    return socket
  }

  /** `opening` resolves to the socket itself, or to one with TLS on top of it. */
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
      // What was written last says why.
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
      protocol: () => this.#protocol,
      received: (frame) => sink.received(id, frame),
      writable: () => sink.writable(id),
      ended: (reason) => {
        if (reason !== undefined) sink.event('peer-refused', { address: id, reason })
        if (this.#isClosed) return
        if (!isBulk) sink.disconnected(id, true)
        if (peer.link !== link) return
        peer.link = undefined
        // To know soon whether the process has ended.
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
    // The protocol may have been raised during the handshake.
    if (link.highest < this.#protocol) link.close()
    else for (const frame of waiting) link.send(frame)
  }

  /** Also drops the frames that wait for a connection. */
  disconnect(id: NodeId): void {
    for (const peer of [this.#peers.get(id), this.#bulkPeers.get(id)]) {
      if (peer === undefined) continue
      const hasDropped = peer.waiting.length > 0 && !peer.isBulk
      this.#dropQueued(peer)
      peer.link?.close()
      // Not from within the caller.
      if (hasDropped) queueMicrotask(() => this.#options.sink.disconnected(id, true))
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const peer of [...this.#peers.values(), ...this.#bulkPeers.values()]) this.#dropQueued(peer)
    // Without an error, a call that waits for its connection would wait until its time is over.
    for (const socket of this.#sockets) socket.destroy(new Error('this node stops'))
    await new Promise((resolve) => this.#server.close(resolve))
  }
}
