import type { Deadline } from '../../request/request-timeouts.js'
import { OrderedRun } from '../ordered-run.js'
import type { ConditionalResult, ConditionalWrite } from './conditional-write-format.js'
import type { ConditionalWrites } from './conditional-writes.js'

/** A Redis command on one multi-master key that the leader must run. Exactly one callback is called, once. */
export interface ConditionalRequest extends Pick<ConditionalWrite, 'command' | 'modifies' | 'w'> {
  readonly replied: (result: ConditionalResult) => void
  readonly failed: (error: unknown) => void
}

/** Executes a `ConditionalRequest`, in order with the other commands of its connection. */
export class ConditionalRun extends OrderedRun {
  readonly #conditionalWrites: Pick<ConditionalWrites, 'run'>
  readonly #key: Uint8Array
  readonly #request: ConditionalRequest

  constructor(
    conditionalWrites: Pick<ConditionalWrites, 'run'>,
    key: Uint8Array,
    request: ConditionalRequest,
    deadline: Deadline,
  ) {
    super(key, deadline)
    this.#conditionalWrites = conditionalWrites
    this.#key = key
    this.#request = request
  }

  start(): void {
    const { command, modifies, w, replied, failed } = this.#request
    void this.#conditionalWrites
      .run({ key: this.#key, command, modifies, w }, this.deadlineMs)
      .then(replied, failed)
      .then(() => this.startNext())
  }
}
