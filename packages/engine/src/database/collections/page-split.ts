import { countBefore, entryParts, readEntry } from './collection-format.js'

/* Where a page that is too long is cut. A page, or a part of one, is `bytes` from `start` to `end`. */

/** `first`, `last`: the page has grown at that end of its tree. Then the old entries stay together. */
export type GrowthSide = 'first' | 'last' | 'inside'

/** Where the entries begin, and where the last one ends, counted from `start`. */
export function boundsOf(bytes: Uint8Array, start: number, end: number): number[] {
  const bounds = [0]
  for (let at = start; at < end; bounds.push(at - start)) at = readEntry(bytes, at)
  return bounds
}

/** Where the last entry begins. */
export function entryBefore(bytes: Uint8Array, start: number, end: number): number {
  let last = start
  for (let at = start; at < end; at = readEntry(bytes, at)) last = at
  return last
}

/** The members in a page or below it. */
export function countMembers(bytes: Uint8Array, start: number, end: number, isLeaf: boolean): number {
  let count = 0
  for (let at = start; at < end; count += isLeaf ? 1 : countBefore(bytes, at)) at = readEntry(bytes, at)
  return count
}

/** The last cut first. An entry that is longer than `pageBytes` gets a leaf of its own. */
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

/** Each piece has two children or more, so a tree with long keys stays low too. */
export const innerSplitPoints = (bounds: readonly number[], growth: GrowthSide): number[] =>
  bounds.length <= 4 ? [] : [bounds[splitIndex(bounds, 0, bounds.length - 1, 2, growth)]!]

/** Before which entry, with at least `entriesMin` on each side. */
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

/** How many bytes of the key of the entry at `after` are enough to be above the key of the entry at `before`. */
export function separatorBytes(bytes: Uint8Array, before: number, after: number): number {
  readEntry(bytes, before)
  const { keyStart, keyEnd } = entryParts
  readEntry(bytes, after)
  let sharedBytes = 0
  while (keyStart + sharedBytes < keyEnd && bytes[keyStart + sharedBytes] === bytes[entryParts.keyStart + sharedBytes])
    sharedBytes++
  return Math.min(sharedBytes + 1, entryParts.keyEnd - entryParts.keyStart)
}
