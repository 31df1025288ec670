import { copyBytes, noBytes } from '../../bytes/copy-bytes.js'
import { versionOf } from '../../bytes/hybrid-time.js'
import type { BorrowedRecord } from '../../store.js'
import { valueTag } from '../../value-tag.js'
import {
  copyOf,
  damagedCollection,
  emptyRoot,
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

/** For each type: whether its trees are counted. */
const countedTreesByType = {
  hash: [false],
  list: [true],
  set: [false],
  zset: [true, false],
  stream: [true, false],
} as const

export type CollectionType = keyof typeof countedTreesByType

const types = Object.keys(countedTreesByType) as CollectionType[]

/** `undefined`: a record with this tag is no head of a collection. */
export const collectionTypeOf = (tag: number): CollectionType | undefined => types[tag - valueTag.hash]

export const defaultPageBytes = 1024

/** So many removed pages are always deleted at once. */
const deletedPagesMax = 256
/** To spare the deletion of a page, so many bytes may be written again, up to the most. */
const movedBytesPerPage = 512
const movedBytesMax = 4 << 20

const scratch = new Scratch()

/** The trees under one key. Changes stay in memory until `save`. docs/engine/collections.md */
export class Collection {
  readonly type: CollectionType
  readonly tag: number
  readonly trees: readonly Tree[]
  key: Uint8Array = noBytes
  /** 0: never. */
  expiresAt = 0
  /** Whether its key has a record. */
  exists = false
  /** Its first `attributesLength` bytes are the `attributes`. */
  attributeBytes: Uint8Array = new Uint8Array(40)
  attributesLength = 0
  readonly #pages: Pages
  readonly #roots: readonly TreeRoot[]
  #deletedPagesMax = deletedPagesMax

  /** `record`: its head, which must be of this type. Without one it is empty. `key` must stay as it is. */
  constructor(place: CollectionPlace, key: Uint8Array, type: CollectionType, record: BorrowedRecord | undefined) {
    this.type = type
    this.tag = valueTag[type]
    this.#pages = new Pages(place, () => this.#pages.place.storedKey(this.key))
    this.#roots = countedTreesByType[type].map((_, i) => emptyRoot(leafInHead(i)))
    this.trees = this.#roots.map((root, i) => new Tree(root, this.#pages, countedTreesByType[type][i]!))
    this.open(place, key, record)
  }

  /** Uses a closed one again, for a place with the same cache. */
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
    for (let i = 0; i < this.#roots.length; i++) {
      const root = this.#roots[i]!
      if (at === valueEnd) throw damagedCollection('its head lacks a tree')
      at = readTree(bytes, at, valueEnd, root)
      if (root.root === 0) {
        root.root = leafInHead(i)
        pages.openLeaf(root.root, bytes, headParts.leafStart, at)
      } else if (pages.nextPage === 0) throw damagedCollection('its head has pages and no id')
    }
    if (at !== valueEnd) throw damagedCollection('its head has too many trees')
  }

  /** Gives its memory back to the cache. What was not saved is lost, and it is empty. */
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

  /** It must show the same records, and have the same cache. */
  set place(place: CollectionPlace) {
    this.#pages.place = place
  }

  /** Its members. */
  get size(): number {
    return this.#roots[0]!.count
  }

  /** What its type keeps in the head. Empty at first. */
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

  /** What the keys of its pages begin with. `undefined`: it is small, and has no hidden record. */
  get pagesPrefix(): Buffer | undefined {
    return this.#pages.nextPage === 0 ? undefined : this.#pages.prefix
  }

  // Pages by their numbers

  get pageBytes(): number {
    return this.#pages.pageBytes
  }

  /** Without a copy. Valid until the next call. */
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

  /** Estimates the bytes of its hidden records, from at most so many leaves of each tree. */
  estimatePageBytes(leaves: number): number {
    let bytes = 0
    for (const { root, height } of this.#roots)
      if (root > 0) bytes += estimateSubtrees(this.#pages, [root], height, leaves)
    return Math.round(bytes)
  }

  // Storing

  /** How many pages `save` would delete. */
  get removedPages(): number {
    return this.#pages.removed.length
  }

  /** Writes the head, and each changed page once. A collection without members is deleted, unless it is a stream. */
  save(): void {
    const pages = this.#pages
    const isDeleted = this.size === 0 && this.type !== 'stream'
    if (pages.nextPage !== 0) {
      // The head is written with each change, so it stays short.
      for (let i = 0; i < this.trees.length; i++)
        if (this.trees[i]!.headBytes > 0) this.trees[i]!.cursor.moveLeafOutOfHead()
      pages.write(!isDeleted)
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
    let at = writeHeadStart(bytes, this.attributeBytes, attributesLength, pages.nextPage, pages.key, idAt)
    for (let i = 0; i < trees.length; i++) {
      const length = trees[i]!.headBytes
      const leaf = pages.find(leafInHead(i))
      at = scratch.copyWithViews(pages.memory, leaf, leaf + length, writeTree(bytes, at, this.#roots[i]!, length))
    }
    const version = pages.place.heads.putFrom(key, 0, key.length, bytes, 0, at, this.expiresAt, this.tag, 0)
    if (pages.nextPage !== 0) pages.mark(version)
  }

  /**
   * After a change that has removed most of its pages, it is cheaper to write the others under a new id than to delete these.
   * True: `save` will do so, and leave the old id to the collector. Not without `batches`: a transaction would have to fetch the pages.
   */
  leaveRemovedPages(): boolean {
    const pages = this.#pages
    if (pages.removed.length <= this.#deletedPagesMax || pages.place.batches === undefined) return false
    // The next changes need not look again.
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
   * Deletes its hidden records if they are few, and leaves the head to the caller, who must not use this object any more.
   * False: they are left to the collector.
   */
  deletePages(): boolean {
    if (this.#pages.nextPage === 0) return true
    if (this.#roots.some(({ height }) => height > 1)) return false
    for (const page of [...this.pageNumbers()]) this.remove(page)
    this.#pages.write(false)
    return true
  }

  /**
   * Writes it under another key, over any record there. Its own head stays. With `transfersPages` and a key in the same slot, the pages
   * change their owner, and the result is true: then only delete the old head. Otherwise all pages are copied.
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
    // So it does not begin again for each page beyond those that it has waited for.
    this.#pages.cache.loads.searches++
    const { bytes, valueStart, valueEnd } = this.#pages.peek(number)
    if (bytes === this.#pages.memory.bytes) target.put(number, bytes, valueStart, valueEnd)
    else {
      // A write may change what was borrowed.
      const copy = scratch.withCapacity(valueEnd - valueStart)
      target.put(number, copy, 0, copyBytes(bytes, valueStart, valueEnd, copy, 0))
    }
  }

  /** Reads all pages, and throws if one is missing or a count is wrong. */
  check(): void {
    for (const tree of this.trees) tree.check()
    if (this.type === 'zset' && this.trees[1]!.count !== this.size) throw damagedCollection('its trees differ')
  }
}
