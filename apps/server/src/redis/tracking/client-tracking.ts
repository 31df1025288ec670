import { databaseOfKey, databasePrefixes } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'
import type { Command, QueuedCommand } from '../command.js'
import type { ScriptLookup } from '../scripts/undeclared-keys.js'
import { declaredKeys, isCacheable, mayRead, writtenKeys } from './command-keys.js'
import type { Reader, TrackingTable } from './tracking-table.js'

/** Size of a client's unsent invalidations above which it is told to empty its cache instead. */
const pendingBytesMax = 1024 * 1024
/** Estimated size of an invalidation, excluding its key. */
const invalidationBytes = 40
const pushStart = '>2\r\n$10\r\ninvalidate\r\n'
/** Stands in `#unanswered` for a command that may invalidate all keys. No tracked key is empty. */
const allKeys = ''

export type TrackingMode = 'plain' | 'optin' | 'optout'

/** The parts of a session that `ClientTracking` needs. */
export interface TrackingSession {
  readonly id: number
  readonly user: object
  readonly transaction?: { readonly queue: readonly QueuedCommand[] } | undefined
  /** Queues a push message, which the connection sends after the replies that it has written. */
  readonly subscriber: { receive(message: Uint8Array): void } | undefined
  readonly node: ScriptLookup & {
    readonly tracking: TrackingTable<ClientTracking>
    readonly router: { readonly runtime: Runtime }
  }
}

/**
 * One connection's state for CLIENT TRACKING: which of its reads are tracked, and its unsent invalidations.
 *
 * An invalidation must not overtake the reply to a read of its key, or the client would cache that reply afterwards.
 * It therefore waits until the connection calls `answered`. Invalidations of other keys do not wait.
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
  #user: object
  /** The keys of the commands whose replies have not been written yet. */
  readonly #unanswered = new Set<string>()
  readonly #pending = new Set<string>()
  #pendingBytes = 0
  #mustEmptyCache = false
  #willSend = false

  constructor(session: TrackingSession) {
    this.id = session.id
    this.#session = session
    this.#table = session.node.tracking
    this.#user = session.user
    this.#table.addClient(this)
  }

  end(): void {
    this.#table.removeClient(this)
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
    if (this.tracksReads && isCacheable(queued)) for (const key of declaredKeys(queued)) this.#table.track(this, key)
  }

  // Commands in a cluster

  /** Returns the keys that the next command will track. For EXEC, they are those of the queued commands. */
  keysToTrack(next: QueuedCommand): string[] {
    return this.#commandsOf(next).flatMap((queued) => this.#readKeys(queued))
  }

  #commandsOf(next: QueuedCommand): readonly QueuedCommand[] {
    const queue = this.#session.transaction?.queue
    return queue === undefined ? [next] : next.command.name === 'exec' ? queue : []
  }

  /** A script runs at a leader, where its reads are not tracked. Its declared keys stand in for them. */
  #readKeys(queued: QueuedCommand): string[] {
    if (!this.tracksReads) return []
    const reads = queued.command.script === undefined ? isCacheable(queued) : mayRead(this.#session.node, queued)
    return reads ? declaredKeys(queued) : []
  }

  /** Call it before a command's keys are read or written at other nodes. */
  beforeSubmit(next: QueuedCommand): void {
    if (!this.tracksReads && this.keys.size === 0) return
    const commands = this.#commandsOf(next)
    // The leader would report the client's own write only after the reply, and the client could meanwhile read its
    // cache.
    const written = new Set(this.noLoop ? [] : commands.flatMap(writtenKeys).filter((key) => this.keys.has(key)))
    for (const key of written) this.#invalidateAfterReply(key)
    for (const queued of commands) {
      const mayBeStale = queued.command.recordSpec?.versionNeeded(queued.args) !== undefined
      for (const key of this.#readKeys(queued)) {
        this.#unanswered.add(key)
        if (mayBeStale || written.has(key)) this.#invalidateAfterReply(key)
        else this.#table.track(this, key)
      }
    }
  }

  #invalidateAfterReply(key: string): void {
    this.#unanswered.add(key)
    this.#table.untrack(this, key)
    this.invalidate(key)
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
    for (const key of this.#readKeys(queued)) if (!this.keys.has(key)) this.#invalidateAfterReply(key)
  }

  /** Call it after each command, except one that will run again. */
  afterCommand(command: Command | undefined): void {
    this.hasWaited = false
    if (this.#session.transaction === undefined && command?.fullName.startsWith('client|') !== true)
      this.isReversed = false
  }

  // Sending invalidations

  invalidate(key: string | undefined): void {
    if (key === undefined || this.#pendingBytes > pendingBytesMax) this.#mustEmptyCache = true
    else if (!this.#pending.has(key)) {
      this.#pending.add(key)
      this.#pendingBytes += key.length + invalidationBytes
    }
    if (this.#willSend) return
    this.#willSend = true
    this.#session.node.router.runtime.soon(() => {
      this.#willSend = false
      this.#send()
    })
  }

  /** Queues all invalidations so far as push messages. Call it when the replies to all commands have been written. */
  answered(): void {
    this.#table.watch.report()
    if (this.#unanswered.size > 0) this.#unanswered.clear()
    // A user must not learn of changes to the keys that the connection's previous user has read.
    if (this.#user !== this.#session.user) {
      this.#user = this.#session.user
      this.#mustEmptyCache ||= this.keys.size + this.#pending.size > 0
      this.#table.untrackAll(this)
    }
    this.#send()
  }

  #send(): void {
    if (this.#pending.size === 0 && !this.#mustEmptyCache) return
    let messages = ''
    if (this.#mustEmptyCache && this.#unanswered.size === 0) {
      messages = `${pushStart}_\r\n`
      this.#mustEmptyCache = false
      this.#pending.clear()
      this.#pendingBytes = 0
    }
    for (const key of this.#pending) {
      if (this.#unanswered.has(key)) continue
      const name = withoutPrefix(key)
      messages += `${pushStart}*1\r\n$${name.length}\r\n${name}\r\n`
      this.#pending.delete(key)
      this.#pendingBytes -= key.length + invalidationBytes
    }
    if (messages !== '') this.#session.subscriber!.receive(Buffer.from(messages, 'latin1'))
  }
}

const withoutPrefix = (key: string): string =>
  key.charCodeAt(0) === 0 ? key.slice(databasePrefixes[databaseOfKey(Buffer.from(key, 'latin1'))]!.length) : key
