import { compareBytes, compareSlices } from '../../bytes/bytes.js'
import type { HistoryChange } from '../../interface/store-history.js'

/** Sorting the changes costs about as much as this many scans of them. */
const scansBeforeSort = 16

/** For each list of changes, how often it was scanned, or its indexes in the order of their keys. */
const states = new WeakMap<readonly HistoryChange[], number | Uint32Array>()

/**
 * Returns the ascending indexes of the changes whose key has the prefix, once many readers have asked about the same
 * list. Until then, and for a list with a range deletion or a reset, it returns `undefined`, and the reader must scan.
 */
export function indexesUnder(
  changes: readonly HistoryChange[],
  prefix: Uint8Array | undefined,
): Uint32Array | undefined {
  if (!prefix?.length) return undefined
  let sorted = states.get(changes) ?? 0
  if (sorted === scansBeforeSort) sorted = sortedByKey(changes) ?? sorted
  states.set(changes, typeof sorted === 'number' ? sorted + 1 : sorted)
  if (typeof sorted === 'number') return undefined
  const order = (index: number): number => {
    const { key } = changes[index]!
    return compareSlices(key, 0, Math.min(key.length, prefix.length), prefix, 0, prefix.length)
  }
  const [from, to] = [firstWhere(sorted, (index) => order(index) >= 0), firstWhere(sorted, (index) => order(index) > 0)]
  return sorted.slice(from, to).sort()
}

function sortedByKey(changes: readonly HistoryChange[]): Uint32Array | undefined {
  if (changes.some(({ type }) => type === 'deleteRange' || type === 'reset')) return undefined
  return Uint32Array.from(changes.keys()).sort((a, b) => compareBytes(changes[a]!.key, changes[b]!.key))
}

/**
 * Returns the index of the first item that satisfies `predicate`, by binary search. `predicate` must be false for a
 * prefix of the items and true for the rest.
 */
export function firstWhere<T>(items: ArrayLike<T>, predicate: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (predicate(items[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}
