import { invariant } from '@caskade/engine/internal'
import type { Now } from '../../port/now.js'
import type { ReplicaStore } from '../../store/replica-store.js'

/**
 * Memory limit for requests that wait for a record to load from disk. Beyond it, requests for other keys read the disk
 * synchronously, which applies backpressure.
 */
const waitingBytesMax = 16 << 20
/** While the store is throttled, other nodes' new writes are rejected beyond this many bytes of waiting requests. */
const throttledBytesMax = waitingBytesMax / 2
/** Estimated memory use of a waiting request, excluding its key and value. */
const overheadBytes = 512

interface Waiter {
  readonly bytes: number
  readonly deadlineMs: number
  readonly resume: (now: Now) => void
}

/**
 * Defers requests whose record must be loaded from disk, so that the event loop does not block. `GetCoordinator`,
 * `Minter` and `Replica` call `mustWait` before they access a record. While the store is throttled, the writes of
 * clients and of other nodes wait here too, in one queue, so that neither starves the other.
 *
 * Requests for one key keep their order: while any of them waits, later ones queue behind it.
 */
export class RecordLoads {
  #wakeAtMs = Number.POSITIVE_INFINITY
  readonly #store: ReplicaStore
  /**
   * The requests that wait for a disk read, keyed by `nameOf`. An entry exists from the start of the key's read until
   * the event loop turn after the read ends.
   */
  readonly #waiting = new Map<string, Waiter[]>()
  #loaded: string[] = []
  /** The names in `#waiting` that wait for the end of the store's pause, instead of a disk read. */
  readonly #throttled: string[] = []
  #isResuming = false
  #bytes = 0
  #earliestDeadlineMs = Number.POSITIVE_INFINITY

  constructor(store: ReplicaStore) {
    this.#store = store
  }

  get wakeAtMs(): number {
    return this.#hasPauseEnded ? 0 : this.#wakeAtMs
  }

  get #hasPauseEnded(): boolean {
    return this.#throttled.length > 0 && !this.#store.isThrottled()
  }

  /** Whether a new write must wait for the store's pause, or behind writes that do. */
  get isThrottling(): boolean {
    return (this.#throttled.length > 0 && !this.#isResuming) || this.#store.isThrottled()
  }

  /** Whether the store is throttled, and so many requests wait already that a replica should reject further writes. */
  get isOverloaded(): boolean {
    return this.#bytes > throttledBytesMax && !this.#isResuming && this.#throttled.length > 0
  }

  /** Like `mustWait`, but also returns true while the store is throttled. */
  mustWaitToWrite(partition: number, key: Uint8Array): boolean {
    if (this.mustWait(partition, key)) return true
    if (this.#bytes > waitingBytesMax || !this.isThrottling) return false
    const name = nameOf(key)
    this.#waiting.set(name, [])
    this.#throttled.push(name)
    return true
  }

  /** Starts loading the record if it is not in memory. If this returns true, the caller must call `postpone`. */
  mustWait(partition: number, key: Uint8Array): boolean {
    if (this.#waiting.size > 0 && this.#waiting.has(nameOf(key))) return true
    if (this.#bytes > waitingBytesMax) return false
    const load = this.#store.load(partition, key)
    if (load === undefined) return false
    const name = nameOf(key)
    this.#waiting.set(name, [])
    load.onEnd = () => {
      this.#loaded.push(name)
      this.#wakeAtMs = 0
    }
    return true
  }

  /**
   * Calls `resume` when the key's disk read has ended, or at the deadline. `resume` must call `mustWait` again, because
   * a record can need several disk blocks. `valueBytes` is the memory that the request retains besides its key.
   */
  postpone(key: Uint8Array, valueBytes: number, deadlineMs: number, resume: Waiter['resume']): void {
    const bytes = overheadBytes + key.length + valueBytes
    this.#waiting.get(nameOf(key))!.push({ bytes, deadlineMs, resume })
    this.#bytes += bytes
    this.#earliestDeadlineMs = Math.min(this.#earliestDeadlineMs, deadlineMs)
    this.#wakeAtMs = Math.min(this.#wakeAtMs, deadlineMs)
  }

  onTimer(now: Now): void {
    const due = now.monotonicMs >= this.#earliestDeadlineMs ? this.#takeOverdue(now) : []
    for (const name of this.#loaded.splice(0)) for (const waiter of this.#take(name)) due.push(waiter)
    this.#wakeAtMs = this.#earliestDeadlineMs
    this.#isResuming = true
    let count = 0
    try {
      this.#resume(due, now)
      while (count < this.#throttled.length && !this.#store.isThrottled())
        this.#resume(this.#take(this.#throttled[count++]!), now)
    } finally {
      this.#isResuming = false
      this.#throttled.splice(0, count)
    }
  }

  #take(name: string): Waiter[] {
    const waiters = this.#waiting.get(name)!
    this.#waiting.delete(name)
    return waiters
  }

  #resume(due: readonly Waiter[], now: Now): void {
    for (const { bytes } of due) this.#bytes -= bytes
    invariant(
      this.#waiting.size === 0 ? this.#bytes === 0 : this.#bytes >= 0,
      'the %s bytes of requests that wait for %s loads must not be negative, and must be 0 without loads',
      this.#bytes,
      this.#waiting.size,
    )
    for (const { resume } of due) resume(now)
  }

  #takeOverdue({ monotonicMs: nowMs }: Now): Waiter[] {
    const overdue: Waiter[] = []
    this.#earliestDeadlineMs = Number.POSITIVE_INFINITY
    for (const [name, waiters] of this.#waiting) {
      const others: Waiter[] = []
      for (const waiter of waiters) (waiter.deadlineMs <= nowMs ? overdue : others).push(waiter)
      for (const { deadlineMs } of others) this.#earliestDeadlineMs = Math.min(this.#earliestDeadlineMs, deadlineMs)
      this.#waiting.set(name, others)
    }
    return overdue
  }
}

/** Converts a stored key to a map key. The partition is omitted, because the stored key determines it. */
const nameOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1')
