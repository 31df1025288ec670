import { primeObjectLayout } from '../../tools/object-layout.js'
import { childBefore, copyOf, countBefore, damagedCollection, noPage, type TreeRoot } from './collection-format.js'
import { boundsOf } from './page-split.js'
import type { Pages } from './pages.js'
import type { BytesWithView } from './scratch.js'
import { childrenOf, removeSubtrees } from './subtrees.js'
import { TreeCursor } from './tree-cursor.js'
import { TreeEditor } from './tree-editor.js'

let isLayoutSettled = false

/**
 * A key and value copied from a collection's tree. The bytes remain valid when the tree changes. Do not modify them.
 */
export interface TreeEntry {
  readonly key: Buffer
  readonly value: Buffer
}

/** Copies the entry under the cursor, omitting the first `skipped` bytes of its key. */
export const entryAt = ({ bytes, keyStart, keyEnd, end }: TreeCursor, skipped = 0): TreeEntry => ({
  key: copyOf(bytes, keyStart + skipped, keyEnd),
  value: copyOf(bytes, keyEnd, end),
})

export const valueAt = ({ bytes, keyEnd, end }: TreeCursor): Buffer => copyOf(bytes, keyEnd, end)

export function* entriesFrom(cursor: TreeCursor, isReverse: boolean, skipped = 0): Generator<TreeEntry, undefined> {
  while (isReverse ? cursor.previous() : cursor.next()) yield entryAt(cursor, skipped)
}

/**
 * One B-tree of a `Collection`. Entries are found by key and, if the tree is *counted* (inner pages store subtree
 * sizes), also by *rank*, their zero-based position. A tree that is accessed only by rank, such as a list's, may hold
 * equal keys.
 *
 * Methods return copies, whereas cursors expose the bytes in the pages. Do not modify the tree while one of its
 * iterators is in use. See docs/internals/engine/collections.md#the-tree.
 */
export class Tree {
  /** The tree's shared cursor. Lookups and modifications move it, but iterators have their own cursors. */
  readonly cursor: TreeEditor
  readonly #root: TreeRoot
  readonly #pages: Pages

  constructor(root: TreeRoot, pages: Pages, isCounted: boolean) {
    this.#root = root
    this.#pages = pages
    this.cursor = new TreeEditor(root, pages, isCounted)
    if (!isLayoutSettled) {
      primeObjectLayout(() => new TreeCursor(root, pages))
      primeObjectLayout(() => new TreeEditor(root, pages, isCounted))
      isLayoutSettled = true
    }
  }

  get count(): number {
    return this.#root.count
  }

  /** If set, the tree stays a single leaf inside the collection's root (head) record, however large it grows. */
  get staysInHead(): boolean {
    return this.cursor.staysInHead
  }

  set staysInHead(stays: boolean) {
    this.cursor.staysInHead = stays
  }

  /**
   * Size of the tree if it is a single leaf inside the collection's root (head) record, in bytes. 0 if the tree is
   * empty or stored in pages.
   */
  get headBytes(): number {
    const { root, count } = this.#root
    return root > 0 || count === 0 ? 0 : this.#pages.memory.lengthOf(this.#pages.at(root))
  }

  // Lookups by key, by rank or at random

  get(key: Uint8Array): Buffer | undefined {
    return this.cursor.seek(key, 0, key.length) ? valueAt(this.cursor) : undefined
  }

  /**
   * Returns the zero-based position of a key, if the tree is a single leaf inside the collection's root record. The
   * leaf's entries need not be sorted. Returns -1 if the key is missing or the tree is stored in pages.
   */
  findInHead(key: Uint8Array): number {
    return this.#root.root < 0 && this.cursor.seekInHead(key, 0, key.length) ? this.cursor.rank() : -1
  }

  /** Returns the number of entries with a lower key. The tree must store subtree counts (`isCounted`). */
  rankOf(key: Uint8Array): number {
    this.cursor.seek(key, 0, key.length)
    return this.cursor.rank()
  }

  /** Returns a copy of the entry with this rank, which must be less than `count`. */
  at(rank: number): TreeEntry {
    return entryAt(this.show(rank))
  }

  /**
   * Moves the shared `cursor` to the entry with this rank, reads the entry without copying it, and returns the cursor.
   */
  show(rank: number): TreeEditor {
    this.cursor.seekRank(rank)
    this.cursor.read()
    return this.cursor
  }

  /** Returns the rank of the first entry in the leaf that contains `rank`. */
  leafStart(rank: number): number {
    return this.cursor.leafStart(rank)
  }

  /**
   * Returns a random entry. The tree must not be empty. The choice is uniform if the tree stores subtree counts, and
   * otherwise favours the entries of small leaves.
   */
  random(random: () => number): TreeEntry {
    if (this.cursor.isCounted) return this.at(Math.floor(random() * this.count))
    this.cursor.seekRandom(random)
    return entryAt(this.cursor)
  }

  // Iterating over entries and page numbers

  /**
   * Creates an independent cursor, positioned at a rank, or before the first entry whose key is at least the given key.
   */
  cursorAt(position: number | Uint8Array): TreeCursor {
    const cursor = new TreeCursor(this.#root, this.#pages)
    if (typeof position === 'number') cursor.seekRank(position)
    else cursor.seek(position, 0, position.length)
    return cursor
  }

  /** Iterates over the entries whose key is at least `key`, in ascending order. */
  from(key: Uint8Array = noPage): Generator<TreeEntry, undefined> {
    return entriesFrom(this.cursorAt(key), false)
  }

  /** Iterates over the entries whose key is lower than `key`, in descending order. */
  before(key: Uint8Array): Generator<TreeEntry, undefined> {
    return entriesFrom(this.cursorAt(key), true)
  }

  /** Iterates in ascending order, starting at `rank`, which may equal `count`. */
  fromRank(rank: number): Generator<TreeEntry, undefined> {
    return entriesFrom(this.cursorAt(rank), false)
  }

  /** Iterates over the entries whose rank is lower than `rank`, in descending order. */
  beforeRank(rank: number): Generator<TreeEntry, undefined> {
    return entriesFrom(this.cursorAt(rank), true)
  }

  /** Yields the numbers of all the tree's pages, reading only the inner pages. */
  *pageNumbers(page = this.#root.root, level = this.#root.height): Generator<number, undefined> {
    if (page > 0) yield page
    if (level === 1) yield* childrenOf(this.#pages, page)
    else if (level > 1) for (const child of childrenOf(this.#pages, page)) yield* this.pageNumbers(child, level - 1)
  }

  /** Returns the numbers of the pages on the paths from the root to the first and the last leaf. */
  endPages(): number[] {
    const { root, height } = this.#root
    const found = new Set(root > 0 ? [root] : [])
    for (const end of [0, -1])
      for (let level = height, page = root; level > 0; level--) {
        page = childrenOf(this.#pages, page).at(end)!
        found.add(page)
      }
    return [...found]
  }

  // Inserting, replacing and deleting entries

  /** Inserts or replaces an entry. Returns whether the key is new. */
  put(key: Uint8Array, value: Uint8Array): boolean {
    const exists = this.cursor.seek(key, 0, key.length)
    this.cursor.put(exists, key, 0, key.length, value, 0, value.length)
    return !exists
  }

  /** Deletes an entry. Returns whether the key existed. */
  delete(key: Uint8Array): boolean {
    const exists = this.cursor.seek(key, 0, key.length)
    if (exists) this.cursor.remove()
    return exists
  }

  /** Inserts an entry at this rank, which may equal `count`. */
  insertAt(rank: number, key: Uint8Array, value: Uint8Array): void {
    this.cursor.seekRank(rank)
    this.cursor.put(false, key, 0, key.length, value, 0, value.length)
  }

  /**
   * Appends an entry after all others, without a key search. Appending sorted entries thus bulk-loads a tree of full
   * pages. The key is `source[keyStart, keyEnd)` and the value is `source[keyEnd, end)`.
   */
  append(source: BytesWithView, keyStart: number, keyEnd: number, end: number): void {
    this.cursor.append(source, keyStart, keyEnd, end)
  }

  replaceAt(rank: number, key: Uint8Array, value: Uint8Array): void {
    this.cursor.seekRank(rank)
    this.cursor.put(true, key, 0, key.length, value, 0, value.length)
  }

  /**
   * Deletes `count` entries, starting at `rank`. They must all exist. Most of the removed leaves are dropped without
   * being read.
   */
  deleteAt(rank: number, count = 1): void {
    if (count > 0 && count === this.count) this.#removePages(this.#detach())
    else for (let left = count; left > 0; left -= this.cursor.remove(left)) this.cursor.seekRank(rank)
  }

  /**
   * Rebuilds the tree from the entries that `isKept` accepts, which is faster than deleting many entries. The tree must
   * be stored in pages, not inline.
   */
  keepOnly(isKept: (entry: TreeCursor) => boolean): void {
    const old = this.#detach()
    const from = new TreeCursor(old, this.#pages)
    for (from.seekRank(0); from.next();) if (isKept(from)) this.append(from, from.keyStart, from.keyEnd, from.end)
    this.#removePages(old)
  }

  /** Empties the tree without removing its pages, and returns the old root. */
  #detach(): TreeRoot {
    const old = { ...this.#root }
    this.#pages.cache.changes++
    this.cursor.clear()
    return old
  }

  #removePages({ root, height }: TreeRoot): void {
    removeSubtrees(this.#pages, [root], height)
  }

  /**
   * Verifies the tree by reading all its pages.
   *
   * @throws `DamagedCollection` if a page is missing or a count is wrong.
   */
  check(): void {
    const { root, height, count, lackingFirst, lackingLast } = this.#root
    const members = (page: number, level: number, first: number, last: number): number => {
      const bytes = this.#pages.copyOf(page)
      const ends = boundsOf(bytes, 0, bytes.length).slice(1)
      if (page > 0 && (ends.length === 0 || ends.at(-1) !== bytes.length))
        throw damagedCollection(`page ${page} has truncated entries`)
      if (level === 0) return ends.length
      return ends.reduce((sum, end, i) => {
        const pending = [i === 0 ? first : 0, i === ends.length - 1 ? last : 0] as const
        const below = members(childBefore(bytes, end), level - 1, ...pending)
        if (this.cursor.isCounted && below !== countBefore(bytes, end) + pending[0] + pending[1])
          throw damagedCollection(`page ${page} has a wrong member count`)
        return sum + below
      }, 0)
    }
    if (members(root, height, lackingFirst, lackingLast) !== count)
      throw damagedCollection('its head record has a wrong member count')
  }
}
