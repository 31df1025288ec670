import type { NodeId } from '../port/identity.js'
import { type SuspicionBounds, suspicionTimeoutMs } from './suspicion-timeout.js'

/**
 * A suspected node is pinged repeatedly, so that it can refute the suspicion. No such ping is sent within this time of
 * the suspicion timeout, because the refutation would arrive too late.
 */
const notifyMsMin = 250

/** The timer after which a suspected node is declared dead. The timeout shrinks as more nodes confirm the suspicion. */
export class Suspicion {
  readonly #bounds: SuspicionBounds
  readonly #accusers: Set<NodeId>
  #sinceMs: number
  #notifiedMs: number

  constructor(bounds: SuspicionBounds, accuser: NodeId, nowMs: number) {
    this.#bounds = bounds
    this.#accusers = new Set([accuser])
    this.#sinceMs = nowMs
    this.#notifiedMs = nowMs
  }

  get endsAtMs(): number {
    return this.#sinceMs + suspicionTimeoutMs(this.#bounds, this.#accusers.size - 1)
  }

  /**
   * When to remind the suspect of the suspicion next: halfway to the deadline, then halfway through the remainder, and
   * so on. Reminders are needed because the suspect may have missed the gossip, and a slow accuser's regular probes can
   * be a minute apart.
   */
  get notifyAtMs(): number {
    const { endsAtMs } = this
    return endsAtMs - this.#notifiedMs < 2 * notifyMsMin ? Infinity : (this.#notifiedMs + endsAtMs) / 2
  }

  notified(nowMs: number): void {
    this.#notifiedMs = nowMs
  }

  /**
   * Counts a confirmation. Returns false for a known accuser or if there are enough confirmations, in which case the
   * update need not be gossiped.
   */
  confirm(accuser: NodeId): boolean {
    if (this.#accusers.size > this.#bounds.confirmations || this.#accusers.has(accuser)) return false
    this.#accusers.add(accuser)
    return true
  }

  /** Postpones the suspicion timeout by `ms`, the time for which this node was paused or too busy to read messages. */
  extend(ms: number): void {
    this.#sinceMs += ms
    this.#notifiedMs += ms
  }
}
