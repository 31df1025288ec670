import { compareBytes, sameSlices, viewOf } from '../bytes/bytes.js'
import { copyWide, ownedCopy, wideBytes } from '../bytes/copy-bytes.js'
import { CorruptionError } from '../errors/errors.js'
import type { QueryStepRange, QueryStepResult, QueryStepSink } from '../interface/query-step.js'
import { keyBytesMax, type RecordLoader } from '../interface/store.js'
import { afterSlotMark, hiddenSpace } from '../keys/hidden-key-format.js'
import { scanRange } from '../keys/scan-range.js'
import { keysPerPrefetch } from '../store-parts/prefetch-keys.js'
import type { LsmReads } from './lsm-reads.js'
import type { MemtableLog } from './memtable-log.js'
import { RangeMerge } from './merge/range-merge.js'
import type { VersionSet } from './version-set.js'

const entriesMax = 1000
const entryBytesMax = 128 << 10
/**
 * Limit on the index entries, including deleted ones, that the synchronous fast path of an index query may visit:
 * `scannedMax`, plus `scannedPerEntry` for each match. Beyond that, the query falls back to a regular scan. A scan
 * copes better with many deleted entries, because it yields to the event loop and caches the ranges that have no live
 * keys.
 */
const scannedMax = 128
const scannedPerEntry = 6

/**
 * Implements `queryStep`, the fast path of secondary index queries, for an LSM store. It first collects the keys of the
 * matching index entries, then reads their records in prefetched batches.
 */
export class LsmQueryStep {
  readonly #log: MemtableLog
  readonly #versionSet: VersionSet
  readonly #reads: LsmReads
  readonly #loader: RecordLoader
  /** The key of entry `i` is `#keys[#starts[i], #starts[i + 1])`. */
  readonly #keys = new Uint8Array(entryBytesMax + keyBytesMax + wideBytes)
  readonly #view = viewOf(this.#keys)
  readonly #starts = new Int32Array(entriesMax + 1)
  #count = 0
  readonly #bounds = new Int32Array(2 * keysPerPrefetch)

  constructor(log: MemtableLog, versionSet: VersionSet, reads: LsmReads, loader: RecordLoader) {
    this.#log = log
    this.#versionSet = versionSet
    this.#reads = reads
    this.#loader = loader
  }

  run(range: QueryStepRange, sink: QueryStepSink): QueryStepResult | undefined {
    const log = this.#log
    const { lower, upper } = scanRange(range)
    if (compareBytes(lower!, upper!) >= 0) return { last: undefined }
    const limit = Math.min(range.limit, entriesMax)
    try {
      if (log.inAtomic || !log.sortSome(Infinity, hiddenSpace.index)) return undefined
      const merge = new RangeMerge(lower!, upper!, range.reverse)
      merge.add(log.active.indexEntries.cachedCursors())
      for (const memtable of log.sealed) merge.add(memtable.indexEntries.cachedCursors())
      merge.add(this.#versionSet.version.cachedCursors())
      if (!this.#collect(merge, limit, sink)) return undefined
    } catch (error) {
      // Fall back to a scan, which determines whether the corruption affects this range.
      if (error instanceof CorruptionError) return undefined
      throw error
    }
    return this.#readRecords(limit, range.bytesMax, sink)
  }

  #isFull(limit: number): boolean {
    return this.#count >= limit || this.#starts[this.#count]! >= entryBytesMax
  }

  /** Copies the keys of the matching index entries into `#keys`. Returns false if it had to skip too many entries. */
  #collect(merge: RangeMerge, limit: number, sink: QueryStepSink): boolean {
    const keys = this.#keys
    const { prefixLength } = merge
    let scanned = 0
    this.#count = 0
    for (let entry = merge.current; entry !== undefined && !this.#isFull(limit);) {
      const start = this.#starts[this.#count]!
      const end = start + entry.keyEnd - entry.keyStart
      copyWide(entry.keyView, entry.keyBytes.length, entry.keyStart, entry.keyEnd, this.#view, start)
      let newest = -1
      let isMatch = false
      do {
        if (++scanned > scannedMax + scannedPerEntry * this.#count) return false
        if (entry.sequence > newest) {
          newest = entry.sequence
          isMatch = this.#reads.isVisible(entry, false, Infinity) && (sink.wants?.(entry) ?? true)
        }
        merge.next()
        entry = merge.current
      } while (
        entry !== undefined &&
        sameSlices(entry.keyBytes, entry.keyStart + prefixLength, entry.keyEnd, keys, start + prefixLength, end)
      )
      if (isMatch) this.#starts[++this.#count] = end
    }
    return true
  }

  #readRecords(limit: number, bytesMax: number, sink: QueryStepSink): QueryStepResult | undefined {
    const keys = this.#keys
    const bounds = this.#bounds
    const mayWait = this.#loader.isNeeded
    let bytes = 0
    for (let entry = 0; entry < this.#count; entry++) {
      const slot = entry % keysPerPrefetch
      if (slot === 0) this.#prefetchFrom(entry)
      const start = bounds[2 * slot]!
      const end = bounds[2 * slot + 1]!
      if (mayWait && this.#loader.load(keys, start, end) !== undefined) return undefined
      const record = this.#reads.borrow(keys, start, end)
      if (record === undefined) continue
      sink.take(keys, this.#starts[entry]!, start, end, record)
      bytes += record.valueEnd - record.valueStart
      if (bytes >= bytesMax) return this.#endAt(entry)
    }
    return this.#isFull(limit) ? this.#endAt(this.#count - 1) : { last: undefined }
  }

  #prefetchFrom(first: number): void {
    const count = Math.min(keysPerPrefetch, this.#count - first)
    for (let i = 0; i < count; i++) {
      const end = this.#starts[first + i + 1]!
      this.#bounds[2 * i] = afterSlotMark(this.#keys, this.#starts[first + i]!, end)
      this.#bounds[2 * i + 1] = end
    }
    this.#reads.prefetch(this.#keys, this.#bounds, count, false)
  }

  #endAt(entry: number): QueryStepResult {
    return { last: ownedCopy(this.#keys, this.#starts[entry]!, this.#starts[entry + 1]!) }
  }
}
