import { Buffer } from 'node:buffer'
import { join } from 'node:path'
import { copyBytes, markedHash } from '@caskade/engine'
import { type BackupRecord, encodeRecords, RecordCursor, stateRecord } from './backup-record-format.js'
import { isOmitted, type SiblingFilter } from './bucket-layout.js'
import { ChangeRunReader } from './change-run-reader.js'
import { ChangeRuns, type RunOptions } from './change-runs.js'
import type { PieceChanges } from './change-sort.js'
import { concatLists, type MergeWindow } from './record-merge.js'

/** Size of the bitmap of changed keys. Each million of them sets aside another 0.2 % of the base needlessly. */
const bitmapBytes = 64 << 20
/** Maximum number of parts whose records are set aside only in memory. A resumed restore reads these parts again. */
const unsortedPartsMax = 64
const noKey = new Uint8Array()

const bitOf = ({ bytes, keyStart, keyEnd }: RecordCursor): number =>
  markedHash(bytes, keyStart, keyEnd) % (8 * bitmapBytes)

/**
 * Applies the changes of multi-master keys to a base, so that a restore writes each key once.
 *
 * A base has these keys in hash order, so it cannot be merged with sorted changes directly. Instead, a bitmap of hashes
 * tells which keys may have changed. Only those are set aside, sorted on disk, and merged with the changes at the end.
 * So are all keys that `isMoved` accepts, of either kind.
 */
export class MultiMasterMerge {
  /** Total size of the sorted changes. */
  bytes = 0
  /** Number of the base's parts whose records are set aside. */
  partsDone = 0
  readonly #options: RunOptions
  readonly #changes: ChangeRuns
  /** The records that are set aside. Those of part `i` count as changes at the time `i + 1`. */
  readonly #asides: ChangeRuns
  readonly #bitmap = new Uint8Array(bitmapBytes)
  readonly #unsorted: PieceChanges[] = []

  readonly #isMoved: ((key: Uint8Array) => boolean) | undefined

  constructor(options: RunOptions, isMoved?: (key: Uint8Array) => boolean) {
    this.#isMoved = isMoved
    this.#options = options
    this.#changes = new ChangeRuns({ ...options, directory: join(options.directory, 'multi-master-changes') })
    this.#asides = new ChangeRuns({ ...options, directory: join(options.directory, 'multi-master-base') })
  }

  /** Sorts the changes after `from`, reusing the files of an interrupted restore. Call it first. */
  async sort(from: number, changesAfter: (time: number) => AsyncIterable<PieceChanges>): Promise<void> {
    const { key, jobBytes, signal } = this.#options
    await this.#changes.add(changesAfter(await this.#changes.resume(from)))
    this.partsDone = await this.#asides.resume(0)
    await using reader = new ChangeRunReader()
    await reader.open(this.#changes.paths, key, noKey)
    this.bytes = reader.bytes
    for (let isDone = false; !isDone;) {
      signal?.throwIfAborted()
      const { layers, last } = await reader.take(jobBytes)
      for (const list of layers.flatMap(({ lists }) => lists))
        for (const cursor = new RecordCursor(list); cursor.next();) {
          const bit = bitOf(cursor)
          this.#bitmap[bit >>> 3]! |= 1 << (bit & 7)
        }
      isDone = last === undefined
    }
  }

  /**
   * Sets aside the multi-master keys of a part that may have changed, and returns its other records. Call it for each
   * part from `partsDone` on, in order.
   */
  async withoutChanged(index: number, part: Uint8Array, filter: SiblingFilter): Promise<Uint8Array> {
    const kept = Buffer.allocUnsafe(part.length)
    const asides: { key: Uint8Array; siblings: Uint8Array[] }[] = []
    let length = 0
    for (const cursor = new RecordCursor(part); cursor.next();) {
      const { kind, bytes, start, end } = cursor
      const mayChange = kind === 'sibling' && this.#mayHaveChanged(cursor) && !isOmitted(filter, cursor)
      if (!mayChange && !this.#isMoved?.(cursor.key)) length = copyBytes(bytes, start, end, kept, length)
      else {
        if (asides.length === 0 || cursor.compareKey(asides.at(-1)!.key) !== 0)
          asides.push({ key: cursor.key, siblings: [] })
        asides.at(-1)!.siblings.push(bytes.subarray(start, end))
      }
    }
    if (index >= this.partsDone)
      await this.#setAside(asides.map(({ key, siblings }) => stateRecord(key, concatLists(siblings), index + 1)))
    return kept.subarray(0, length)
  }

  #mayHaveChanged(cursor: RecordCursor): boolean {
    const bit = bitOf(cursor)
    return (this.#bitmap[bit >>> 3]! & (1 << (bit & 7))) !== 0
  }

  async #setAside(states: readonly BackupRecord[]): Promise<void> {
    const unsorted = this.#unsorted
    unsorted.push({ records: encodeRecords(states), from: this.partsDone, to: ++this.partsDone })
    const bytes = unsorted.reduce((sum, { records }) => sum + records.length, 0)
    if (bytes >= this.#options.jobBytes || unsorted.length >= unsortedPartsMax)
      await this.#asides.sort(unsorted.splice(0))
  }

  /**
   * Yields the changed keys and those that were set aside, for consecutive key ranges after `after`. `fraction` is the
   * share of them that has been read. Call it once all parts are done.
   */
  async *windows(
    after: Uint8Array,
    filters: Pick<MergeWindow, 'siblingFilter' | 'moved'>,
  ): AsyncGenerator<{ window: MergeWindow; fraction: number }, undefined> {
    const { key, jobBytes, signal } = this.#options
    await this.#asides.add(this.#unsorted.splice(0))
    await using reader = new ChangeRunReader()
    await reader.open([...this.#asides.paths, ...this.#changes.paths], key, after)
    for (let isDone = false; !isDone;) {
      signal?.throwIfAborted()
      const window = await reader.take(jobBytes)
      isDone = window.last === undefined
      const fraction = isDone ? 1 : reader.bytesRead / reader.bytes
      yield { window: { ...window, holdsStates: true, ...filters }, fraction }
    }
  }
}
