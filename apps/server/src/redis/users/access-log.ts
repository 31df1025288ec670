import type { Runtime } from '@caskade/engine/internal'
import type { LogEvent } from '../../log/event-log.js'
import type { Denial } from './user.js'

/** The client that sent a request, and the context in which it was sent. */
export interface Origin {
  /** The context shown by ACL LOG. `lua` is a command in a script, and is logged on the node that runs the script. */
  readonly context: 'toplevel' | 'multi' | 'lua' | 'http'
  readonly address: string
  /** Returns the `client-info` text for ACL LOG. */
  describe(): string
}

export interface AccessLogEntry {
  readonly reason: Denial['reason'] | 'auth'
  readonly context: Origin['context']
  readonly object: string
  readonly username: string
  readonly id: number
  /** `createdAt` and `updatedAt` are in Unix milliseconds. */
  readonly createdAt: number
  readonly updatedAt: number
  count: number
  /** Monotonic time of the latest occurrence. */
  atMs: number
  client: string
}

/**
 * As in Redis, a denial is merged with an identical one among the latest `entries` entries, if that is less than `ms`
 * milliseconds old.
 */
const grouped = { entries: 10, ms: 60_000 }
const textBytesMax = 256

/**
 * Records denied requests, failed logins and administrative actions. `Users` owns the log, and all ports write to it.
 *
 * Denied keys and channels are kept only in memory, for ACL LOG. They never appear in the node's log.
 */
export class AccessLog {
  entriesMax = 128
  /** The entries of ACL LOG, newest first. */
  entries: AccessLogEntry[] = []
  #nextId = 0
  readonly #log: LogEvent | undefined
  readonly #runtime: Runtime

  constructor(log: LogEvent | undefined, runtime: Runtime) {
    this.#runtime = runtime
    this.#log = log
  }

  refused(user: string, { reason, object, command }: Denial, origin: Origin): void {
    this.#add(reason, object, user, origin)
    const { context, address: client } = origin
    this.#log?.('access-refused', { user, command: command.fullName, reason, context, client })
  }

  /**
   * Records a failed login. An unknown user name is omitted from the node's log, because it may be a misplaced
   * password.
   */
  loginRefused(name: string, isUser: boolean, origin: Origin): void {
    this.#add('auth', 'AUTH', name, origin)
    this.#log?.('login-refused', { user: isUser ? name : undefined, client: origin.address })
  }

  /** Logs an administrative action before it runs. `action` is a command or HTTP route, without arguments. */
  action(user: string, action: string, client: string): void {
    this.#log?.('admin-action', { user, action, client })
  }

  userChanged(user: string, change: 'set' | 'deleted', target: string): void {
    this.#log?.('user-changed', { user, change, target })
  }

  #add(reason: AccessLogEntry['reason'], fullObject: string, name: string, origin: Origin): void {
    const { context } = origin
    // Copy the truncated strings, because a slice would keep the entire original in memory.
    const [object, username] = [fullObject, name].map((text) =>
      Buffer.from(text.slice(0, textBytesMax), 'latin1').toString('latin1'),
    ) as [string, string]
    const atMs = this.#runtime.nowMs()
    const at = this.entries
      .slice(0, grouped.entries)
      .findIndex(
        (entry) =>
          entry.reason === reason &&
          entry.context === context &&
          entry.object === object &&
          entry.username === username &&
          atMs - entry.atMs < grouped.ms,
      )
    const updatedAt = this.#runtime.wallMs()
    const { id, createdAt, count } =
      at < 0 ? { id: this.#nextId++, createdAt: updatedAt, count: 0 } : this.entries.splice(at, 1)[0]!
    this.entries.unshift({
      reason,
      context,
      object,
      username,
      id,
      createdAt,
      updatedAt,
      count: count + 1,
      atMs,
      client: origin.describe(),
    })
    this.entries.length = Math.min(this.entries.length, this.entriesMax)
  }
}
