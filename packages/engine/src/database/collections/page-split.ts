import { countBefore, entryParts, readEntry } from './collection-format.js'

/* Where a page that is too long is cut. */

/** `first`, `last`: the page has grown at that end of its tree. Then the old entries stay together. */
export type Growth = 'first' | 'last' | 'inside'

/** Where the entries begin, and the end of the page. */
export function boundsOf(page: Buffer): number[] {
  const bounds = [0]
  for (let at = 0; at < page.length; bounds.push(at)) at = readEntry(page, at)
  return bounds
}

/** Where it begins. */
export function lastEntryOf(page: Buffer): number {
  let last = 0
  for (let at = 0; at < page.length; at = readEntry(page, at)) last = at
  return last
}

/** An entry that is longer than `pageBytes` gets a leaf of its own. */
export function splitLeaf(page: Buffer, pageBytes: number, growth: Growth): Buffer[] {
  const bounds = boundsOf(page)
  const pieces: Buffer[] = []
  const add = (from: number, to: number): void => {
    if (to - from < 2 || bounds[to]! - bounds[from]! <= pageBytes) {
      if (to > from) pieces.push(page.subarray(bounds[from], bounds[to]))
      return
    }
    const isWhole = from === 0 && to === bounds.length - 1
    const cut = cutOf(bounds, from, to, 1, isWhole ? growth : 'inside')
    add(from, cut)
    add(cut, to)
  }
  add(0, bounds.length - 1)
  return pieces
}

/** Each piece has two children or more, so a tree with long keys stays low too. */
export function splitInner(page: Buffer, growth: Growth): Buffer[] {
  const bounds = boundsOf(page)
  if (bounds.length <= 4) return [page]
  const cut = bounds[cutOf(bounds, 0, bounds.length - 1, 2, growth)]
  return [page.subarray(0, cut), page.subarray(cut)]
}

/** Before which entry, with at least `least` on each side. */
function cutOf(bounds: readonly number[], from: number, to: number, least: number, growth: Growth): number {
  if (growth === 'last') return to - least
  const middle = (bounds[from]! + bounds[to]!) / 2
  let cut = from + least
  if (growth === 'inside') while (cut < to - least && bounds[cut]! + bounds[cut + 1]! < 2 * middle) cut++
  return cut
}

/** The members in a page or below it. */
export function membersOf(page: Buffer, isLeaf: boolean): number {
  let count = 0
  for (let at = 0; at < page.length; count += isLeaf ? 1 : countBefore(page, at)) at = readEntry(page, at)
  return count
}

export function firstKeyOf(page: Buffer): Buffer {
  readEntry(page, 0)
  return page.subarray(entryParts.keyStart, entryParts.keyEnd)
}

/** The shortest key that is above those of one leaf, and not above those of the next. */
export function separatorOf(before: Buffer, after: Buffer): Buffer {
  const last = firstKeyOf(before.subarray(lastEntryOf(before)))
  const first = firstKeyOf(after)
  let same = 0
  while (same < last.length && last[same] === first[same]) same++
  return first.subarray(0, same + 1)
}
