import type { Partitions } from '../../strong/partitions.js'
import { OrderedRun } from '../ordered-run.js'
import type { ConditionalResult, ConditionalWrite } from './conditional-write-format.js'

/** A Redis command on one multi-master key that the leader must run. Exactly one callback is called, once. */
export interface ConditionalRequest extends Pick<ConditionalWrite, 'command' | 'modifies' | 'w'> {
  readonly replied: (result: ConditionalResult) => void
  readonly failed: (error: unknown) => void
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

  start(): void {
    const { command, modifies, w, replied, failed } = this.#request
    void this.#partitions.conditionalWrites
      .run({ key: this.#key, command, modifies, w }, this.deadlineMs)
      .then(replied, failed)
      .then(() => this.startNext())
  }
}
