import type { LargeCommand } from '../commands/command.js'
import { noBytes } from '../commands/command.js'
import { waitingBytesMax } from '../commands/command-router.js'
import { type Coroutine, start } from './coroutine.js'
import { nameOf } from './fetched-records.js'
import { LargeAttempt, type LargeCommandDeps } from './large-attempt.js'
import type { LongAttempts } from './long-attempts.js'
import { attemptTimeoutMs } from './step-sender.js'

/** So many attempts of a command may end because nodes fail. */
const interruptionsMax = 5
/** With more keys, the first attempt asks all partitions at once, and does not wait. */
const fewKeys = 8
/** Of the commands that wait for their turn. Others must still have room. */
const queuedBytesMax = waitingBytesMax / 2

/** The large commands of this node's clients. They run one after another, which bounds their memory. */
export class LargeCommands {
  readonly #deps: LargeCommandDeps
  readonly #long: LongAttempts
  /** The first one is running. */
  readonly #queue: { readonly work: Coroutine; readonly bytes: number }[] = []

  constructor(deps: LargeCommandDeps, long: LongAttempts) {
    this.#deps = deps
    this.#long = long
  }

  /** It is answered in a later turn. */
  submit(command: LargeCommand): void {
    const { steps, runner } = this.#deps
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

  /** No attempt begins after `untilMs`. */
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
