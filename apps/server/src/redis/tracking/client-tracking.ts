import { databaseOfKey, databasePrefixes } from '@caskade/engine'
import type { Cancel } from '@caskade/engine/internal'
import { writeSiteOf } from '../../routing/buckets/write-sites.js'
import type { Router } from '../../routing/router.js'
import type { Command, QueuedCommand } from '../command.js'
import type { RespLimits } from '../resp-limits.js'
import type { ScriptLookup } from '../scripts/undeclared-keys.js'
import { declaredKeys, isCacheable, type ScriptUser, scriptReads, writtenKeys } from './command-keys.js'
import { allKeys, invalidationBytes, invalidationsBytesMax, RecentReads } from './recent-reads.js'
import type { Reader, TrackingTable } from './tracking-table.js'

/**
 * Time after which an invalidation that waits for a slow reply is also sent ahead of it. A node that can join a cluster
 * uses `timeoutMsMin`, which has this default.
 */
const heldMsMax = 250
const pushStart = '>2\r\n$10\r\ninvalidate\r\n'

export type TrackingMode = 'plain' | 'optin' | 'optout'

/** The parts of a session that `ClientTracking` needs. */
export interface TrackingSession {
  readonly id: number
  readonly user: ScriptUser
  readonly transaction?: { readonly queue: readonly QueuedCommand[]; readonly isAborted: boolean } | undefined
  /** Queues a push message, which the connection sends after the replies that it has written. */
  readonly subscriber: { append(message: Uint8Array): void } | undefined
  readonly link: { afterSent(task: () => void): void }
  readonly node: ScriptLookup & {
    readonly limits: RespLimits
    readonly tracking: TrackingTable<ClientTracking>
    readonly router: Pick<Router, 'runtime' | 'localMember'>
  }
}

/**
 * One connection's state for CLIENT TRACKING: which of its reads are tracked, and its unsent invalidations.
 *
 * An invalidation must not overtake the reply to a read of its key, or the client would cache that reply afterwards.
 * It therefore waits until the connection calls `answered`. Invalidations of other keys do not wait.
 * `RecentReads` repeats those that closely follow such a reply, and invalidates multi-master keys.
 */
export class ClientTracking implements Reader {
  readonly id: number
  mode: TrackingMode = 'plain'
  noLoop = false
  /** Whether CLIENT CACHING has reversed the mode's default for the next command or transaction. */
  isReversed = false
  /** Whether the next command has waited for its subscriptions already. It then runs even if they have failed. */
  hasWaited = false
  keys: Set<string> = new Set()
  readonly #session: TrackingSession
  readonly #table: TrackingTable<ClientTracking>
  readonly #recent: RecentReads
  #user: ScriptUser
  /** The keys of the commands whose replies have not been written yet. */
  readonly #unanswered = new Set<string>()
  readonly #pending = new Set<string>()
  #pendingBytes = 0
  #mustEmptyCache = false
  #willSend = false
  #cancelHeldTimer: Cancel | undefined
  /** The keys that the latest `beforeSubmit` has begun to track. */
  #newKeys: string[] = []

  constructor(session: TrackingSession) {
    this.id = session.id
    this.#session = session
    this.#table = session.node.tracking
    this.#recent = new RecentReads({
      runtime: session.node.router.runtime,
      limits: session.node.limits,
      afterSent: (task) => session.link.afterSent(task),
      push: (keys) => this.#push(keys),
    })
    this.#user = session.user
    this.#table.addClient(this)
  }

  end(): void {
    this.#table.removeClient(this)
    this.#recent.end()
    this.#pending.clear()
    this.#mustEmptyCache = false
  }

  /** Whether the next command's reads are tracked. */
  get tracksReads(): boolean {
    return (this.mode === 'optin') === this.isReversed
  }

  // Commands on a standalone node

  /** Runs a command with keys directly on the store. */
  runLocally(queued: QueuedCommand, run: () => void): void {
    this.trackReads(queued)
    this.#table.runAs(this, run)
  }

  /** Tracks the keys of a command that is about to run, also if a script calls it. */
  trackReads(queued: QueuedCommand): void {
    if (this.tracksReads && isCacheable(queued)) for (const key of declaredKeys(queued)) this.#track(key)
  }

  #track(key: string): void {
    this.#recent.add(key, 'watched')
    this.#table.track(this, key)
  }

  // Commands in a cluster

  /** Returns the keys that the next command will track. For EXEC, they are those of the queued commands. */
  keysToTrack(next: QueuedCommand): string[] {
    return this.#commandsOf(next).flatMap((queued) =>
      this.#readsOf(queued) === 'declared' ? declaredKeys(queued) : [],
    )
  }

  #commandsOf(next: QueuedCommand): readonly QueuedCommand[] {
    const { transaction } = this.#session
    if (transaction === undefined) return [next]
    return next.command.name === 'exec' && !transaction.isAborted ? transaction.queue : []
  }

  /** A script runs at a leader, where its reads are not tracked, so its source must tell. */
  #readsOf(queued: QueuedCommand): ReturnType<typeof scriptReads> {
    if (!this.tracksReads) return 'none'
    if (queued.command.script !== undefined) return scriptReads(this.#session.node, this.#session.user, queued)
    return isCacheable(queued) ? 'declared' : 'none'
  }

  /** Returns the keys that the command reads. If they cannot be known, invalidates all keys after its reply instead. */
  #readKeysOrInvalidate(queued: QueuedCommand): string[] {
    const reads = this.#readsOf(queued)
    if (reads === 'any') this.#invalidateRead(allKeys)
    return reads === 'declared' ? declaredKeys(queued) : []
  }

  /** Call it before a command's keys are read or written at other nodes. */
  beforeSubmit(next: QueuedCommand): void {
    if (this.#newKeys.length > 0) this.#newKeys = []
    if (!this.tracksReads && this.keys.size === 0 && this.#recent.isEmpty) return
    const { node } = this.#session
    const commands = this.#commandsOf(next)
    const writes = this.noLoop ? [] : commands.flatMap((queued) => writtenKeys(node, queued))
    const wereTracked = new Set(writes.filter((key) => this.keys.has(key)))
    for (const queued of commands) {
      const mayBeStale = queued.command.recordSpec?.versionNeeded(queued.args) !== undefined
      for (const key of this.#readKeysOrInvalidate(queued)) {
        this.#unanswered.add(key)
        if (!this.keys.has(key) && !this.#pending.has(key)) this.#newKeys.push(key)
        if (writeSiteOf(node.router.localMember, key) === 'multi-master') this.#recent.add(key, 'unwatched')
        else if (mayBeStale) this.#invalidateRead(key)
        else this.#track(key)
      }
    }
    // The client would learn of its own write only after the reply, and could meanwhile read its cache.
    for (const key of writes) if (wereTracked.has(key) || this.#recent.isUnwatched(key)) this.#invalidateAfterReply(key)
  }

  #invalidateRead(key: string): void {
    this.#recent.add(key, 'invalidated')
    this.#invalidateAfterReply(key)
  }

  #invalidateAfterReply(key: string): void {
    this.#unanswered.add(key)
    if (key === allKeys) this.#table.untrackAll(this)
    else this.#table.untrack(this, key)
    this.invalidate(key === allKeys ? undefined : key)
  }

  /** Call it if an EXEC has read nothing, because a watched key has changed. */
  discardReads(): void {
    this.#recent.discard()
    for (const key of this.#newKeys) {
      this.#table.untrack(this, key)
      if (this.#pending.delete(key)) this.#pendingBytes -= invalidationBytes(key)
    }
  }

  /** Call it before a command that replies later. */
  beforeAsync(next: QueuedCommand, isInCluster: boolean): void {
    if (next.command.isWrite) this.#unanswered.add(allKeys)
    if (isInCluster) this.beforeSubmit(next)
  }

  /**
   * Invalidates the keys that a command has read without `beforeSubmit` tracking them: because it has blocked, or
   * followed CLIENT TRACKING or CLIENT CACHING inside MULTI.
   */
  afterRead(queued: QueuedCommand): void {
    for (const key of this.#readKeysOrInvalidate(queued))
      if (this.keys.has(key)) this.#recent.add(key, 'watched')
      else if (!this.#recent.isReadingUnwatched(key)) this.#invalidateRead(key)
  }

  /** Call it when a command has stopped blocking, before its reply is written. */
  afterBlock(queued: QueuedCommand): void {
    for (const key of declaredKeys(queued)) this.#unanswered.add(key)
    this.afterRead(queued)
  }

  /** Call it after each command, except one that will run again. */
  afterCommand(command: Command | undefined): void {
    this.hasWaited = false
    if (this.#session.transaction === undefined && command?.fullName.startsWith('client|') !== true)
      this.isReversed = false
  }

  // Sending invalidations

  invalidate(key: string | undefined): void {
    if (key === undefined || this.#pendingBytes > invalidationsBytesMax) this.#mustEmptyCache = true
    else if (!this.#pending.has(key)) {
      this.#pending.add(key)
      this.#pendingBytes += invalidationBytes(key)
    }
    if (this.#willSend) return
    this.#willSend = true
    const { runtime, localMember } = this.#session.node.router
    runtime.soon(() => {
      this.#willSend = false
      this.#send()
      if (this.#hasPending)
        this.#cancelHeldTimer ??= runtime.after(localMember?.timeouts.timeoutMsMin ?? heldMsMax, () => this.#sendHeld())
    })
  }

  get #hasPending(): boolean {
    return this.#pending.size > 0 || this.#mustEmptyCache
  }

  /** Queues the invalidations so far that await no reply. Call it before anything else is sent to the client. */
  flush(): void {
    this.#table.watch.report()
    this.#send()
  }

  /** Queues all invalidations so far as push messages. Call it when the replies to all commands have been written. */
  answered(): void {
    if (this.#unanswered.size > 0) this.#unanswered.clear()
    this.#recent.answered()
    this.#cancelHeldTimer?.()
    this.#cancelHeldTimer = undefined
    // A user must not learn of changes to the keys that the connection's previous user has read.
    if (this.#user !== this.#session.user) {
      this.#user = this.#session.user
      this.#mustEmptyCache ||= this.keys.size + this.#pending.size > 0 || !this.#recent.isEmpty
      this.#table.untrackAll(this)
    }
    this.flush()
  }

  #send(): void {
    if (!this.#hasPending) return
    if (this.#mustEmptyCache && this.#unanswered.size === 0) {
      this.#mustEmptyCache = false
      this.#pending.clear()
      this.#pendingBytes = 0
      this.#recent.invalidated([allKeys])
      return void this.#push([allKeys])
    }
    const keys = [...this.#pending].filter((key) => !this.#unanswered.has(key))
    for (const key of keys) {
      this.#pending.delete(key)
      this.#pendingBytes -= invalidationBytes(key)
    }
    this.#recent.invalidated(keys)
    this.#push(keys)
  }

  /** Sends copies of the invalidations that wait for a reply, because the client may have cached an earlier one. */
  #sendHeld(): void {
    this.#cancelHeldTimer = undefined
    this.#push(this.#mustEmptyCache ? [allKeys] : [...this.#pending])
  }

  #push(keys: readonly string[]): void {
    if (keys.length > 0) this.#session.subscriber!.append(Buffer.from(keys.map(invalidationOf).join(''), 'latin1'))
  }
}

function invalidationOf(key: string): string {
  if (key === allKeys) return `${pushStart}_\r\n`
  const database = key.charCodeAt(0) === 0 ? databaseOfKey(Buffer.from(key, 'latin1')) : 0
  const name = key.slice(databasePrefixes[database]!.length)
  return `${pushStart}*1\r\n$${name.length}\r\n${name}\r\n`
}
