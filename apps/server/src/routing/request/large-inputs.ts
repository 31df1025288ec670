import type { Cancel, Runtime } from '@caskade/engine/internal'
import { ValueBudget, type ValueLease } from './value-budget.js'

/** The budget of a node with at least 2 GiB of memory. */
export const largeInputsBytes: number = 64 << 20
/** A request takes no part of the budget until this much of it has arrived. */
export const largeInputBytes: number = 256 << 10
/** A request reserves at most this many times what has arrived, so that announcing a length holds up nobody. */
const reservedTimes = 32
/**
 * A request gives its part back once the node has waited a second for its client, or ten for its outcome. The time is
 * counted in timer ticks, so that a node that is slow itself admits no more.
 */
const [tickMs, heldMsMax, runningTimes] = [50, 1000, 10]

/** One large request, from its arrival until it is answered. */
export interface LargeInput extends Disposable {
  /**
   * Call it as the request arrives. `knownBytes` is as much of its length as it has announced. Returns a promise if no
   * more may be read until then. See `ValueLease.reserve`.
   */
  admit(receivedBytes: number, knownBytes: number, deadlineMs: number): Promise<void> | undefined
}

/**
 * Lets the large requests of all ports in by turns. A value is copied several times on its way to its replicas, so the
 * cheapest place for it to wait is the client's socket.
 */
export class LargeInputs {
  readonly #budget: ValueBudget
  readonly #runtime: Pick<Runtime, 'after'>

  constructor(bytesMax: number, runtime: Pick<Runtime, 'after' | 'nowMs'>) {
    this.#budget = new ValueBudget(bytesMax, runtime)
    this.#runtime = runtime
  }

  /** `isRunning` tells whether the request waits for the node, and not for its client. */
  begin(isRunning: () => boolean): LargeInput {
    let lease: ValueLease | undefined
    let cancelTimer: Cancel | undefined
    let admittedBytes = 0
    const release = (): void => {
      cancelTimer?.()
      lease?.[Symbol.dispose]()
      lease = undefined
    }
    const startTimer = (heldMs = 0): void => {
      if (heldMs >= heldMsMax) release()
      else if (lease !== undefined)
        cancelTimer = this.#runtime.after(tickMs, () => startTimer(heldMs + tickMs / (isRunning() ? runningTimes : 1)))
    }
    return {
      admit: (receivedBytes, knownBytes, deadlineMs) => {
        if (receivedBytes <= admittedBytes) return undefined
        // Few steps are needed even if the length is unknown, so a trickle of bytes cannot keep renewing the lease.
        const bytes = Math.max(2 * receivedBytes, Math.min(knownBytes, reservedTimes * receivedBytes)) - admittedBytes
        admittedBytes += bytes
        cancelTimer?.()
        lease ??= this.#budget.lease()
        return lease.reserve(bytes, deadlineMs)?.then(() => startTimer()) ?? void startTimer()
      },
      [Symbol.dispose]: release,
    }
  }
}
