import { Buffer } from 'node:buffer'
import type { HistoryChange, HistoryPage, HistoryStatus } from '../../interface/store-history.js'
import type { Runtime } from '../../tools/runtime.js'
import { cursorOf, positionBefore } from './cursor-format.js'
import { bytesOfChange } from './history-format.js'

/** An existing record, as sent at the beginning of a change stream that starts with a snapshot. */
export type ListedRecord = Pick<HistoryChange, 'key' | 'value' | 'tag' | 'expiresAt' | 'version' | 'multiMaster'>

/** An existing record, which has no `type`, or a change that was made during the scan. */
type SnapshotChange = ListedRecord & Partial<Pick<HistoryChange, 'type'>>

interface SnapshotOptions {
  /** The end of the history before the scan began. */
  readonly from: string
  /** Reads the stream's changes after a cursor, or without one the end of the history. */
  read(cursor?: string): Promise<HistoryPage>
  /** Reports the lag of the buckets that the stream covers. */
  status(): Promise<HistoryStatus | undefined>
  readonly runtime: Runtime
  readonly signal: AbortSignal | undefined
}

/** Size of the multi-master records from which on the scan pauses until they are sent. */
const heldBytesMax = 2 << 20
/** Estimated memory overhead of a record besides its key and values. */
const recordBytes = 300
const pollMsMin = 20
const pollMsMax = 500

const keyText = ({ key }: ListedRecord): string =>
  Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')

/**
 * Produces the snapshot with which `followHistory` begins: the records of a scan, and the changes made during that scan.
 *
 * A multi-master key must never go back to an older state, but the history receives its states later than a scan sees
 * them. So scanned records are held until the history has caught up with them. The changes up to there are sent first,
 * and each replaces the held record of its key. A later scan reads at a majority, so it sees all states sent so far.
 */
export class SnapshotRun {
  /** The position up to which changes have been sent. */
  cursor: string
  readonly #options: SnapshotOptions
  #held: (readonly ListedRecord[])[] = []
  #heldBytes = 0

  constructor(options: SnapshotOptions) {
    this.#options = options
    this.cursor = options.from
  }

  async *changes(
    pages: AsyncIterable<readonly ListedRecord[]>,
    multiMaster: boolean,
  ): AsyncGenerator<readonly SnapshotChange[], undefined> {
    for await (const page of pages) {
      this.#options.signal?.throwIfAborted()
      yield page.filter((record) => record.multiMaster === undefined)
      if (multiMaster) this.#hold(page.filter((record) => record.multiMaster !== undefined))
      if (this.#heldBytes >= heldBytesMax) yield* this.#release()
    }
    yield* multiMaster ? this.#release() : this.#catchUp()
  }

  #hold(records: readonly ListedRecord[]): void {
    if (records.length > 0) this.#held.push(records)
    for (const record of records) this.#heldBytes += recordBytes + bytesOfChange(record)
  }

  async *#release(): AsyncGenerator<readonly SnapshotChange[], undefined> {
    await this.#untilPublished()
    const unchanged = new Set(this.#held.flat().map(keyText))
    for await (const changes of this.#catchUp()) {
      // A strong change counts too, because the key may have moved to a strong bucket.
      for (const change of changes) unchanged.delete(keyText(change))
      yield changes
    }
    for (const records of this.#held) yield records.filter((record) => unchanged.has(keyText(record)))
    this.#held = []
    this.#heldBytes = 0
  }

  /** Waits until the history has the multi-master states that the nodes have now. */
  async #untilPublished(): Promise<void> {
    const { runtime, signal } = this.#options
    for (const beganMs = runtime.nowMs(); ;) {
      signal?.throwIfAborted()
      const waitedMs = runtime.nowMs() - beganMs
      const status = await this.#options.status()
      if (!status?.isOn || (status.multiMaster?.unpublishedMs ?? 0) <= waitedMs) return
      await runtime.sleep(Math.min(Math.max(pollMsMin, Math.ceil(waitedMs / 2)), pollMsMax))
    }
  }

  /** Yields the changes from `cursor` up to the latest commit. */
  async *#catchUp(): AsyncGenerator<readonly HistoryChange[], undefined> {
    let { latest } = await this.#options.read()
    for (let isComplete = false; !isComplete;) {
      const page = await this.#options.read(this.cursor)
      // A `reset` event tells the reader to reread all records. If this batch of changes starts with one, move the end
      // of the snapshot (`latest`) far enough to include it. A reset caused by lost writes is returned only once, so it
      // must not be filtered out below.
      if (page.changes[0]?.type === 'reset') latest = Math.max(Math.min(latest, page.latest), page.changes[0].time)
      const changes = page.changes.filter(({ time }) => time <= latest)
      const later = page.changes[changes.length]
      isComplete = later !== undefined || (page.end.time >= latest && page.isNewest)
      this.cursor = cursorOf(page.id, later === undefined ? page.end : positionBefore(later))
      yield changes
    }
  }
}
