import type { PartitionWrites } from '../journal/transaction-format.js'

/*
 * The messages between a `LargeAttempt` and the worker thread that runs its command. See
 * docs/cluster/transactions.md#large-commands.
 */

export interface LargeJob {
  readonly command: Uint8Array
  /** The keys that the attempt has locked. */
  readonly keys: readonly Uint8Array[]
  /** The command's home partition. */
  readonly partition: number
  /** Whether the command may use keys of any partition. See `PartitionStore.isSpanning`. */
  readonly isSpanning: boolean
  readonly nowMs: number
  /** The version that the command sees for its own writes. It is higher than the versions of the locked records. */
  readonly version: number
}

/**
 * A request for records, on which the worker thread blocks.
 *
 * - `keys`: lock and read these keys.
 * - `pages`: read these pages of one collection. Only the first is required; the rest are read-ahead.
 * - `guess`: read one key without locking it.
 * - `listing`: list the first page of `range`.
 */
export interface RecordRequest {
  readonly kind: 'keys' | 'pages' | 'guess' | 'listing'
  readonly keys: readonly Uint8Array[]
  /** The range whose first page is requested. Set only for `listing`. */
  readonly range?: RequestedRange
}

/** A range of the home partition's keys to list. */
export interface RequestedRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly reverse: boolean
  readonly limit: number
}

/**
 * The response to a `RecordRequest`. The first `count` requested keys were read, and `lists` holds their records as
 * write lists.
 */
export interface RecordResponse {
  readonly count: number
  readonly lists: readonly Uint8Array[]
  /** For a listing, the key after which the next page starts. See `ListedPage.last`. */
  readonly last?: Uint8Array | undefined
}

export interface LargeResult {
  readonly kind: 'done'
  readonly reply: Uint8Array
  /**
   * Batches of pages to write under new collection ids before the commit. Each batch begins with the collection's owner
   * record.
   */
  readonly staged: readonly PartitionWrites[]
  /** The writes that are not staged, by partition. */
  readonly parts: readonly PartitionWrites[]
}

export type LargeRunEvent = RecordRequest | LargeResult | { readonly kind: 'too long' }

export interface LargeRun {
  supply(response: RecordResponse): void
  /** Called when the run's result has been committed. */
  committed(): void
  /** Ends the run. Always called, possibly while the command is still running. */
  end(): void
}

/** Runs large commands off the event loop, one at a time. */
export interface LargeRunner {
  /** Returns the command's declared keys, or `undefined` if the command cannot run as a large command. */
  keysOf(command: Uint8Array): readonly Uint8Array[] | undefined
  /** Starts a run. `onEvent` is called once, and once more after each `supply`. */
  begin(job: LargeJob, onEvent: (event: LargeRunEvent) => void): LargeRun
}

/** Wraps a runner so that `wake` is called after each event of a run. */
export const waking = (runner: LargeRunner, wake: () => void): LargeRunner => ({
  keysOf: (command) => runner.keysOf(command),
  begin: (job, onEvent) =>
    runner.begin(job, (event) => {
      onEvent(event)
      wake()
    }),
})
