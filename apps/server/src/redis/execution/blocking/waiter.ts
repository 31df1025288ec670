import type { Runtime } from '@caskade/engine/internal'
import { argumentsOf, type CommandArguments } from '../../../keyspace/command-arguments.js'
import { keyName, storedKey } from '../../../keyspace/keys.js'
import { type Command, keyIndexes } from '../../command.js'
import type { Session } from '../../sessions/session.js'
import type { WaitQueue } from './wait-queue.js'

/** The longest delay that a timer supports. */
const timerMsMax = 2 ** 31 - 1

/**
 * Returns how long the command blocks if there is no data, or `undefined` if it does not block or its arguments are
 * invalid.
 */
export function blockingMs(command: Command, args: CommandArguments): number | undefined {
  try {
    const ms = command.blocking?.timeoutMs(args)
    return ms === undefined || keyIndexes(command, args).length === 0 ? undefined : ms
  } catch {
    // Running the command will report the invalid argument.
    return undefined
  }
}

/** Whether the reply that begins at `start` is a RESP2 or RESP3 null. */
export const isNullReply = (bytes: Uint8Array, start = 0): boolean =>
  bytes[start] === 0x5f || ((bytes[start] === 0x2a || bytes[start] === 0x24) && bytes[start + 1] === 0x2d)

const argumentList = (args: CommandArguments, from = 0) =>
  Array.from({ length: args.count - from }, (_, i) => args.view(from + i))

/** The state of one blocking command, such as BLPOP, that has found no data yet. `Waiters` creates and wakes it. */
export class Waiter {
  readonly session: Session
  readonly command: Command
  readonly database: number
  args: CommandArguments
  /**
   * Maps each awaited key (as stored, in latin1) to its argument index. The keys are in argument order, without
   * duplicates.
   */
  readonly keys = new Map<string, number>()
  /** The outcome of the wait. Once it is set, the command is not retried. An undefined `reply` means a timeout. */
  result: { readonly reply: Uint8Array | undefined } | undefined
  /** The waiter's queue on each of its keys. */
  readonly queues: WaitQueue[] = []
  /** Whether the waiter has been woken, and has not gone back to sleep after finding nothing. */
  isAwake = false
  /** Whether it is awake because the waiter before it was served. */
  followsWinner = false
  /** When the running poll began, or the first of the latest polls that did not reach all their leaders. */
  pollingSinceMs: number | undefined
  /** Index of the group's name in the arguments of an XREADGROUP. */
  readonly #groupAt: number | undefined
  readonly #runtime: Runtime
  readonly #deadlineMs: number
  #isWoken = false
  #endSleep: (() => void) | undefined

  /** `args` must own its bytes, because the waiter outlives the connection's receive buffer. */
  constructor(session: Session, command: Command, args: CommandArguments, timeoutMs: number) {
    this.session = session
    this.command = command
    this.database = session.database
    this.args = args
    this.#groupAt = command.blocking!.groupAt?.(args)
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

  get group(): string | undefined {
    return this.#groupAt === undefined ? undefined : this.args.text(this.#groupAt)
  }

  /** Waiters on a key share a `WaitQueue` if this name is the same. Read it after `resolveId`. */
  get queueName(): string {
    const { command, args, group } = this
    if (group !== undefined) return `group ${group}`
    if (!this.readsStreams) return command.blocking!.type
    const streamsAndIds = argumentList(args, keyIndexes(command, args)[0])
    return JSON.stringify(streamsAndIds.map((argument) => keyName(argument)))
  }

  /** Whether the wait has ended, so that no element may be popped for this client any more. */
  get isDone(): boolean {
    const { closed, link } = this.session
    return this.result !== undefined || closed || link.isClosing === true || this.#runtime.nowMs() >= this.#deadlineMs
  }

  /**
   * Returns the command's arguments with only the key at argument `at`. Moves such as BLMOVE, and stream reads, keep
   * all their arguments.
   */
  argumentsFor(at: number): CommandArguments {
    const { command, args } = this
    const { keyCountAt, blocking } = command
    if (this.keys.size === 1 || this.readsStreams || blocking!.keyCount !== undefined) return args
    const rest = argumentList(args, keyIndexes(command, args).at(-1)! + 1)
    const start = keyCountAt === undefined ? [args.view(0)] : [...argumentList(args).slice(0, keyCountAt), '1']
    return argumentsOf([...start, args.view(at), ...rest])
  }

  /**
   * Returns the arguments with which to retry the blocked command for the key at argument `at`. A retried XREADGROUP
   * must not recreate a consumer that was deleted meanwhile. A second BLOCK option tells the leader that it is a retry,
   * and further GROUP options name the consumers whose last-seen time is due. Earlier releases accept this syntax too.
   */
  retryArguments(at: number): CommandArguments {
    if (this.#groupAt === undefined) return this.argumentsFor(at)
    const unseen = new Set(this.queues.flatMap((queue) => queue.takeUnseen()))
    unseen.delete(this)
    const others = [...unseen].flatMap((other) => ['group', '', other.args.view(other.#groupAt! + 1)])
    return argumentsOf(['xreadgroup', 'block', '0', ...others, ...argumentList(this.args, 1)])
  }

  /**
   * For each stream id `$` (meaning "the last entry") in an XREAD, the argument index of the `$`, and an XREVRANGE
   * command that fetches that entry's id.
   */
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

  /**
   * Replaces the XREAD stream id `$` ("the last entry") at argument `at` with the actual id in `reply`, which is the
   * reply to an XREVRANGE from `lastEntryRequests`. After an error reply the `$` stays, and XREAD itself reports the
   * error.
   */
  resolveId(at: number, reply: Uint8Array): void {
    const start = keyName(reply, 0, Math.min(reply.length, 80))
    if (start.startsWith('-')) return
    const id = /\r\n(\d+-\d+)\r\n/.exec(start)?.[1] ?? '0-0'
    // The clone has its own memory, so that a long wait does not keep Node's pool alive.
    this.args = argumentsOf(argumentList(this.args).map((argument, i) => (i === at ? id : argument))).clone()
  }

  /** Converts the reply of a retry to the client's reply. Returns `undefined` if the client must keep waiting. */
  replyFor(reply: Uint8Array): Uint8Array | undefined {
    if (isNullReply(reply)) return undefined
    if (this.command.name === 'xreadgroup' || this.command.blocking!.keyCount !== undefined) return reply
    // If the awaited key has changed its type, treat it as empty and keep waiting. Commands such as BLMOVE do not reach
    // this line. Their WRONGTYPE error goes to the client, because it may be about the destination key rather than the
    // awaited key.
    return keyName(reply, 0, Math.min(reply.length, 10)) === '-WRONGTYPE' ? undefined : reply
  }

  end(reply: Uint8Array | undefined): void {
    this.result ??= { reply }
    this.wake()
  }

  wake(followsWinner = false): void {
    this.#isWoken = true
    this.isAwake = true
    this.followsWinner ||= followsWinner
    this.#endSleep?.()
  }

  /** Sleeps until `wake` or the deadline. Returns immediately if `wake` was called since the last sleep. */
  async sleep(): Promise<void> {
    while (!this.#isWoken && !this.isDone) {
      this.isAwake = false
      this.followsWinner = false
      const ms = Math.min(Math.ceil(this.#deadlineMs - this.#runtime.nowMs()), timerMsMax)
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#endSleep = resolve
      const cancel = this.#runtime.after(ms, resolve)
      await promise
      cancel()
      this.#endSleep = undefined
    }
    this.#isWoken = false
  }
}
