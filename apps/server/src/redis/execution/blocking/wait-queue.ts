import type { Waiter } from './waiter.js'

/** The most consumers whose last-seen time one retry updates for a queue. */
const seenConsumersMax = 1000

/**
 * The waiters that want the same data from one key, oldest first: those that pop from a list or a sorted set, the
 * consumers of one group, or the readers of the same streams after the same ids.
 *
 * If one of them finds nothing, so would the others. A write therefore wakes only the first. No wake-up is lost,
 * because a waiter that leaves between being woken and finding nothing passes its turn on.
 */
export class WaitQueue {
  /** The key as stored, in latin1. */
  readonly key: string
  readonly name: string
  readonly waiters = new Set<Waiter>()
  /** The consumer group of the waiters, if they run XREADGROUP. */
  readonly group: string | undefined
  /** The key's version at the last periodic check. */
  #version: number | undefined = 0
  /** The consumers whose last-seen time is due for an update. */
  #unseen: Waiter[] = []

  constructor(key: string, name: string, group: string | undefined) {
    this.key = key
    this.name = name
    this.group = group
  }

  /** The oldest waiter that can still take data. */
  get first(): Waiter | undefined {
    for (const waiter of this.waiters) if (!waiter.isDone) return waiter
    return undefined
  }

  /**
   * Records the key's version, which is 0 for a missing key and `undefined` if it could not be read. Returns whether
   * the first waiter must retry.
   */
  check(version: number | undefined): boolean {
    const hasChanged = version === undefined || version !== this.#version
    this.#version = version
    // A missing stream is an error for a consumer.
    return hasChanged || this.#unseen.length > 0 || (version === 0 && this.group !== undefined)
  }

  /** Makes the next retries update the last-seen time of all consumers in the queue. */
  markUnseen(): void {
    if (this.group !== undefined && this.#unseen.length === 0) this.#unseen = [...this.waiters]
  }

  takeUnseen(): Waiter[] {
    return this.#unseen.splice(0, seenConsumersMax).filter((waiter) => this.waiters.has(waiter))
  }

  /** Wakes the waiters that take over from `leaver`, which was awake when it left this queue. */
  passTurn(leaver: Waiter): void {
    const wasServed = leaver.result?.reply !== undefined
    if (leaver.command.name === 'xread' && wasServed && !leaver.followsWinner) {
      // All readers get the same entries. Those that are woken here need not wake the others again.
      for (const waiter of this.waiters) waiter.wake(true)
    } else if (this.group !== undefined && wasServed && leaver.followsWinner) {
      // Two consumers in a row were served, so there is a backlog. Each winner now wakes two more, which spreads n
      // entries in log n round trips.
      let woken = 0
      for (const waiter of this.waiters) {
        if (waiter.isAwake || waiter.isDone) continue
        waiter.wake(true)
        if (++woken === 2) return
      }
      if (woken === 0) this.first?.wake(true)
    } else this.first?.wake(wasServed && this.group !== undefined)
  }
}
