import type { ColdReceiver } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import { gates, protocolOf } from '../port/protocol.js'
import { presentMembers, type Topology } from '../port/topology.js'
import { frameBytesMaxOf } from '../wire/frame-format.js'
import { LinkState } from './link-state.js'
import { decodeEnvelope, type Envelope, type EnvelopeKind, encodeEnvelope, relayType } from './relay-format.js'

/** A member whose frames reach this node only through a third one. */
export interface BrokenLink {
  readonly node: MemberNumber
  readonly relay: MemberNumber
}

export interface RelayParts {
  readonly self: MemberNumber
  /** The direct connections. */
  readonly sink: Pick<NodeSink, 'send' | 'sendBulk' | 'isFull' | 'isReceiving' | 'event'>
  /** Makes a frame with one message. */
  readonly frameOf: (type: number, body: Uint8Array) => Uint8Array
  /** No relay is sought for a dead node. */
  readonly isDead: (id: NodeId) => boolean
  /** Nothing from such a node is delivered. */
  readonly isRefused: (id: NodeId) => boolean
  /** Frames to or from the node may be lost, or may still arrive. */
  readonly interrupted: (id: NodeId, now: Now) => void
  /** The node has answered through a relay, so its process runs. */
  readonly reached: (id: NodeId) => void
}

const roundMs = 500
/** Number of members that are tried as a relay in one round. */
const queriesPerRound = 3
const noBytes = new Uint8Array()

/**
 * Sends whole frames through a third member while the direct link to a peer is broken: docs/cluster/health.md#broken-links.
 * The node that hears nothing finds a relay and asks the peer to use it. A relay forwards only directly.
 */
export class Relay implements ColdReceiver {
  readonly #parts: RelayParts
  /** Empty while the cluster's protocol has no relays. */
  #links = new Map<NodeId, LinkState>()
  #frameBytesMax = 0
  /** Relayed frames that wait until the frame around them has been handled. */
  readonly #arrived: [from: NodeId, frame: Uint8Array][] = []
  #round = 0
  #roundAtMs = 0

  constructor(parts: RelayParts) {
    this.#parts = parts
  }

  adopt(topology: Topology): void {
    if (protocolOf(topology) < gates.relay.protocol) return
    this.#frameBytesMax = frameBytesMaxOf(protocolOf(topology))
    const before = this.#links
    this.#links = new Map()
    for (const [id, { number }] of presentMembers(topology)) {
      const known = before.get(id)
      if (number !== this.#parts.self) this.#links.set(id, known?.member === number ? known : new LinkState(number, id))
    }
  }

  get brokenLinks(): BrokenLink[] {
    return [...this.#links.values()].flatMap(({ member, inboundRelay }) =>
      inboundRelay === undefined ? [] : { node: member, relay: inboundRelay.member },
    )
  }

  // The sink of the other state machines

  readonly send = (to: NodeId, frame: Uint8Array): void => {
    if (!this.#sendRelayed(to, 'frame', frame)) this.#parts.sink.send(to, frame)
  }

  readonly sendBulk = (to: NodeId, frame: Uint8Array): void => {
    if (!this.#sendRelayed(to, 'bulk', frame)) this.#parts.sink.sendBulk!(to, frame)
  }

  readonly isFull = (to: NodeId): boolean => {
    const link = this.#links.get(to)
    return link?.isDraining === true || this.#parts.sink.isFull?.(link?.outboundRelay?.id ?? to) === true
  }

  #sendRelayed(to: NodeId, kind: EnvelopeKind, frame: Uint8Array): boolean {
    const link = this.#links.get(to)
    if (link?.outboundRelay === undefined) return false
    link.hasRelayed = true
    this.#post(link, link.outboundRelay, kind, frame)
    return true
  }

  // News from the transport

  heardDirectly(from: NodeId): void {
    this.#links.get(from)?.heardDirectly()
  }

  /** Whether the node answers through a relay. Then a refused connection is the work of a firewall. */
  reaches(id: NodeId): boolean {
    return this.#links.get(id)?.workingRelay !== undefined
  }

  /**
   * The direct connection to the node has ended. Returns whether frames for it may have arrived, or `undefined` if they
   * do not take that connection.
   */
  disconnected(id: NodeId, hasLeft: boolean, now: Now): boolean | undefined {
    for (const each of this.#links.values())
      if (each.outboundRelay?.id === id || each.inboundRelay?.id === id) this.#parts.interrupted(each.id, now)
    const link = this.#links.get(id)
    if (link === undefined) return hasLeft
    if (link.outboundRelay !== undefined) return undefined
    const mayHaveArrived = hasLeft || link.hasRelayed
    link.hasRelayed = false
    return mayHaveArrived
  }

  // Rounds

  /** `Health` asks for enough turns. */
  onTimer(now: Now): void {
    if (now.monotonicMs < this.#roundAtMs) return
    this.#roundAtMs = now.monotonicMs + roundMs
    this.#round++
    for (const link of this.#links.values()) {
      link.nextRound()
      // A long frame may take seconds to arrive.
      if (link.isSilent && this.#parts.sink.isReceiving?.(link.id) === true) link.heardDirectly()
    }
    for (const link of this.#links.values()) {
      this.#checkInbound(link, now)
      this.#checkOutbound(link, now)
    }
  }

  #checkInbound(link: LinkState, now: Now): void {
    const { sink, interrupted, isDead } = this.#parts
    const { member, workingRelay: relay, inboundRelay: before } = link
    link.inboundRelay = relay
    if (relay === undefined) {
      if (before !== undefined && !link.isSilent) sink.event('link-restored', { member })
      if (link.isSilent && !isDead(link.id)) for (const each of this.#candidates()) this.#post(link, each, 'query')
      return
    }
    this.#post(link, relay, 'request')
    if (relay === before) return
    sink.event('link-broken', { member, relay: relay.member })
    interrupted(link.id, now)
  }

  #candidates(): LinkState[] {
    const heard = [...this.#links.values()].filter(({ isSilent, outboundRelay }) => !isSilent && !outboundRelay)
    // Nodes begin at different members, so that they do not all choose the same relay.
    const first = this.#parts.self + this.#round * queriesPerRound
    return heard.slice(0, queriesPerRound).map((_, i) => heard[(first + i) % heard.length]!)
  }

  #checkOutbound(link: LinkState, now: Now): void {
    if (link.hasDrainFailed) {
      link.outboundRelay = undefined
      this.#parts.interrupted(link.id, now)
    } else if (link.isDraining) this.#post(link, link.outboundRelay!, 'drain')
  }

  // Messages

  receive(from: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    const hop = this.#links.get(from)
    if (member === 0 || hop === undefined || type === relayType.probe) return
    const envelope = decodeEnvelope(body)
    const link = [...this.#links.values()].find((each) => each.member === envelope.member)
    if (link === undefined || this.#parts.isRefused(link.id)) return
    if (type === relayType.deliver) this.#open(envelope, link, hop, now)
    // The relay keeps no queue. A frame that it drops counts as lost by the network.
    else if (envelope.kind !== 'frame' || this.#parts.sink.isFull?.(link.id) !== true)
      this.#transmit(link, relayType.deliver, { ...envelope, member })
  }

  /** The next relayed frame to handle. It is valid as long as the frame that has brought it. */
  takeArrived(): [from: NodeId, frame: Uint8Array] | undefined {
    return this.#arrived.length === 0 ? undefined : this.#arrived.shift()
  }

  #open({ kind, frame }: Envelope, link: LinkState, relay: LinkState, now: Now): void {
    const { sink, frameOf, interrupted, reached } = this.#parts
    if (kind === 'frame' || kind === 'bulk') this.#arrived.push([link.id, frame])
    else if (kind === 'drain') this.#post(link, relay, 'drained')
    else if (kind === 'drained') {
      if (link.isDraining && link.outboundRelay === relay) link.outboundRelay = undefined
    } else if (kind === 'reply') {
      link.repliedThrough(relay)
      reached(link.id)
    } else {
      if (sink.isFull?.(link.id) !== true) sink.send(link.id, frameOf(relayType.probe, noBytes))
      this.#post(link, relay, 'reply')
      if (kind === 'query') return
      const isNewRoute = link.outboundRelay !== relay
      link.requestedThrough(relay)
      if (isNewRoute) interrupted(link.id, now)
    }
  }

  #post(to: LinkState, relay: LinkState, kind: EnvelopeKind, frame: Uint8Array = noBytes): void {
    this.#transmit(relay, relayType.forward, { kind, member: to.member, frame })
  }

  #transmit({ id }: LinkState, type: number, envelope: Envelope): void {
    const { sink, frameOf } = this.#parts
    const frame = frameOf(type, encodeEnvelope(envelope))
    if (frame.length > this.#frameBytesMax) return
    if (envelope.kind === 'bulk' && sink.sendBulk !== undefined) sink.sendBulk(id, frame)
    else sink.send(id, frame)
  }
}
