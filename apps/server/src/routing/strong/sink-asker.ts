import type { Asker, CommandOutcome } from '@caskade/cluster'
import type { Store } from '@caskade/engine'
import { partitionError } from '../request/partition-error.js'
import { type ResultSink, settleWith } from '../request/result-sink.js'

/** Decodes the reply to one submitted command, and passes the result to a `ResultSink`. */
export class SinkAsker<T> implements Asker {
  readonly #sink: ResultSink<T>
  readonly #written: Pick<Store, 'backpressure'> | undefined
  readonly #decode: (reply: Uint8Array, version: number) => T

  /** `written` is this node's store if the command writes. The result then waits until its backpressure has ended. */
  constructor(
    sink: ResultSink<T>,
    written: Pick<Store, 'backpressure'> | undefined,
    decode: (reply: Uint8Array, version: number) => T,
  ) {
    this.#sink = sink
    this.#written = written
    this.#decode = decode
  }

  answered(_slot: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void {
    let result: T
    let pause: Promise<void> | undefined
    try {
      if (outcome !== 'ok') throw partitionError(outcome)
      result = this.#decode(reply, version)
      pause = this.#written?.backpressure()
    } catch (error) {
      this.#sink.failed(error)
      return
    }
    if (pause === undefined) this.#sink.succeeded(result)
    else
      settleWith(
        this.#sink,
        pause.then(() => result),
      )
  }
}
