import { RunMerge, sortRecords } from './memtable-sort.js'
import type { MemtableBytes } from './memtable-verifier.js'
import { SortedRun } from './sorted-run.js'

/** One call merges so many records, and so many more for each new one. A record takes part in fewer merges than that. */
const [mergedPerCall, mergedPerRecord] = [512, 24]
/** To merge so many records takes as long as a search in one more run. */
const mergedPerSearch = 32
/** One step of sorting takes so many records. */
export const recordsPerSort = 512

/**
 * Sorted runs of records, the largest first. New records become a run, and runs of similar size are merged (the logarithmic
 * method, Bentley and Saxe 1980). So n records cost O(n log n) in all, however often their order is needed.
 *
 * Long merges are spread over many calls. Otherwise a short scan could hold up its thread for a tenth of a second.
 */
export class RunSet {
  readonly #segment: MemtableBytes
  readonly #items: (SortedRun | RunMerge)[] = []
  #runs: readonly SortedRun[] | undefined
  /** What searches in several runs have cost since the last new record, as a number of merged records. */
  #searchCost = 0

  constructor(segment: MemtableBytes) {
    this.#segment = segment
  }

  get byteLength(): number {
    const merging = this.#items.reduce((sum, item) => sum + (item instanceof RunMerge ? item.merged.byteLength : 0), 0)
    return this.runs.reduce((sum, run) => sum + run.byteLength, merging)
  }

  /** The same array as long as the runs are the same. */
  get runs(): readonly SortedRun[] {
    if (this.#runs !== undefined) return this.#runs
    const runs: SortedRun[] = []
    for (const item of this.#items)
      if (item instanceof RunMerge) runs.push(...item.inputs)
      else runs.push(item)
    this.#runs = runs
    return runs
  }

  /** Makes a run of the records at these offsets, if there are any, and goes on merging. */
  add(fresh: readonly number[]): void {
    if (fresh.length > 0) {
      const offsets = Uint32Array.from(fresh)
      sortRecords(this.#segment, offsets)
      this.#items.push(new SortedRun(this.#segment, offsets))
      this.#runs = undefined
      this.#searchCost = 0
    }
    this.#merge(mergedPerCall + mergedPerRecord * fresh.length)
  }

  /** While there are searches and no writes, runs of any size are merged, once the searches have cost as much as that. */
  recordSearch(): void {
    const items = this.#items
    if (items.length < 2) return
    this.#searchCost += mergedPerSearch * (items.length - 1)
    const before = items[items.length - 2]
    const last = items[items.length - 1]
    if (!(before instanceof SortedRun && last instanceof SortedRun)) return
    const records = before.offsets.length + last.offsets.length
    if (records + mergedPerCall > this.#searchCost) return
    this.#searchCost -= records
    items.splice(-2, 2, new RunMerge(before, last))
  }

  /** Merges up to so many records, those of the shortest runs first. */
  #merge(records: number): void {
    const items = this.#items
    for (let at = items.length - 1, left = records; at >= 0 && left > 0; ) {
      const item = items[at]!
      const before = at > 0 ? items[at - 1] : undefined
      if (item instanceof RunMerge) {
        const count = Math.min(left, item.remaining)
        item.step(this.#segment, count)
        left -= count
        if (item.remaining > 0) return
        items[at] = new SortedRun(this.#segment, item.merged)
        this.#runs = undefined
        // The runs after it may have grown meanwhile.
        at = items.length - 1
      } else if (before instanceof SortedRun && before.offsets.length < 2 * item.offsets.length)
        items.splice(--at, 2, new RunMerge(before, item))
      else at--
    }
  }
}
