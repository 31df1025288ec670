import type { NodeId } from '../port/identity.js'
import type { Liveness, Verdict } from '../port/liveness.js'
import type { Now } from '../port/now.js'
import { BroadcastQueue, transmitLimit } from './broadcast-queue.js'
import { compareAliveVersions, type GossipUpdate, isLaterProcess, noNodeId, supersedes } from './gossip-update.js'
import { LocalHealth } from './local-health.js'
import { type MembershipConfig, nodesMax } from './membership-config.js'
import { decodeMembership, encodeMembership, membershipType } from './membership-format.js'
import { ProbeOrder, sample } from './probe-order.js'
import { Prober } from './prober.js'
import { Suspicion } from './suspicion.js'
import { suspicionBounds } from './suspicion-timeout.js'

/** The identity of the local node and its current process. */
export interface MembershipSelf {
  readonly id: NodeId
  readonly incarnation: number
  /** Number of process starts. Must be durable before the first message is sent. */
  readonly boot: number
  readonly run: number
  readonly address: string
}

export interface MembershipSink {
  /** Sends a message without any delivery guarantee. */
  send(to: NodeId, type: number, body: Uint8Array): void
  changed(node: NodeId, verdict: Verdict): void
  /**
   * Called once, when gossip reveals a newer process that has this node's id and incarnation number. Either the local
   * disk is an old copy, or another process uses the same identity.
   */
  supplanted(other: GossipUpdate, now: Now): void
}

export interface MembershipOptions {
  readonly self: MembershipSelf
  readonly config: MembershipConfig
  /** Returns a random number in [0, 1). */
  readonly random: () => number
  readonly sink: MembershipSink
}

/** The failure detector's state for another node. */
interface NodeState {
  update: GossipUpdate
  suspicion: Suspicion | undefined
  /** Monotonic time at which `update` was applied. */
  sinceMs: number
  /** Whether the node is in the topology. Such a node is never forgotten. */
  isMember: boolean
}

/** If a timer is late by this fraction of the probe timeout or more, all running timeouts are extended. */
const lateShare = 0.25
/** Sequence number of a ping whose ack is not awaited. */
const noProbe = 0
/** After startup, each push-pull round contacts this many nodes until one has replied. */
const firstPushPulls = 3

/**
 * The failure detector: SWIM (Das, Gupta, Motivala 2002) with the Lifeguard extensions (2017), as in
 * hashicorp/memberlist. It holds this node's verdict on every other node: alive, suspect, dead or left.
 * `CoordinatedNode` passes it messages and timer ticks, and it does no I/O except through its sink.
 *
 * Verdicts steer requests and trigger failover, but the topology defines who is a member. Only a lasting failure moves
 * data (see `Recopy`). Updates are totally ordered, so nodes that have received the same gossip agree.
 */
export class Membership implements Liveness {
  readonly health: LocalHealth
  readonly #config: MembershipConfig
  readonly #random: () => number
  readonly #sink: MembershipSink
  readonly #nodes = new Map<NodeId, NodeState>()
  readonly #suspects = new Map<NodeId, Suspicion>()
  readonly #queue = new BroadcastQueue()
  readonly #order: ProbeOrder
  readonly #prober: Prober
  #self: GossipUpdate
  #hasReceivedState = false
  #isSupplanted = false
  #gossipAtMs: number
  #pushPullAtMs: number
  #reconnectAtMs: number
  #wakeAtMs: number

  constructor({ self, config, random, sink }: MembershipOptions, now: Now) {
    this.#config = config
    this.#random = random
    this.#sink = sink
    this.#self = { ...self, refutation: 0, verdict: 'alive', accuser: noNodeId }
    this.health = new LocalHealth(config.healthMax, config.probeTimeoutMs)
    this.#order = new ProbeOrder(random)
    const { monotonicMs } = now
    this.#gossipAtMs = monotonicMs
    this.#pushPullAtMs = monotonicMs
    this.#reconnectAtMs = monotonicMs + random() * config.reconnectIntervalMs
    this.#prober = new Prober(config, this.health, monotonicMs + random() * config.probeIntervalMs, {
      ping: (target, sequence) => this.#ping(target, sequence),
      pingRequest: (helper, target, sequence) => this.#send(helper, membershipType.pingRequest, sequence, target),
      ack: (to, sequence) => this.#send(to, membershipType.ack, sequence),
      nack: (to, sequence) => this.#send(to, membershipType.nack, sequence),
      next: () => this.#order.next((id) => isPresent(this.#nodes.get(id)!.update.verdict)),
      helpers: (target) =>
        this.#randomNodes(config.indirectProbes, ({ id, verdict }) => id !== target && verdict === 'alive'),
      failed: (target, nowMs) => this.#suspect(target, nowMs),
    })
    this.#wakeAtMs = monotonicMs
  }

  get wakeAtMs(): number {
    return this.#wakeAtMs
  }

  /** Whether another node has sent all that it knows, which includes any other process of this node. */
  get hasReceivedState(): boolean {
    return this.#hasReceivedState
  }

  of(id: NodeId): Verdict {
    return this.#nodes.get(id)?.update.verdict ?? 'alive'
  }

  probeSoon(id: NodeId, now: Now): void {
    if (this.#nodes.get(id)?.update.verdict !== 'alive') return
    this.#order.prefer(id)
    this.#prober.probeUrgently(id, now.monotonicMs)
    this.#wakeAtMs = Math.min(this.#wakeAtMs, this.#prober.wakeAtMs)
  }

  /** The address that the node last announced; `undefined` if the node is unknown. */
  addressOf(id: NodeId): string | undefined {
    return this.#nodes.get(id)?.update.address
  }

  /** Returns the latest state of every known node, including this one, ordered by node id. */
  updates(): GossipUpdate[] {
    return [this.#self, ...Array.from(this.#nodes.values(), ({ update }) => update)].sort((a, b) =>
      a.id < b.id ? -1 : 1,
    )
  }

  /**
   * Adds the topology's members, which count as alive until a probe fails. Nodes outside the topology become eligible
   * to be forgotten.
   */
  syncMembers(
    members: readonly { readonly id: NodeId; readonly incarnation: number; readonly address: string }[],
    now: Now,
  ): void {
    const ids = new Set(members.map(({ id }) => id))
    for (const [id, state] of this.#nodes) state.isMember = ids.has(id)
    for (const { id, incarnation, address } of members) {
      if (id === this.#self.id) continue
      const state = this.#nodes.get(id)
      const update: GossipUpdate = {
        id,
        incarnation,
        boot: 0,
        run: 0,
        refutation: 0,
        verdict: 'alive',
        address,
        accuser: noNodeId,
      }
      if (state === undefined) this.#addNode(update, now)
      else if (state.update.incarnation < incarnation) this.#applyUpdate(state, update, now)
      const current = this.#nodes.get(id)
      if (current !== undefined) current.isMember = true
    }
    this.#wakeAtMs = Math.min(this.#wakeAtMs, now.monotonicMs)
  }

  receive(from: NodeId, type: number, body: Uint8Array, now: Now): void {
    const { sequence, target, updates } = decodeMembership(body)
    // After a process pause, messages may arrive before the overdue timer fires.
    this.#onLateTimer(now.monotonicMs - this.#wakeAtMs)
    // Reply before applying the received updates, which could overwrite what this node knows about the sender. The
    // sender may be running on an old copy of its disk. It detects that only if the reply still lists a newer process
    // with the sender's id.
    if (type === membershipType.pushPull) this.#sendFullState(from, membershipType.pushPullReply)
    for (const update of updates) this.#onUpdate(update, now)
    switch (type) {
      case membershipType.ping:
        this.#send(from, membershipType.ack, sequence)
        break
      case membershipType.pingRequest:
        this.#prober.onPingRequest(from, target, sequence, now.monotonicMs)
        break
      case membershipType.ack:
        this.#prober.onAck(sequence)
        break
      case membershipType.nack:
        this.#prober.onNack(sequence)
        break
      case membershipType.pushPullReply:
        if (!this.#hasReceivedState) this.#queue.add(this.#self)
        this.#hasReceivedState = true
    }
    this.#scheduleWake(now)
  }

  onTimer(now: Now): void {
    const { monotonicMs } = now
    if (monotonicMs < this.#wakeAtMs) return
    this.#onLateTimer(monotonicMs - this.#wakeAtMs)
    this.#prober.onTimer(monotonicMs)
    for (const [id, suspicion] of this.#suspects) {
      if (suspicion.endsAtMs <= monotonicMs) this.#declareDead(id, now)
      else if (suspicion.notifyAtMs <= monotonicMs) {
        suspicion.notified(monotonicMs)
        this.#ping(id, noProbe)
      }
    }
    if (this.#gossipAtMs <= monotonicMs) this.#gossip(monotonicMs)
    if (this.#pushPullAtMs <= monotonicMs) this.#pushPull(monotonicMs)
    if (this.#reconnectAtMs <= monotonicMs) this.#reconnect(monotonicMs)
    this.#scheduleWake(now)
  }

  /** Records the event loop delay. The runtime calls this whenever the node's timer fires. */
  onLoopDelay(ms: number): void {
    this.health.setLoopDelay(ms)
  }

  /**
   * Announces a graceful shutdown, so that other nodes need not detect it as a failure. The node must keep running for
   * a few more event loop turns to finish gossiping it.
   */
  leave(now: Now): void {
    this.#self = { ...this.#self, verdict: 'left' }
    this.#queue.add(this.#self)
    this.#gossip(now.monotonicMs)
    this.#scheduleWake(now)
  }

  #onUpdate(update: GossipUpdate, now: Now): void {
    if (update.id === this.#self.id) {
      this.#onUpdateAboutSelf(update, now)
      return
    }
    const state = this.#nodes.get(update.id)
    if (state === undefined) {
      if (this.#addNode(update, now)) this.#queue.add(update)
    } else if (supersedes(update, state.update)) {
      this.#applyUpdate(state, update, now)
      this.#queue.add(update)
    } else if (update.verdict === 'suspect' && compareAliveVersions(update, state.update) === 0)
      if (state.suspicion?.confirm(update.accuser)) this.#queue.add(update)
  }

  #onUpdateAboutSelf(update: GossipUpdate, now: Now): void {
    if (isLaterProcess(update, this.#self)) {
      if (!this.#isSupplanted) this.#sink.supplanted(update, now)
      this.#isSupplanted = true
    }
    if (update.verdict === 'alive' || this.#self.verdict === 'left' || this.#isSupplanted) return
    if (compareAliveVersions(update, this.#self) >= 0) {
      this.#self = { ...this.#self, refutation: update.refutation + 1 }
      this.health.recordFailure()
    }
    // Gossip the refutation even if it was sent before: the accuser may have been unreachable then, and no other node
    // repeats it.
    this.#queue.add(this.#self)
  }

  /** Starts tracking a node. Returns false if the node table is full. */
  #addNode(update: GossipUpdate, now: Now): boolean {
    if (this.#nodes.size >= nodesMax) return false
    const state: NodeState = { update, suspicion: undefined, sinceMs: now.monotonicMs, isMember: false }
    this.#nodes.set(update.id, state)
    this.#order.add(update.id)
    this.#updateSuspicion(state, update, now)
    if (update.verdict !== 'alive') this.#sink.changed(update.id, update.verdict)
    return true
  }

  #applyUpdate(state: NodeState, update: GossipUpdate, now: Now): void {
    const before = state.update.verdict
    state.update = update
    state.sinceMs = now.monotonicMs
    this.#updateSuspicion(state, update, now)
    if (update.verdict !== before) this.#sink.changed(update.id, update.verdict)
  }

  #updateSuspicion(state: NodeState, update: GossipUpdate, now: Now): void {
    if (update.verdict === 'suspect') {
      const bounds = suspicionBounds(this.#liveCount, this.#config)
      state.suspicion = new Suspicion(bounds, update.accuser, now.monotonicMs)
      this.#suspects.set(update.id, state.suspicion)
    } else {
      state.suspicion = undefined
      this.#suspects.delete(update.id)
    }
  }

  #suspect(id: NodeId, nowMs: number): void {
    const state = this.#nodes.get(id)
    if (state === undefined || !isPresent(state.update.verdict)) return
    this.#onUpdate({ ...state.update, verdict: 'suspect', accuser: this.#self.id }, { monotonicMs: nowMs, wallMs: 0 })
  }

  #declareDead(id: NodeId, now: Now): void {
    this.#onUpdate({ ...this.#nodes.get(id)!.update, verdict: 'dead', accuser: noNodeId }, now)
  }

  /** Extends all running timeouts after a process pause or overload, because acks may be waiting unread. */
  #onLateTimer(lateMs: number): void {
    if (lateMs < lateShare * this.#config.probeTimeoutMs) return
    this.#prober.extend(lateMs)
    for (const suspicion of this.#suspects.values()) suspicion.extend(lateMs)
    this.health.recordFailure()
  }

  /**
   * Sends a ping. A ping to a suspect carries the suspicion, so that the suspect can refute it immediately (Lifeguard's
   * buddy system, section IV-C).
   */
  #ping(target: NodeId, sequence: number): void {
    const state = this.#nodes.get(target)
    const buddy = state?.update.verdict === 'suspect' ? [state.update] : []
    this.#send(target, membershipType.ping, sequence, noNodeId, buddy)
  }

  #gossip(nowMs: number): void {
    this.#gossipAtMs = nowMs + this.#config.gossipIntervalMs
    for (const id of this.#randomNodes(this.#config.gossipNodes, ({ verdict }) => isPresent(verdict))) {
      if (this.#queue.isEmpty) return
      this.#send(id, membershipType.gossip, 0)
    }
  }

  #pushPull(nowMs: number): void {
    const { pushPullIntervalMs, probeIntervalMs, deadMemoryMs } = this.#config
    const interval = this.#hasReceivedState ? pushPullIntervalMs : probeIntervalMs
    this.#pushPullAtMs = nowMs + interval * (0.5 + this.#random())
    const count = this.#hasReceivedState ? 1 : firstPushPulls
    for (const id of this.#randomNodes(count, ({ verdict }) => isPresent(verdict)))
      this.#sendFullState(id, membershipType.pushPull)
    for (const [id, { update, isMember, sinceMs }] of this.#nodes)
      if (!isMember && !isPresent(update.verdict) && sinceMs + deadMemoryMs <= nowMs) this.#removeNode(id)
  }

  #reconnect(nowMs: number): void {
    this.#reconnectAtMs = nowMs + this.#config.reconnectIntervalMs * (0.5 + this.#random())
    for (const id of this.#randomNodes(1, ({ verdict }) => verdict === 'dead'))
      this.#sendFullState(id, membershipType.pushPull)
  }

  #removeNode(id: NodeId): void {
    this.#nodes.delete(id)
    this.#suspects.delete(id)
    this.#order.remove(id)
    this.#queue.forget(id)
  }

  #randomNodes(count: number, isWanted: (update: GossipUpdate) => boolean): NodeId[] {
    const ids: NodeId[] = []
    for (const [id, { update }] of this.#nodes) if (isWanted(update)) ids.push(id)
    return sample(ids, count, this.#random)
  }

  #send(to: NodeId, type: number, sequence: number, target = noNodeId, first: readonly GossipUpdate[] = []): void {
    const { piggybackBytesMax, retransmitMult } = this.#config
    const updates = [...first, ...this.#queue.take(piggybackBytesMax, transmitLimit(this.#liveCount, retransmitMult))]
    this.#sink.send(to, type, encodeMembership({ sequence, target, updates }))
  }

  #sendFullState(to: NodeId, type: number): void {
    this.#sink.send(to, type, encodeMembership({ sequence: 0, target: noNodeId, updates: this.updates() }))
  }

  /** The number of nodes that are alive or suspect, this one included. */
  get #liveCount(): number {
    let size = 1
    for (const { update } of this.#nodes.values()) if (isPresent(update.verdict)) size++
    return size
  }

  #scheduleWake(now: Now): void {
    let wakeAtMs = Math.min(this.#prober.wakeAtMs, this.#pushPullAtMs, this.#reconnectAtMs)
    // Wake frequently while suspecting another node. This node detects its own pauses only through late timers, and
    // must extend the suspect's deadline by each pause.
    if (!this.#queue.isEmpty || this.#suspects.size > 0) wakeAtMs = Math.min(wakeAtMs, this.#gossipAtMs)
    for (const { endsAtMs, notifyAtMs } of this.#suspects.values()) wakeAtMs = Math.min(wakeAtMs, endsAtMs, notifyAtMs)
    this.#wakeAtMs = Math.max(wakeAtMs, now.monotonicMs)
  }
}

const isPresent = (verdict: Verdict) => verdict === 'alive' || verdict === 'suspect'
