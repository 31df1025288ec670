import { compareBytes } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import type { Catalog, CatalogHistory } from '../../catalog.js'
import { prepareScan } from '../../scan-iterator.js'
import type { Store } from '../../store.js'
import type { HistoryChange } from '../../store-history.js'
import { endOfTime } from './cursor-format.js'
import { historyKeyAfter, historyKeys, readHistoryRecord } from './history-format.js'
import { mayNeedTrim, trimmedSince } from './history-policy.js'

export type HistoryStore = Pick<Store, 'borrow' | 'borrowRange' | 'prepareScan' | 'approximateSize' | 'compactRange'>

/** Collects the changes of borrowed history records. */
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

/** The size is measured again after this time, if something was written. */
const measureEveryMs = 60_000
/** Removed history is compacted when it takes this much, or an eighth of `bytesMax`. */
const garbageBytesMax = 64 << 20
/** Less is not worth a compaction even on a full disk. */
const compactedBytesMin = 32 << 10

/** Measures and removes the history in one store. Sizes come from a sorted memtable, so it measures seldom. */
export class HistorySpace {
  /** Add the bytes of each history record. */
  writtenBytes = 0
  readonly #store: HistoryStore
  readonly #deleteRange: (lower: Uint8Array, upper: Uint8Array) => void
  #measured = { bytes: 0, writtenBytes: 0, atMs: Number.NEGATIVE_INFINITY }
  /** The records before this key have been deleted. */
  #removedBefore = historyKeys.gte

  constructor(store: HistoryStore, deleteRange: (lower: Uint8Array, upper: Uint8Array) => void) {
    this.#store = store
    this.#deleteRange = deleteRange
  }

  /** About, and rather too many. */
  get bytes(): number {
    return this.#measured.bytes + this.writtenBytes - this.#measured.writtenBytes
  }

  /** Where the history should begin: see `trimmedSince`. Call it about once a second. */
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
   * Deletes what is older than the catalog keeps; if history is off, all up to the time `end`. Resolves when the disk space
   * is free, if it is worth that. `again`: also if this range has been deleted before.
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
    // A deleted range alone would give its space back only when other writes cause a compaction there.
    if (bytes >= compactionThreshold) await this.#store.compactRange({ gte, lt })
  }
}
