import { compareBytes } from '../../bytes/bytes.js'
import { noBytes } from '../../bytes/copy-bytes.js'
import { type KeyInterval, successor } from '../../keys/scan-range.js'
import { chooseLevel0ForManualCompaction, chooseManualCompaction, isSliced, sliceBytesOf } from './compaction-policy.js'
import { bytesOf, type CompactionChoice, type Levels, type PolicyOptions, type PolicyTable } from './policy-tables.js'
import { slicesOf, splitKeysOf } from './slice-policy.js'
import { overlap, spanOf, type TableSpan, union } from './table-span.js'

export const spanOfRange = ({ lower = noBytes, upper }: KeyInterval): TableSpan => ({
  lower,
  upper,
  isUpperInclusive: false,
})

/** Divides the key space into ranges that can be compacted independently. A small store is a single range. */
export function independentRanges(levels: Levels, options: PolicyOptions): KeyInterval[] {
  const splitKeys = isSliced(levels, options) ? splitKeysOf(slicesOf(levels), sliceBytesOf(levels, options)) : []
  return [undefined, ...splitKeys].map((lower, i) => ({ lower, upper: splitKeys[i] }))
}

/**
 * Plans the compactions that rewrite key ranges into the last level, for `LsmBackground.compactRanges`. A large store
 * is rewritten one slice (independently compacted key range) at a time, so only one slice needs temporary disk space,
 * and regular compactions can run between the steps.
 */
export class ManualCompaction {
  /** Total input size of all compactions that `next` has returned so far. */
  chosenBytes = 0
  /** The key ranges that remain to be compacted, in key order. */
  #remaining: TableSpan[]
  readonly #sequence: number

  /**
   * `ranges` are the key ranges to compact. Tables whose records are all newer than `sequence` are not rewritten, so
   * that new writes cannot prolong the compaction.
   */
  constructor(ranges: readonly KeyInterval[], sequence: number) {
    this.#remaining = ranges.map(spanOfRange)
    this.#sequence = sequence
  }

  bytesLeft(levels: Levels): number {
    return bytesOf(levels.flat().filter((table) => this.#needsCompaction(table, this.#remaining)))
  }

  /** Returns the next compaction to run, or `undefined` once all requested ranges are compacted. */
  next(levels: Levels, options: PolicyOptions): CompactionChoice | undefined {
    const choice =
      this.#drainLevel0(levels, options) ??
      this.#nextSlices(levels, Math.min(options.jobBytesMax ?? Infinity, sliceBytesOf(levels, options)))
    if (choice === undefined) return undefined
    const numbers = new Set(choice.inputs)
    const inputs = levels.flat().filter(({ number }) => numbers.has(number))
    this.chosenBytes += bytesOf(inputs)
    if (choice.outputLevel === levels.length - 1) this.#advancePast(inputs.map(spanOf).reduce(union))
    return choice
  }

  #needsCompaction(table: PolicyTable, ranges: readonly TableSpan[]): boolean {
    const span = spanOf(table)
    return table.smallestSequence <= this.#sequence && ranges.some((range) => overlap(span, range))
  }

  #drainLevel0(levels: Levels, options: PolicyOptions): CompactionChoice | undefined {
    const needsCompaction = (table: PolicyTable): boolean => this.#needsCompaction(table, this.#remaining)
    if (!levels[0]!.some(needsCompaction)) return undefined
    return chooseLevel0ForManualCompaction(levels, options) ?? chooseManualCompaction(levels, needsCompaction)
  }

  /**
   * Chooses the next adjacent slices (independently compacted key ranges) to rewrite, up to `bytesMax` in total. Level
   * 0 is left out: any records that it still has in the requested ranges were written after this manual compaction
   * began.
   */
  #nextSlices(levels: Levels, bytesMax: number): CompactionChoice | undefined {
    const slices = slicesOf(levels).map((slice) => slice.levels.flat())
    for (; this.#remaining.length > 0; this.#remaining.shift()) {
      const first = this.#remaining.slice(0, 1)
      const inputs: number[] = []
      let bytes = 0
      for (const tables of slices) {
        const needsCompaction = tables.some((table) => this.#needsCompaction(table, first))
        if (inputs.length > 0 && (!needsCompaction || bytes + bytesOf(tables) > bytesMax)) break
        if (!needsCompaction) continue
        bytes += bytesOf(tables)
        for (const { number } of tables) inputs.push(number)
      }
      if (inputs.length > 0) return { inputs, outputLevel: levels.length - 1, isBottommost: true, isTrivialMove: false }
    }
    return undefined
  }

  /** Removes all keys up to the end of the span from `#remaining`. */
  #advancePast({ upper, isUpperInclusive }: TableSpan): void {
    const end = upper && isUpperInclusive ? successor(upper) : upper
    this.#remaining = this.#remaining
      .filter((range) => end !== undefined && (range.upper === undefined || compareBytes(end, range.upper) < 0))
      .map((range) => (compareBytes(range.lower, end!) < 0 ? { ...range, lower: end! } : range))
  }
}
