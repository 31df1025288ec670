import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { databaseOfKey } from '@caskade/engine'
import { inTurns, visiting } from '@caskade/engine/internal'
import type { RespNode } from '../../session.js'
import { latin1 } from '../channels.js'
import { ExpirySchedule, groupMs } from './expiry-schedule.js'

/** After so many expired keys, clients are served. */
const keysInARowMax = 1000
/** Between two scans of the store. */
const pauseMsMin = 1000

/**
 * Tells when keys expire, which the store does not: it only stops showing them. Every owner of a partition keeps the
 * times of its keys, so that a new leader goes on. Only the leader tells. Keys are as stored, latin1.
 */
export class ExpiryWatch {
  readonly #node: RespNode
  readonly #expired: (key: string) => void
  readonly #schedule: ExpirySchedule
  readonly #stopping = new AbortController()
  /** When the latest scan ended. */
  #scannedAt: number | undefined

  constructor(node: RespNode, expired: (key: string) => void) {
    this.#node = node
    this.#expired = expired
    this.#schedule = new ExpirySchedule(node.limits.expiriesBytesMax)
    void this.#repeat(() => this.#scan())
    void this.#repeat(() => this.#tellDue())
  }

  stop(): void {
    this.#stopping.abort()
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted
  }

  /** Call it for each write that has reached the store. `expiresAt` is 0 for a deletion. */
  written(key: string, expiresAt: number, writtenAt: number): void {
    const before = this.#schedule.get(key)
    if (before !== undefined && before <= writtenAt && this.#leaderOf(key) === 'self') this.#expired(key)
    this.#schedule.set(key, expiresAt)
  }

  /** `undefined`: all databases. */
  flushed(database: number | undefined): void {
    for (const key of this.#schedule.keys())
      if (database === undefined || databaseOfKey(Buffer.from(key, 'latin1')) === database) this.#schedule.delete(key)
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    const pause = () => sleep(groupMs, undefined, { ref: false, signal: this.#stopping.signal }).catch(() => {})
    // The watch may begin inside a transaction.
    for (await setImmediate(); !this.#isStopped; await pause())
      await work().catch((error: unknown) => {
        if (!this.#isStopped) this.#node.onEvent('warn', 'expired keys may be missed', { reason: String(error) })
      })
  }

  /** Finds the keys that were written before. Later, it finds those that had no room, halfway to the first of them. */
  async #scan(): Promise<void> {
    const { store, clock, onEvent } = this.#node
    const schedule = this.#schedule
    const { completeUntil } = schedule
    const last = this.#scannedAt
    if (last !== undefined && clock() - last < Math.max(pauseMsMin, (completeUntil - last) / 2)) return
    schedule.completeUntil = Number.POSITIVE_INFINITY
    try {
      await inTurns(
        this.#node.router.runtime,
        visiting(store, { purpose: 'listed', keysOnly: true }, ({ key, expiresAt }) => {
          if (expiresAt !== 0 && expiresAt <= schedule.completeUntil) {
            // It may have been written since the scan began.
            const record = store.borrow(key, 0, key.length)
            if (record !== undefined) schedule.set(latin1(key), record.expiresAt)
          }
          return !this.#isStopped
        }),
      )
    } finally {
      this.#scannedAt = clock()
    }
    if (clock() > completeUntil) onEvent('warn', 'expired keys may be missed', { reason: 'too many expire together' })
  }

  async #tellDue(): Promise<void> {
    const due = this.#schedule.due(this.#node.clock())
    for (let at = 0; at < due.length && !this.#isStopped; at += keysInARowMax) {
      await Promise.all(due.slice(at, at + keysInARowMax).map((key) => this.#tell(key)))
      await setImmediate()
    }
  }

  /** A key that stays in the schedule is looked at again. */
  async #tell(key: string): Promise<void> {
    const time = this.#schedule.get(key)
    const leader = this.#leaderOf(key)
    if (time === undefined || time > this.#node.clock() || leader === 'none') return
    if (leader === 'self' && !(await this.#node.router.route.isGone(Buffer.from(key, 'latin1')))) return
    if (this.#schedule.get(key) !== time) return
    this.#schedule.delete(key)
    if (leader === 'self') this.#expired(key)
  }

  #leaderOf(key: string): 'self' | 'other' | 'none' {
    return this.#node.router.route.leaderOf(Buffer.from(key, 'latin1'))
  }
}
