import {
  hiddenPrefix,
  hiddenSpace,
  hiddenSpaceOf,
  inSpace,
  isPageKey,
  type KeyRange,
  type Store,
} from '@caskade/engine'
import { envOf, type Steps, type TaskRound, tagIs, visitRecords } from '@caskade/engine/internal'
import { clusterRecordBytesMax, forwardedBytesMax } from '../strong/commands/command-format.js'

const shownKeyBytesMax = 200
/**
 * The key ranges to search for records that are too long to replicate: all keys, and the change history's internal
 * keys. The history needs its own range, because a scan of all keys in a standalone store skips it.
 */
const searched: readonly KeyRange[] = [{}, { prefix: hiddenPrefix(hiddenSpace.history) }]

/**
 * Searches a standalone node's store for a record that is too long to send between nodes. `RunningNode` rejects joins
 * while one exists. Such a record may have been written by a program that embeds the store, or by a node with a high
 * `--value-bytes-max`. A cluster rejects writes of that size, so after one search that finds nothing, no further search
 * is needed.
 */
export class LongRecordCheck {
  readonly #store: Store
  #found: Uint8Array | undefined
  #search: Promise<void> | undefined
  /** The store's sequence number when the last search for oversized records began, if that search found none. */
  #cleanSequence: number | undefined

  constructor(store: Store) {
    this.#store = store
  }

  /**
   * Why other nodes cannot join: an oversized record exists (`refusal`), or the search for one is still running
   * (`isChecking`). Empty if they can join. Reading this property starts the search if necessary, and on a small store
   * the search finishes immediately.
   */
  get joinObstacle(): { readonly isChecking?: true; readonly refusal?: string } {
    if (this.#cleanSequence === undefined && this.#refusal === undefined) void this.#run()
    if (this.#cleanSequence !== undefined) return {}
    const refusal = this.#refusal
    return refusal === undefined ? { isChecking: true } : { refusal }
  }

  /**
   * Searches for oversized records again if the store has been written since the last search. Resolves with the reason
   * for rejecting joins, if any.
   */
  async check(): Promise<string | undefined> {
    await this.#search
    if (this.#cleanSequence !== this.#store.stats().sequence && this.#refusal === undefined) await this.#run()
    return this.#refusal
  }

  get #refusal(): string | undefined {
    const key = this.#found
    const record = key && this.#store.borrow(key, 0, key.length)
    const valueBytes = record === undefined ? 0 : record.valueEnd - record.valueStart
    if (key === undefined || record === undefined || !isLong(key.length + valueBytes, record.tag)) {
      this.#found = undefined
      return undefined
    }
    if (hiddenSpaceOf(key, 0, key.length) === hiddenSpace.history)
      return (
        `the history has a change of ${valueBytes} bytes, but in a cluster a key with its value must have at ` +
        `most ${clusterRecordBytesMax}: wait until the history has dropped it, or run "caskade history off" ` +
        'and "caskade history on". Readers and backups then start over'
      )
    const head = isPageKey(key) ? this.#store.getEntry(inSpace(key, hiddenSpace.owner))?.value : undefined
    const shown = JSON.stringify(Buffer.from((head ?? key).subarray(0, shownKeyBytesMax)).toString())
    if (head !== undefined)
      return (
        `the collection ${shown} has members that take ${valueBytes} bytes in one record, but in a cluster a ` +
        `record must have at most ${clusterRecordBytesMax}: ` +
        'remove its longest members, so that the records can be replicated'
      )
    return (
      `the key ${shown} has a value of ${valueBytes} bytes, but in a cluster a key with its value must have ` +
      `at most ${clusterRecordBytesMax}, whatever --value-bytes-max says: ` +
      'split or delete it, so that the records can be replicated'
    )
  }

  #run(): Promise<void> {
    this.#search ??= envOf(this.#store)
      .tasks.runOnce('long-records', 'full', (round) => this.#searchAll(round))
      // Ignore read errors. An unreadable record cannot be replicated either, and replication reports it.
      .catch(() => {})
      .finally(() => {
        this.#search = undefined
      })
    return this.#search
  }

  async #searchAll(round: TaskRound): Promise<void> {
    const { sequence, keysEstimate } = this.#store.stats()
    this.#cleanSequence = undefined
    round.total = keysEstimate
    try {
      const searching = round.through(this.#steps(round))
      if (searching !== undefined) await searching
    } finally {
      if (this.#found === undefined) this.#cleanSequence = sequence
    }
  }

  *#steps(round: TaskRound): Steps<void> {
    for (const range of searched)
      yield* visitRecords(this.#store, range, ({ key, value, tag }) => {
        round.done++
        if (isLong(key.length + value.length, tag)) this.#found ??= key
        return this.#found === undefined
      })
  }
}

/**
 * Whether a record is too long to replicate. History and index records get a higher limit, because the history record
 * of a write is slightly longer than the write itself.
 */
const isLong = (bytes: number, tag: number): boolean =>
  bytes > (tagIs.derived(tag) ? forwardedBytesMax : clusterRecordBytesMax)
