import { childBefore, readEntry } from './collection-format.js'
import type { Pages } from './pages.js'

/*
 * Operations on entire subtrees: loading, removal and size estimation. Levels count upwards from the leaves, which are
 * level 0.
 */

/**
 * Maximum number of B-tree pages that a request preloads at a time. It is limited because all of them must still be in
 * memory when the request is retried.
 */
export const loadedPagesMax = 4096
/** Assumed number of children of an inner page that is still being loaded. */
const childrenEstimate = 32

/**
 * Returns the child page numbers of an inner page. `start` and `end` restrict the result to the child pointers between
 * these byte offsets in the page.
 */
export function childrenOf(pages: Pages, number: number, start = 0, end?: number): number[] {
  const page = pages.at(number)
  const { bytes } = pages.memory
  const children: number[] = []
  for (let at = page + start, stop = page + (end ?? pages.memory.lengthOf(page)); at < stop;) {
    at = readEntry(bytes, at)
    children.push(childBefore(bytes, at))
  }
  return children
}

/**
 * Starts loading the B-tree pages `roots` and their descendants, down to level `lowest` (leaves are level 0). `count`
 * is a budget: loading stops after about that many pages of level `lowest`. Returns the unused budget.
 */
export function loadSubtrees(
  pages: Pages,
  roots: readonly number[],
  level: number,
  lowest: number,
  count: number,
): number {
  let left = count
  for (let i = 0; i < roots.length && left > 0; i++) {
    const isLoading = pages.startLoading(roots[i]!)
    if (level === lowest) left--
    else if (isLoading) left -= childrenEstimate
    else left = loadSubtrees(pages, childrenOf(pages, roots[i]!), level - 1, lowest, left)
  }
  return left
}

/**
 * Starts loading the B-tree pages `roots` and their descendants, down to level `lowest` (leaves are level 0). If any
 * must come from disk, it throws `pageNotLoaded`, so that the request is retried once they have arrived. Does nothing
 * if the running request must read synchronously (`mayWait` is false).
 */
export function awaitSubtrees(pages: Pages, roots: readonly number[], level: number, lowest: number): void {
  const { loads } = pages.cache
  if (!loads.mayWait || level < lowest) return
  loadSubtrees(pages, roots, level, lowest, loadedPagesMax)
  loads.throwIfWaiting()
}

/** Removes these pages and all their descendants, reading only the inner pages. */
export function removeSubtrees(pages: Pages, roots: readonly number[], level: number): void {
  awaitSubtrees(pages, roots, level, 1)
  if (level > 0) for (const root of roots) removeSubtrees(pages, childrenOf(pages, root), level - 1)
  pages.removeAll(roots)
}

/** Estimated size of a page's record without its value, in bytes. */
const pageOverheadBytes = 48
/**
 * Size estimation samples one page from each of several equal intervals. Multiples of this ratio vary the position
 * within each interval, so that a periodic pattern in the data does not bias the estimate.
 */
const goldenRatio = 0.618034

/** Estimates the total size of these subtrees, in bytes, by sampling at most `leaves` pages on each level. */
export function estimateSubtrees(pages: Pages, roots: readonly number[], level: number, leaves: number): number {
  const length = Math.min(roots.length, leaves)
  const step = roots.length / length
  const sampled = Array.from({ length }, (_, i) => roots[Math.floor(step * (i + (((i + 1) * goldenRatio) % 1)))]!)
  awaitSubtrees(pages, sampled, level, level)
  let bytes = 0
  for (const number of sampled) {
    const { valueStart, valueEnd } = pages.peek(number)
    bytes += pageOverheadBytes + valueEnd - valueStart
  }
  if (level > 0)
    bytes += estimateSubtrees(
      pages,
      sampled.flatMap((number) => childrenOf(pages, number)),
      level - 1,
      leaves,
    )
  return bytes * step
}
