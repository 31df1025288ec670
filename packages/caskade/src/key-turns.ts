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
  /** Grows with the order of the calls. */
  readonly ticket: number
  hasHeld: boolean
}

interface Waiter {
  readonly turn: Turn
  readonly stopListening: () => void
  readonly deadlineMs: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
  previous: Waiter | undefined
  next: Waiter | undefined
}

interface Queue {
  holder: Turn
  /** The ends of the list of waiters, which is ordered by ticket. */
  first: Waiter | undefined
  last: Waiter | undefined
  idleTicks: number
}

/**
 * Lets the read-modify-write calls of one database take turns for each key, so that they do not conflict with each other.
 *
 * A turn is no lock, and each call still validates its read. The next call starts anyway when a queue stalls, so a
 * function that hangs, or awaits a call behind it, blocks nobody for good. A call that was passed and then had a conflict
 * takes its turn back, so that slow functions finish in their order too.
 */
export class KeyTurns {
  readonly #queues = new Map<string, Queue>()
  /** The queues that have waiters. */
  readonly #crowded = new Set<Queue>()
  readonly #sleep: (ms: number) => Promise<void>
  /** Holders without a queue, by the hash of their key. They get one only when a second call has that hash, because a map is slow. */
  readonly #alone = new Array<Turn | undefined>(slots).fill(undefined)
  #calls = 0
  #tickets = 0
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
    const turn = { name, slot: slotOf(name), ticket: this.#tickets++, hasHeld: false }
    this.#calls++
    if (this.#queueOf(turn) === undefined) this.#alone[turn.slot] = turn
    return turn
  }

  /** Returns the queue of a call's key, if any call holds that key's turn. Leaves the call's slot empty. */
  #queueOf({ name, slot }: Turn): Queue | undefined {
    const holder = this.#alone[slot]
    if (holder !== undefined) {
      this.#alone[slot] = undefined
      this.#open(holder)
    }
    return this.#queues.size === 0 ? undefined : this.#queues.get(name)
  }

  #open(holder: Turn): undefined {
    holder.hasHeld = true
    this.#queues.set(holder.name, { holder, first: undefined, last: undefined, idleTicks: 0 })
  }

  /** Returns a promise of the call's turn, or `undefined` if it holds the turn now. Call it before each attempt. */
  wait(turn: Turn, signal?: AbortSignal, timeoutMs: number = Number.POSITIVE_INFINITY): Promise<void> | undefined {
    if (turn === this.#alone[turn.slot]) return
    const queue = this.#queueOf(turn)
    if (queue === undefined) return this.#open(turn)
    if (turn.ticket <= queue.holder.ticket) return hand(queue, turn)
    signal?.throwIfAborted()
    return new Promise((resolve, reject) => {
      const deadlineMs = performance.now() + timeoutMs
      const stopListening = onAbort(signal, () => this.#unlink(waiter).reject(signal!.reason))
      const waiter: Waiter = { turn, stopListening, deadlineMs, resolve, reject, previous: undefined, next: undefined }
      this.#link(queue, waiter)
    })
  }

  /**
   * Ends a call. If it failed because the database is unavailable, so do the waiters whose timeout has passed, instead
   * of trying one after the other.
   */
  end(turn: Turn, error?: unknown): void {
    this.#calls--
    if (turn === this.#alone[turn.slot]) this.#alone[turn.slot] = undefined
    const queue = turn.hasHeld ? this.#queues.get(turn.name) : undefined
    if (queue === undefined) return
    if (error instanceof CaskadeError && error.code === 'CASKADE_UNAVAILABLE')
      for (let waiter = queue.first; waiter !== undefined; waiter = waiter.next)
        if (waiter.deadlineMs <= performance.now()) this.#unlink(waiter).reject(error)
    queue.idleTicks = 0
    if (queue.holder === turn) this.#advance(queue)
  }

  #advance(queue: Queue): void {
    const { first } = queue
    if (first === undefined) this.#queues.delete(queue.holder.name)
    else {
      hand(queue, first.turn)
      this.#unlink(first).resolve()
    }
  }

  #link(queue: Queue, waiter: Waiter): void {
    let previous = queue.last
    while (previous !== undefined && previous.turn.ticket > waiter.turn.ticket) previous = previous.previous
    const next = previous === undefined ? queue.first : previous.next
    connect(queue, previous, waiter)
    connect(queue, waiter, next)
    if (!this.#crowded.has(queue)) queue.idleTicks = -1
    this.#crowded.add(queue)
    if (!this.#isTicking) void this.#tick()
  }

  #unlink(waiter: Waiter): Waiter {
    const { turn, previous, next } = waiter
    const queue = this.#queues.get(turn.name)!
    connect(queue, previous, next)
    if (queue.first === undefined) this.#crowded.delete(queue)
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

function hand(queue: Queue, turn: Turn): undefined {
  queue.holder = turn
  queue.idleTicks = 0
  turn.hasHeld = true
}

/** Makes two waiters neighbours. `undefined` is an end of the list. */
function connect(queue: Queue, previous: Waiter | undefined, next: Waiter | undefined): void {
  if (previous === undefined) queue.first = next
  else previous.next = next
  if (next === undefined) queue.last = previous
  else next.previous = previous
}
