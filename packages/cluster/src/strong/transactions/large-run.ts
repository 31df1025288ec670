import type { PartitionWrites } from '../journal/transaction-format.js'

/*
 * The messages between a `LargeAttempt` and the worker thread that runs its command. See
 * docs/internals/cluster/transactions.md#large-commands.
 */

export interface LargeJob {
  readonly command: Uint8Array
  /** The keys that have been locked for the command. */
  readonly keys: readonly Uint8Array[]
  /** The partition that stores the command's commit decision (its home). */
  readonly partition: number
  /** Whether the command may use keys of any partition. See `PartitionStore.isSpanning`. */
  readonly isSpanning: boolean
  readonly nowMs: number
  /**
   * The version that the command gets if it reads back a record that it has written. It is higher than the versions of
   * the locked records.
   */
  readonly version: number
}

/**
 * A request for records, on which the worker thread blocks.
 *
 * - `keys`: lock and read these keys.
 * - `pages`: read these B-tree pages of one collection. Only the first is required; the rest are read-ahead.
 * - `guess`: read one key without locking it.
 * - `listing`: return the first keys of `range`.
 */
export interface RecordRequest {
  readonly kind: 'keys' | 'pages' | 'guess' | 'listing'
  readonly keys: readonly Uint8Array[]
  /** The key range whose first keys are requested. Set only if `kind` is `listing`. */
  readonly range?: RequestedRange
}

/** A range of keys to list, in the partition at which the command commits. */
export interface RequestedRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly reverse: boolean
  readonly limit: number
}

/**
 * The response to a `RecordRequest`. The first `count` requested keys were read, and `lists` holds their records as
 * write lists. Each list has its own buffer, which the receiver may transfer to another thread.
 */
export interface RecordResponse {
  readonly count: number
  readonly lists: readonly Uint8Array[]
  /**
   * In the response to a range scan (`listing`), the key after which the next page of results starts. See
   * `ListedPage.last`.
   */
  readonly last?: Uint8Array | undefined
}

export interface LargeResult {
  readonly kind: 'done'
  readonly reply: Uint8Array
  /**
   * Batches of B-tree pages to write under new collection ids before the commit. Each batch begins with the
   * collection's owner record, through which garbage collection finds the pages if the commit fails.
   */
  readonly staged: readonly PartitionWrites[]
  /** The writes that are part of the commit itself, rather than `staged` before it, by partition. */
  readonly parts: readonly PartitionWrites[]
}

/** `exhausted` means that the worker thread could not start for lack of file descriptors or threads. */
export type LargeRunEvent = RecordRequest | LargeResult | { readonly kind: 'too long' } | { readonly kind: 'exhausted' }

export interface LargeRun {
  supply(response: RecordResponse): void
  /** Called when the command's result has been committed. */
  committed(): void
  /** Ends the command's execution in the worker thread. Always called, possibly while the command is still running. */
  end(): void
}

/** Runs commands that are too large for a leader's event loop in a worker thread, one at a time. */
export interface LargeRunner {
  /** Returns the command's declared keys, or `undefined` if the command cannot run in a worker thread. */
  keysOf(command: Uint8Array): readonly Uint8Array[] | undefined
  /** Starts executing a command in the worker thread. `onEvent` is called once, and once more after each `supply`. */
  begin(job: LargeJob, onEvent: (event: LargeRunEvent) => void): LargeRun
}

/** Wraps a runner so that `wake` is called after each request or result from the worker thread. */
export const waking = (runner: LargeRunner, wake: () => void): LargeRunner => ({
  keysOf: (command) => runner.keysOf(command),
  begin: (job, onEvent) =>
    runner.begin(job, (event) => {
      onEvent(event)
      wake()
    }),
})
