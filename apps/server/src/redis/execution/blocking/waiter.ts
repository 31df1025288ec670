import type { Runtime } from '@caskade/engine/internal'
import { argumentsOf, type CommandArguments } from '../../../keyspace/command-arguments.js'
import { keyName, storedKey } from '../../../keyspace/keys.js'
import { type Command, keyIndexes } from '../../command.js'
import type { Session } from '../../sessions/session.js'

/** Longer timers do not exist. */
const timerMsMax = 2 ** 31 - 1

/** For how long the command waits if there is nothing. `undefined`: it does not, or its arguments are wrong. */
export function blockingMs(command: Command, args: CommandArguments): number | undefined {
  try {
    const ms = command.blocking?.timeoutMs(args)
    return ms === undefined || keyIndexes(command, args).length === 0 ? undefined : ms
  } catch {
    // The command itself reports what is wrong.
    return undefined
  }
}

/** Whether the reply from `start` on is null, in either protocol. */
export const isNullReply = (bytes: Uint8Array, start = 0): boolean =>
  bytes[start] === 0x5f || ((bytes[start] === 0x2a || bytes[start] === 0x24) && bytes[start + 1] === 0x2d)

const argumentList = (args: CommandArguments, from = 0) =>
  Array.from({ length: args.count - from }, (_, i) => args.view(from + i))

/** A connection whose blocking command has found nothing yet. */
export class Waiter {
  readonly session: Session
  readonly command: Command
  readonly database: number
  args: CommandArguments
  /** The keys that it waits for, each once and in their order: as stored, in latin1, with their argument. */
  readonly keys = new Map<string, number>()
  /** Once it is set, nothing more is tried. `undefined` in it: the time is over. */
  result: { readonly reply: Uint8Array | undefined } | undefined
  readonly #runtime: Runtime
  readonly #deadlineMs: number
  #retryArgs: CommandArguments | undefined
  #isWoken = false
  #endSleep: (() => void) | undefined

  /** `args` has its own bytes. */
  constructor(session: Session, command: Command, args: CommandArguments, timeoutMs: number) {
    this.session = session
    this.command = command
    this.database = session.database
    this.args = args
    this.#runtime = session.node.router.runtime
    this.#deadlineMs = this.#runtime.nowMs() + timeoutMs
    for (const at of keyIndexes(command, args).slice(0, command.blocking!.keyCount)) {
      const key = keyName(storedKey(this.database, args.view(at)))
      if (!this.keys.has(key)) this.keys.set(key, at)
    }
  }

  get readsStreams(): boolean {
    return this.command.blocking!.type === 'stream'
  }

  /** Nothing may be taken for it any more. */
  get isDone(): boolean {
    const { closed, link } = this.session
    return this.result !== undefined || closed || link.isClosing === true || this.#runtime.nowMs() >= this.#deadlineMs
  }

  /** The command with only this one of its keys. One that moves an element, or reads streams, stays whole. */
  argumentsFor(at: number): CommandArguments {
    const { command, args } = this
    const { keyCountAt, blocking } = command
    if (this.keys.size === 1 || this.readsStreams || blocking!.keyCount !== undefined) return args
    const rest = argumentList(args, keyIndexes(command, args).at(-1)! + 1)
    const start = keyCountAt === undefined ? [args.view(0)] : [...argumentList(args).slice(0, keyCountAt), '1']
    return argumentsOf([...start, args.view(at), ...rest])
  }

  /**
   * The same for a later try. XREADGROUP must not bring back a consumer that was deleted meanwhile. A second BLOCK tells it so,
   * which leaders of the release before accept too.
   */
  retryArguments(at: number): CommandArguments {
    if (this.command.name !== 'xreadgroup') return this.argumentsFor(at)
    this.#retryArgs ??= argumentsOf(['xreadgroup', 'block', '0', ...argumentList(this.args, 1)])
    return this.#retryArgs
  }

  /** For each stream whose id is `$`: the command that asks for its last entry. */
  get lastEntryRequests(): { at: number; args: CommandArguments }[] {
    if (this.command.name !== 'xread') return []
    const streams = keyIndexes(this.command, this.args)
    return streams
      .filter((at) => this.args.is(at + streams.length, '$'))
      .map((at) => ({
        at: at + streams.length,
        args: argumentsOf(['xrevrange', this.args.view(at), '+', '-', 'count', '1']),
      }))
  }

  /** `reply`: to one of `lastEntryRequests`. After an error the `$` stays, and the command itself tells the error. */
  resolveId(at: number, reply: Uint8Array): void {
    const start = keyName(reply, 0, Math.min(reply.length, 80))
    if (start.startsWith('-')) return
    const id = /\r\n(\d+-\d+)\r\n/.exec(start)?.[1] ?? '0-0'
    this.args = argumentsOf(argumentList(this.args).map((argument, i) => (i === at ? id : argument)))
  }

  /** What the client gets for the reply of a later try. `undefined`: it goes on waiting. */
  replyFor(reply: Uint8Array): Uint8Array | undefined {
    if (isNullReply(reply)) return undefined
    if (this.command.name === 'xreadgroup' || this.command.blocking!.keyCount !== undefined) return reply
    // A key that has got another type is as one without elements. The target of a move is not waited for.
    return keyName(reply, 0, Math.min(reply.length, 10)) === '-WRONGTYPE' ? undefined : reply
  }

  end(reply: Uint8Array | undefined): void {
    this.result ??= { reply }
    this.wake()
  }

  wake(): void {
    this.#isWoken = true
    this.#endSleep?.()
  }

  /** Ends at once if it was woken since the last sleep. */
  async sleep(msMax: number): Promise<void> {
    if (!this.#isWoken && !this.isDone) {
      const ms = Math.min(msMax, Math.ceil(this.#deadlineMs - this.#runtime.nowMs()), timerMsMax)
      let cancel!: () => void
      await new Promise<void>((resolve) => {
        this.#endSleep = resolve
        cancel = this.#runtime.after(ms, resolve)
      })
      cancel()
      this.#endSleep = undefined
    }
    this.#isWoken = false
  }
}
