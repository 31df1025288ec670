/**
 * Size-tiered merge policy for small files. `sizes` lists the files in the order in which they may join a merge,
 * usually smallest first. Returns how many leading files to merge so that at most `filesMax` remain.
 *
 * It aims for geometrically increasing file sizes, so most merges copy few bytes, and the largest file is rarely
 * rewritten.
 */
export function tieredCount(sizes: readonly number[], filesMax: number): number {
  const sumOf = (count: number): number => sizes.slice(0, count).reduce((sum, bytes) => sum + bytes, 0)
  const factor = Math.max(2, (sumOf(sizes.length) / Math.max(sizes[0]!, 1)) ** (1 / filesMax))
  let count = Math.max(2, sizes.length - filesMax + 1)
  while (count < sizes.length && sizes[count]! <= factor * sumOf(count)) count++
  return count
}
