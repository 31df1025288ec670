import { hiddenSpace } from '../../hidden-key-format.js'
import { kindOf } from '../../spaces.js'
import type { BorrowedRecord, Store } from '../../store.js'
import { valueTag } from '../../value-tag.js'
import {
  copyOf,
  damagedCollection,
  decodeHead,
  emptyTree,
  encodeHead,
  type Head,
  inSpace,
  noPage,
  pageNumberBytesMax,
  pagesPrefix,
  writePageNumber,
} from './collection-format.js'
import { type PageSlice, type Pages, Tree } from './tree.js'

/** For each type: whether its trees are counted. */
const treesOf = {
  hash: [false],
  list: [true],
  set: [false],
  zset: [true, false],
  stream: [true, false],
} as const

export type CollectionType = keyof typeof treesOf

const types = Object.keys(treesOf) as CollectionType[]

/** `undefined`: a record with this tag is no head of a collection. */
export const collectionTypeOf = (tag: number): CollectionType | undefined => types[tag - valueTag.hash]

export const defaultPageBytes = 1024

/** A store, or what a command sees of it. */
export type CollectionRecords = Pick<Store, 'borrow' | 'putFrom' | 'deleteFrom'>

/** Where collections are. All that a command does with them must be inside one `atomic`. */
export interface CollectionPlace {
  /** Has the heads. It may add a prefix to their keys. */
  readonly heads: CollectionRecords
  /** Has the pages and the owner records, under their own keys. */
  readonly hidden: CollectionRecords
  /** The key of a head, as `hidden` would have it. */
  storedKey(key: Uint8Array): Uint8Array
  /** Returns 8 random bytes. */
  newId(): Buffer
  readonly pageBytes: number
  /** Is called for each page that is read or written. It may throw, to end a command that takes too long. */
  onPage?(): void
}

interface KnownPage {
  readonly page: number
  /** Empty: it is removed. */
  bytes: Buffer
  isChanged: boolean
}

/** A command that looks at more pages probably looks at the same ones again, so it keeps copies. */
const peeksMax = 16

/** The trees under one key, for one command. Changes stay in memory until `save`. docs/engine/collections.md */
export class Collection implements Pages {
  readonly key: Uint8Array
  readonly type: CollectionType
  readonly trees: readonly Tree[]
  /** 0: never. */
  expiresAt: number
  /** Whether its key has a record. */
  exists: boolean
  readonly #place: CollectionPlace
  readonly #head: Head
  /** Whether its owner record is in the store. */
  #isOwned: boolean
  /** Of the page that was used last. */
  #pageKey: Buffer | undefined
  #known: Map<number, KnownPage> | undefined
  #changed: KnownPage[] = []
  #peeks = 0

  /** `record`: its head, which must be of this type. Without one it is empty. `key` must stay as it is. */
  constructor(place: CollectionPlace, key: Uint8Array, type: CollectionType, record: BorrowedRecord | undefined) {
    const head = record && decodeHead(record.bytes, record.valueStart, record.valueEnd)
    if (head !== undefined && head.trees.length !== treesOf[type].length)
      throw damagedCollection('its head lacks a tree')
    this.type = type
    this.expiresAt = record?.expiresAt ?? 0
    this.exists = record !== undefined
    this.#place = place
    this.key = key
    this.#head = head ?? { attributes: noPage, id: undefined, nextPage: 0, trees: treesOf[type].map(emptyTree) }
    this.#isOwned = this.#head.id !== undefined
    this.trees = this.#head.trees.map((tree, i) => new Tree(tree, this, treesOf[type][i]!))
  }

  /** Its members. */
  get size(): number {
    return this.#head.trees[0]!.count
  }

  /** What its type keeps in the head. Empty at first. */
  get attributes(): Buffer {
    return this.#head.attributes
  }

  set attributes(attributes: Buffer) {
    this.#head.attributes = attributes
  }

  /** What the keys of its pages begin with. `undefined`: it is small, and has no hidden record. */
  get pagesPrefix(): Buffer | undefined {
    const { id } = this.#head
    return id && pagesPrefix(this.#place.storedKey(this.key), id)
  }

  get #keyRoom(): Buffer {
    this.#pageKey ??= pagesPrefix(this.#place.storedKey(this.key), this.#head.id!, pageNumberBytesMax)
    return this.#pageKey
  }

  // Pages

  get pageBytes(): number {
    return this.#place.pageBytes
  }

  #borrow(page: number): BorrowedRecord {
    this.#place.onPage?.()
    const key = this.#keyRoom
    const record = this.#place.hidden.borrow(key, 0, writePageNumber(key, page))
    if (record === undefined || kindOf(record.tag) !== 'page') throw damagedCollection(`page ${page} is missing`)
    return record
  }

  peek(page: number): PageSlice {
    if (this.#known?.has(page) !== true && ++this.#peeks <= peeksMax) return this.#borrow(page)
    const bytes = this.read(page)
    return { bytes, valueStart: 0, valueEnd: bytes.length }
  }

  read(page: number): Buffer {
    const known = this.#known?.get(page)
    if (known !== undefined) return known.bytes
    const { bytes, valueStart, valueEnd } = this.#borrow(page)
    return this.#keep(page, copyOf(bytes, valueStart, valueEnd)).bytes
  }

  #keep(page: number, bytes: Buffer): KnownPage {
    const known = { page, bytes, isChanged: false }
    this.#known ??= new Map()
    this.#known.set(page, known)
    return known
  }

  write(page: number, bytes: Buffer): void {
    const known = this.#known?.get(page) ?? this.#keep(page, bytes)
    known.bytes = bytes
    if (!known.isChanged) this.#changed.push(known)
    known.isChanged = true
  }

  add(bytes: Buffer): number {
    const head = this.#head
    head.id ??= this.#place.newId()
    const page = Math.max(1, head.nextPage)
    head.nextPage = page + 1
    this.write(page, bytes)
    return page
  }

  remove(page: number): void {
    this.write(page, noPage)
  }

  *pageNumbers(): Generator<number, undefined> {
    for (const tree of this.trees) yield* tree.pageNumbers()
  }

  // Storing

  /** Writes the head, and each changed page once. A collection without members is deleted, unless it is a stream. */
  save(): void {
    const head = this.#head
    const isGone = this.size === 0 && this.type !== 'stream'
    if (head.id !== undefined) {
      // The head is written with each change, so it stays short.
      for (const tree of head.trees)
        if (tree.leaf.length > 0) Object.assign(tree, { root: this.add(tree.leaf), leaf: noPage })
      this.#saveHidden(!isGone)
    }
    if (isGone) {
      if (this.exists) this.#place.heads.deleteFrom(this.key, 0, this.key.length)
      this.#forgetId()
    } else put(this.#place.heads, this.key, encodeHead(head), this.expiresAt, valueTag[this.type])
    this.exists = !isGone
  }

  #saveHidden(isOwned: boolean): void {
    const place = this.#place
    const key = this.#keyRoom
    for (const known of this.#changed) {
      place.onPage?.()
      const { page, bytes } = known
      const keyEnd = writePageNumber(key, page)
      if (bytes.length === 0) place.hidden.deleteFrom(key, 0, keyEnd)
      else place.hidden.putFrom(key, 0, keyEnd, bytes, 0, bytes.length, 0, valueTag.page, 0)
      known.isChanged = false
    }
    this.#changed = []
    if (isOwned === this.#isOwned) return
    const ownerKey = inSpace(key, hiddenSpace.owner)
    if (isOwned) put(place.hidden, ownerKey, place.storedKey(this.key), 0, valueTag.page)
    else place.hidden.deleteFrom(ownerKey, 0, ownerKey.length)
    this.#isOwned = isOwned
  }

  #forgetId(): void {
    this.#head.id = this.#pageKey = this.#known = undefined
    this.#head.nextPage = 0
  }

  /**
   * Deletes its hidden records if they are few, and leaves the head to the caller, who must not use this object any more.
   * False: they are left to the collector.
   */
  deletePages(): boolean {
    if (this.#head.trees.some(({ height }) => height > 1)) return false
    if (this.#head.id === undefined) return true
    for (const page of [...this.pageNumbers()]) this.remove(page)
    this.#saveHidden(false)
    return true
  }

  /**
   * Writes it under another key, over any record there. Its own head stays. With `givesPages` and a key in the same slot, the pages
   * change their owner, and the result is true: then only delete the old head. Otherwise all pages are copied.
   */
  writeTo(place: CollectionPlace, key: Uint8Array, givesPages: boolean): boolean {
    const other = new Collection(place, key, this.type, undefined)
    const { attributes, id, nextPage, trees } = this.#head
    const isGiven = givesPages && id !== undefined && pagesPrefix(place.storedKey(key), id).equals(this.pagesPrefix!)
    other.expiresAt = this.expiresAt
    Object.assign(other.#head, { attributes, id: isGiven ? id : id && place.newId(), nextPage })
    for (const [i, tree] of trees.entries()) Object.assign(other.#head.trees[i]!, tree)
    if (!isGiven) for (const page of this.pageNumbers()) other.write(page, this.read(page))
    other.save()
    return isGiven
  }

  /** Reads all pages, and throws if one is missing or a count is wrong. */
  check(): void {
    for (const tree of this.trees) tree.check()
    if (this.type === 'zset' && this.trees[1]!.count !== this.size) throw damagedCollection('its trees differ')
  }
}

function put(records: CollectionRecords, key: Uint8Array, value: Uint8Array, expiresAt: number, tag: number): void {
  records.putFrom(key, 0, key.length, value, 0, value.length, expiresAt, tag, 0)
}
