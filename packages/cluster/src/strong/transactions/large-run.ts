import type { PartitionWrites } from '../journal/transaction-format.js'

/* What a large transaction and the thread that runs its command tell each other: docs/cluster/transactions.md#large-commands */

export interface LargeJob {
  readonly command: Uint8Array
  /** Those that are locked. */
  readonly keys: readonly Uint8Array[]
  /** Its home. */
  readonly partition: number
  /** See `PartitionStore`. */
  readonly isSpanning: boolean
  readonly nowMs: number
  /** Higher than the versions of the records. */
  readonly version: number
}

/** The run waits for these records. Pages are of one collection, and it needs only the first. A guess is one key, which is not locked. */
export interface RecordRequest {
  readonly kind: 'keys' | 'pages' | 'guess' | 'listing'
  readonly keys: readonly Uint8Array[]
  /** Only for `listing`: the range whose first page is wanted. */
  readonly range?: RequestedRange
}

/** Of the keys of the home. */
export interface RequestedRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly reverse: boolean
  readonly limit: number
}

/** The first `count` of the wanted keys were read. Their records are in these lists of writes. */
export interface RecordResponse {
  readonly count: number
  readonly lists: readonly Uint8Array[]
  /** Of a listing: see `ListedPage`. */
  readonly last?: Uint8Array | undefined
}

export interface LargeResult {
  readonly kind: 'done'
  readonly reply: Uint8Array
  /** Pages under new ids, in pieces. Each piece begins with their owner record. */
  readonly staged: readonly PartitionWrites[]
  /** All other writes. */
  readonly parts: readonly PartitionWrites[]
}

export type LargeRunEvent = RecordRequest | LargeResult | { readonly kind: 'too long' }

export interface LargeRun {
  supply(response: RecordResponse): void
  /** Its result is committed. */
  committed(): void
  /** Called in any case, also while it runs. */
  end(): void
}

/** Runs commands beside the event loop, one at a time. */
export interface LargeRunner {
  /** The keys that the command names. `undefined`: it cannot run so. */
  keysOf(command: Uint8Array): readonly Uint8Array[] | undefined
  /** `onEvent` is called once, and once more after each `supply`. */
  begin(job: LargeJob, onEvent: (event: LargeRunEvent) => void): LargeRun
}

/** Calls `wake` after each piece of news. */
export const waking = (runner: LargeRunner, wake: () => void): LargeRunner => ({
  keysOf: (command) => runner.keysOf(command),
  begin: (job, onEvent) =>
    runner.begin(job, (event) => {
      onEvent(event)
      wake()
    }),
})
