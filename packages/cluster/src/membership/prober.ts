import type { NodeId } from '../port/identity.js'
import type { LocalHealth } from './local-health.js'
import type { MembershipConfig } from './membership-config.js'

export interface ProberSink {
  ping(target: NodeId, sequence: number): void
  pingRequest(helper: NodeId, target: NodeId, sequence: number): void
  ack(to: NodeId, sequence: number): void
  nack(to: NodeId, sequence: number): void
  /** The node to probe now; `undefined` if there is none. */
  next(): NodeId | undefined
  /** Chooses the nodes that will probe the target indirectly. */
  helpers(target: NodeId): NodeId[]
  /** Called when neither the direct nor any indirect probe of the target was acknowledged. */
  failed(target: NodeId, nowMs: number): void
}

interface Probe {
  readonly target: NodeId
  readonly sequence: number
  readonly isUrgent: boolean
  timeoutAtMs: number
  endsAtMs: number
  /** Number of nodes asked to probe indirectly. It is 0 until the direct probe times out. */
  helpers: number
  nacks: number
}

/** A ping that this node sends on behalf of another node. */
interface IndirectProbe {
  readonly requester: NodeId
  readonly requesterSequence: number
  nackAtMs: number
  endsAtMs: number
}

/** Maximum number of concurrent indirect probes. Further ping requests are ignored. */
const indirectProbesMax = 1024

/**
 * Runs SWIM's probe cycle for `Membership`, one target at a time: a direct ping, then after a timeout, indirect pings
 * through other nodes (helpers). The probe fails if no ack arrives by the end of the interval. The prober also serves
 * other nodes' ping requests.
 *
 * A helper that gets no ack sends a nack (Lifeguard). A node that does not even receive nacks is probably slow or
 * disconnected itself, so its local health score rises.
 */
export class Prober {
  readonly #config: MembershipConfig
  readonly #health: LocalHealth
  readonly #sink: ProberSink
  readonly #indirectProbes = new Map<number, IndirectProbe>()
  #sequence = 0
  #probe: Probe | undefined
  #nextAtMs: number
  /** Nodes whose next probe is urgent. See `probeUrgently`. */
  readonly #urgent = new Set<NodeId>()

  constructor(config: MembershipConfig, health: LocalHealth, firstAtMs: number, sink: ProberSink) {
    this.#config = config
    this.#health = health
    this.#nextAtMs = firstAtMs
    this.#sink = sink
  }

  get wakeAtMs(): number {
    let wakeAtMs = this.#nextAtMs
    if (this.#probe?.helpers === 0) wakeAtMs = Math.min(wakeAtMs, this.#probe.timeoutAtMs)
    if (this.#probe !== undefined) wakeAtMs = Math.min(wakeAtMs, this.#probe.endsAtMs)
    for (const { nackAtMs, endsAtMs } of this.#indirectProbes.values())
      wakeAtMs = Math.min(wakeAtMs, nackAtMs, endsAtMs)
    return wakeAtMs
  }

  onTimer(nowMs: number): void {
    for (const [sequence, indirect] of this.#indirectProbes) {
      if (indirect.endsAtMs <= nowMs) this.#indirectProbes.delete(sequence)
      else if (indirect.nackAtMs <= nowMs) {
        indirect.nackAtMs = Number.POSITIVE_INFINITY
        this.#sink.nack(indirect.requester, indirect.requesterSequence)
      }
    }
    const probe = this.#probe
    if (probe !== undefined && probe.helpers === 0 && probe.timeoutAtMs <= nowMs) this.#requestIndirectProbes(probe)
    if (probe !== undefined && probe.endsAtMs <= nowMs) this.#fail(probe, nowMs)
    if (this.#nextAtMs <= nowMs) this.#startProbe(nowMs)
  }

  onAck(sequence: number): void {
    const indirect = this.#indirectProbes.get(sequence)
    if (indirect !== undefined) {
      this.#indirectProbes.delete(sequence)
      this.#sink.ack(indirect.requester, indirect.requesterSequence)
    } else if (this.#probe?.sequence === sequence) {
      this.#probe = undefined
      this.#health.recordSuccess()
    }
  }

  onNack(sequence: number): void {
    if (this.#probe?.sequence === sequence) this.#probe.nacks++
  }

  onPingRequest(requester: NodeId, target: NodeId, requesterSequence: number, nowMs: number): void {
    if (this.#indirectProbes.size >= indirectProbesMax) return
    const { probeTimeoutMs, probeIntervalMs } = this.#config
    const sequence = this.#nextSequence()
    const nackAtMs = nowMs + 0.8 * probeTimeoutMs
    this.#indirectProbes.set(sequence, { requester, requesterSequence, nackAtMs, endsAtMs: nowMs + probeIntervalMs })
    this.#sink.ping(target, sequence)
  }

  /**
   * Marks the target's next probe as urgent, and cancels any running probe that is not urgent.
   *
   * An ordinary probe's timeout grows with this node's missed acks (see `LocalHealth`). After a network partition, that
   * slows the probes of all nodes for many seconds, although no node is slow. An urgent probe's timeout therefore grows
   * only with event loop delay.
   */
  probeUrgently(target: NodeId, nowMs: number): void {
    this.#urgent.add(target)
    if (this.#probe?.isUrgent === true) return
    this.#probe = undefined
    this.#nextAtMs = Math.min(this.#nextAtMs, nowMs)
  }

  /** Extends the running probe's deadlines by the time for which this node was not reading messages. */
  extend(ms: number): void {
    if (this.#probe === undefined) return
    this.#probe.timeoutAtMs += ms
    this.#probe.endsAtMs += ms
    this.#nextAtMs = Math.max(this.#nextAtMs, this.#probe.endsAtMs)
  }

  #startProbe(nowMs: number): void {
    const { probeTimeoutMs, probeIntervalMs } = this.#config
    const target = this.#sink.next()
    const isUrgent = target !== undefined && this.#urgent.delete(target)
    const multiplier = isUrgent ? this.#health.loopMultiplier : this.#health.multiplier
    const endsAtMs = nowMs + probeIntervalMs * multiplier
    this.#nextAtMs = endsAtMs
    if (target === undefined) return
    const sequence = this.#nextSequence()
    this.#probe = {
      target,
      sequence,
      isUrgent,
      timeoutAtMs: nowMs + probeTimeoutMs * multiplier,
      endsAtMs,
      helpers: 0,
      nacks: 0,
    }
    this.#sink.ping(target, sequence)
  }

  #requestIndirectProbes(probe: Probe): void {
    const helpers = this.#sink.helpers(probe.target)
    probe.helpers = helpers.length
    if (helpers.length === 0) probe.timeoutAtMs = Number.POSITIVE_INFINITY
    for (const helper of helpers) this.#sink.pingRequest(helper, probe.target, probe.sequence)
  }

  #fail(probe: Probe, nowMs: number): void {
    this.#probe = undefined
    this.#health.recordFailure(probe.helpers === 0 ? 1 : Math.max(0, probe.helpers - probe.nacks))
    this.#sink.failed(probe.target, nowMs)
  }

  #nextSequence(): number {
    this.#sequence = (this.#sequence + 1) >>> 0
    return this.#sequence
  }
}
