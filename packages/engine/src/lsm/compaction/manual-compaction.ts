import { compareBytes } from '../../bytes/bytes.js'
import { noBytes } from '../../bytes/copy-bytes.js'
import { type KeyInterval, successor } from '../../scan-range.js'
import { chooseLevel0ForManualCompaction, chooseManualCompaction, isSliced, sliceBytesOf } from './compaction-policy.js'
import { bytesOf, type CompactionChoice, type Levels, type PolicyOptions, type PolicyTable } from './policy-tables.js'
import { slicesOf, splitKeysOf } from './slice-policy.js'
import { overlap, spanOf, type TableSpan, union } from './table-span.js'

export const spanOfRange = ({ lower = noBytes, upper }: KeyInterval): TableSpan => ({
  lower,
  upper,
  isUpperInclusive: false,
})

/** Divides all keys into the ranges that can be compacted without each other. A small store is one range. */
export function independentRanges(levels: Levels, options: PolicyOptions): KeyInterval[] {
  const splitKeys = isSliced(levels, options) ? splitKeysOf(slicesOf(levels), sliceBytesOf(levels, options)) : []
  return [undefined, ...splitKeys].map((lower, i) => ({ lower, upper: splitKeys[i] }))
}

/**
 * Chooses the steps that rewrite key ranges into the last level. A large store goes slice by slice: only one slice is on
 * disk twice, and regular compactions can run between the steps.
 */
export class ManualCompaction {
  /** Total size of the inputs of all steps so far. */
  chosenBytes = 0
  /** The parts that no step has covered yet, in key order. */
  #remaining: TableSpan[]
  readonly #sequence: number

  /** Tables with only records after `sequence` are not rewritten, so new writes do not prolong it. */
  constructor(ranges: readonly KeyInterval[], sequence: number) {
    this.#remaining = ranges.map(spanOfRange)
    this.#sequence = sequence
  }

  bytesLeft(levels: Levels): number {
    return bytesOf(levels.flat().filter((table) => this.#needsCompaction(table, this.#remaining)))
  }

  /** Returns the next step, or `undefined` at the end. */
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

  /** Joins adjacent slices up to `bytesMax`. Level 0 has only newer records of the range, and stays. */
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

  /** Removes the keys up to the end of the span from what is left. */
  #advancePast({ upper, isUpperInclusive }: TableSpan): void {
    const end = upper && isUpperInclusive ? successor(upper) : upper
    this.#remaining = this.#remaining
      .filter((range) => end !== undefined && (range.upper === undefined || compareBytes(end, range.upper) < 0))
      .map((range) => (compareBytes(range.lower, end!) < 0 ? { ...range, lower: end! } : range))
  }
}
