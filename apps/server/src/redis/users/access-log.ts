import type { Runtime } from '@caskade/engine/internal'
import { type Logger, limitRepeats } from '../../log.js'
import type { Denial } from './user.js'

/** Who has sent a request, and how. */
export interface Origin {
  /** `lua`: a script, at the node where it runs. */
  readonly context: 'toplevel' | 'multi' | 'lua' | 'http'
  readonly address: string
  /** For ACL LOG. */
  describe(): string
}

export interface AccessLogEntry {
  readonly reason: Denial['reason'] | 'auth'
  readonly context: Origin['context']
  readonly object: string
  readonly username: string
  readonly id: number
  /** Both in milliseconds since the epoch. */
  readonly createdAt: number
  readonly updatedAt: number
  count: number
  atMs: number
  client: string
}

/** As in Redis: a refusal is counted with an equal one of so many latest, if that is so recent. */
const grouped = { entries: 10, ms: 60_000 }
const textBytesMax = 256

/** Refusals and administrative actions. Keys and channels stay in memory, for ACL LOG: the node's log never has them. */
export class AccessLog {
  entriesMax = 128
  /** The latest first. */
  entries: AccessLogEntry[] = []
  #nextId = 0
  readonly #log: Logger | undefined
  readonly #limited: ReturnType<typeof limitRepeats> | undefined
  readonly #runtime: Runtime

  constructor(log: Logger | undefined, runtime: Runtime) {
    this.#runtime = runtime
    this.#log = log
    this.#limited = log && limitRepeats(log)
  }

  refused(user: string, { reason, object, command }: Denial, origin: Origin): void {
    this.#add(reason, object, user, origin)
    const { context, address: client } = origin
    const fields = { event: 'access-refused', user, command: command.fullName, reason, context, client }
    this.#limited?.('warn', fields, 'a user lacks a right')
  }

  /** A name that no user has may be a password in the wrong place, so the node's log does not get it. */
  loginRefused(name: string, isUser: boolean, origin: Origin): void {
    this.#add('auth', 'AUTH', name, origin)
    const fields = { event: 'login-refused', user: isUser ? name : undefined, client: origin.address }
    this.#limited?.('warn', fields, 'a login was refused')
  }

  /** Before it is done. `action`: a command or a route, without arguments. */
  action(user: string, action: string, client: string): void {
    this.#log?.info({ event: 'admin-action', user, action, client })
  }

  userChanged(user: string, change: 'set' | 'deleted', target: string): void {
    this.#log?.info({ event: 'user-changed', user, change, target })
  }

  #add(reason: AccessLogEntry['reason'], fullObject: string, name: string, origin: Origin): void {
    const { context } = origin
    // Copies: a slice would keep a long text in memory.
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
