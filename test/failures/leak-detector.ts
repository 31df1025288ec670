import { setTimeout as sleep } from 'node:timers/promises'
import type { HeldCounts } from '@caskade/engine/internal'

const pollMs = 10
/** The wait counts polls, not time, so that a stalled machine cannot cause a failure. It exceeds a request's timeout. */
const defaultPollsMax = 4000
/** Tests with fake timers replace the module's export later. */
const realSleep = sleep

/** Implements `leakCheck.expectZero`, and collects the leaks that it finds. */
export class LeakDetector {
  readonly #pollsMax: number
  readonly #waits: Promise<void>[] = []
  readonly #leaks: string[] = []

  constructor(pollsMax: number = defaultPollsMax) {
    this.#pollsMax = pollsMax
  }

  /** Waits until each count has been zero once. They need not be zero together, because background work goes on. */
  expectZero(owner: string, counts: HeldCounts): Promise<void> {
    const wait = this.#poll(owner, counts)
    this.#waits.push(wait)
    return wait
  }

  async #poll(owner: string, counts: HeldCounts): Promise<void> {
    let held = Object.entries(counts()).filter(([, count]) => count !== 0)
    for (let polls = 0; held.length > 0 && polls < this.#pollsMax; polls++) {
      await realSleep(pollMs)
      held = Object.entries(counts()).filter(([name, count]) => count !== 0 && held.some(([each]) => each === name))
    }
    if (held.length > 0) this.#leaks.push(`${owner} still holds ${held.map((each) => each.join(' = ')).join(', ')}`)
  }

  /** Waits for the open checks, and rejects if any has found a leak since the last call. */
  async check(): Promise<void> {
    await Promise.all(this.#waits.splice(0))
    if (this.#leaks.length > 0) throw new Error(`a leak: ${this.#leaks.splice(0).join('; ')}`)
  }
}
