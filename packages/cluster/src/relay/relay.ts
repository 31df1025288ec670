import type { ColdReceiver } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import { presentMembers, type Topology } from '../port/topology.js'
import { frameBytesMax } from '../wire/frame-format.js'
import { LinkState, type Route } from './link-state.js'
import { decodeEnvelope, type Envelope, type EnvelopeKind, encodeEnvelope, relayType } from './relay-format.js'

/** A member whose frames reach this node only through a relay. */
export interface BrokenLink {
  readonly node: MemberNumber
  readonly relay: MemberNumber
}

export interface RelayDeps {
  readonly self: MemberNumber
  /**
   * Returns how often this node's process has started. It must be known before `Relay.adopt` receives the first
   * topology.
   */
  readonly boot: () => number
  /** Sends on the direct connections. */
  readonly sink: Omit<NodeSink, 'reply'>
  /** Builds a frame that contains one message. */
  readonly frameOf: (type: number, body: Uint8Array) => Uint8Array
  /** Whether a node is dead. No relay is sought for a dead node. */
  readonly isDead: (id: NodeId) => boolean
  /** Whether a node is barred from the cluster. Nothing is relayed from or to such a node. */
  readonly isRefused: (id: NodeId) => boolean
  /** Called when the path to or from a node changes: frames in flight may be lost, or may still arrive. */
  readonly interrupted: (id: NodeId, now: Now) => void
  /** Called when a node has replied through a relay, which proves that its process is running. */
  readonly reached: (id: NodeId) => void
}

const roundMs = 500
/** Number of members that are tried as a relay for a silent peer in one 500 ms round. */
const queriesPerRound = 3
/**
 * Each start of the process gets its own range of ids for relayed paths (`Route.number`), and this is the size of that
 * range. A process creates at most one path per link every 500 ms, so the range lasts for 17 years.
 */
const routesPerBoot = 2 ** 30
const noBytes = new Uint8Array()

/**
 * Sends frames through a third member while the direct link to a peer is broken. See
 * docs/internals/cluster/health.md#broken-links.
 *
 * It owns one `LinkState` per peer. `CoordinatedNode` places it between the node's outgoing frames and the transport.
 * The node that receives nothing finds a relay, and asks the peer to send through that relay. A relay forwards only
 * over direct links, and keeps no queue. Each route delivers a prefix of its frames, in order.
 */
export class Relay implements ColdReceiver {
  readonly #deps: RelayDeps
  /** Link state by peer. Empty while the cluster's protocol does not support relaying. */
  #links = new Map<NodeId, LinkState>()
  /**
   * Frames that arrived wrapped in a relay's frame. They wait here until the rest of the relay's frame has been
   * handled.
   */
  readonly #arrived: [from: NodeId, frame: Uint8Array][] = []
  #round = 0
  #roundAtMs = 0

  constructor(deps: RelayDeps) {
    this.#deps = deps
  }

  adopt(topology: Topology): void {
    const before = this.#links
    this.#links = new Map()
    for (const [id, { number }] of presentMembers(topology)) {
      const known = before.get(id)
      if (number !== this.#deps.self) this.#links.set(id, known?.member === number ? known : new LinkState(number, id))
    }
  }

  get brokenLinks(): BrokenLink[] {
    return [...this.#links.values()].flatMap(({ member, reportedRelay, isRelayed }) =>
      reportedRelay !== undefined && isRelayed ? { node: member, relay: reportedRelay.member } : [],
    )
  }

  // Sending the node's frames, directly or through a relay

  readonly send = (to: NodeId, frame: Uint8Array): void => {
    const link = this.#links.get(to)
    if (link?.outbound === undefined) this.#deps.sink.send(to, frame)
    else {
      link.hasRelayed = true
      this.#sendViaRelay(link, 'frame', link.outbound, frame)
      link.outbound.sequence++
    }
  }

  readonly sendBulk = (to: NodeId, frame: Uint8Array): void => {
    const link = this.#links.get(to)
    if (link?.outbound === undefined) this.#deps.sink.sendBulk!(to, frame)
    else this.#sendViaRelay(link, 'bulk', link.outbound, frame)
  }

  readonly isFull = (to: NodeId): boolean => {
    const link = this.#links.get(to)
    return link?.isDraining === true || this.#deps.sink.isFull?.(link?.outbound?.relay.id ?? to) === true
  }

  // Reacting to frames and disconnects on the direct connections

  onDirectFrame(from: NodeId): void {
    this.#links.get(from)?.onDirectFrame()
  }

  /**
   * Whether the node replies through a relay. If so, a refused connection is caused by a firewall, not by a dead
   * process.
   */
  isRelayed(id: NodeId): boolean {
    return this.#links.get(id)?.isRelayed === true
  }

  /**
   * Handles the closing of the direct connection to a node. Returns whether frames that were sent to that node may have
   * reached it. Returns `undefined` if frames currently go to it through a relay, so that the closing does not affect
   * them.
   */
  disconnected(id: NodeId, wasSent: boolean): boolean | undefined {
    const link = this.#links.get(id)
    if (link === undefined) return wasSent
    if (link.outbound !== undefined) return undefined
    const mayHaveArrived = wasSent || link.hasRelayed
    link.hasRelayed = false
    return mayHaveArrived
  }

  // Periodic link checks, which find relays and release them

  /**
   * Checks all links, at most once per `roundMs`. This class needs no timer of its own, because `Health` wakes the node
   * often enough.
   */
  onTimer(now: Now): void {
    if (now.monotonicMs < this.#roundAtMs) return
    this.#roundAtMs = now.monotonicMs + roundMs
    this.#round++
    for (const link of this.#links.values()) {
      link.nextRound()
      // A large frame may take seconds to arrive, so a partly received frame also proves that the link works.
      if (link.isSilent && this.#deps.sink.isReceiving?.(link.id) === true) link.onDirectFrame()
    }
    for (const link of this.#links.values()) {
      this.#checkInbound(link, now)
      if (link.hasDrainFailed) {
        this.#resume(link)
        this.#deps.interrupted(link.id, now)
      } else if (link.isDraining) this.#sendViaRelay(link, 'drain', link.outbound!)
    }
  }

  #checkInbound(link: LinkState, now: Now): void {
    const { sink, interrupted, isDead, boot } = this.#deps
    const { member, workingRelay: relay } = link
    if (!link.isSilent) {
      if (link.reportedRelay !== undefined) sink.event('link-restored', { member })
      link.reportedRelay = undefined
    } else if (relay === undefined) {
      if (!isDead(link.id))
        for (const each of this.#candidates())
          this.#sendViaRelay(link, 'query', { relay: each, number: 0, sequence: 0 })
    } else {
      if (link.reportedRelay !== relay) sink.event('link-broken', { member, relay: relay.member })
      link.reportedRelay = relay
      if (link.inbound?.relay !== relay) {
        link.inbound = { relay, number: boot() * routesPerBoot + this.#round, sequence: 0 }
        interrupted(link.id, now)
      }
      this.#sendViaRelay(link, 'request', link.inbound)
    }
  }

  #candidates(): LinkState[] {
    const responsive = [...this.#links.values()].filter(({ isSilent, outbound }) => !isSilent && outbound === undefined)
    // Each node starts at a different member, so that the nodes do not all choose the same relay.
    const first = this.#deps.self + this.#round * queriesPerRound
    return responsive.slice(0, queriesPerRound).map((_, i) => responsive[(first + i) % responsive.length]!)
  }

  // Forwarding and receiving relayed messages

  receive(from: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    const hop = this.#links.get(from)
    if (member === 0 || hop === undefined) return
    const envelope = decodeEnvelope(body)
    const link = this.#links.values().find((each) => each.member === envelope.member)
    if (link === undefined || this.#deps.isRefused(link.id)) return
    if (type === relayType.deliver) this.#onEnvelope(envelope, link, hop, now)
    // A relaying node keeps no queue, so it drops the frame if its send buffer is full. The receiver notices the gap in
    // sequence numbers and sets up a new relayed path.
    else if (envelope.kind !== 'frame' || this.#deps.sink.isFull?.(link.id) !== true)
      this.#transmit(link, relayType.deliver, { ...envelope, member })
  }

  /**
   * Returns the next frame that arrived wrapped in a relay's frame. Its bytes are a view of the relay's frame, and are
   * valid only as long as that frame is.
   */
  takeArrived(): [from: NodeId, frame: Uint8Array] | undefined {
    return this.#arrived.length === 0 ? undefined : this.#arrived.shift()
  }

  #onEnvelope({ kind, route: number, sequence, frame }: Envelope, link: LinkState, relay: LinkState, now: Now): void {
    const route = { relay, number, sequence }
    const inbound = link.inbound?.number === number ? link.inbound : undefined
    switch (kind) {
      case 'frame':
        if (inbound !== undefined) this.#accept(link, inbound, sequence, frame)
        return
      case 'bulk':
        this.#arrived.push([link.id, frame])
        return
      case 'query':
      case 'request':
        this.#sendDirectly(link, 'probe', 0)
        this.#sendViaRelay(link, kind === 'query' || this.#useRoute(link, route, now) ? 'reply' : 'refused', route)
        return
      case 'reply':
        link.onRelayedFrame(relay)
        this.#deps.reached(link.id)
        return
      case 'drain':
        if (inbound?.sequence === sequence) this.#sendViaRelay(link, 'drained', route)
        return
      case 'drained':
        if (link.isDraining && link.outbound!.number === number && link.outbound!.sequence === sequence)
          this.#resume(link)
        return
      case 'refused':
      case 'resume':
        if (inbound !== undefined) link.inbound = undefined
    }
  }

  #accept(link: LinkState, route: Route, sequence: number, frame: Uint8Array): void {
    link.onRelayedFrame(route.relay)
    // After a gap in the sequence numbers, abandon this relayed path. Commands after the gap must not run, because the
    // lost commands may be resent and would then run out of order.
    if (sequence !== route.sequence) link.inbound = undefined
    else {
      // Close the direct connection when the first relayed frame arrives. Otherwise TCP could still deliver older
      // commands on that connection after newer, relayed ones.
      if (route.sequence++ === 0) this.#deps.sink.disconnect?.(link.id)
      this.#arrived.push([link.id, frame])
    }
  }

  /**
   * Switches outgoing frames to the relayed path that the peer requests, or renews that path's lease. Returns false if
   * this node has already stopped using that path.
   */
  #useRoute(link: LinkState, { relay, number }: Route, now: Now): boolean {
    if (number > link.lastOutbound) {
      link.lastOutbound = number
      link.outbound = { relay, number, sequence: 0 }
      this.#deps.sink.disconnect?.(link.id)
      this.#deps.interrupted(link.id, now)
    }
    if (link.outbound?.number !== number) return false
    link.renewLease()
    return true
  }

  #resume(link: LinkState): void {
    this.#sendDirectly(link, 'resume', link.outbound!.number)
    link.outbound = undefined
  }

  #sendDirectly(to: LinkState, kind: EnvelopeKind, route: number): void {
    this.#transmit(to, relayType.deliver, { kind, member: this.#deps.self, route, sequence: 0, frame: noBytes })
  }

  #sendViaRelay(
    to: LinkState,
    kind: EnvelopeKind,
    { relay, number, sequence }: Route,
    frame: Uint8Array = noBytes,
  ): void {
    this.#transmit(relay, relayType.forward, { kind, member: to.member, route: number, sequence, frame })
  }

  #transmit({ id }: LinkState, type: number, envelope: Envelope): void {
    const { sink, frameOf } = this.#deps
    const frame = frameOf(type, encodeEnvelope(envelope))
    if (frame.length > frameBytesMax) return
    if (envelope.kind === 'bulk' && sink.sendBulk !== undefined) sink.sendBulk(id, frame)
    else sink.send(id, frame)
  }
}
