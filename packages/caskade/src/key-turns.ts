import { CaskadeError, sleep } from '@caskade/engine'
import { onAbort } from '@caskade/engine/internal'
import type { Key } from './database.js'
import { encodeKey } from './record-codec.js'

/** A queue that has not moved for a second lets its next call run. The time is counted in ticks, so fake clocks do not stop it. */
const tickMs = 100
const stalledTicks = 10
const slots = 1024

/** The place of one call among those for its key. */
export interface Turn {
  readonly name: string
  readonly slot: number
  hasHeld: boolean
}

interface Waiter {
  readonly turn: Turn
  readonly deadlineMs: number
  readonly stopListening: () => void
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

interface Queue {
  holder: Turn
  readonly waiters: Set<Waiter>
  /** Yields the oldest waiter. A new iterator would have to skip those that have left. */
  readonly oldest: Iterator<Waiter>
  idleTicks: number
}

/**
 * Lets the read-modify-write calls of one database take turns for each key, so that they do not conflict with each other.
 *
 * A turn is no lock, and each call still validates its read. The next call starts anyway when a queue stalls, so a
 * function that hangs, keeps conflicting or awaits a call behind it blocks nobody for good. A call that was passed in
 * that way retries without a turn.
 */
export class KeyTurns {
  readonly #queues = new Map<string, Queue>()
  /** The queues that have waiters. */
  readonly #crowded = new Set<Queue>()
  /** Holders without a queue, by the hash of their key. They get one only when a second call has that hash, because a map is slow. */
  readonly #alone = new Array<Turn | undefined>(slots).fill(undefined)
  readonly #sleep: (ms: number) => Promise<void>
  #calls = 0
  #isTicking = false

  constructor(sleepFor: (ms: number) => Promise<void> = sleep) {
    this.#sleep = sleepFor
  }

  get isIdle(): boolean {
    return this.#calls === 0
  }

  /** Registers a call, which holds the turn if nobody else does. It must later `end`. */
  begin(key: Key): Turn {
    // Distinct keys that are not UTF-8 may share a name, and then only a queue.
    const name = typeof key === 'string' ? key : Buffer.from(encodeKey(key)).toString()
    const turn = { name, slot: slotOf(name), hasHeld: false }
    this.#calls++
    this.#takeOrFindQueue(turn)
    return turn
  }

  /** Returns the queue of the call's key. If there is none, the call now holds the turn. */
  #takeOrFindQueue(turn: Turn): Queue | undefined {
    const holder = this.#alone[turn.slot]
    if (holder !== undefined) {
      const waiters = new Set<Waiter>()
      this.#queues.set(holder.name, { holder, waiters, oldest: waiters.values(), idleTicks: 0 })
    }
    const queue = this.#queues.size === 0 ? undefined : this.#queues.get(turn.name)
    turn.hasHeld = queue === undefined
    this.#alone[turn.slot] = turn.hasHeld ? turn : undefined
    return queue
  }

  /** Returns a promise of the call's turn, or `undefined` if it may run now. */
  wait(turn: Turn, signal?: AbortSignal, timeoutMs: number = Number.POSITIVE_INFINITY): Promise<void> | undefined {
    const queue = turn.hasHeld ? undefined : this.#takeOrFindQueue(turn)
    if (queue === undefined) return
    signal?.throwIfAborted()
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(signal, () => this.#remove(queue, waiter).reject(signal!.reason))
      const waiter: Waiter = { turn, deadlineMs: performance.now() + timeoutMs, stopListening, resolve, reject }
      // The next tick may come at once, so it does not count.
      if (queue.waiters.size === 0) queue.idleTicks = -1
      queue.waiters.add(waiter)
      this.#crowded.add(queue)
      if (!this.#isTicking) void this.#tick()
    })
  }

  /**
   * Ends a call. If it failed because the database is unavailable, so do the waiters whose timeout has passed, instead
   * of trying one after the other.
   */
  end(turn: Turn, error?: unknown): void {
    this.#calls--
    if (turn === this.#alone[turn.slot]) {
      this.#alone[turn.slot] = undefined
      return
    }
    const queue = turn.hasHeld ? this.#queues.get(turn.name) : undefined
    if (queue === undefined) return
    if (error instanceof CaskadeError && error.code === 'CASKADE_UNAVAILABLE')
      for (const waiter of queue.waiters)
        if (waiter.deadlineMs <= performance.now()) this.#remove(queue, waiter).reject(error)
    queue.idleTicks = 0
    if (queue.holder !== turn) return
    if (queue.waiters.size === 0) this.#queues.delete(turn.name)
    else this.#advance(queue)
  }

  #advance(queue: Queue): void {
    const { turn, resolve } = this.#remove(queue, queue.oldest.next().value)
    queue.holder = turn
    queue.idleTicks = 0
    turn.hasHeld = true
    resolve()
  }

  #remove(queue: Queue, waiter: Waiter): Waiter {
    queue.waiters.delete(waiter)
    if (queue.waiters.size === 0) this.#crowded.delete(queue)
    waiter.stopListening()
    return waiter
  }

  async #tick(): Promise<void> {
    this.#isTicking = true
    while (this.#crowded.size > 0) {
      await this.#sleep(tickMs)
      for (const queue of this.#crowded) if (++queue.idleTicks >= stalledTicks) this.#advance(queue)
    }
    this.#isTicking = false
  }
}

function slotOf(name: string): number {
  let hash = 0
  for (let i = 0; i < name.length; i++) hash = (Math.imul(hash, 31) + name.charCodeAt(i)) | 0
  return hash & (slots - 1)
}
