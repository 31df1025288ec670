import { type Cancel, every, tooSlowReason, watchedBytes } from '@caskade/engine/internal'
import { keysUnder } from '../../acl-checks.js'
import type { Session } from '../../sessions/session.js'
import { resultRefusal } from '../../sessions/session-acl.js'
import { LeaderChanges, type VersionedChange } from './leader-changes.js'
import { LongPoll, replyBytesMax } from './long-poll.js'
import { type BufferedWatcher, type TakenChange, WatchBuffer, type WatcherGroup } from './watch-buffer.js'

/** Interval at which a `ChangeCollector` checks its connection and the topology. */
const checkEveryMs = 250

export interface Collected {
  readonly changes: readonly TakenChange[]
  /** The watchers that the node has ended. */
  readonly ended: readonly (readonly [id: number, reason: string])[]
}

/**
 * Buffers the changes for the watchers of one connection. CASKADE.WATCH adds a watcher, and CASKADE.CHANGES drains the
 * buffer with `take`.
 *
 * A watcher ends if it is too far behind, loses its permission, or its prefix gets a multi-master bucket. The
 * whole collector ends, and sets `endReason`, with its connection or its `LeaderChanges`.
 */
export class ChangeCollector {
  endReason: string | undefined
  readonly #buffer = new WatchBuffer((group, change, round) => this.#collect(group, change, round))
  readonly #session: Session
  readonly #source: LeaderChanges
  readonly #poll: LongPoll
  readonly #cancelTimer: Cancel
  readonly #ended: [id: number, reason: string][] = []
  /** The topology epoch in which the watchers' buckets were last checked. */
  #epoch: number | undefined

  constructor(session: Session) {
    this.#session = session
    this.#poll = new LongPoll(session)
    this.#source = LeaderChanges.join(session.node, this.#end)
    this.#epoch = session.node.router.route.epoch
    this.#cancelTimer = every(session.node.router.runtime, checkEveryMs, () => this.#check())
  }

  has(id: number): boolean {
    return this.#buffer.watchers.has(id)
  }

  /** Adds a watcher for all later changes. Returns false if the collector has ended. */
  add(id: number, prefix: Uint8Array, isAuto: boolean): boolean {
    this.#source.catchUp()
    if (this.endReason !== undefined) return false
    this.#source.watchers.add(this.#buffer.add(id, prefix, isAuto).group)
    this.#count()
    return true
  }

  /** Removes a watcher, if it exists, and the changes that only it would get. */
  remove(id: number): void {
    const watcher = this.#buffer.watchers.get(id)
    if (watcher === undefined) return
    this.#buffer.remove(watcher)
    if (watcher.group.oldest === undefined) this.#source.watchers.delete(watcher.group)
    this.#count()
  }

  /** Removes and returns the oldest buffered changes. Waits briefly if there is nothing to report. */
  async take(): Promise<Collected> {
    const buffer = this.#buffer
    if (buffer.isEmpty && this.#ended.length === 0 && this.endReason === undefined) await this.#poll.wait()
    if (this.#session.user.isRestricted) for (const group of buffer.groups.values()) this.#checkPermission(group)
    const changes = buffer.take(replyBytesMax)
    this.#count()
    return { changes, ended: this.#ended.splice(0) }
  }

  #collect(group: WatcherGroup, change: VersionedChange, round: number): void {
    this.#makeRoom(watchedBytes(change))
    while (group.isTooSlowFor(round)) this.#endWatcher(group.oldest!, tooSlowReason)
    if (group.oldest === undefined) return
    this.#buffer.push(group, change, round)
    this.#count()
    this.#poll.wake()
  }

  /** Ends the slowest watchers, because the node would close a connection that holds too much, and so end them all. */
  #makeRoom(bytes: number): void {
    const buffer = this.#buffer
    if (buffer.wantedBytes + bytes <= this.#session.node.limits.clientsBytesMax / 2) return
    const slowest = buffer.groups.values().reduce((a, b) => (b.backlogBytes > a.backlogBytes ? b : a))
    const { backlogBytes } = slowest
    while (buffer.watchers.size > 1 && slowest.oldest !== undefined && slowest.backlogBytes === backlogBytes)
      this.#endWatcher(slowest.oldest, 'the changes of this connection exceed half of maxmemory-clients')
  }

  #count(): void {
    if (this.#session.closed) this.#end('the connection is closed')
    else this.#session.setPendingBytes(this.#buffer.bytes)
  }

  #check(): void {
    if (this.#session.closed) this.#end('the connection is closed')
    else this.#source.catchUp()
    const { epoch } = this.#session.node.router.route
    if (epoch !== this.#epoch) for (const watcher of this.#buffer.watchers.values()) this.#checkBuckets(watcher)
    this.#epoch = epoch
  }

  #checkPermission({ prefix, watchers }: WatcherGroup): void {
    const refusal = resultRefusal(this.#session, 'caskade.changes', keysUnder(prefix))
    if (refusal !== undefined) for (const watcher of watchers) this.#endWatcher(watcher, refusal)
  }

  #checkBuckets(watcher: BufferedWatcher): void {
    const { history } = this.#session.node.router
    if (history.includedBucket(watcher.group.prefix, watcher.isAuto ? undefined : false) !== undefined)
      this.#endWatcher(watcher, 'the prefix now has keys in a multi-master bucket')
  }

  #endWatcher({ id }: BufferedWatcher, reason: string): void {
    this.remove(id)
    this.#ended.push([id, reason])
    this.#poll.wake()
  }

  readonly #end = (reason: string): void => {
    if (this.endReason !== undefined) return
    this.endReason = reason
    this.#cancelTimer()
    for (const group of this.#buffer.groups.values()) this.#source.watchers.delete(group)
    this.#source.leave(this.#end)
    this.#poll.wake()
  }
}
