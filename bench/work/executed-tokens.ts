import type { Profiler } from 'node:inspector'

/**
 * For each function of one script, the number of tokens that it has executed. A token has the count of the innermost
 * range around it, so the body of a nested function is no part of the function that creates it.
 *
 * `tokensBefore`: the result of the function of that name for the script.
 */
export function executedTokens(functions: readonly Profiler.FunctionCoverage[], tokensBefore: Int32Array): number[] {
  const ranges = functions.flatMap(({ ranges }, owner) => ranges.map((range) => ({ ...range, owner })))
  // The sort is stable, and V8 lists the outer one of two equal ranges first.
  ranges.sort((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset)
  const totals = functions.map(() => 0)
  const open: typeof ranges = []
  let offset = 0
  const advanceTo = (end: number): void => {
    for (let range = open.at(-1); range !== undefined && offset < end; range = open.at(-1)) {
      const next = Math.max(offset, Math.min(range.endOffset, end))
      totals[range.owner]! += range.count * (tokensBefore[next]! - tokensBefore[offset]!)
      offset = next
      if (range.endOffset <= offset) open.pop()
    }
    offset = end
  }
  for (const range of ranges) {
    advanceTo(range.startOffset)
    open.push(range)
  }
  advanceTo(tokensBefore.length - 1)
  return totals
}
