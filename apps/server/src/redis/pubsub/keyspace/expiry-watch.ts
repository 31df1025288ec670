import { databaseOfKey, type Store } from '@caskade/engine'
import { type TaskHandle, type TaskRound, visitRecords } from '@caskade/engine/internal'
import { BucketExpiries } from '../../../routing/multi-master/bucket-expiries.js'
import type { Route } from '../../../routing/route.js'
import type { Router } from '../../../routing/router.js'
import type { LoggingNode } from '../../error-replies.js'
import type { RespLimits } from '../../resp-limits.js'
import { latin1 } from '../channels.js'
import { ExpirySchedule, groupMs } from './expiry-schedule.js'

export interface ExpiryNode extends LoggingNode {
  readonly store: Store
  readonly router: Router
  readonly limits: RespLimits
  readonly clock: () => number
}

/** Maximum number of expired keys to process before yielding to clients. */
const keysInARowMax = 1000
/** Minimum pause between two scans of the store. */
const pauseMsMin = 1000
/** Delay before a failed scan for expiring keys is retried. */
const retryMs = 60_000

/**
 * Detects key expiry for the `expired` keyspace event. The store itself reports nothing: it merely hides expired keys.
 *
 * `KeyspaceNotifications` creates an instance while that event is enabled, and reports each write to it. Background
 * scans find all other keys. Every replica tracks the expiry times of its keys, so that a new leader can take over, but
 * only the leader emits events. Keys include their database prefix, and are decoded as latin1.
 */
export class ExpiryWatch {
  readonly #node: ExpiryNode
  readonly #expired: (key: string) => void
  readonly #schedule: ExpirySchedule
  readonly #buckets: BucketExpiries | undefined
  readonly #tasks: TaskHandle[]
  /** End time of the latest scan. `undefined` before the first scan, during a scan, and after a failed one. */
  #scannedAt: number | undefined

  constructor(node: ExpiryNode, expired: (key: string) => void) {
    this.#node = node
    this.#expired = expired
    this.#schedule = new ExpirySchedule(node.limits.expiriesBytesMax)
    const { clusterParts } = node.router
    this.#buckets = clusterParts && new BucketExpiries(clusterParts)
    const onError = (error: Error) => node.log('expiries-not-notified', { reason: String(error) })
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

  /**
   * Updates a key's expiry time, first emitting `expired` if its old value had already expired. Call this for each
   * write that reaches the store. `expiresAt` is 0 for a deletion.
   */
  written(key: string, expiresAt: number, writtenAt: number): void {
    const before = this.#schedule.get(key)
    if (before !== undefined && before <= writtenAt && this.#leaderOf(key) === 'self') this.#expired(key)
    this.#schedule.set(key, expiresAt)
  }

  /** Forgets the keys of a flushed database, or of all databases if `database` is `undefined`. */
  flushed(database: number | undefined): void {
    for (const key of this.#schedule.keys())
      if (database === undefined || databaseOfKey(Buffer.from(key, 'latin1')) === database) this.#schedule.delete(key)
  }

  /**
   * Whether it is time to scan the store for expiring keys. The first scan finds the keys written before expiry
   * tracking started. Later scans are needed if some keys did not fit into the in-memory schedule. Such a scan is due
   * halfway between the previous scan and the earliest time at which one of those keys may expire.
   */
  get #isScanDue(): boolean {
    const last = this.#scannedAt
    return (
      last === undefined || this.#node.clock() - last >= Math.max(pauseMsMin, (this.#schedule.completeUntil - last) / 2)
    )
  }

  async #scan(round: TaskRound): Promise<void> {
    const { store, clock, log } = this.#node
    const schedule = this.#schedule
    const { completeUntil } = schedule
    schedule.completeUntil = Number.POSITIVE_INFINITY
    this.#scannedAt = undefined
    // Scan at full speed, because a key that expires before the scan reaches it produces no event.
    round.pace = 'full'
    const steps = visitRecords(store, { purpose: 'listed', keysOnly: true }, ({ key, expiresAt }) => {
      round.done++
      if (expiresAt === 0 || expiresAt > schedule.completeUntil) return
      // Read the record again, because it may have been overwritten since the scan began.
      const record = store.borrow(key, 0, key.length)
      if (record !== undefined) schedule.set(latin1(key), record.expiresAt)
    })
    await round.through(steps)
    if (this.#buckets !== undefined)
      await round.through(this.#buckets.expiries((key, expiresAt) => schedule.set(latin1(key), expiresAt)))
    this.#scannedAt = clock()
    if (clock() > completeUntil) log('expiries-not-notified', { reason: 'too many keys expire at the same time' })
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

  /**
   * Removes an expired key from the expiry schedule, and emits its `expired` event if this node leads the key's
   * partition. If there is no leader, or `confirmExpired` cannot confirm the expiry, the key stays scheduled and is
   * retried.
   */
  async #notify(key: string): Promise<void> {
    const time = this.#schedule.get(key)
    const leader = this.#leaderOf(key)
    if (time === undefined || time > this.#node.clock() || leader === 'none') return
    const bytes = Buffer.from(key, 'latin1')
    if (leader === 'self' && !(await this.#routeOf(bytes).confirmExpired(bytes))) return
    if (this.#schedule.get(key) !== time) return
    this.#schedule.delete(key)
    if (leader === 'self') this.#expired(key)
  }

  #leaderOf(key: string): 'self' | 'other' | 'none' {
    const bytes = Buffer.from(key, 'latin1')
    return this.#routeOf(bytes).leaderOf(bytes)
  }

  #routeOf(key: Uint8Array): Pick<Route, 'leaderOf' | 'confirmExpired'> {
    return this.#buckets?.has(key) ? this.#buckets : this.#node.router.route
  }
}
