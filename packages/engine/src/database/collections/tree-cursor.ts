import { compareSlices, sameSlices, viewOf } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import {
  childBefore,
  countBefore,
  damagedCollection,
  entryParts,
  firstWordOf,
  readEntry,
  type TreeRoot,
} from './collection-format.js'
import { countMembers, entryBefore } from './page-split.js'
import type { Pages } from './pages.js'
import { childrenOf, loadedPagesMax, loadSubtrees } from './subtrees.js'

/**
 * Read-ahead factor: when a scan reaches a page on disk, it loads this many pages for each leaf that it has already
 * passed.
 */
const readAhead = 16
const randomTriesMax = 32

/**
 * A read cursor over a collection's B-tree, positioned before an entry or at the end of a leaf. `Tree` creates cursors
 * for iteration, and `TreeEditor` adds modification.
 *
 * Entries are exposed without copying. After `read`, `next`, `previous` or a successful search, the key is
 * `bytes[keyStart, keyEnd)` and the value is `bytes[keyEnd, end)`. Seek again at the start of each command, and after
 * another cursor has modified the tree.
 */
export class TreeCursor {
  bytes: Uint8Array
  /** A view of the same memory as `bytes`. */
  view: DataView
  keyStart = 0
  keyEnd = 0
  end = 0
  protected readonly root: TreeRoot
  protected readonly pages: Pages
  /**
   * Page numbers on the path from the current leaf (index 0) up to the root. For each inner page, `linkEnds` holds the
   * end offset of the child pointer that the path follows.
   */
  protected readonly pathPages: number[] = [0, 0, 0, 0]
  protected readonly linkEnds: number[] = [0, 0, 0, 0]
  /** The current leaf is `bytes[start, stop)`, and `at` is the cursor's offset in `bytes`. */
  protected start = 0
  protected stop = 0
  protected at = 0
  /** Whether the last search ended in the tree's first leaf and, for `isLast`, in its last leaf. */
  protected isFirst = true
  protected isLast = true
  /** Number of entries before the cursor's position, or -1 if unknown. */
  protected knownRank = -1
  /** Number of leaves passed since the last search. */
  #leavesVisited = 0
  /**
   * Start offsets of the leaf's entries before the position, cached for `previous`. The first `#earlierCount` are
   * valid.
   */
  readonly #earlierOffsets: number[] = []
  #earlierCount = 0
  /**
   * Private copy of the current leaf during a long scan, which would otherwise evict all other pages from the cache.
   */
  #copy: { readonly bytes: Uint8Array; readonly view: DataView } | undefined

  constructor(root: TreeRoot, pages: Pages) {
    this.root = root
    this.pages = pages
    this.bytes = pages.memory.bytes
    this.view = pages.memory.view
  }

  /** Discards cached state. Call it when the tree has been replaced or changed by other means. */
  reset(): void {
    this.knownRank = -1
    this.#copy = undefined
  }

  /** Positions the cursor at `offset` within the leaf at address `leaf`. */
  protected enter(leaf: number, offset: number): void {
    const { memory } = this.pages
    this.bytes = memory.bytes
    this.view = memory.view
    this.start = leaf
    this.stop = leaf + memory.lengthOf(leaf)
    this.at = leaf + offset
    this.#earlierCount = 0
  }

  #enterLeaf(number: number): void {
    this.pathPages[0] = number
    this.#leavesVisited = 0
    this.enter(this.pages.at(number), 0)
  }

  #resetPath(): void {
    this.isFirst = this.isLast = true
    this.knownRank = -1
  }

  /**
   * Descends one level: adds the inner page and the chosen child pointer to the cursor's root-to-leaf path, and returns
   * the child's page number. `end` is the address at which the pointer's entry ends.
   */
  #followLink(level: number, number: number, page: number, end: number, isFirst: boolean): number {
    const { memory } = this.pages
    this.pathPages[level] = number
    this.linkEnds[level] = end - page
    this.isFirst &&= isFirst
    this.isLast &&= end - page === memory.lengthOf(page)
    return childBefore(memory.bytes, end)
  }

  // Positioning the cursor by key, by rank or at random

  /**
   * Moves to the first entry whose key is at least `key[start, end)`, or to the end of the preceding leaf. Returns
   * whether the key exists.
   */
  seek(key: Uint8Array, start: number, end: number): boolean {
    // Compare the first four bytes as one integer, which decides most comparisons.
    const word = firstWordOf(key, start, end)
    this.#descend(word, key, start, end)
    const { bytes, view, stop } = this
    let { at } = this
    let order = -1
    while (at < stop) {
      const next = readEntry(bytes, at)
      const { keyStart, keyEnd } = entryParts
      const other = keyEnd - keyStart >= 4 ? view.getInt32(keyStart) ^ (1 << 31) : word
      if (other === word) order = compareSlices(bytes, keyStart, keyEnd, key, start, end)
      else order = other > word ? 1 : -1
      if (order >= 0) break
      at = next
    }
    this.at = at
    if (order === 0) this.read()
    return order === 0
  }

  #descend(word: number, key: Uint8Array, start: number, end: number): void {
    const { pages } = this
    const { memory } = pages
    let number = this.root.root
    pages.cache.loads.searches++
    this.#resetPath()
    for (let level = this.root.height; level > 0; level--) {
      const page = memory.withIndex(pages.at(number))
      const { bytes, words } = memory
      const index = memory.indexOf(page)
      // Binary search for the last child pointer whose key is not above the search key. The first pointer's key is
      // ignored.
      let low = 0
      for (let high = memory.entriesOf(page) - 1; low < high;) {
        const middle = (low + high + 1) >> 1
        const other = words[index + 2 * middle]!
        let isAbove = other > word
        if (other === word) {
          readEntry(bytes, page + words[index + 2 * middle - 1]!)
          isAbove = compareSlices(bytes, entryParts.keyStart, entryParts.keyEnd, key, start, end) > 0
        }
        if (isAbove) high = middle - 1
        else low = middle
      }
      number = this.#followLink(level, number, page, page + words[index + 2 * low + 1]!, low === 0)
    }
    memory.prefetch(pages.generation, number)
    this.#enterLeaf(number)
  }

  /**
   * Like `seek`, but for a tree that is a single leaf inside the collection's root record. The search is linear, so the
   * entries may be in any order. If the key is missing, moves to the end of the leaf.
   */
  seekInHead(key: Uint8Array, start: number, end: number): boolean {
    this.#resetPath()
    this.#enterLeaf(this.root.root)
    for (; this.at < this.stop; this.at = this.end) {
      this.read()
      if (sameSlices(this.bytes, this.keyStart, this.keyEnd, key, start, end)) return true
    }
    return false
  }

  /**
   * Moves to the zero-based position `rank`, which may equal the number of entries. A tree without subtree counts
   * supports only the ranks at its ends.
   */
  seekRank(rank: number): void {
    const { count } = this.root
    if (rank === this.knownRank && (this.at < this.stop || rank === count)) {
      this.enter(this.pages.at(this.pathPages[0]!), this.at - this.start)
      return
    }
    if (rank > 0 && rank >= count - 1) {
      this.#descendToLast()
      this.at = rank < count ? entryBefore(this.bytes, this.start, this.stop) : this.stop
    } else this.#skip(this.#descendToRank(rank))
    this.knownRank = rank
  }

  #skip(count: number): void {
    const { bytes, stop } = this
    let { at } = this
    for (let left = count; left > 0 && at < stop; left--) at = readEntry(bytes, at)
    this.at = at
  }

  /** Descends to the leaf that contains `rank`, and returns the remaining rank within that leaf. */
  #descendToRank(rank: number): number {
    const { pages, root } = this
    let number = root.root
    let left = rank
    pages.cache.loads.searches++
    this.#resetPath()
    for (let level = root.height; level > 0; level--) {
      const page = pages.at(number)
      const { bytes } = pages.memory
      const stop = page + pages.memory.lengthOf(page)
      const firstEnd = readEntry(bytes, page)
      let end = firstEnd
      let below = countBefore(bytes, end) + (this.isFirst ? root.lackingFirst : 0)
      while (left > 0 && left >= below && end < stop) {
        left -= below
        end = readEntry(bytes, end)
        below = countBefore(bytes, end)
      }
      number = this.#followLink(level, number, page, end, end === firstEnd)
    }
    this.#enterLeaf(number)
    return left
  }

  #descendToLast(): void {
    const { pages } = this
    let number = this.root.root
    this.#resetPath()
    for (let level = this.root.height; level > 0; level--) {
      const page = pages.at(number)
      number = this.#followLink(level, number, page, page + pages.memory.lengthOf(page), false)
    }
    this.#enterLeaf(number)
  }

  /**
   * Moves to a random entry and reads it. The tree must not be empty. The choice is biased: an entry of a half-full
   * page is twice as likely as an entry of a full page.
   */
  seekRandom(random: () => number): void {
    this.pages.cache.loads.searches++
    for (let tries = 1; !this.#descendAtRandom(random) && tries < randomTriesMax;) tries++
    this.#skip(Math.floor(random() * countMembers(this.bytes, this.start, this.stop, true)))
    this.read()
  }

  /**
   * Descends to a random leaf, and returns `false` if the caller should try again. Paths through pages under half full
   * are rejected more often, because their few entries would otherwise be chosen too often.
   */
  #descendAtRandom(random: () => number): boolean {
    const { pages } = this
    const { memory } = pages
    let number = this.root.root
    let chance = 1
    this.#resetPath()
    for (let level = this.root.height; level > 0; level--) {
      const page = memory.withIndex(pages.at(number))
      const link = Math.floor(random() * memory.entriesOf(page))
      number = this.#followLink(
        level,
        number,
        page,
        page + memory.words[memory.indexOf(page) + 2 * link + 1]!,
        link === 0,
      )
      if (level === 1) memory.prefetch(pages.generation, number)
      chance *= Math.min(1, (2 * memory.lengthOf(pages.at(number))) / pages.pageBytes)
    }
    this.#enterLeaf(number)
    return chance === 1 || random() < chance
  }

  /** Returns the rank of the first entry in the leaf that contains `rank`. */
  leafStart(rank: number): number {
    return rank - this.#descendToRank(rank)
  }

  /**
   * Returns the number of entries before the position. Valid only after a search in a tree that stores subtree counts.
   */
  rank(): number {
    const { pages, root } = this
    let rank = countMembers(this.bytes, this.start, this.at, true) + (this.isFirst ? 0 : root.lackingFirst)
    for (let level = 1; level <= root.height; level++) {
      const page = pages.find(this.pathPages[level]!)
      const end = page + this.linkEnds[level]!
      rank += countMembers(pages.memory.bytes, page, end, false) - countBefore(pages.memory.bytes, end)
    }
    this.knownRank = rank
    return rank
  }

  // Reading entries and stepping between them

  /** Reads the entry at the position, without advancing. */
  read(): void {
    this.end = readEntry(this.bytes, this.at)
    this.keyStart = entryParts.keyStart
    this.keyEnd = entryParts.keyEnd
    // Never read past the end of the leaf: the memory there belongs to other pages, possibly of other collections.
    if (!(this.end <= this.stop)) throw damagedCollection('it has fewer members than its stored count')
  }

  /** Reads the entry at the position, and advances past it. Returns `false` at the end of the tree. */
  next(): boolean {
    this.knownRank = -1
    if (this.at >= this.stop && !this.#stepToSibling(false)) return false
    this.read()
    this.at = this.end
    return true
  }

  /**
   * Moves back one entry and reads it. Returns `false` at the start of the tree. Do not mix calls of `previous` and
   * `next`.
   */
  previous(): boolean {
    this.knownRank = -1
    if (this.at === this.start && !this.#stepToSibling(true)) return false
    if (this.#earlierCount === 0)
      for (let at = this.start; at < this.at; at = readEntry(this.bytes, at))
        this.#earlierOffsets[this.#earlierCount++] = at
    this.at = this.#earlierOffsets[--this.#earlierCount] ?? this.stop
    this.read()
    return true
  }

  /**
   * Calls `previous` or `next` when the tree's counts guarantee another entry. Throws a corruption error if there is
   * none.
   */
  advance(isReverse: boolean): void {
    if (!(isReverse ? this.previous() : this.next()))
      throw damagedCollection('it has fewer members than its stored count')
  }

  /**
   * Moves to the start of the next leaf or, in reverse, to the end of the previous leaf. Returns `false` if there is no
   * such leaf.
   */
  #stepToSibling(isReverse: boolean): boolean {
    const { pages, pathPages, linkEnds } = this
    const { memory } = pages
    let level = 1
    for (; level <= this.root.height; level++) {
      const page = pages.at(pathPages[level]!)
      const end = page + linkEnds[level]!
      const bound = isReverse ? entryBefore(memory.bytes, page, end) : end
      if (bound === (isReverse ? page : page + memory.lengthOf(page))) continue
      linkEnds[level] = (isReverse ? bound : readEntry(memory.bytes, end)) - page
      break
    }
    if (level > this.root.height) return false
    for (; level > 0; level--) {
      const number = childBefore(memory.bytes, pages.find(pathPages[level]!) + linkEnds[level]!)
      pathPages[level - 1] = number
      if (pages.cache.loads.mayWait && pages.startLoading(number)) this.#awaitReadAhead(level, isReverse)
      if (level === 1) break
      const page = pages.at(number)
      linkEnds[level - 1] = isReverse ? memory.lengthOf(page) : readEntry(memory.bytes, page) - page
    }
    // An asynchronous page read restarts the request, and a very long scan would then have to read its earlier pages
    // from disk again. A request switches to synchronous reads after a certain number of B-tree searches, so count each
    // further leaf as a search to trigger that switch.
    if (++this.#leavesVisited > Math.max(loadedPagesMax, memory.bytes.length >> 12)) pages.cache.loads.searches++
    this.#enterInScan(pathPages[0]!)
    if (isReverse) this.at = this.stop
    return true
  }

  #awaitReadAhead(lowest: number, isReverse: boolean): void {
    const { pages, pathPages, linkEnds } = this
    let left = Math.min(readAhead * this.#leavesVisited, loadedPagesMax)
    for (let level = lowest; level <= this.root.height; level++) {
      const ahead = isReverse
        ? childrenOf(pages, pathPages[level]!, 0, linkEnds[level]).reverse().slice(1)
        : childrenOf(pages, pathPages[level]!, linkEnds[level])
      left = loadSubtrees(pages, ahead, level - 1, 0, left)
    }
    pages.cache.loads.throwIfWaiting()
  }

  #enterInScan(number: number): void {
    const { pages } = this
    if (!pages.memory.isUnderPressure) {
      pages.memory.prefetch(pages.generation, number)
      if (pages.find(number) !== 0) pages.place.onPage?.()
      this.enter(pages.at(number), 0)
      return
    }
    const { bytes, valueStart, valueEnd } = pages.peek(number)
    if (this.#copy === undefined || this.#copy.bytes.length < valueEnd - valueStart) {
      const buffer = new Uint8Array(Math.max(2 * pages.pageBytes, valueEnd - valueStart))
      this.#copy = { bytes: buffer, view: viewOf(buffer) }
    }
    this.bytes = this.#copy.bytes
    this.view = this.#copy.view
    this.at = this.start = this.#earlierCount = 0
    this.stop = copyBytes(bytes, valueStart, valueEnd, this.bytes, 0)
  }
}
