import { OrderedRun } from '../../routing/multi-master/ordered-run.js'
import type { Deadline } from '../../routing/request/request-timeouts.js'
import { partialFailureReply } from './partition-replies.js'

export const integerPrefix = 0x3a
/** Maximum number of commands in flight. With thousands, all would time out behind each other's reads. */
const inFlightMax = 256

export interface SummedCommands {
  readonly commands: readonly Uint8Array[]
  /** Starts one command. Without a `deadline`, it gets its own. `answered` must be called asynchronously. */
  start(command: Uint8Array, answered: (reply: Uint8Array) => void, deadline: Deadline | undefined): void
  end(reply: Uint8Array): void
}

/** Runs a deletion of several multi-master keys as one command for each key, and replies with the sum of their counts. */
export class SummedRun extends OrderedRun {
  readonly #work: SummedCommands
  readonly #deadline: Deadline
  #started = 0
  #inFlight = 0
  #sum = 0
  /** The error reply that says most about the effects. No further command starts after an error. */
  #error: Uint8Array | undefined

  constructor(key: Uint8Array, deadline: Deadline, work: SummedCommands) {
    super(key, deadline)
    this.#work = work
    this.#deadline = deadline
  }

  start(): void {
    const { commands, start, end } = this.#work
    const deadline = this.#started === 0 ? this.#deadline : undefined
    for (; this.#inFlight < inFlightMax && this.#started < commands.length && !this.#error; this.#inFlight++)
      start(commands[this.#started++]!, (reply) => this.#onReply(reply), deadline)
    if (this.#inFlight > 0) return
    if (this.#error === undefined) end(Buffer.from(`:${this.#sum}\r\n`))
    else end(this.#sum > 0 ? partialFailureReply : this.#error)
    this.startNext()
  }

  #onReply(reply: Uint8Array): void {
    const text = Buffer.from(reply).toString('latin1')
    if (reply[0] === integerPrefix) this.#sum += Number(text.slice(1))
    else if (this.#error === undefined || text.startsWith('-UNCERTAIN')) this.#error = reply
    this.#inFlight--
    this.start()
  }
}
