import { countBefore, entryParts, readEntry } from './collection-format.js'

/* Chooses where to split an oversized page. The functions take a page, or part of a page, as `bytes[start, end)`. */

/**
 * Where a page has grown. At the `first` or `last` end of the tree, a split keeps the old entries together, so that
 * queues have full pages.
 */
export type GrowthSide = 'first' | 'last' | 'inside'

/** Returns the start offset of each entry, followed by the end of the last entry, all relative to `start`. */
export function boundsOf(bytes: Uint8Array, start: number, end: number): number[] {
  const bounds = [0]
  for (let at = start; at < end; bounds.push(at - start)) at = readEntry(bytes, at)
  return bounds
}

/** Returns the start offset of the last entry before `end`. */
export function entryBefore(bytes: Uint8Array, start: number, end: number): number {
  let last = start
  for (let at = start; at < end; at = readEntry(bytes, at)) last = at
  return last
}

/** Counts the members in a leaf, or in the subtrees of an inner page. */
export function countMembers(bytes: Uint8Array, start: number, end: number, isLeaf: boolean): number {
  let count = 0
  for (let at = start; at < end; count += isLeaf ? 1 : countBefore(bytes, at)) at = readEntry(bytes, at)
  return count
}

/**
 * Returns the offsets at which to split a leaf, in descending order. An entry longer than `pageBytes` gets its own
 * leaf.
 */
export function leafSplitPoints(
  bounds: readonly number[],
  pageBytes: number,
  from = 0,
  to = bounds.length - 1,
): number[] {
  if (to - from < 2 || bounds[to]! - bounds[from]! <= pageBytes) return []
  const split = splitIndex(bounds, from, to, 1, 'inside')
  return [
    ...leafSplitPoints(bounds, pageBytes, split, to),
    bounds[split]!,
    ...leafSplitPoints(bounds, pageBytes, from, split),
  ]
}

/**
 * Returns the offset, if any, at which to split an inner page. Both halves get at least two children, so that the tree
 * stays shallow even with long keys.
 */
export const innerSplitPoints = (bounds: readonly number[], growth: GrowthSide): number[] =>
  bounds.length <= 4 ? [] : [bounds[splitIndex(bounds, 0, bounds.length - 1, 2, growth)]!]

/** Returns the index of the entry before which to split, leaving at least `entriesMin` entries on each side. */
function splitIndex(
  bounds: readonly number[],
  from: number,
  to: number,
  entriesMin: number,
  growth: GrowthSide,
): number {
  if (growth === 'last') return to - entriesMin
  const middle = (bounds[from]! + bounds[to]!) / 2
  let split = from + entriesMin
  if (growth === 'inside') while (split < to - entriesMin && bounds[split]! + bounds[split + 1]! < 2 * middle) split++
  return split
}

/**
 * Returns the length of the shortest separator between two entries: the shortest prefix of the key at `after` that
 * sorts above the key at `before`.
 */
export function separatorBytes(bytes: Uint8Array, before: number, after: number): number {
  readEntry(bytes, before)
  const { keyStart, keyEnd } = entryParts
  readEntry(bytes, after)
  let sharedBytes = 0
  while (keyStart + sharedBytes < keyEnd && bytes[keyStart + sharedBytes] === bytes[entryParts.keyStart + sharedBytes])
    sharedBytes++
  return Math.min(sharedBytes + 1, entryParts.keyEnd - entryParts.keyStart)
}
