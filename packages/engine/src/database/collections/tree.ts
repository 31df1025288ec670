import { compareSlices, sameSlices } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import type { BorrowedRecord } from '../../store.js'
import {
  childBefore,
  countBefore,
  damagedCollection,
  encodeEntry,
  encodeLink,
  entryBytes,
  entryParts,
  newPage,
  noPage,
  readEntry,
  setCountBefore,
  type TreeHead,
  writeEntry,
} from './collection-format.js'
import {
  boundsOf,
  firstKeyOf,
  type Growth,
  lastEntryOf,
  membersOf,
  separatorOf,
  splitInner,
  splitLeaf,
} from './page-split.js'

export type PageSlice = Pick<BorrowedRecord, 'bytes' | 'valueStart' | 'valueEnd'>

/** The pages of a collection, by their numbers. Only the counts of an inner page change in place: else it is written anew. */
export interface Pages {
  /** A longer page is split. */
  readonly pageBytes: number
  read(page: number): Buffer
  /** Without a copy. Valid until the next call. */
  peek(page: number): PageSlice
  write(page: number, bytes: Buffer): void
  /** Returns its number. */
  add(bytes: Buffer): number
  remove(page: number): void
}

/** Its bytes stay valid, and must not be changed. */
export interface TreeEntry {
  readonly key: Buffer
  readonly value: Buffer
}

/** A page on the way from the root to a leaf, and where the entry is that leads on. */
interface Step {
  readonly page: number
  readonly at: number
}

/** In place of `at`: the last entry of an inner page. Finding it takes time, and is seldom needed. */
const lastChild = -1

const placeIn = (page: Buffer, at: number): number => (at === lastChild ? lastEntryOf(page) : at)

/**
 * A B-tree whose entries are found by key, or by rank if it is counted. A tree that is only used by rank may have equal keys.
 * It must not change while one of its iterators is used, and a key must not change after a call. docs/engine/collections.md#the-tree
 */
export class Tree {
  /** The leaf in the head is not split, however long it gets. */
  staysInHead = false
  readonly #head: TreeHead
  readonly #pages: Pages
  readonly #isCounted: boolean
  /** Of the last search, from the leaf up. */
  readonly #way: Step[] = []
  #rank = 0
  /** Whether it has led to the first leaf, and to the last. */
  #isFirst = true
  #isLast = true
  /** The rank or the key that it was for, unless the tree has changed since. */
  #sought: number | Uint8Array | undefined
  #hasFoundKey = false

  constructor(head: TreeHead, pages: Pages, isCounted: boolean) {
    this.#head = head
    this.#pages = pages
    this.#isCounted = isCounted
  }

  get count(): number {
    return this.#head.count
  }

  /** Of the leaf in the head. */
  get headBytes(): number {
    return this.#head.leaf.length
  }

  #read(page: number): Buffer {
    return page === 0 ? this.#head.leaf : this.#pages.read(page)
  }

  #write(page: number, bytes: Buffer): void {
    if (page === 0) this.#head.leaf = bytes
    else this.#pages.write(page, bytes)
  }

  // Searching

  /** Goes to the first entry with at least this key, or to the end of the leaf before it. True: it has this key. */
  #seek(key: Uint8Array): boolean {
    const sought = this.#sought
    const isSame = typeof sought === 'object' && sameSlices(sought, 0, sought.length, key, 0, key.length)
    if (isSame && this.#hasWay) return this.#hasFoundKey
    const page = this.#descend(key, 0)
    const leaf = this.#read(page)
    const { length } = leaf
    let at = 0
    let order = -1
    let passed = 0
    for (; at < length; passed++) {
      const end = readEntry(leaf, at)
      order = compareEntry(leaf, key)
      if (order >= 0) break
      at = end
    }
    this.#rank += passed
    this.#way[0] = { page, at }
    this.#sought = key
    this.#hasFoundKey = order === 0
    return order === 0
  }

  /** Saving may have moved the leaf out of the head. */
  get #hasWay(): boolean {
    return this.#head.root === this.#way[this.#head.height]!.page
  }

  #seekRank(rank: number): void {
    if (rank === this.#sought && this.#hasWay) return
    const { count } = this.#head
    const isAtEnd = rank >= count - 1
    const page = isAtEnd ? this.#descendToLast() : this.#descend(undefined, rank)
    const leaf = this.#read(page)
    let at = 0
    if (isAtEnd) at = rank < count ? lastEntryOf(leaf) : leaf.length
    else for (let left = rank - this.#rank; left > 0; left--) at = readEntry(leaf, at)
    this.#way[0] = { page, at }
    this.#sought = rank
  }

  /** To the leaf of a key, or else of a rank. `#rank` is then that of its first entry. */
  #descend(key: Uint8Array | undefined, rank: number): number {
    let page = this.#head.root
    let before = 0
    this.#sought = undefined
    this.#isFirst = this.#isLast = true
    for (let level = this.#head.height; level > 0; level--) {
      const { bytes, valueStart, valueEnd } = this.#pages.peek(page)
      let lacking = this.#isFirst ? this.#head.lackingFirst : 0
      let at = valueStart
      // The key of the first child does not count.
      let end = readEntry(bytes, at)
      for (; end < valueEnd; lacking = 0) {
        const next = readEntry(bytes, end)
        const passed = this.#isCounted ? before + countBefore(bytes, end) + lacking : 0
        if (key === undefined ? rank < passed : compareEntry(bytes, key) > 0) break
        before = passed
        at = end
        end = next
      }
      this.#isFirst &&= at === valueStart
      this.#isLast &&= end === valueEnd
      this.#way[level] = { page, at: at - valueStart }
      page = childBefore(bytes, end)
    }
    this.#rank = before
    return page
  }

  #descendToLast(): number {
    let page = this.#head.root
    this.#sought = undefined
    this.#isLast = true
    this.#isFirst = this.#head.height === 0
    for (let level = this.#head.height; level > 0; level--) {
      const { bytes, valueEnd } = this.#pages.peek(page)
      this.#way[level] = { page, at: lastChild }
      page = childBefore(bytes, valueEnd)
    }
    return page
  }

  get(key: Uint8Array): Buffer | undefined {
    if (!this.#seek(key)) return undefined
    const { page, at } = this.#way[0]!
    const leaf = this.#read(page)
    const end = readEntry(leaf, at)
    return entryParts.keyEnd === end ? noPage : leaf.subarray(entryParts.keyEnd, end)
  }

  /** The rank of a key in the leaf in the head, whose entries may have any order. -1: it is not there. */
  findInHead(key: Uint8Array): number {
    const { leaf } = this.#head
    for (let at = 0, rank = 0; at < leaf.length; rank++) {
      at = readEntry(leaf, at)
      if (sameSlices(leaf, entryParts.keyStart, entryParts.keyEnd, key, 0, key.length)) return rank
    }
    return -1
  }

  /** How many keys are lower. */
  rankOf(key: Uint8Array): number {
    this.#seek(key)
    return this.#rank
  }

  /** `rank` must be below `count`. */
  at(rank: number): TreeEntry {
    this.#seekRank(rank)
    const { page, at } = this.#way[0]!
    return entryAt(this.#read(page), at)
  }

  /** The rank of the first entry in the leaf of this rank. */
  leafStart(rank: number): number {
    this.#descend(undefined, rank)
    return this.#rank
  }

  /** Entries of short leaves are chosen more often, unless the tree is counted. It must not be empty. */
  random(random: () => number): TreeEntry {
    if (this.#isCounted) return this.at(Math.floor(random() * this.count))
    for (let level = this.#head.height, page = this.#read(this.#head.root); ; level--) {
      const bounds = boundsOf(page)
      const index = Math.floor(random() * (bounds.length - 1))
      if (level === 0) return entryAt(page, bounds[index]!)
      page = this.#read(childBefore(page, bounds[index + 1]!))
    }
  }

  // Iterating

  /** The entries with at least this key. */
  from(key: Uint8Array = noPage): Generator<TreeEntry, undefined> {
    this.#seek(key)
    return this.#walk(this.#way.slice(), false)
  }

  /** The entries with a lower key, the highest first. */
  before(key: Uint8Array): Generator<TreeEntry, undefined> {
    this.#seek(key)
    return this.#walk(this.#way.slice(), true)
  }

  /** From this rank on. `rank` may be `count`. */
  fromRank(rank: number): Generator<TreeEntry, undefined> {
    this.#seekRank(rank)
    return this.#walk(this.#way.slice(), false)
  }

  /** The entries with a lower rank, the highest first. */
  beforeRank(rank: number): Generator<TreeEntry, undefined> {
    this.#seekRank(rank)
    return this.#walk(this.#way.slice(), true)
  }

  *#walk(way: readonly Step[], isBack: boolean): Generator<TreeEntry, undefined> {
    for (let level = 0; level <= this.#head.height; level++) {
      const bytes = this.#read(way[level]!.page)
      const at = placeIn(bytes, way[level]!.at)
      const rest = isBack ? bytes.subarray(0, at) : bytes.subarray(level === 0 ? at : readEntry(bytes, at))
      for (const leaf of this.#leaves(rest, level, isBack)) {
        if (isBack) for (const start of boundsOf(leaf).reverse().slice(1)) yield entryAt(leaf, start)
        else for (let start = 0; start < leaf.length; start = readEntry(leaf, start)) yield entryAt(leaf, start)
      }
    }
  }

  *#leaves(page: Buffer, level: number, isBack: boolean): Generator<Buffer, undefined> {
    if (level === 0) return void (yield page)
    const ends = boundsOf(page).slice(1)
    for (const end of isBack ? ends.reverse() : ends)
      yield* this.#leaves(this.#read(childBefore(page, end)), level - 1, isBack)
  }

  /** The numbers of its pages. It reads only the inner ones. */
  *pageNumbers(page = this.#head.root, level = this.#head.height): Generator<number, undefined> {
    if (page !== 0) yield page
    if (level === 0) return
    const inner = this.#read(page)
    for (const end of boundsOf(inner).slice(1)) yield* this.pageNumbers(childBefore(inner, end), level - 1)
  }

  /** Those on the ways to the first and the last leaf. */
  endPages(): number[] {
    const found = new Set<number>()
    for (const rank of [-1, Number.POSITIVE_INFINITY]) {
      found.add(this.#descend(undefined, rank))
      for (let level = 1; level <= this.#head.height; level++) found.add(this.#way[level]!.page)
    }
    found.delete(0)
    return [...found]
  }

  // Changing

  /** Returns whether the key is new. */
  put(key: Uint8Array, value: Uint8Array): boolean {
    const isKnown = this.#seek(key)
    this.#splice(Number(isKnown), key, value)
    return !isKnown
  }

  /** Returns whether the key was there. */
  delete(key: Uint8Array): boolean {
    const isKnown = this.#seek(key)
    if (isKnown) this.#splice(1)
    return isKnown
  }

  /** The entry gets this rank, which may be `count`. */
  insertAt(rank: number, key: Uint8Array, value: Uint8Array): void {
    this.#seekRank(rank)
    this.#splice(0, key, value)
  }

  replaceAt(rank: number, key: Uint8Array, value: Uint8Array): void {
    this.#seekRank(rank)
    this.#splice(1, key, value)
  }

  /** So many entries must follow the rank. */
  deleteAt(rank: number, count = 1): void {
    for (let left = count; left > 0; ) {
      this.#seekRank(rank)
      const { page, at } = this.#way[0]!
      const leaf = this.#read(page)
      let here = 0
      for (let end = at; end < leaf.length && here < left; here++) end = readEntry(leaf, end)
      if (here === 0) throw damagedCollection('it has fewer members than it counts')
      this.#splice(here)
      left -= here
    }
  }

  /** Where the last search has ended, replaces so many entries of the leaf with one, or with none. */
  #splice(removed: number, key?: Uint8Array, value: Uint8Array = noPage): void {
    const { page, at } = this.#way[0]!
    const { pageBytes } = this.#pages
    const leaf = this.#read(page)
    this.#sought = undefined
    let end = at
    for (let i = 0; i < removed; i++) end = readEntry(leaf, end)
    this.#addToCounts(Number(key !== undefined) - removed)
    const mayBeLong = page === 0 && this.staysInHead
    // A long entry is not written again for a neighbour.
    if (removed === 0 && leaf.length > pageBytes && !mayBeLong && readEntry(leaf, 0) === leaf.length) {
      const entry = encodeEntry(key!, value)
      this.#replace(0, at === 0 ? [entry, leaf] : [leaf, entry], leaf)
      return
    }
    const changed = withGap(leaf, at, end, key === undefined ? 0 : entryBytes(key, value))
    if (key !== undefined) writeEntry(changed, at, key, value)
    if (mayBeLong) this.#write(page, changed)
    else this.#store(0, changed, changed.length < leaf.length, this.#growthAt(at === 0, end === leaf.length))
  }

  #growthAt(isAtStart: boolean, isAtEnd: boolean): Growth {
    return this.#isLast && isAtEnd ? 'last' : this.#isFirst && isAtStart ? 'first' : 'inside'
  }

  /** The ends of a queue change all the time, so their counts are kept in the head. */
  #addToCounts(change: number): void {
    const head = this.#head
    head.count += change
    if (!this.#isCounted || change === 0 || head.height === 0) return
    if (this.#isFirst) head.lackingFirst += change
    else if (this.#isLast) head.lackingLast += change
    else for (let level = 1; level <= head.height; level++) this.#addToCount(this.#way[level]!, change)
  }

  /** Returns the child. */
  #addToCount({ page, at }: Step, change: number): number {
    const inner = this.#read(page)
    const end = readEntry(inner, placeIn(inner, at))
    setCountBefore(inner, end, countBefore(inner, end) + change)
    this.#write(page, inner)
    return childBefore(inner, end)
  }

  /** Writes what the counts lack into the pages, before these are split or joined. */
  #settle(): void {
    const head = this.#head
    const { root, height, lackingFirst, lackingLast } = head
    for (let level = height, page = root; level > 0 && lackingFirst !== 0; level--)
      page = this.#addToCount({ page, at: 0 }, lackingFirst)
    for (let level = height, page = root; level > 0 && lackingLast !== 0; level--)
      page = this.#addToCount({ page, at: lastChild }, lackingLast)
    head.lackingFirst = head.lackingLast = 0
  }

  /** The page of the way at this level has changed. */
  #store(level: number, bytes: Buffer, hasShrunk: boolean, growth: Growth): void {
    const { pageBytes } = this.#pages
    const { page } = this.#way[level]!
    const isRoot = level === this.#head.height
    const isLong = bytes.length > pageBytes
    const pieces = !isLong ? undefined : level === 0 ? splitLeaf(bytes, pageBytes, growth) : splitInner(bytes, growth)
    if (pieces !== undefined && pieces.length > 1) this.#replace(level, pieces)
    else if (bytes.length === 0 && !isRoot) this.#replace(level, [])
    else {
      this.#write(page, bytes)
      // The page at an end of a queue will soon be empty anyway.
      const isThin = hasShrunk && bytes.length < pageBytes / 4 && (level > 0 || !(this.#isFirst || this.#isLast))
      if (isRoot) this.#lower()
      else if (isThin) this.#join(level)
    }
  }

  /** Puts so many pages in the place of that of the way. `stored`: the piece that this one has already. */
  #replace(level: number, pieces: readonly Buffer[], stored?: Buffer): void {
    this.#settle()
    const head = this.#head
    const { page } = this.#way[level]!
    const kept = page === 0 ? undefined : (stored ?? pieces[0])
    if (page === 0) head.leaf = noPage
    else if (kept === undefined) this.#pages.remove(page)
    else if (kept !== stored) this.#pages.write(page, kept)
    const linksFrom = (firstKey: Uint8Array) =>
      pieces.map((piece, i) => {
        const key = i === 0 ? firstKey : level === 0 ? separatorOf(pieces[i - 1]!, piece) : firstKeyOf(piece)
        const count = this.#isCounted ? membersOf(piece, level === 0) : 0
        return encodeLink(key, piece === kept ? page : this.#pages.add(piece), count)
      })
    if (level === head.height) {
      head.root = this.#pages.add(Buffer.concat(linksFrom(noPage)))
      head.height++
      return
    }
    const inner = this.#read(this.#way[level + 1]!.page)
    const at = placeIn(inner, this.#way[level + 1]!.at)
    const end = readEntry(inner, at)
    const changed = spliced(inner, at, end, Buffer.concat(linksFrom(entryAt(inner, at).key)))
    this.#store(level + 1, changed, pieces.length === 0, this.#growthAt(at === 0, end === inner.length))
  }

  /** Joins the page of the way and a neighbour, if both fit into one. */
  #join(level: number): void {
    const { page: parent, at } = this.#way[level + 1]!
    const bounds = boundsOf(this.#read(parent))
    const index = bounds.indexOf(placeIn(this.#read(parent), at))
    for (const first of [index - 1, index]) {
      if (first < 0 || first + 2 >= bounds.length) continue
      const [start, middle, end] = bounds.slice(first, first + 3) as [number, number, number]
      const [left, right] = [middle, end].map((each) => childBefore(this.#read(parent), each)) as [number, number]
      if (this.#read(left).length + this.#read(right).length > this.#pages.pageBytes) continue
      this.#settle()
      const inner = this.#read(parent)
      let added = this.#read(right)
      // The key of its first child counts from now on.
      if (level > 0)
        added = spliced(added, 0, readEntry(added, 0), encodeEntry(entryAt(inner, middle).key, entryAt(added, 0).value))
      this.#write(left, Buffer.concat([this.#read(left), added]))
      this.#pages.remove(right)
      const link = encodeLink(entryAt(inner, start).key, left, countBefore(inner, middle) + countBefore(inner, end))
      this.#store(level + 1, spliced(inner, start, end, link), true, 'inside')
      return
    }
  }

  /** A root with one child gives way to it, and an empty tree has no page. */
  #lower(): void {
    const head = this.#head
    while (head.root !== 0) {
      const root = this.#read(head.root)
      if (head.height === 0 ? root.length > 0 : readEntry(root, 0) < root.length) return
      this.#pages.remove(head.root)
      head.root = head.height === 0 ? 0 : childBefore(root, root.length)
      head.height = Math.max(0, head.height - 1)
    }
  }

  // Checking

  /** Reads all pages, and throws if one is missing or a count is wrong. */
  check(): void {
    const { root, height, count, lackingFirst, lackingLast } = this.#head
    const members = (page: number, level: number, first: number, last: number): number => {
      const bytes = this.#read(page)
      const ends = boundsOf(bytes).slice(1)
      if (page !== 0 && (ends.length === 0 || ends.at(-1) !== bytes.length))
        throw damagedCollection(`page ${page} has no whole entries`)
      if (level === 0) return ends.length
      return ends.reduce((sum, end, i) => {
        const lacking = [i === 0 ? first : 0, i === ends.length - 1 ? last : 0] as const
        const below = members(childBefore(bytes, end), level - 1, ...lacking)
        if (this.#isCounted && below !== countBefore(bytes, end) + lacking[0] + lacking[1])
          throw damagedCollection(`page ${page} has a wrong count`)
        return sum + below
      }, 0)
    }
    if (members(root, height, lackingFirst, lackingLast) !== count)
      throw damagedCollection('its head has a wrong count')
  }
}

function entryAt(page: Buffer, at: number): TreeEntry {
  const end = readEntry(page, at)
  const { keyStart, keyEnd } = entryParts
  return {
    key: keyStart === keyEnd ? noPage : page.subarray(keyStart, keyEnd),
    value: keyEnd === end ? noPage : page.subarray(keyEnd, end),
  }
}

/** Compares the key of the entry that `readEntry` has read last with another key. */
const compareEntry = (page: Uint8Array, key: Uint8Array): number =>
  compareSlices(page, entryParts.keyStart, entryParts.keyEnd, key, 0, key.length)

/** The page with so many bytes, which the caller fills, in place of those from `start` to `end`. The page itself stays. */
function withGap(page: Buffer, start: number, end: number, gap: number): Buffer {
  const { length } = page
  if (gap === 0 && (start === 0 || end === length)) return start === 0 ? page.subarray(end) : page.subarray(0, start)
  const changed = newPage(length - (end - start) + gap)
  if (gap < end - start) {
    copyBytes(page, 0, start, changed, 0)
    copyBytes(page, end, length, changed, start + gap)
  } else {
    // This way needs no views.
    changed.set(page)
    if (end < length && gap > end - start) changed.copyWithin(start + gap, end, length)
  }
  return changed
}

/** As `withGap`, filled with `added`. */
function spliced(page: Buffer, start: number, end: number, added: Buffer): Buffer {
  const changed = withGap(page, start, end, added.length)
  changed.set(added, start)
  return changed
}
