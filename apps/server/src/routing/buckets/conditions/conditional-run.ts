import type { Partitions } from '../../partitions.js'
import { OrderedRun } from '../ordered-run.js'
import type { ConditionalResult, ConditionalWrite } from './conditional-write-format.js'

/** A Redis command on one multi-master key that the leader must run. Exactly one of its methods is called, once. */
export interface ConditionalRequest extends Omit<ConditionalWrite, 'key'> {
  replied(result: ConditionalResult): void
  failed(error: unknown): void
}

/** Executes a `ConditionalRequest`, in order with the other commands of its connection. */
export class ConditionalRun extends OrderedRun {
  readonly #partitions: Partitions
  readonly #key: Uint8Array
  readonly #request: ConditionalRequest

  constructor(partitions: Partitions, key: Uint8Array, request: ConditionalRequest) {
    super(partitions, key)
    this.#partitions = partitions
    this.#key = key
    this.#request = request
  }

  protected start(): void {
    const request = this.#request
    const write = { key: this.#key, command: request.command, modifies: request.modifies, w: request.w }
    void this.#partitions.conditionalWrites
      .run(write, this.deadlineMs)
      .then(
        (result) => request.replied(result),
        (error) => request.failed(error),
      )
      .then(() => this.startNext())
  }
}
