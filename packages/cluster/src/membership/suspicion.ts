import type { NodeId } from '../port/identity.js'
import { type SuspicionBounds, suspicionTimeoutMs } from './suspicion-timeout.js'

/** No notification in the last part of a suspicion: a refutation would come too late. */
const notifyMsMin = 250

/** One suspected node, with the start of the suspicion and the accusers. */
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
   * When to notify the suspect next: halfway to the end, then halfway again. It may have been unreachable when the
   * rumour was spread, and if the accuser is in bad health, its probes can be a minute apart.
   */
  get notifyAtMs(): number {
    const { endsAtMs } = this
    return endsAtMs - this.#notifiedMs < 2 * notifyMsMin ? Infinity : (this.#notifiedMs + endsAtMs) / 2
  }

  notified(nowMs: number): void {
    this.#notifiedMs = nowMs
  }

  /** False if this is no news, so that the rumour need not be passed on. */
  confirm(accuser: NodeId): boolean {
    if (this.#accusers.size > this.#bounds.confirmations || this.#accusers.has(accuser)) return false
    this.#accusers.add(accuser)
    return true
  }

  /** Extends the suspicion by a time in which this node did not read its messages. */
  extend(ms: number): void {
    this.#sinceMs += ms
    this.#notifiedMs += ms
  }
}
