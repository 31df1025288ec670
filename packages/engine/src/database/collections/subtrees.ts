import { childBefore, readEntry } from './collection-format.js'
import type { Pages } from './pages.js'

/* Work on all pages below one. A leaf has the level 0. */

/** One request asks for at most so many pages at a time. They must all be in memory when it runs again. */
export const loadedPagesMax = 4096
/** An inner page that is on its way counts for so many. */
const childrenEstimate = 32

/** Of the links of an inner page from `start` to `end` in it. */
export function childrenOf(pages: Pages, number: number, start = 0, end?: number): number[] {
  const page = pages.at(number)
  const { bytes } = pages.memory
  const children: number[] = []
  for (let at = page + start, stop = page + (end ?? pages.memory.lengthOf(page)); at < stop; ) {
    at = readEntry(bytes, at)
    children.push(childBefore(bytes, at))
  }
  return children
}

/** Begins to load these pages and those below them, down to the level `lowest`. Returns what is left of `count` pages. */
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

/** If the request can wait, it does so for all these pages together. */
export function awaitSubtrees(pages: Pages, roots: readonly number[], level: number, lowest: number): void {
  const { loads } = pages.cache
  if (!loads.mayWait || level < lowest) return
  loadSubtrees(pages, roots, level, lowest, loadedPagesMax)
  loads.throwIfWaiting()
}

/** It reads only the inner pages. */
export function removeSubtrees(pages: Pages, roots: readonly number[], level: number): void {
  awaitSubtrees(pages, roots, level, 1)
  if (level > 0) for (const root of roots) removeSubtrees(pages, childrenOf(pages, root), level - 1)
  pages.removeAll(roots)
}

/** Estimated bytes of a page's record besides its value. */
const pageOverheadBytes = 48
/** Its multiples choose pages, so that the choice follows no period of the data. */
const goldenRatio = 0.618034

/** Estimates the bytes of these pages and all below them, from at most so many leaves. */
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
