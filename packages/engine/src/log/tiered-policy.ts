/**
 * Size-tiered merging of small files. `sizes` are in the order in which files may join a merge, usually from the smallest.
 * Returns how many of the first to merge so that at most `filesMax` are left.
 *
 * It aims at sizes that grow by a constant factor from one file to the next. So most merges copy few bytes, and the largest
 * file is seldom rewritten.
 */
export function tieredCount(sizes: readonly number[], filesMax: number): number {
  const sumOf = (count: number): number => sizes.slice(0, count).reduce((sum, bytes) => sum + bytes, 0)
  const factor = Math.max(2, (sumOf(sizes.length) / Math.max(sizes[0]!, 1)) ** (1 / filesMax))
  let count = Math.max(2, sizes.length - filesMax + 1)
  while (count < sizes.length && sizes[count]! <= factor * sumOf(count)) count++
  return count
}
