import { copyBytes, noBytes } from '../../bytes/copy-bytes.js'
import { versionOf } from '../../bytes/hybrid-time.js'
import type { BorrowedRecord } from '../../interface/store.js'
import { valueTag } from '../../interface/value-tag.js'
import {
  copyOf,
  damagedCollection,
  emptyRoot,
  hasRedoRecords,
  headBytesMax,
  headParts,
  idAt,
  pagesPrefix,
  readHeadStart,
  readTree,
  type TreeRoot,
  writeHeadStart,
  writeTree,
} from './collection-format.js'
import type { CollectionPlace } from './collection-place.js'
import { leafInHead, Pages } from './pages.js'
import { Scratch } from './scratch.js'
import { awaitSubtrees, estimateSubtrees } from './subtrees.js'
import { Tree } from './tree.js'

export type { CollectionPlace, CollectionRecords } from './collection-place.js'

/** The trees of each collection type, and whether each tree is counted, that is, supports lookups by rank. */
const countedTreesByType = {
  hash: [false],
  list: [true],
  set: [false],
  zset: [true, false],
  stream: [true, false],
} as const

export type CollectionType = keyof typeof countedTreesByType

const types = Object.keys(countedTreesByType) as CollectionType[]

/**
 * Returns the collection type that a record's tag denotes, or `undefined` if the record is not a collection's root
 * (head) record.
 */
export const collectionTypeOf = (tag: number): CollectionType | undefined => types[tag - valueTag.hash]

/** Default size above which a collection's page is split, in bytes. */
export const defaultPageBytes = 1024

/**
 * If a change removes at most this many B-tree pages, they are always deleted when the collection is written to the
 * store. A larger number of pages may be left to the background garbage collector (`Collector`).
 */
const deletedPagesMax = 256
/**
 * After most members of a collection are removed, it can be cheaper to copy the remaining B-tree pages under a new
 * collection id than to delete the removed pages. The copy may write this many bytes for each page deletion that it
 * avoids, and at most `movedBytesMax` in total.
 */
const movedBytesPerPage = 512
const movedBytesMax = 4 << 20

/** A collection that has had fewer pages gets no redo records. A write group changes most of them anyway. */
const redoPagesMin = 32

const scratch = new Scratch()

/**
 * A hash, list, set, sorted set or stream, stored as one or two B-trees. The user's key holds the root (*head*) record,
 * in which small trees are inline. Larger trees add internal records in the same hash slot: one per B-tree page, and an
 * *owner record*, which points back to the user's key.
 *
 * Redis commands open a collection, and use its trees directly or through `Members`, `Fields`, `SortedMembers` or
 * `Stream`. Changes stay in memory until `save`, which must run in an atomic batch. See
 * docs/internals/engine/collections.md.
 */
export class Collection {
  readonly type: CollectionType
  readonly tag: number
  readonly trees: readonly Tree[]
  key: Uint8Array = noBytes
  /** Expiry time in milliseconds since the epoch, or 0 if the collection never expires. */
  expiresAt = 0
  /** Whether a record is stored under the collection's key. */
  exists = false
  /** Backing buffer of `attributes`. Only the first `attributesLength` bytes are stored. */
  attributeBytes: Uint8Array = new Uint8Array(40)
  attributesLength = 0
  readonly #pages: Pages
  readonly #roots: readonly TreeRoot[]
  #deletedPagesMax = deletedPagesMax

  /**
   * Opens a collection. `record` is the record stored under `key`, which must be of the given type, or `undefined` for
   * a new, empty collection. `key` is not copied, so do not modify it.
   */
  constructor(place: CollectionPlace, key: Uint8Array, type: CollectionType, record: BorrowedRecord | undefined) {
    this.type = type
    this.tag = valueTag[type]
    this.#pages = new Pages(place, () => this.#pages.place.storedKey(this.key))
    this.#roots = countedTreesByType[type].map((_, i) => emptyRoot(leafInHead(i)))
    this.trees = this.#roots.map((root, i) => new Tree(root, this.#pages, countedTreesByType[type][i]!))
    this.open(place, key, record)
  }

  /**
   * Reuses this object after `close`, for another collection of the same type. `place` must have the same cache as
   * before.
   */
  open(place: CollectionPlace, key: Uint8Array, record: BorrowedRecord | undefined): void {
    this.#pages.place = place
    this.key = key
    this.exists = record !== undefined
    this.expiresAt = record === undefined ? 0 : record.expiresAt
    if (record !== undefined) this.#readHead(record)
  }

  #readHead(record: BorrowedRecord): void {
    const { bytes, valueEnd } = record
    const pages = this.#pages
    let at = readHeadStart(bytes, record.valueStart, valueEnd)
    this.#setAttributes(bytes, headParts.attributesStart, headParts.attributesEnd)
    if (headParts.nextPage !== 0) pages.open(headParts.nextPage, bytes, headParts.idStart, versionOf(record))
    pages.hasRedo = hasRedoRecords(this.tag, bytes, record.valueStart)
    for (let i = 0; i < this.#roots.length; i++) {
      const root = this.#roots[i]!
      if (at === valueEnd) throw damagedCollection('its head record lacks a tree')
      at = readTree(bytes, at, valueEnd, root)
      if (root.root === 0) {
        root.root = leafInHead(i)
        pages.openLeaf(root.root, bytes, headParts.leafStart, at)
      } else if (pages.nextPage === 0)
        throw damagedCollection('its head record refers to pages, but has no collection id')
    }
    if (at !== valueEnd) throw damagedCollection('its head record has too many trees')
  }

  /** Releases the collection's memory to the cache and discards unsaved changes. The object is empty afterwards. */
  close(): void {
    this.#pages.close()
    if (this.type === 'stream') this.attributeBytes.fill(0)
    this.attributesLength = 0
    this.#deletedPagesMax = deletedPagesMax
    for (let i = 0; i < this.trees.length; i++) this.trees[i]!.cursor.clear()
  }

  get place(): CollectionPlace {
    return this.#pages.place
  }

  /** Switches to another storage context, which must expose the same records and have the same cache. */
  set place(place: CollectionPlace) {
    this.#pages.place = place
  }

  /** Number of members. */
  get size(): number {
    return this.#roots[0]!.count
  }

  /**
   * Type-specific metadata, such as a stream's last id, stored in the record under the collection's key. Empty in a new
   * collection.
   */
  get attributes(): Buffer {
    return copyOf(this.attributeBytes, 0, this.attributesLength)
  }

  set attributes(attributes: Buffer) {
    this.#setAttributes(attributes, 0, attributes.length)
  }

  #setAttributes(source: Uint8Array, start: number, end: number): void {
    if (end - start > this.attributeBytes.length) this.attributeBytes = new Uint8Array(end - start)
    this.attributesLength = copyBytes(source, start, end, this.attributeBytes, 0)
  }

  /**
   * Prefix shared by the keys of all the collection's B-tree pages. `undefined` if the collection is stored entirely in
   * the record under its own key.
   */
  get pagesPrefix(): Buffer | undefined {
    return this.#pages.nextPage === 0 ? undefined : this.#pages.prefix
  }

  /** Whether some of the collection's pages may have redo records. */
  get hasRedo(): boolean {
    return this.#pages.hasRedo
  }

  // Access to pages by number

  get pageBytes(): number {
    return this.#pages.pageBytes
  }

  /** Returns a page's bytes without copying them. The result is valid until the next call. */
  peek(page: number): Pick<BorrowedRecord, 'bytes' | 'valueStart' | 'valueEnd'> {
    return this.#pages.peek(page)
  }

  read(page: number): Buffer {
    return this.#pages.copyOf(page)
  }

  write(page: number, bytes: Buffer): void {
    for (const { cursor } of this.trees) cursor.reset()
    if (bytes.length === 0) this.remove(page)
    else this.#pages.set(page, bytes)
  }

  add(bytes: Buffer): number {
    const page = this.#pages.add()
    this.write(page, bytes)
    return page
  }

  remove(page: number): void {
    this.#pages.remove(page)
  }

  *pageNumbers(): Generator<number, undefined> {
    for (const tree of this.trees) yield* tree.pageNumbers()
  }

  /**
   * Estimates the total size of the collection's page records, in bytes, by sampling at most `leaves` leaves of each
   * tree.
   */
  estimatePageBytes(leaves: number): number {
    let bytes = 0
    for (const { root, height } of this.#roots)
      if (root > 0) bytes += estimateSubtrees(this.#pages, [root], height, leaves)
    return Math.round(bytes)
  }

  // Writing changes to the store, and deleting or copying the collection

  /** Number of pages and redo records that `save` would delete. */
  get removedPages(): number {
    return this.#pages.removed.length + this.#pages.removedRedo.length
  }

  /**
   * Writes the collection's root (head) record, and each changed B-tree page once. An empty collection is deleted
   * instead, unless it is a stream.
   */
  save(): void {
    const pages = this.#pages
    const isDeleted = this.size === 0 && this.type !== 'stream'
    if (pages.nextPage !== 0) {
      // Move inline leaves into pages of their own, to keep the collection's root record small: every change rewrites
      // that record.
      for (let i = 0; i < this.trees.length; i++)
        if (this.trees[i]!.headBytes > 0) this.trees[i]!.cursor.moveLeafOutOfHead()
      // Lists and streams change at their ends, where pages are soon full or gone.
      pages.write(!isDeleted, pages.nextPage > redoPagesMin && this.type !== 'list' && this.type !== 'stream')
    }
    if (!isDeleted) this.#writeHead()
    else {
      if (this.exists) pages.place.heads.deleteFrom(this.key, 0, this.key.length)
      pages.close()
    }
    this.exists = !isDeleted
  }

  #writeHead(): void {
    const { key, trees, attributesLength } = this
    const pages = this.#pages
    const bytes = scratch.withCapacity(
      headBytesMax + attributesLength + trees[0]!.headBytes + (trees[1]?.headBytes ?? 0),
    )
    let at = writeHeadStart(
      bytes,
      this.attributeBytes,
      attributesLength,
      pages.nextPage,
      pages.key,
      idAt,
      pages.hasRedo,
    )
    for (let i = 0; i < trees.length; i++) {
      const length = trees[i]!.headBytes
      const leaf = pages.find(leafInHead(i))
      at = scratch.copyWithViews(pages.memory, leaf, leaf + length, writeTree(bytes, at, this.#roots[i]!, length))
    }
    const version = pages.place.heads.putFrom(key, 0, key.length, bytes, 0, at, this.expiresAt, this.tag, 0)
    if (pages.nextPage !== 0) pages.mark(version)
  }

  /**
   * Avoids deleting pages one by one when a change has removed most of the B-tree. The next `save` then copies the few
   * remaining pages under a new collection id, and the background `Collector` deletes all records of the old id.
   * Returns whether this shortcut was taken.
   *
   * Always returns `false` if `place.batches` is absent, as in a cross-partition transaction. Such a transaction would
   * have to fetch the remaining pages from their partition.
   */
  leaveRemovedPages(): boolean {
    const pages = this.#pages
    if (pages.removed.length <= this.#deletedPagesMax || pages.place.batches === undefined) return false
    // The code below walks the B-trees to estimate the cost of copying their remaining pages. Do not repeat that walk
    // until twice as many pages have been removed.
    this.#deletedPagesMax = 2 * pages.removed.length
    const keptPages: number[] = []
    let bytesLeft = Math.min(movedBytesPerPage * pages.removed.length, movedBytesMax)
    const isUnchanged = (number: number) => pages.find(number) === 0 || !pages.memory.isPinned(pages.find(number))
    for (const number of this.pageNumbers())
      if (isUnchanged(number) && keptPages.push(number) * pages.pageBytes > bytesLeft) return false
    awaitSubtrees(pages, keptPages, 0, 0)
    for (let i = 0; i < keptPages.length && bytesLeft >= 0; i++)
      bytesLeft -= pages.memory.lengthOf(pages.at(keptPages[i]!))
    if (bytesLeft >= 0) pages.moveToNewId(keptPages)
    return bytesLeft >= 0
  }

  /**
   * Deletes the collection's internal records (B-tree pages and owner record) if there are few pages. Returns `false`
   * if they are left to the background `Collector` instead. The caller must delete or replace the record under the
   * collection's key, and must not use this object again.
   */
  deletePages(): boolean {
    if (this.#pages.nextPage === 0) return true
    if (this.#roots.some(({ height }) => height > 1)) return false
    for (const page of [...this.pageNumbers()]) this.remove(page)
    this.#pages.write(false)
    return true
  }

  /**
   * Writes the collection under another key, overwriting any record there. The record under the old key remains.
   *
   * If `transfersPages` is set and both keys are in the same hash slot, the new key takes over the existing B-tree
   * pages and the result is `true`. The caller must then delete only the record under the old key. Otherwise all pages
   * are copied.
   */
  writeTo(place: CollectionPlace, key: Uint8Array, transfersPages: boolean): boolean {
    const pages = this.#pages
    const other = new Collection(place, key, this.type, undefined)
    const prefix = this.pagesPrefix
    const isTransferred =
      transfersPages && prefix?.equals(pagesPrefix(place.storedKey(key), prefix.subarray(idAt))) === true
    try {
      other.expiresAt = this.expiresAt
      other.attributes = this.attributes
      if (prefix !== undefined)
        other.#pages.begin(isTransferred ? prefix.subarray(idAt) : place.newId(), pages.nextPage)
      other.#pages.hasRedo = isTransferred && pages.hasRedo
      for (const [i, root] of this.#roots.entries()) {
        Object.assign(other.#roots[i]!, root)
        if (root.root < 0) other.#pages.set(root.root, pages.copyOf(root.root))
        else if (!isTransferred) awaitSubtrees(pages, [root.root], root.height, 0)
      }
      if (!isTransferred) for (const number of this.pageNumbers()) this.#copyPage(number, other.#pages)
      other.save()
    } finally {
      other.close()
    }
    return isTransferred
  }

  #copyPage(number: number, target: Pages): void {
    // Each asynchronous page read restarts the request, so a request switches to synchronous reads after a certain
    // number of tree searches. Count each copied page as a search, so that a large copy switches soon.
    this.#pages.cache.loads.searches++
    const { bytes, valueStart, valueEnd } = this.#pages.peek(number)
    if (bytes === this.#pages.memory.bytes) target.put(number, bytes, valueStart, valueEnd)
    else {
      // Copy the page first, because a write may overwrite borrowed bytes.
      const copy = scratch.withCapacity(valueEnd - valueStart)
      target.put(number, copy, 0, copyBytes(bytes, valueStart, valueEnd, copy, 0))
    }
  }

  /**
   * Verifies the collection by reading all its pages.
   *
   * @throws `DamagedCollection` if a page is missing or a count is wrong.
   */
  check(): void {
    for (const tree of this.trees) tree.check()
    if (this.type === 'zset' && this.trees[1]!.count !== this.size)
      throw damagedCollection('its member tree and its score tree disagree')
  }
}
