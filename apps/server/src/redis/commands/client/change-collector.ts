import { type Cancel, every, invariant, tooSlowReason, WatchBacklog, watchedBytes } from '@caskade/engine/internal'
import { keysUnder } from '../../acl-checks.js'
import type { Session } from '../../sessions/session.js'
import { resultRefusal } from '../../sessions/session-acl.js'
import { LeaderChanges, type VersionedChange, type Watcher } from './leader-changes.js'
import { LongPoll, replyBytesMax } from './long-poll.js'

/** Interval at which a `ChangeCollector` checks its connection and the topology. */
const checkEveryMs = 250
/** Approximate memory of a watcher, without its prefix, and of its id in a buffered change. */
const [watcherBytes, idBytes] = [500, 8]

interface CollectedWatcher extends Watcher {
  readonly id: number
  /** Whether the client wants all keys, so that a multi-master bucket under the prefix ends the watcher. */
  readonly isAuto: boolean
  readonly backlog: WatchBacklog
}

/** A buffered change, once for all watchers of the connection that get it. */
export interface CollectedChange {
  readonly change: VersionedChange
  readonly ids: number[]
}

export interface Collected {
  readonly changes: readonly CollectedChange[]
  /** The watchers that the node has ended. */
  readonly ended: readonly (readonly [id: number, reason: string])[]
}

const bytesOfWatcher = ({ prefix }: Watcher): number => watcherBytes + 3 * prefix.length
const bytesOf = ({ change, ids }: CollectedChange): number => watchedBytes(change) + idBytes * ids.length

/**
 * Buffers the changes for the watchers of one connection. CASKADE.WATCH adds a watcher, and CASKADE.CHANGES drains the
 * buffer with `take`.
 *
 * A watcher ends if it is too far behind, loses its permission, or its prefix gets a multi-master bucket. The
 * whole collector ends, and sets `endReason`, with its connection or its `LeaderChanges`.
 */
export class ChangeCollector {
  endReason: string | undefined
  readonly watchers = new Map<number, CollectedWatcher>()
  readonly #session: Session
  readonly #source: LeaderChanges
  readonly #poll: LongPoll
  readonly #cancelTimer: Cancel
  readonly #ended: [id: number, reason: string][] = []
  #changes: CollectedChange[] = []
  #bytes = 0
  /** The topology epoch in which the watchers' buckets were last checked. */
  #epoch: number | undefined

  constructor(session: Session) {
    this.#session = session
    this.#poll = new LongPoll(session)
    this.#source = LeaderChanges.join(session.node, this.#end)
    this.#epoch = session.node.router.route.epoch
    this.#cancelTimer = every(session.node.router.runtime, checkEveryMs, () => this.#check())
  }

  /** Adds a watcher for all later changes. Returns false if the collector has ended. */
  add(id: number, prefix: Uint8Array, isAuto: boolean): boolean {
    this.#source.catchUp()
    if (this.endReason !== undefined) return false
    const onChange = (change: VersionedChange, round: number): void => this.#collect(watcher, change, round)
    const watcher = { id, prefix, isAuto, backlog: new WatchBacklog(), onChange }
    this.watchers.set(id, watcher)
    this.#source.watchers.add(watcher)
    this.#count(bytesOfWatcher(watcher))
    return true
  }

  /** Removes a watcher, if it exists, and the changes that only it would get. */
  remove(id: number): void {
    const watcher = this.watchers.get(id)
    if (watcher === undefined) return
    this.watchers.delete(id)
    this.#source.watchers.delete(watcher)
    let bytes = bytesOfWatcher(watcher)
    if (watcher.backlog.bytes > 0)
      this.#changes = this.#changes.filter(({ change, ids }) => {
        const at = ids.indexOf(id)
        if (at >= 0) bytes += idBytes * ids.splice(at, 1).length + (ids.length === 0 ? watchedBytes(change) : 0)
        return ids.length > 0
      })
    this.#count(-bytes)
  }

  /** Removes and returns the oldest buffered changes. Waits briefly if there is nothing to report. */
  async take(): Promise<Collected> {
    if (this.#changes.length + this.#ended.length === 0 && this.endReason === undefined) await this.#poll.wait()
    if (this.#session.user.isRestricted) for (const watcher of this.watchers.values()) this.#checkPermission(watcher)
    let [count, bytes] = [0, 0]
    while (count < this.#changes.length && bytes < replyBytesMax) bytes += bytesOf(this.#changes[count++]!)
    const changes = this.#changes.splice(0, count)
    for (const { change, ids } of changes)
      for (const id of ids) this.watchers.get(id)!.backlog.remove(watchedBytes(change))
    this.#count(-bytes)
    return { changes, ended: this.#ended.splice(0) }
  }

  #collect(watcher: CollectedWatcher, change: VersionedChange, round: number): void {
    const bytes = watchedBytes(change)
    // The node would close a connection that holds too much memory, and so end all its watchers.
    if (this.#bytes + bytes > this.#session.node.limits.clientsBytesMax / 2 && this.watchers.size > 1) {
      const slowest = this.watchers.values().reduce((a, b) => (b.backlog.bytes > a.backlog.bytes ? b : a), watcher)
      this.#endWatcher(slowest, 'the changes of this connection exceed half of maxmemory-clients')
    }
    if (!this.watchers.has(watcher.id)) return
    if (!watcher.backlog.tryAdd(bytes, round)) {
      this.#endWatcher(watcher, tooSlowReason)
      return
    }
    const last = this.#changes.at(-1)
    if (last?.change === change) last.ids.push(watcher.id)
    else this.#changes.push({ change, ids: [watcher.id] })
    this.#count(idBytes + (last?.change === change ? 0 : bytes))
    this.#poll.wake()
  }

  #count(bytes: number): void {
    this.#bytes += bytes
    const { size } = this.watchers
    invariant(
      size === 0 ? this.#bytes === 0 : this.#bytes >= size * watcherBytes,
      'the memory of a connection must match its %s watchers, but counts %s bytes',
      size,
      this.#bytes,
    )
    if (this.#session.closed) this.#end('the connection is closed')
    else this.#session.setPendingBytes(this.#bytes)
  }

  #check(): void {
    if (this.#session.closed) this.#end('the connection is closed')
    else this.#source.catchUp()
    const { epoch } = this.#session.node.router.route
    if (epoch !== this.#epoch) for (const watcher of this.watchers.values()) this.#checkBuckets(watcher)
    this.#epoch = epoch
  }

  #checkPermission(watcher: CollectedWatcher): void {
    const refusal = resultRefusal(this.#session, 'caskade.changes', keysUnder(watcher.prefix))
    if (refusal !== undefined) this.#endWatcher(watcher, refusal)
  }

  #checkBuckets(watcher: CollectedWatcher): void {
    const { history } = this.#session.node.router
    if (history.includedBucket(watcher.prefix, watcher.isAuto ? undefined : false) !== undefined)
      this.#endWatcher(watcher, 'the prefix now has keys in a multi-master bucket')
  }

  #endWatcher({ id }: CollectedWatcher, reason: string): void {
    this.remove(id)
    this.#ended.push([id, reason])
    this.#poll.wake()
  }

  readonly #end = (reason: string): void => {
    if (this.endReason !== undefined) return
    this.endReason = reason
    this.#cancelTimer()
    for (const watcher of this.watchers.values()) this.#source.watchers.delete(watcher)
    this.#source.leave(this.#end)
    this.#poll.wake()
  }
}
