import { copyBytes, wideBytes } from '../../bytes/copy-bytes.js'
import type { BorrowedRecord } from '../../interface/store.js'
import { valueTag } from '../../interface/value-tag.js'
import { hiddenSpace } from '../../keys/hidden-key-format.js'
import { kindOf } from '../../keys/spaces.js'
import { borrowPlain } from '../../store-parts/plain-reads.js'
import {
  copyOf,
  damagedCollection,
  idAt,
  idBytes,
  inSpace,
  ownerKeyBytes,
  pageNumberBytesMax,
  writePageNumber,
  writePagesSlot,
} from './collection-format.js'
import type { CollectionPlace } from './collection-place.js'
import { PageCache } from './page-cache.js'
import { noImage } from './page-images.js'
import { pageNotLoaded } from './page-loads.js'
import { defaultPageCapacity, type PageMemory, pageState } from './page-memory.js'
import {
  applyEdits,
  beginRedo,
  edits,
  encodeEdits,
  hasRedoMark,
  redoBytesMax,
  redoMark,
  writeRedoSuffix,
} from './redo-format.js'
import { Scratch } from './scratch.js'

const fewPages = 32
/** A redo record may be this many times shorter than its page. Near this ratio, the fewest bytes are written. */
const redoRatio = 4

/** Holds a page while its redo record is applied, or while it is written with `redoMark`. */
const scratch = new Scratch()

type PageBytes = Pick<BorrowedRecord, 'bytes' | 'valueStart' | 'valueEnd'>

/**
 * Returns the cost of reading or writing a B-tree page of this size: 1, plus 1 for each 4 KiB. The cost is passed to
 * `CollectionPlace.onPage`, which can abort a command that does too much work.
 */
const pagesFor = (bytes: number): number => 1 + (bytes >> 12)

/**
 * Returns the pseudo page number of a leaf stored inline in the collection's root record: -1 for the first B-tree, and
 * -2 for the second.
 */
export const leafInHead = (tree: number): number => ~tree

/**
 * The B-tree pages of one open collection, owned by its `Collection` and shared by its trees. Pages are loaded into the
 * cache on demand and modified in place. Dirty pages stay pinned until `write` stores them. After the first change,
 * other commands cannot use the cached pages until `mark` has recorded the collection's new version.
 *
 * Of a page that keeps changing, only the changes are written, to its redo record. The cache has a copy of that record
 * under the negated generation. If the copy has been evicted, the whole page is written again.
 *
 * Unless stated otherwise, methods take a page number and return the page's address in `memory`.
 */
export class Pages {
  readonly cache: PageCache
  readonly memory: PageMemory
  place: CollectionPlace
  /** Size above which a page is split, in bytes. */
  readonly pageBytes: number
  /** Next page number to allocate. 0 if the collection has never had a page, and therefore has no id. */
  nextPage = 0
  /** Reusable buffer for page keys. It always holds the collection's id, at `idAt`. */
  readonly key: Uint8Array = new Uint8Array(ownerKeyBytes + pageNumberBytesMax + 1)
  /** Numbers of removed pages that are still in the store. `write` deletes them. */
  removed: number[] = []
  /** Those of the `removed` pages that may have a redo record. */
  removedRedo: number[] = []
  /** Whether any page may have a redo record. */
  hasRedo = false
  /** The number that, together with a page number, identifies this collection's pages in the `PageCache`. */
  generation = 0
  readonly #storedKey: () => Uint8Array
  #hasSlot = false
  /**
   * Pages from this number upwards are new, and exist only in memory. 0 if none of the collection's pages are in the
   * store yet, nor the record that maps its id to its key.
   */
  #firstNew = 0
  #isMarked = false
  readonly #leaves = [0, 0]
  readonly #dirty: number[] = []
  /** For each dirty page, its address in `PageImages`, or `noImage`. */
  readonly #images: number[] = []

  /** `storedKey` returns the collection's full key in the store. */
  constructor(place: CollectionPlace, storedKey: () => Uint8Array) {
    this.place = place
    this.cache = place.cache ?? new PageCache(0)
    this.memory = this.cache.memory
    this.pageBytes = place.pageBytes
    this.#storedKey = storedKey
  }

  /**
   * Opens the pages of an existing collection, whose id begins at `source[at]`. Cached pages are reused if they belong
   * to this `version` of the collection's root record.
   */
  open(nextPage: number, source: Uint8Array, at: number, version: number): void {
    const { batches } = this.place
    this.nextPage = this.#firstNew = nextPage
    copyBytes(source, at, at + idBytes, this.key, idAt)
    this.generation = batches === undefined ? 0 : this.cache.generationOf(this.key, idAt, version, batches)
    this.#isMarked = true
    if (this.generation !== 0) return
    this.generation = this.cache.newGeneration()
    this.mark(version)
  }

  /** Records in the cache that the pages in memory belong to this version of the collection's root record. */
  mark(version: number): void {
    const { batches } = this.place
    this.#isMarked = true
    if (batches !== undefined) this.cache.mark(this.key, idAt, version, batches, this.generation)
  }

  /** Discards unwritten changes, and resets this object for reuse. */
  close(): void {
    for (; this.#dirty.length > 0; this.#popDirty()) this.#drop(this.#dirty.at(-1)!)
    this.#drop(leafInHead(0))
    this.#drop(leafInHead(1))
    if (this.removed.length > 0) this.removed = []
    if (this.removedRedo.length > 0) this.removedRedo = []
    this.nextPage = this.#firstNew = 0
    this.#hasSlot = this.#isMarked = this.hasRedo = false
  }

  #popDirty(): void {
    this.#dirty.pop()
    if (this.#images.pop() !== noImage) this.cache.images.release()
  }

  // Finding pages in the cache, and loading them from the store

  /** Returns a page's address, or 0 if the page is not in memory. */
  find(number: number): number {
    return number < 0 ? this.#leaves[~number]! : this.memory.find(this.generation, number)
  }

  /** Returns a page's address, loading the page from the store if necessary. */
  at(number: number): number {
    if (number < 0) return this.#leaves[~number] || this.#addLeaf(number, 0)
    const page = this.memory.find(this.generation, number)
    if (page === 0) return this.#load(number)
    this.cache.hits++
    return page
  }

  #load(number: number): number {
    const { bytes, valueStart, valueEnd } = this.#borrow(number)
    const page = this.memory.add(this.generation, number, Math.max(defaultPageCapacity, valueEnd - valueStart))
    this.#fill(page, bytes, valueStart, valueEnd)
    if (bytes === scratch.bytes) this.memory.setStored(page, pageState.redone)
    return page
  }

  #fill(page: number, source: Uint8Array, start: number, end: number): void {
    copyBytes(source, start, end, this.memory.bytes, page)
    this.memory.setLength(page, end - start)
  }

  #addLeaf(number: number, length: number): number {
    const page = this.memory.add(0, 0, Math.max(defaultPageCapacity, length))
    this.memory.setPinned(page, true)
    this.#leaves[~number] = page
    return page
  }

  /**
   * Copies a leaf that is stored inline in the collection's root record into memory, while the collection is being
   * opened.
   */
  openLeaf(number: number, source: Uint8Array, start: number, end: number): void {
    if (end > start) this.#fill(this.#addLeaf(number, end - start), source, start, end)
  }

  /** Returns a page's bytes without adding the page to the cache. The result is valid until the next call. */
  peek(number: number): PageBytes {
    const page = number < 0 ? this.at(number) : this.memory.peek(this.generation, number)
    if (page === 0) return this.#borrow(number)
    this.place.onPage?.(pagesFor(this.memory.lengthOf(page)))
    this.cache.hits++
    return { bytes: this.memory.bytes, valueStart: page, valueEnd: page + this.memory.lengthOf(page) }
  }

  copyOf(number: number): Buffer {
    const { bytes, valueStart, valueEnd } = this.peek(number)
    return copyOf(bytes, valueStart, valueEnd)
  }

  /**
   * Reads a page from the store. If it has a redo record, the result is in `scratch`. Throws `pageNotLoaded` if the
   * request should wait for an asynchronous read instead.
   */
  #borrow(number: number): PageBytes {
    if (this.cache.loads.mayWait && this.startLoading(number)) throw pageNotLoaded
    this.cache.misses++
    const record = this.#borrowRecord(this.#keyEnd(number))
    if (record === undefined) throw damagedCollection(`page ${number} is missing`)
    const { bytes, valueStart, valueEnd } = record
    this.place.onPage?.(pagesFor(valueEnd - valueStart))
    if (!hasRedoMark(bytes, valueStart, valueEnd)) return record
    const page = scratch.withCapacity(valueEnd - valueStart + redoBytesMax)
    const length = copyBytes(bytes, valueStart + redoMark.length, valueEnd, page, 0)
    const redo = this.#borrowRecord(this.#redoKeyEnd(number))
    if (redo === undefined) throw damagedCollection(`the redo record of page ${number} is missing`)
    return {
      bytes: page,
      valueStart: 0,
      valueEnd: applyEdits(page, length, redo.bytes, redo.valueStart, redo.valueEnd),
    }
  }

  #borrowRecord(keyEnd: number): BorrowedRecord | undefined {
    // Always verify the checksum: the page stays cached, and a later command could write a corrupt page back with a
    // valid checksum.
    const record = borrowPlain(this.place.hidden, this.key, 0, keyEnd, false)
    return record !== undefined && kindOf(record.tag) === 'page' ? record : undefined
  }

  /**
   * Starts reading a page from disk unless it is already in memory. Returns whether the page is being loaded. See
   * `PageLoads.startLoading`.
   */
  startLoading(number: number): boolean {
    if (number <= 0 || this.memory.peek(this.generation, number) !== 0) return false
    const { loads } = this.cache
    const isLoading = loads.startLoading(this.key, this.#keyEnd(number))
    return (this.hasRedo && loads.startLoading(this.key, this.#redoKeyEnd(number))) || isLoading
  }

  #redoKeyEnd(number: number): number {
    return writeRedoSuffix(this.key, this.#keyEnd(number))
  }

  #keyEnd(number: number): number {
    if (!this.#hasSlot) writePagesSlot(this.key, this.#storedKey())
    this.#hasSlot = true
    return writePageNumber(this.key, number)
  }

  /** Prefix shared by the keys of all the collection's pages. */
  get prefix(): Buffer {
    this.#keyEnd(0)
    return inSpace(this.key, hiddenSpace.page)
  }

  // Modifying, adding and removing pages in memory

  #markChanged(): void {
    this.cache.changes++
    if (this.#isMarked) this.cache.invalidate(this.key, idAt)
    this.#isMarked = false
  }

  /** Marks a page as dirty and pins it, so that the caller can modify its bytes. */
  change(number: number): number {
    const { memory } = this
    const page = this.find(number) || this.at(number)
    this.#markChanged()
    if (memory.isPinned(page)) return page
    memory.setPinned(page, true)
    this.cache.changedBytes += memory.lengthOf(page)
    this.#dirty.push(number)
    const isPlain = memory.stateOf(page) === pageState.plain
    this.#images.push(isPlain ? noImage : this.cache.images.add(memory.bytes, page, memory.lengthOf(page)))
    this.place.onPage?.()
    return page
  }

  /**
   * Replaces the bytes `[start, end)` of a page with `gap` uninitialised bytes, which the caller must fill. The page
   * may move.
   */
  splice(number: number, start: number, end: number, gap: number): number {
    const { memory } = this
    let page = this.change(number)
    const before = memory.lengthOf(page)
    const length = before + gap - (end - start)
    page = memory.withCapacity(page, length)
    if (number < 0) this.#leaves[~number] = page
    if (end < before && length !== before) memory.bytes.copyWithin(page + start + gap, page + end, page + before)
    memory.setLength(page, length)
    this.cache.changedBytes += gap
    return page
  }

  /**
   * Fast path for appends: lengthens a page by `added` bytes in place, and returns whether it did. The page must be
   * dirty, and still be at address `page`. Its new length must not exceed `pageBytes`, and must leave `wideBytes` of
   * free capacity, because the fast copy routine may write that far past the end.
   */
  extend(number: number, page: number, added: number): boolean {
    const { memory } = this
    if (memory.peek(this.generation, number) !== page || !memory.isPinned(page)) return false
    const length = memory.lengthOf(page) + added
    if (length > this.pageBytes || length + wideBytes > defaultPageCapacity) return false
    memory.setLength(page, length)
    this.cache.changedBytes += added
    return true
  }

  /** Adds a page with a copy of `memory.bytes[start, end)`, and returns its page number. */
  add(start = 0, end = 0): number {
    const { memory } = this
    if (this.nextPage === 0) this.begin(this.place.newId(), 1)
    const number = this.nextPage++
    const page = memory.add(this.generation, number, Math.max(defaultPageCapacity, end - start))
    if (end > start) memory.bytes.copyWithin(page, start, end)
    memory.setLength(page, end - start)
    this.change(number)
    return number
  }

  /** Replaces a page's entire content, without reading the old content from the store. */
  set(number: number, source: Uint8Array): void {
    if (number > 0 && this.find(number) === 0) {
      if (this.#mayHaveRedo(number)) this.removedRedo.push(number)
      this.memory.add(this.generation, number, defaultPageCapacity)
    }
    this.#fill(this.splice(number, 0, 0, source.length), source, 0, source.length)
  }

  /** Assigns an id to a collection that has none yet. */
  begin(id: Uint8Array, nextPage: number): void {
    this.key.set(id, idAt)
    this.nextPage = nextPage
    this.generation = this.cache.newGeneration()
  }

  remove(number: number): void {
    this.#markChanged()
    if (this.#mayHaveRedo(number)) this.removedRedo.push(number)
    this.#drop(number)
    if (number > 0 && number < this.#firstNew) this.removed.push(number)
  }

  #mayHaveRedo(number: number): boolean {
    if (!this.hasRedo || number < 0 || number >= this.#firstNew) return false
    const page = this.memory.peek(this.generation, number)
    return page === 0 || this.memory.stateOf(page) === pageState.redone
  }

  /**
   * Removes several pages. If there are many and none is dirty, their cached copies are not freed one by one: they are
   * unreachable, and are evicted later.
   */
  removeAll(numbers: readonly number[]): void {
    const dirty = this.#dirty
    if (numbers.length > fewPages && dirty.length <= fewPages && !dirty.some((each) => numbers.includes(each))) {
      this.#markChanged()
      this.removed.push(...numbers)
      if (this.hasRedo) this.removedRedo.push(...numbers.filter((number) => this.#mayHaveRedo(number)))
    } else for (const number of numbers) this.remove(number)
  }

  #drop(number: number): void {
    const page = this.find(number)
    if (page !== 0) this.memory.free(page)
    if (number < 0) this.#leaves[~number] = 0
  }

  /**
   * Switches the collection to a new id, under which `write` stores the given pages and the dirty ones. The background
   * `Collector` deletes all records of the old id.
   */
  moveToNewId(numbers: readonly number[]): void {
    for (const number of numbers) this.change(number)
    this.key.set(this.place.newId(), idAt)
    this.#firstNew = 0
    this.removed = []
    this.removedRedo = []
    this.hasRedo = false
  }

  // Writing pages to the store

  /**
   * Writes each dirty B-tree page once, and deletes the removed pages. `hasHead` is `false` if the collection itself is
   * being deleted. The owner record, which maps the collection's id back to its key, is created with the first pages
   * and deleted with the collection. `wantsRedo` says whether the collection would gain from redo records.
   */
  write(hasHead: boolean, wantsRedo = false): void {
    const { memory, place, key, removed } = this
    const dirty = this.#dirty
    const mayRedo = wantsRedo && place.admitRedo?.() === true
    while (this.removedRedo.length > 0) place.hidden.deleteFrom(key, 0, this.#redoKeyEnd(this.removedRedo.pop()!))
    while (removed.length > 0) {
      place.onPage?.()
      place.hidden.deleteFrom(key, 0, this.#keyEnd(removed.pop()!))
    }
    for (; dirty.length > 0; this.#popDirty()) {
      const number = dirty[dirty.length - 1]!
      const page = this.find(number)
      if (page === 0 || !memory.isPinned(page)) continue
      const isStored = number < this.#firstNew
      if (mayRedo && isStored && this.#writeChanges(number, page, this.#images[dirty.length - 1]!)) continue
      this.put(number, memory.bytes, page, page + memory.lengthOf(page))
      if (isStored && memory.stateOf(page) === pageState.redone)
        place.hidden.deleteFrom(key, 0, this.#redoKeyEnd(number))
      memory.setStored(page, mayRedo ? pageState.rewritten : pageState.plain)
    }
    if (hasHead !== this.#firstNew > 0) this.#writeOwner(hasHead)
    this.#firstNew = hasHead ? this.nextPage : 0
  }

  /**
   * Appends a page's changes to its redo record, or writes the page with an empty one. Returns `false`, and writes
   * nothing, if the changes are large or unknown, or if the page's redo record is not cached.
   */
  #writeChanges(number: number, page: number, image: number): boolean {
    if (image === noImage) return false
    const { memory, generation } = this
    const { images } = this.cache
    const length = memory.lengthOf(page)
    const added = encodeEdits(images.view, image, images.lengthOf(image), memory, page, length)
    if (added === 0) {
      memory.setPinned(page, false)
      return true
    }
    const bytesMax = Math.min(redoBytesMax, length / redoRatio)
    const isRedone = memory.stateOf(page) === pageState.redone
    let redo = memory.find(-generation, number)
    if (added > bytesMax || (isRedone && redo === 0)) return false
    if (isRedone && memory.lengthOf(redo) + added <= bytesMax)
      memory.setLength(redo, copyBytes(edits, 0, added, memory.bytes, redo + memory.lengthOf(redo)) - redo)
    else {
      const marked = scratch.withCapacity(redoMark.length + length)
      marked.set(redoMark)
      this.put(number, marked, 0, copyBytes(memory.bytes, page, page + length, marked, redoMark.length))
      redo ||= memory.add(-generation, number, redoBytesMax)
      memory.setLength(redo, beginRedo(memory.bytes, redo, page, page + length))
    }
    const end = redo + memory.lengthOf(redo)
    this.place.hidden.putFrom(this.key, 0, this.#redoKeyEnd(number), memory.bytes, redo, end, 0, valueTag.page, 0)
    memory.setStored(page, pageState.redone)
    this.hasRedo = true
    return true
  }

  /** Writes a page directly to the store, bypassing the cache. */
  put(number: number, source: Uint8Array, start: number, end: number): void {
    this.place.onPage?.(pagesFor(end - start))
    this.cache.writes++
    this.place.hidden.putFrom(this.key, 0, this.#keyEnd(number), source, start, end, 0, valueTag.page, 0)
  }

  #writeOwner(hasHead: boolean): void {
    const { hidden } = this.place
    const key = inSpace(this.prefix, hiddenSpace.owner)
    const value = this.#storedKey()
    if (hasHead) hidden.putFrom(key, 0, key.length, value, 0, value.length, 0, valueTag.page, 0)
    else hidden.deleteFrom(key, 0, key.length)
  }
}
