import { sum } from '../runner/index.js'

/** What a store did for four memtables of writes, which cause one compaction of level 0 and those below it. */
export interface Cycle {
  readonly writes: number
  /** Records that flushes and compactions wrote. */
  readonly flushed: number
  readonly compacted: number
  readonly threadsUs: number
  /** At its end. */
  readonly tableBytes: number
}

export const totalOf = (cycles: readonly Cycle[], field: keyof Cycle): number =>
  sum(cycles.map((cycle) => cycle[field]))

export const rewritesPerWrite = (cycles: readonly Cycle[]): number =>
  totalOf(cycles, 'compacted') / totalOf(cycles, 'writes')

/** Whether the last two cycles rewrote about as much as the two before, and the tables have stopped growing. */
export function isSteady(cycles: readonly Cycle[]): boolean {
  if (cycles.length < 4) return false
  const change = rewritesPerWrite(cycles.slice(-2)) / rewritesPerWrite(cycles.slice(-4, -2))
  return Math.abs(change - 1) < 0.1 && cycles.at(-1)!.tableBytes < 1.02 * cycles.at(-3)!.tableBytes
}
