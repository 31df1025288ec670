import { compareBytes } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import type { Catalog, CatalogHistory } from '../../interface/catalog.js'
import type { Store } from '../../interface/store.js'
import type { HistoryChange } from '../../interface/store-history.js'
import { prepareScan } from '../../store-parts/scan-iterator.js'
import { endOfTime } from './cursor-format.js'
import { historyKeyAfter, historyKeys, readHistoryRecord } from './history-format.js'
import { mayNeedTrim, trimmedSince } from './history-policy.js'

export type HistoryStore = Pick<Store, 'borrow' | 'borrowRange' | 'prepareScan' | 'approximateSize' | 'compactRange'>

/** Decodes borrowed history records into a list of changes, copying their bytes into its own memory. */
export class ChangeList {
  readonly changes: HistoryChange[] = []
  bytes = 0
  #memory = new Uint8Array(0)
  #used = 0

  add(keyBytes: Uint8Array, keyStart: number, bytes: Uint8Array, valueStart: number, valueEnd: number): void {
    const length = valueEnd - valueStart
    if (this.#used + length > this.#memory.length) {
      this.#memory = new Uint8Array(Math.max(length, Math.min(2 * this.bytes, 64 << 10)))
      this.#used = 0
    }
    const start = this.#used
    this.#used = copyBytes(bytes, valueStart, valueEnd, this.#memory, start)
    readHistoryRecord(keyBytes, keyStart, this.#memory, start, this.#used, this.changes)
    this.bytes += length
  }
}

/** Interval at which the history's size is measured again, in milliseconds, provided that something was written. */
const measureEveryMs = 60_000
/** Deleted history is compacted once it reaches this size, or an eighth of `bytesMax` if that is less. */
const garbageBytesMax = 64 << 20
/** Minimum size of deleted history that justifies a compaction, even on a full disk. */
const compactedBytesMin = 32 << 10

/**
 * Tracks the disk space that the history (change log) uses in one store, and deletes its trimmed records. `Trimmer`
 * calls it, on a standalone store or a cluster node. Measuring the size requires sorting the memtable, so it is done
 * rarely. In between, the size is estimated by adding the bytes written since.
 */
export class HistorySpace {
  /** Total size of the history records written so far, in bytes. The caller must add each new record's size. */
  writtenBytes = 0
  readonly #store: HistoryStore
  readonly #deleteRange: (lower: Uint8Array, upper: Uint8Array) => void
  #measured = { bytes: 0, writtenBytes: 0, atMs: Number.NEGATIVE_INFINITY }
  /** History records below this key have already been deleted. */
  #removedBefore = historyKeys.gte

  constructor(store: HistoryStore, deleteRange: (lower: Uint8Array, upper: Uint8Array) => void) {
    this.#store = store
    this.#deleteRange = deleteRange
  }

  /** Approximate size of the history, in bytes. It tends to overestimate. */
  get bytes(): number {
    return this.#measured.bytes + this.writtenBytes - this.#measured.writtenBytes
  }

  /**
   * Resolves to the hybrid timestamp after which history should be retained, or to `history.since` if nothing needs
   * trimming. Call it about once a second.
   */
  async nextSince(history: CatalogHistory, nowMs: number, isDiskFull: boolean): Promise<number> {
    const { atMs, writtenBytes } = this.#measured
    const isStale = nowMs - atMs >= measureEveryMs && (this.writtenBytes > writtenBytes || atMs < 0)
    if (!isStale && !(isDiskFull && this.bytes > 0) && !mayNeedTrim(history, nowMs, this.bytes)) return history.since
    await prepareScan(this.#store)
    const bytesAfter = (time: number) =>
      this.#store.approximateSize({ gt: historyKeyAfter(endOfTime(time)), lt: historyKeys.lt })
    this.#measured = { bytes: bytesAfter(history.since), writtenBytes: this.writtenBytes, atMs: nowMs }
    return trimmedSince(history, { nowMs, isDiskFull, bytesAfter })
  }

  /**
   * Deletes the history (change log) records that precede the retained history, which begins at `history.since`. If the
   * history is off, it deletes up to the hybrid timestamp `end` instead. After a large deletion it also compacts the
   * range, and resolves once the disk space is free. A range that was deleted before is skipped, unless `again` is set.
   */
  async remove({ history }: Catalog, end: number, isDiskFull: boolean, again = false): Promise<void> {
    const { gte } = historyKeys
    const lt = historyKeyAfter(endOfTime(history?.since ?? end))
    if (compareBytes(lt, this.#removedBefore) <= 0 && !again) return
    await prepareScan(this.#store)
    const bytes = this.#store.approximateSize({ gte, lt })
    const retainedBytes = this.#store.approximateSize({ gte: lt, lt: historyKeys.lt })
    if (bytes > 0) this.#deleteRange(gte, lt)
    this.#removedBefore = lt
    this.#measured = { ...this.#measured, bytes: retainedBytes, writtenBytes: this.writtenBytes }
    const compactionThreshold =
      history === undefined || isDiskFull ? compactedBytesMin : Math.min(history.bytesMax / 8, garbageBytesMax)
    // Compact explicitly. A range tombstone alone frees no space until other writes trigger a compaction of that range.
    if (bytes >= compactionThreshold) await this.#store.compactRange({ gte, lt })
  }
}
