import { settleLayout } from '../../object-layout.js'
import { childBefore, copyOf, countBefore, damagedCollection, noPage, type TreeRoot } from './collection-format.js'
import { boundsOf } from './page-split.js'
import type { Pages } from './pages.js'
import type { BytesWithView } from './scratch.js'
import { childrenOf, removeSubtrees } from './subtrees.js'
import { TreeCursor } from './tree-cursor.js'
import { TreeEditor } from './tree-editor.js'

let isLayoutSettled = false

/** Its bytes stay valid, and must not be changed. */
export interface TreeEntry {
  readonly key: Buffer
  readonly value: Buffer
}

/** A copy of the entry that the cursor shows, without so many first bytes of its key. */
export const entryAt = ({ bytes, keyStart, keyEnd, end }: TreeCursor, skipped = 0): TreeEntry => ({
  key: copyOf(bytes, keyStart + skipped, keyEnd),
  value: copyOf(bytes, keyEnd, end),
})

export const valueAt = ({ bytes, keyEnd, end }: TreeCursor): Buffer => copyOf(bytes, keyEnd, end)

export function* entriesFrom(cursor: TreeCursor, isReverse: boolean, skipped = 0): Generator<TreeEntry, undefined> {
  while (isReverse ? cursor.previous() : cursor.next()) yield entryAt(cursor, skipped)
}

/**
 * A B-tree whose entries are found by key, or by rank if it is counted. A tree that is only used by rank may have equal keys.
 * It must not change while one of its iterators is used. Its methods return copies; its cursors show the bytes in the pages.
 * docs/engine/collections.md#the-tree
 */
export class Tree {
  /** All methods but the iterators move it. */
  readonly cursor: TreeEditor
  readonly #root: TreeRoot
  readonly #pages: Pages

  constructor(root: TreeRoot, pages: Pages, isCounted: boolean) {
    this.#root = root
    this.#pages = pages
    this.cursor = new TreeEditor(root, pages, isCounted)
    if (!isLayoutSettled) {
      settleLayout(() => new TreeCursor(root, pages))
      settleLayout(() => new TreeEditor(root, pages, isCounted))
      isLayoutSettled = true
    }
  }

  get count(): number {
    return this.#root.count
  }

  /** The leaf in the head is not split, however long it gets. */
  get staysInHead(): boolean {
    return this.cursor.staysInHead
  }

  set staysInHead(stays: boolean) {
    this.cursor.staysInHead = stays
  }

  /** Of the leaf in the head. */
  get headBytes(): number {
    const { root, count } = this.#root
    return root > 0 || count === 0 ? 0 : this.#pages.memory.lengthOf(this.#pages.at(root))
  }

  // Searching

  get(key: Uint8Array): Buffer | undefined {
    return this.cursor.seek(key, 0, key.length) ? valueAt(this.cursor) : undefined
  }

  /** The rank of a key in the leaf in the head, whose entries may have any order. -1: it is not there. */
  findInHead(key: Uint8Array): number {
    return this.#root.root < 0 && this.cursor.seekInHead(key, 0, key.length) ? this.cursor.rank() : -1
  }

  /** How many keys are lower. */
  rankOf(key: Uint8Array): number {
    this.cursor.seek(key, 0, key.length)
    return this.cursor.rank()
  }

  /** `rank` must be below `count`. */
  at(rank: number): TreeEntry {
    return entryAt(this.show(rank))
  }

  /** Returns its own cursor, which shows the entry with this rank. */
  show(rank: number): TreeEditor {
    this.cursor.seekRank(rank)
    this.cursor.read()
    return this.cursor
  }

  /** The rank of the first entry in the leaf of this rank. */
  leafStart(rank: number): number {
    return this.cursor.leafStart(rank)
  }

  /** Entries of short leaves are chosen more often, unless the tree is counted. It must not be empty. */
  random(random: () => number): TreeEntry {
    if (this.cursor.isCounted) return this.at(Math.floor(random() * this.count))
    this.cursor.seekRandom(random)
    return entryAt(this.cursor)
  }

  // Iterating

  /** A further cursor, at a rank or a key. */
  cursorAt(position: number | Uint8Array): TreeCursor {
    const cursor = new TreeCursor(this.#root, this.#pages)
    if (typeof position === 'number') cursor.seekRank(position)
    else cursor.seek(position, 0, position.length)
    return cursor
  }

  /** The entries with at least this key. */
  from(key: Uint8Array = noPage): Generator<TreeEntry, undefined> {
    return entriesFrom(this.cursorAt(key), false)
  }

  /** The entries with a lower key, the highest first. */
  before(key: Uint8Array): Generator<TreeEntry, undefined> {
    return entriesFrom(this.cursorAt(key), true)
  }

  /** From this rank on. `rank` may be `count`. */
  fromRank(rank: number): Generator<TreeEntry, undefined> {
    return entriesFrom(this.cursorAt(rank), false)
  }

  /** The entries with a lower rank, the highest first. */
  beforeRank(rank: number): Generator<TreeEntry, undefined> {
    return entriesFrom(this.cursorAt(rank), true)
  }

  /** The numbers of its pages. It reads only the inner ones. */
  *pageNumbers(page = this.#root.root, level = this.#root.height): Generator<number, undefined> {
    if (page > 0) yield page
    if (level === 1) yield* childrenOf(this.#pages, page)
    else if (level > 1) for (const child of childrenOf(this.#pages, page)) yield* this.pageNumbers(child, level - 1)
  }

  /** Those on the ways to the first and the last leaf. */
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

  // Changing

  /** Returns whether the key is new. */
  put(key: Uint8Array, value: Uint8Array): boolean {
    const exists = this.cursor.seek(key, 0, key.length)
    this.cursor.put(exists, key, 0, key.length, value, 0, value.length)
    return !exists
  }

  /** Returns whether the key was there. */
  delete(key: Uint8Array): boolean {
    const exists = this.cursor.seek(key, 0, key.length)
    if (exists) this.cursor.remove()
    return exists
  }

  /** The entry gets this rank, which may be `count`. */
  insertAt(rank: number, key: Uint8Array, value: Uint8Array): void {
    this.cursor.seekRank(rank)
    this.cursor.put(false, key, 0, key.length, value, 0, value.length)
  }

  /** Adds an entry behind all others, without a search. So entries that come in order build a tree of full pages from the bottom. */
  append(source: BytesWithView, keyStart: number, keyEnd: number, end: number): void {
    this.cursor.append(source, keyStart, keyEnd, end)
  }

  replaceAt(rank: number, key: Uint8Array, value: Uint8Array): void {
    this.cursor.seekRank(rank)
    this.cursor.put(true, key, 0, key.length, value, 0, value.length)
  }

  /** So many entries must follow the rank. Of the leaves that go, it reads only a few. */
  deleteAt(rank: number, count = 1): void {
    if (count > 0 && count === this.count) this.#removePages(this.#detach())
    else for (let left = count; left > 0; left -= this.cursor.remove(left)) this.cursor.seekRank(rank)
  }

  /** Builds it anew from some of its entries, which is faster than to delete many. It must have pages. */
  keepOnly(isKept: (entry: TreeCursor) => boolean): void {
    const old = this.#detach()
    const from = new TreeCursor(old, this.#pages)
    for (from.seekRank(0); from.next(); ) if (isKept(from)) this.append(from, from.keyStart, from.keyEnd, from.end)
    this.#removePages(old)
  }

  /** Makes it empty, and returns what it was. */
  #detach(): TreeRoot {
    const old = { ...this.#root }
    this.#pages.cache.changes++
    this.cursor.clear()
    return old
  }

  #removePages({ root, height }: TreeRoot): void {
    removeSubtrees(this.#pages, [root], height)
  }

  // Checking

  /** Reads all pages, and throws if one is missing or a count is wrong. */
  check(): void {
    const { root, height, count, lackingFirst, lackingLast } = this.#root
    const members = (page: number, level: number, first: number, last: number): number => {
      const bytes = this.#pages.copyOf(page)
      const ends = boundsOf(bytes, 0, bytes.length).slice(1)
      if (page > 0 && (ends.length === 0 || ends.at(-1) !== bytes.length))
        throw damagedCollection(`page ${page} has no whole entries`)
      if (level === 0) return ends.length
      return ends.reduce((sum, end, i) => {
        const pending = [i === 0 ? first : 0, i === ends.length - 1 ? last : 0] as const
        const below = members(childBefore(bytes, end), level - 1, ...pending)
        if (this.cursor.isCounted && below !== countBefore(bytes, end) + pending[0] + pending[1])
          throw damagedCollection(`page ${page} has a wrong count`)
        return sum + below
      }, 0)
    }
    if (members(root, height, lackingFirst, lackingLast) !== count)
      throw damagedCollection('its head has a wrong count')
  }
}
