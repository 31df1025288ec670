import { RunMerge, sortRecords } from './memtable-sort.js'
import type { MemtableBytes } from './memtable-verifier.js'
import { SortedRun } from './sorted-run.js'

/**
 * Each `add` call merges sorted runs for at most `mergedPerCall` records, plus `mergedPerRecord` for each record that
 * it adds. A record is merged fewer than `mergedPerRecord` times in total, so this budget lets merging keep up.
 */
const [mergedPerCall, mergedPerRecord] = [512, 24]
/** Cost of searching one extra run, expressed as the number of records that could be merged in the same time. */
const mergedPerSearch = 32
/** Number of records that one incremental sort step handles. */
export const recordsPerSort = 512

/**
 * The sorted runs of a memtable, largest first. `MemtableOrder` and `IndexEntryOrder` each own one set.
 *
 * New records form a run, and runs of similar size are merged (the logarithmic method of Bentley and Saxe, 1980).
 * Sorting n records thus takes O(n log n) in total, however often they are scanned. Long merges are spread over many
 * calls, because a short scan could otherwise block the thread for 100 ms.
 */
export class RunSet {
  readonly #segment: MemtableBytes
  readonly #items: (SortedRun | RunMerge)[] = []
  #runs: readonly SortedRun[] | undefined
  /**
   * The time that searches have lost, since the last record was added, by searching several sorted runs instead of one.
   * Its unit is the time needed to merge one record.
   */
  #searchCost = 0

  constructor(segment: MemtableBytes) {
    this.#segment = segment
  }

  get byteLength(): number {
    const merging = this.#items.reduce((sum, item) => sum + (item instanceof RunMerge ? item.merged.byteLength : 0), 0)
    return this.runs.reduce((sum, run) => sum + run.byteLength, merging)
  }

  /** The current runs. The same array is returned until the set of runs changes. */
  get runs(): readonly SortedRun[] {
    if (this.#runs !== undefined) return this.#runs
    const runs: SortedRun[] = []
    for (const item of this.#items)
      if (item instanceof RunMerge) runs.push(...item.inputs)
      else runs.push(item)
    this.#runs = runs
    return runs
  }

  /** Sorts the records at the given offsets into a new run, if there are any, and advances the pending merges. */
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

  /**
   * Counts one search of the sorted runs. Searching several runs is slower than searching one. Once the time lost that
   * way, since the last record was added, would suffice to merge the last two runs, they are merged regardless of their
   * sizes.
   */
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

  /** Advances the merges by up to `records` records, starting with the shortest runs. */
  #merge(records: number): void {
    const items = this.#items
    for (let at = items.length - 1, left = records; at >= 0 && left > 0;) {
      const item = items[at]!
      const before = at > 0 ? items[at - 1] : undefined
      if (item instanceof RunMerge) {
        const count = Math.min(left, item.remaining)
        item.step(this.#segment, count)
        left -= count
        if (item.remaining > 0) return
        items[at] = new SortedRun(this.#segment, item.merged)
        this.#runs = undefined
        // Look for runs to merge from the newest run again, because newer runs may have grown while the merge that just
        // finished was in progress.
        at = items.length - 1
      } else if (before instanceof SortedRun && before.offsets.length < 2 * item.offsets.length)
        items.splice(--at, 2, new RunMerge(before, item))
      else at--
    }
  }
}
