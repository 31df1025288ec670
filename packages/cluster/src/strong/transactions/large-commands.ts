import type { LargeCommand } from '../commands/command.js'
import { noBytes } from '../commands/command.js'
import { type Coroutine, start } from './coroutine.js'
import { nameOf } from './fetched-records.js'
import { LargeAttempt, type LargeCommandDeps } from './large-attempt.js'
import type { LongAttempts } from './long-attempts.js'
import { attemptTimeoutMs } from './step-sender.js'

/** Maximum number of a command's attempts that may be interrupted by node failures. */
const interruptionsMax = 5
/**
 * Decides how a command first tries to take its locks. With at most this many keys, it locks one partition after
 * another and waits for conflicting locks. With more keys, it locks all partitions in parallel without waiting.
 */
const fewKeys = 8

/**
 * Queues those commands of this node's clients that are too large for a leader's event loop, and runs them in a worker
 * thread. `Transactions` and `CommandRouter` submit them.
 *
 * Only one command runs at a time, which bounds memory. A command is retried with a new `LargeAttempt` after a lock
 * conflict or an interruption.
 */
export class LargeCommands {
  readonly #deps: LargeCommandDeps
  readonly #long: LongAttempts
  /** The queued commands. The first one is running. */
  readonly #queue: { readonly work: Coroutine; readonly bytes: number }[] = []

  constructor(deps: LargeCommandDeps, long: LongAttempts) {
    this.#deps = deps
    this.#long = long
  }

  /** Number of commands that are queued or running. */
  get count(): number {
    return this.#queue.length
  }

  /** Queues a command for the worker thread. The command is always answered in a later event loop turn. */
  submit(command: LargeCommand): void {
    const { steps, runner, bytesMax } = this.#deps
    // Half of the limit of `CommandRouter` leaves space for other commands.
    const queuedBytesMax = bytesMax / 2
    const named = runner.keysOf(command.command)
    if (named === undefined || this.#queue.reduce((sum, { bytes }) => sum + bytes, 0) > queuedBytesMax) {
      steps.later(() => command.answered(named === undefined ? 'too long' : 'unavailable', noBytes, 0))
      return
    }
    const work = this.#run(command, named, steps.now.monotonicMs + attemptTimeoutMs / 2)
    if (this.#queue.push({ work, bytes: command.command.length }) === 1) this.#startFirst()
  }

  #startFirst(): void {
    const ended = (): void => {
      this.#queue.shift()
      if (this.#queue.length > 0) this.#startFirst()
    }
    this.#deps.steps.later(() => start(this.#queue[0]!.work, ended))
  }

  /** Runs attempts of the command until one gives a final outcome. No attempt begins after `untilMs`. */
  *#run(command: LargeCommand, named: readonly Uint8Array[], untilMs: number): Coroutine {
    const { steps } = this.#deps
    const keys = new Map([...named, ...command.keys].map((key) => [nameOf(key), key]))
    let interruptions = 0
    for (
      let waits = keys.size <= fewKeys;
      interruptions < interruptionsMax && steps.now.monotonicMs < untilMs;
      waits = true
    ) {
      const attempt = new LargeAttempt(this.#deps, command, keys)
      const ended = this.#long.add(attempt, steps.now.monotonicMs)
      yield* attempt.run(waits)
      ended()
      const { outcome, reply, version } = attempt
      if (outcome === 'interrupted') interruptions++
      else if (outcome !== 'busy') return command.answered(outcome, reply, outcome === 'ok' ? version : 0)
    }
    command.answered('unavailable', noBytes, 0)
  }
}
