import { align8, frameHeaderBytes, framesStart } from '../../log/segment-format.js'
import { isRangeRecord, recordEnd, recordSequence } from '../../log/segment-record.js'
import type { MemtableBytes } from './memtable-check.js'
import { RunMerge, sortRecords } from './memtable-sort.js'

/** One call merges so many records, and so many more for each new one. A record takes part in fewer merges than that. */
const [mergedPerCall, mergedPerRecord] = [512, 24]
/** `sortSome` takes so many records. */
export const recordsPerSort = 512

/**
 * The sorted order of a memtable, made only when somebody needs it. It consists of sorted runs of record offsets, the
 * largest first. New records become a run, and runs of similar size are merged (the logarithmic method, Bentley and
 * Saxe 1980). So puts cost nothing, and n records cost O(n log n) in all, however often the order is needed.
 *
 * Long merges are spread over many calls. Otherwise a short scan could hold up its thread for a tenth of a second.
 */
export class MemtableOrder {
  readonly #parts: (Uint32Array | RunMerge)[] = []
  /** The first record that is in no run, if it lies before `#frameEnd`. Otherwise the next frame has that record. */
  #next = framesStart
  #frameEnd = framesStart

  get byteLength(): number {
    return this.#parts.reduce(
      (sum, part) => sum + (part instanceof RunMerge ? 2 * part.merged.byteLength : part.byteLength),
      0,
    )
  }

  /** Returns sorted runs that together have every record up to `sequenceMax` before `end`, which must be the end of a frame. */
  runs(segment: MemtableBytes, end: number, sequenceMax: number): readonly Uint32Array[] {
    this.#add(segment, end, sequenceMax, Infinity)
    const runs: Uint32Array[] = []
    for (const part of this.#parts)
      if (part instanceof RunMerge) runs.push(...part.inputs)
      else runs.push(part)
    return runs
  }

  /** Does a part of the work of `runs`, and returns whether none was left. */
  sortSome(segment: MemtableBytes, end: number, sequenceMax: number): boolean {
    return this.#add(segment, end, sequenceMax, recordsPerSort)
  }

  /** Makes a run of at most `count` records that are in no run yet. Returns whether these were all. */
  #add(segment: MemtableBytes, end: number, sequenceMax: number, count: number): boolean {
    const { view, check } = segment
    const fresh: number[] = []
    let record = this.#next
    let frameEnd = this.#frameEnd
    while (fresh.length < count) {
      if (record >= frameEnd) {
        const frame = align8(frameEnd)
        if (frame >= end) break
        check?.frame(frame)
        record = frame + frameHeaderBytes
        frameEnd = record + view.getUint32(frame + 4, true)
        continue
      }
      // An earlier call has verified this frame, and it may have changed since.
      if (frameEnd === this.#frameEnd) check?.record(record)
      if (recordSequence(view, record) > sequenceMax) break
      if (!isRangeRecord(view, record)) fresh.push(record)
      record = recordEnd(view, record)
    }
    this.#next = record
    this.#frameEnd = frameEnd
    if (fresh.length > 0) {
      const run = Uint32Array.from(fresh)
      sortRecords(segment, run)
      this.#parts.push(run)
    }
    this.#merge(segment, mergedPerCall + mergedPerRecord * fresh.length)
    return fresh.length < count
  }

  /** Merges up to so many records, those of the shortest runs first. */
  #merge(segment: MemtableBytes, records: number): void {
    const parts = this.#parts
    for (let at = parts.length - 1, left = records; at >= 0 && left > 0; ) {
      const part = parts[at]!
      const before = at > 0 ? parts[at - 1] : undefined
      if (part instanceof RunMerge) {
        const count = Math.min(left, part.left)
        part.step(segment, count)
        left -= count
        if (part.left > 0) return
        parts[at] = part.merged
        // The runs after it may have grown meanwhile.
        at = parts.length - 1
      } else if (before instanceof Uint32Array && before.length < 2 * part.length)
        parts.splice(--at, 2, new RunMerge(before, part))
      else at--
    }
  }
}
