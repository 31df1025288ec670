import { copyBytes, copyWithViews, SliceCopier } from '../../bytes/copy-bytes.js'
import {
  childBefore,
  countBefore,
  damagedCollection,
  entryBytes,
  entryParts,
  linkBytes,
  readEntry,
  setCountBefore,
  setLinkBefore,
  type TreeRoot,
  writeLengths,
} from './collection-format.js'
import {
  boundsOf,
  countMembers,
  entryBefore,
  type GrowthSide,
  innerSplitPoints,
  leafSplitPoints,
  separatorBytes,
} from './page-split.js'
import type { Pages } from './pages.js'
import { type BytesWithView, loopedBytesMax } from './scratch.js'
import { childrenOf, removeSubtrees } from './subtrees.js'
import { TreeCursor } from './tree-cursor.js'

const copier = new SliceCopier()

/**
 * A cursor that also modifies its B-tree, at the position that the last search found. It inserts and removes entries,
 * splits and merges pages, and maintains the subtree counts of a counted tree. Each `Tree` owns one. All changes are
 * made in memory through `Pages`, and invalidate the tree's other cursors. See
 * docs/internals/engine/collections.md#the-tree.
 */
export class TreeEditor extends TreeCursor {
  /** If set, the tree stays a single leaf inside the collection's root (head) record, however large it grows. */
  staysInHead = false
  /** Whether inner pages store the member count of each child, which allows lookups by rank. */
  readonly isCounted: boolean
  readonly #leafInHead: number

  /**
   * `root` must describe an empty tree. An empty tree has a negative root page number, which stands for a leaf stored
   * inside the collection's root record. The editor restores that number whenever the tree becomes empty again.
   */
  constructor(root: TreeRoot, pages: Pages, isCounted: boolean) {
    super(root, pages)
    this.isCounted = isCounted
    this.#leafInHead = root.root
  }

  // Inserting and removing entries

  /**
   * Inserts an entry at the position or, with `replaces`, overwrites the entry there. The key and value must not point
   * into this tree's pages.
   */
  put(
    replaces: boolean,
    key: Uint8Array,
    keyStart: number,
    keyEnd: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
  ): void {
    const { pages, knownRank } = this
    const { memory, pageBytes } = pages
    if (replaces) this.read()
    const at = this.at - this.start
    const end = replaces ? this.end - this.start : at
    const before = this.stop - this.start
    const size = entryBytes(keyEnd - keyStart, valueEnd - valueStart)
    const length = before + size - (end - at)
    const overflows = length > pageBytes && !(this.staysInHead && this.pathPages[0]! < 0)
    const needsOwnLeaf = overflows && !replaces && before > 0 && this.#needsOwnLeaf(at, before)
    if (!replaces) this.#addToCounts(1, 1)
    const number = needsOwnLeaf ? pages.add() : this.pathPages[0]!
    const page = needsOwnLeaf ? pages.splice(number, 0, 0, size) : pages.splice(number, at, end, size)
    const { bytes, view } = memory
    const keyAt = writeLengths(bytes, needsOwnLeaf ? page : page + at, keyEnd - keyStart, valueEnd - valueStart)
    // Copy short keys with a local loop, which is faster than `copyBytes`. See `Scratch.copy`.
    if (keyEnd - keyStart > loopedBytesMax) copyBytes(key, keyStart, keyEnd, bytes, keyAt)
    else for (let i = keyStart; i < keyEnd; i++) bytes[keyAt + i - keyStart] = key[i]!
    copier.copy(value, valueStart, valueEnd, bytes, view, keyAt + keyEnd - keyStart)
    this.knownRank = -1
    if (needsOwnLeaf) this.#addLeaf(number, at === 0)
    else if (overflows) this.#split(0)
    else if (length < before) this.#rebalance(0)
    else if (knownRank >= 0) {
      this.enter(page, at + size)
      this.knownRank = knownRank + 1
    }
  }

  /**
   * Appends an entry after all others. The key is `source[keyStart, keyEnd)` and the value is `source[keyEnd, end)`. If
   * the entry fits into the leaf of the previous append, it is just copied there.
   */
  append(source: BytesWithView, keyStart: number, keyEnd: number, end: number): void {
    const { root, pages, start, stop } = this
    const size = entryBytes(keyEnd - keyStart, end - keyEnd)
    if (this.knownRank !== root.count || !pages.extend(this.pathPages[0]!, start, size)) {
      this.seekRank(root.count)
      this.put(false, source.bytes, keyStart, keyEnd, source.bytes, keyEnd, end)
      return
    }
    const { bytes, view } = pages.memory
    copyWithViews(
      source.bytes,
      source.view,
      keyStart,
      end,
      bytes,
      view,
      writeLengths(bytes, stop, keyEnd - keyStart, end - keyEnd),
    )
    this.#addToCounts(1, 1)
    this.at = this.stop = stop + size
    this.knownRank = root.count
  }

  /**
   * Returns whether a new entry that overflows its leaf gets a leaf of its own. It does at either end of the tree, and
   * next to an oversized entry.
   */
  #needsOwnLeaf(at: number, length: number): boolean {
    if ((this.isFirst && at === 0) || (this.isLast && at === length)) return true
    return length > this.pages.pageBytes && readEntry(this.bytes, this.start) === this.stop
  }

  /** Removes between 1 and `count` entries, starting at the position. Returns the number removed. */
  remove(count = 1): number {
    const { bytes, start, stop, at } = this
    this.knownRank = -1
    let removed = 0
    let end = at
    for (; end < stop && removed < count; removed++) end = readEntry(bytes, end)
    if (removed === 0 || end > stop) throw damagedCollection('it has fewer members than its stored count')
    if (removed < count && at === start && this.root.height > 0) return this.#dropSubtrees(count)
    this.#addToCounts(1, -removed)
    this.pages.splice(this.pathPages[0]!, at - start, end - start, 0)
    this.#rebalance(0)
    return removed
  }

  /**
   * Removes entire subtrees, starting at the current leaf and holding at most `count` entries in total, without reading
   * their leaves. Returns the number of entries removed.
   */
  #dropSubtrees(count: number): number {
    const { pages, root, pathPages, linkEnds } = this
    const { memory } = pages
    this.#flushPendingCounts()
    let level = 1
    while (level < root.height && this.#linkStart(level) === 0 && this.#countAt(level + 1) <= count) level++
    const start = this.#linkStart(level)
    const page = pages.at(pathPages[level]!)
    let removed = this.#countAt(level)
    let end = page + linkEnds[level]!
    if (removed === 0 || removed > count) throw damagedCollection(`page ${pathPages[level]} has a wrong member count`)
    for (const stop = page + memory.lengthOf(page); end < stop;) {
      const next = readEntry(memory.bytes, end)
      if (removed + countBefore(memory.bytes, next) > count) break
      removed += countBefore(memory.bytes, next)
      end = next
    }
    removeSubtrees(pages, childrenOf(pages, pathPages[level]!, start, end - page), level - 1)
    this.isFirst = this.isLast = false
    this.#addToCounts(level + 1, -removed)
    pages.splice(pathPages[level]!, start, end - page, 0)
    this.#rebalance(level)
    return removed
  }

  /** Resets the root to an empty tree. The caller must remove the old pages. */
  clear(): void {
    const { root } = this
    root.count = root.height = root.lackingFirst = root.lackingLast = 0
    root.root = this.#leafInHead
    this.reset()
  }

  /** Moves the leaf stored inline in the collection's root (head) record to a page of its own. */
  moveLeafOutOfHead(): void {
    const { pages, root } = this
    const leaf = pages.at(root.root)
    root.root = this.pathPages[0] = pages.add(leaf, leaf + pages.memory.lengthOf(leaf))
    pages.remove(this.#leafInHead)
  }

  // Maintaining the subtree counts in inner pages

  #countAt(level: number): number {
    const page = this.pages.at(this.pathPages[level]!)
    return countBefore(this.pages.memory.bytes, page + this.linkEnds[level]!)
  }

  /**
   * Adds `change` to the tree's entry count, and to the subtree counts in the inner pages above the cursor, from level
   * `lowest` upwards. If the cursor is in the first or last leaf, the inner pages are not updated yet. The change is
   * accumulated in the collection's root record instead, so that pushes and pops write no inner pages.
   */
  #addToCounts(lowest: number, change: number): void {
    const { root, pages } = this
    pages.cache.changes++
    root.count += change
    if (!this.isCounted || root.height === 0) return
    if (this.isFirst) root.lackingFirst += change
    else if (this.isLast) root.lackingLast += change
    else
      for (let level = lowest; level <= root.height; level++)
        this.#addToLink(pages.change(this.pathPages[level]!) + this.linkEnds[level]!, change)
  }

  /**
   * Adds `change` to the subtree count in the inner page entry that ends at address `end`. Returns the entry's child
   * page number.
   */
  #addToLink(end: number, change: number): number {
    const { bytes } = this.pages.memory
    setCountBefore(bytes, end, countBefore(bytes, end) + change)
    return childBefore(bytes, end)
  }

  /**
   * Updates the subtree counts in the inner pages above the first and the last leaf. Inserts and removals in those two
   * leaves defer that update (`lackingFirst`, `lackingLast`). Call it before splitting or merging pages.
   */
  #flushPendingCounts(): void {
    const { root, pages } = this
    const { lackingFirst, lackingLast } = root
    for (let level = root.height, number = root.root; level > 0 && lackingFirst !== 0; level--) {
      const page = pages.change(number)
      number = this.#addToLink(readEntry(pages.memory.bytes, page), lackingFirst)
    }
    for (let level = root.height, number = root.root; level > 0 && lackingLast !== 0; level--) {
      const page = pages.change(number)
      number = this.#addToLink(page + pages.memory.lengthOf(page), lackingLast)
    }
    root.lackingFirst = root.lackingLast = 0
  }

  // Splitting pages. A `level` argument denotes the page at that level of the cursor's path, where 0 is the leaf.

  #lengthOf(number: number): number {
    return this.pages.memory.lengthOf(this.pages.at(number))
  }

  #linkStart(level: number): number {
    const page = this.pages.at(this.pathPages[level]!)
    return entryBefore(this.pages.memory.bytes, page, page + this.linkEnds[level]!) - page
  }

  #addLeaf(added: number, isBefore: boolean): void {
    this.#prepareParent(0)
    const old = this.pathPages[0]!
    this.#link(0, isBefore ? added : old, isBefore ? old : added)
    this.#split(1)
  }

  /** Splits the page at this level if it is oversized, and continues with its ancestors. */
  #split(level: number): void {
    const { pages, pathPages } = this
    const { memory, pageBytes } = pages
    const page = pages.at(pathPages[level]!)
    if (memory.lengthOf(page) <= pageBytes) return
    const bounds = boundsOf(memory.bytes, page, page + memory.lengthOf(page))
    const growth: GrowthSide = this.isLast ? 'last' : this.isFirst ? 'first' : 'inside'
    const splitPoints = level === 0 ? leafSplitPoints(bounds, pageBytes) : innerSplitPoints(bounds, growth)
    if (splitPoints.length === 0) return
    this.#prepareParent(level)
    for (const splitPoint of splitPoints) {
      const left = pages.change(pathPages[level]!)
      const right = pages.add(left + splitPoint, left + memory.lengthOf(left))
      memory.setLength(left, splitPoint)
      this.#link(level, pathPages[level]!, right)
    }
    this.#split(level + 1)
  }

  /**
   * Prepares the parent of the page at this level to get another child. It applies any deferred updates to the subtree
   * counts in the inner pages, and adds a new root if the page has no parent.
   */
  #prepareParent(level: number): void {
    const { root, pages } = this
    this.#flushPendingCounts()
    if (level < root.height) return
    if (root.root < 0) this.moveLeafOutOfHead()
    root.root = this.pathPages[++root.height] = pages.add()
    this.linkEnds[root.height] = entryBytes(0, linkBytes)
    this.#insertLink(root.root, 0, 0, 0, 0)
  }

  /**
   * Replaces the bytes `[start, end)` of an inner page with a new entry, whose key is copied from the address `key`.
   * The entry's child page number and subtree count are left unset. Returns the entry's end address, which the caller
   * passes to `setLinkBefore` to set them.
   */
  #insertLink(number: number, start: number, end: number, key: number, keyLength: number): number {
    const page = this.pages.splice(number, start, end, entryBytes(keyLength, linkBytes))
    const { bytes } = this.pages.memory
    return (
      copyBytes(bytes, key, key + keyLength, bytes, writeLengths(bytes, page + start, keyLength, linkBytes)) + linkBytes
    )
  }

  /**
   * Updates the parent after the page at `level` was split: its existing child pointer becomes `left`, and a pointer to
   * `right` is inserted after it.
   */
  #link(level: number, left: number, right: number): void {
    const { pages, isCounted } = this
    const { memory } = pages
    const first = pages.at(left)
    const second = pages.at(right)
    const firstEnd = first + memory.lengthOf(first)
    const { bytes } = memory
    readEntry(bytes, second)
    const { keyStart, keyEnd } = entryParts
    const keyLength = level > 0 ? keyEnd - keyStart : separatorBytes(bytes, entryBefore(bytes, first, firstEnd), second)
    const leftCount = isCounted ? countMembers(bytes, first, firstEnd, level === 0) : 0
    const rightCount = isCounted ? countMembers(bytes, second, second + memory.lengthOf(second), level === 0) : 0
    const at = this.linkEnds[level + 1]!
    const end = this.#insertLink(this.pathPages[level + 1]!, at, at, keyStart, keyLength)
    setLinkBefore(memory.bytes, end - entryBytes(keyLength, linkBytes), left, leftCount)
    setLinkBefore(memory.bytes, end, right, rightCount)
  }

  // Merging and removing underfull pages

  #rebalance(level: number): void {
    const { pages, pathPages } = this
    const length = this.#lengthOf(pathPages[level]!)
    if (level === this.root.height) this.#collapseRoot()
    else if (length === 0) {
      this.#flushPendingCounts()
      pages.remove(pathPages[level]!)
      pages.splice(pathPages[level + 1]!, this.#linkStart(level + 1), this.linkEnds[level + 1]!, 0)
      this.#rebalance(level + 1)
    }
    // Merge a page that is under a quarter full, except the first or last leaf: in a queue, that leaf will soon be
    // empty anyway.
    else if (length < pages.pageBytes / 4 && (level > 0 || !(this.isFirst || this.isLast))) {
      const start = this.#linkStart(level + 1)
      const end = this.linkEnds[level + 1]!
      if (start > 0 && this.#merge(level, start)) return
      if (end < this.#lengthOf(pathPages[level + 1]!)) this.#merge(level, end)
    }
  }

  /**
   * Merges two adjacent sibling pages. `middle` is the offset in their parent between the two child pointers. Returns
   * `false` if the pages do not fit into one.
   */
  #merge(level: number, middle: number): boolean {
    const { pages } = this
    const { memory } = pages
    const parentNumber = this.pathPages[level + 1]!
    const parent = pages.at(parentNumber)
    const end = readEntry(memory.bytes, parent + middle)
    const { keyStart, keyEnd } = entryParts
    const left = childBefore(memory.bytes, parent + middle)
    const right = childBefore(memory.bytes, end)
    const leftLength = this.#lengthOf(left)
    if (leftLength + this.#lengthOf(right) > pages.pageBytes) return false
    this.#flushPendingCounts()
    if (level > 0) {
      // Give the right page's first child pointer the parent's separator key. Searches ignore a first pointer's key,
      // but after the merge this pointer is not first.
      const page = pages.at(right)
      const linkEnd = readEntry(memory.bytes, page)
      const [child, count] = [childBefore(memory.bytes, linkEnd), countBefore(memory.bytes, linkEnd)]
      const newEnd = this.#insertLink(right, 0, linkEnd - page, keyStart, keyEnd - keyStart)
      setLinkBefore(memory.bytes, newEnd, child, count)
    }
    const added = pages.at(right)
    const merged = pages.splice(left, leftLength, leftLength, memory.lengthOf(added))
    memory.bytes.copyWithin(merged + leftLength, added, added + memory.lengthOf(added))
    pages.remove(right)
    this.#addToLink(pages.change(parentNumber) + middle, countBefore(memory.bytes, end))
    pages.splice(parentNumber, middle, end - parent, 0)
    this.#rebalance(level + 1)
    return true
  }

  /** Replaces the root with its child for as long as it has only one, and removes the root page of an empty tree. */
  #collapseRoot(): void {
    const { root, pages } = this
    while (root.root > 0) {
      const number = root.root
      const page = pages.at(number)
      const end = page + pages.memory.lengthOf(page)
      if (end === page) this.clear()
      else if (root.height === 0 || readEntry(pages.memory.bytes, page) < end) return
      else {
        root.root = childBefore(pages.memory.bytes, end)
        root.height--
      }
      pages.remove(number)
    }
  }
}
