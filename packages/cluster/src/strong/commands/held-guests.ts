import type { OpenRecord } from '../journal/locks.js'
import type { Guest } from './guest.js'

/** So many commands wait for the transactions of a partition. Others are refused: they would have to wait for too long. */
const countMax = 1000
/** The limit from the lock of a large command on, until none waits any more. */
const behindLargeMax = 50_000
/** A longer queue than `countMax` is looked through at this rate. */
const looksPerMs = 100

const senderOf = ({ from, client }: Guest): number => client * 2 ** 16 + from

/** The commands that wait at the leader of one partition. */
export class HeldGuests {
  /** Oldest first. */
  all: Guest[] = []
  readonly #senders = new Set<number>()
  #largeLock: OpenRecord | undefined
  #takenAtMs = 0

  get isFull(): boolean {
    return this.all.length >= (this.#largeLock === undefined ? countMax : behindLargeMax)
  }

  /** While this lock is open, it is too early for another look at all of them. */
  restsFor(nowMs: number): OpenRecord | undefined {
    const { length } = this.all
    return length > countMax && nowMs < this.#takenAtMs + length / looksPerMs ? this.#largeLock : undefined
  }

  hasClientOf(guest: Guest): boolean {
    return this.#senders.has(senderOf(guest))
  }

  add(guest: Guest): void {
    this.all.push(guest)
    this.#senders.add(senderOf(guest))
    if (guest.lock?.isEarly) this.#largeLock = guest.lock
  }

  /** Empties the queue, and keeps its limit. */
  take(nowMs: number): readonly Guest[] {
    this.#takenAtMs = nowMs
    const { all } = this
    this.all = []
    this.#senders.clear()
    return all
  }
}
