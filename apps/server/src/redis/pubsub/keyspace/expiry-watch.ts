import { databaseOfKey, type Store } from '@caskade/engine'
import { type TaskHandle, type TaskRound, visitRecords } from '@caskade/engine/internal'
import type { Router } from '../../../routing/router.js'
import type { EventLog } from '../../error-replies.js'
import type { RespLimits } from '../../resp-limits.js'
import { latin1 } from '../channels.js'
import { ExpirySchedule, groupMs } from './expiry-schedule.js'

export interface ExpiryNode extends EventLog {
  readonly store: Store
  readonly router: Router
  readonly limits: RespLimits
  readonly clock: () => number
}

/** After so many expired keys, clients are served. */
const keysInARowMax = 1000
/** Between two scans of the store. */
const pauseMsMin = 1000
/** After a scan that has failed. */
const retryMs = 60_000

/**
 * Tells when keys expire, which the store does not: it only stops showing them. Every owner of a partition keeps the
 * times of its keys, so that a new leader goes on. Only the leader tells. Keys are as stored, latin1.
 */
export class ExpiryWatch {
  readonly #node: ExpiryNode
  readonly #expired: (key: string) => void
  readonly #schedule: ExpirySchedule
  readonly #tasks: TaskHandle[]
  /** When the latest scan ended. `undefined`: none has, it has failed, or it is running. */
  #scannedAt: number | undefined

  constructor(node: ExpiryNode, expired: (key: string) => void) {
    this.#node = node
    this.#expired = expired
    this.#schedule = new ExpirySchedule(node.limits.expiriesBytesMax)
    const onError = (error: Error) => node.onEvent('warn', 'expired keys may be missed', { reason: String(error) })
    this.#tasks = [
      {
        name: 'expiry-scan',
        isWanted: () => this.#isScanDue,
        run: (round: TaskRound) => this.#scan(round),
        everyMs: () => (this.#scannedAt === undefined ? retryMs : groupMs),
      },
      { name: 'expiry-events', run: (round: TaskRound) => this.#notifyDue(round), everyMs: () => groupMs },
    ].map((task) => node.router.env.tasks.add({ ...task, onError }))
    for (const task of this.#tasks) task.wake()
  }

  stop(): void {
    for (const task of this.#tasks) task.stop()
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

  /** The first scan finds the keys that were written before. Later ones find those that had no room, halfway to the first of them. */
  get #isScanDue(): boolean {
    const last = this.#scannedAt
    return (
      last === undefined || this.#node.clock() - last >= Math.max(pauseMsMin, (this.#schedule.completeUntil - last) / 2)
    )
  }

  async #scan(round: TaskRound): Promise<void> {
    const { store, clock, onEvent } = this.#node
    const schedule = this.#schedule
    const { completeUntil } = schedule
    schedule.completeUntil = Number.POSITIVE_INFINITY
    this.#scannedAt = undefined
    // A key that expires before the scan reaches it causes no event.
    round.pace = 'full'
    const steps = visitRecords(store, { purpose: 'listed', keysOnly: true }, ({ key, expiresAt }) => {
      round.done++
      if (expiresAt === 0 || expiresAt > schedule.completeUntil) return
      // It may have been written since the scan began.
      const record = store.borrow(key, 0, key.length)
      if (record !== undefined) schedule.set(latin1(key), record.expiresAt)
    })
    await round.through(steps)
    this.#scannedAt = clock()
    if (clock() > completeUntil) onEvent('warn', 'expired keys may be missed', { reason: 'too many expire together' })
  }

  async #notifyDue(round: TaskRound): Promise<void> {
    const due = this.#schedule.due(this.#node.clock())
    Object.assign(round, { pace: 'full', total: due.length })
    for (; round.done < due.length; await round.pause()) {
      const keys = due.slice(round.done, round.done + keysInARowMax)
      await Promise.all(keys.map((key) => this.#notify(key)))
      round.done += keys.length
    }
  }

  /** A key that stays in the schedule is looked at again. */
  async #notify(key: string): Promise<void> {
    const time = this.#schedule.get(key)
    const leader = this.#leaderOf(key)
    if (time === undefined || time > this.#node.clock() || leader === 'none') return
    if (leader === 'self' && !(await this.#node.router.route.confirmExpired(Buffer.from(key, 'latin1')))) return
    if (this.#schedule.get(key) !== time) return
    this.#schedule.delete(key)
    if (leader === 'self') this.#expired(key)
  }

  #leaderOf(key: string): 'self' | 'other' | 'none' {
    return this.#node.router.route.leaderOf(Buffer.from(key, 'latin1'))
  }
}
