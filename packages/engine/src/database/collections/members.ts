import { hashKey } from '../../bytes/key-hash.js'
import type { Collection } from './collection.js'
import { hashBytes, noPage } from './collection-format.js'
import { Scratch } from './scratch.js'
import { entriesFrom, entryAt, type Tree, type TreeEntry, valueAt } from './tree.js'

/* Member access for hashes and sets. Lists and streams store their members as plain tree entries instead. */

/** Holds the tree key of the name that `Members.find` looked up last. */
const searchKey = new Scratch()
let searchKeyEnd = 0

/** One batch of a scan over members. `cursor` continues the scan, and is 0 after the last batch. */
export interface ScannedMembers {
  readonly entries: TreeEntry[]
  readonly cursor: number
}

/**
 * A map from names to values, stored in one tree of a collection: a set's members, a hash's fields, or a sorted set's
 * members with their scores. Entries are ordered by a 4-byte hash of the name, which also serves as the scan cursor.
 */
export class Members {
  readonly tree: Tree

  constructor(tree: Tree) {
    this.tree = tree
  }

  get size(): number {
    return this.tree.count
  }

  /** Offset of the name within a tree key: the length of the hash prefix, or 0 if the keys are unhashed. */
  get nameAt(): number {
    return this.tree.staysInHead ? 0 : hashBytes
  }

  /**
   * Moves the tree's cursor to the name `name[start, end)`, or to its insertion point. Returns whether the name exists,
   * in which case the cursor is on its entry.
   */
  find(name: Uint8Array, start: number, end: number): boolean {
    const { cursor } = this.tree
    const key = searchKey.withCapacity(hashBytes + end - start)
    searchKeyEnd = searchKey.copy(name, start, end, hashBytes)
    if (cursor.staysInHead) return cursor.seekInHead(key, hashBytes, searchKeyEnd)
    searchKey.view.setUint32(0, hashKey(name, start, end))
    return cursor.seek(key, 0, searchKeyEnd)
  }

  /**
   * Sets the value of the name that the last `find` looked up. `exists` is the result of that call. No other lookup,
   * even in another collection, may come in between.
   */
  putFound(exists: boolean, value: Uint8Array, start: number, end: number): void {
    this.tree.cursor.put(exists, searchKey.bytes, hashBytes - this.nameAt, searchKeyEnd, value, start, end)
  }

  /** Deletes the name `name[start, end)`. Returns whether it existed. */
  deleteFrom(name: Uint8Array, start: number, end: number): boolean {
    const exists = this.find(name, start, end)
    if (exists) this.tree.cursor.remove()
    return exists
  }

  get(name: Uint8Array): Buffer | undefined {
    return this.find(name, 0, name.length) ? valueAt(this.tree.cursor) : undefined
  }

  /** Sets a name's value. Returns whether the name is new. */
  put(name: Uint8Array, value: Uint8Array = noPage): boolean {
    const exists = this.find(name, 0, name.length)
    this.putFound(exists, value, 0, value.length)
    return !exists
  }

  /** Deletes a name. Returns whether it existed. */
  delete(name: Uint8Array): boolean {
    return this.deleteFrom(name, 0, name.length)
  }

  *entries(): Generator<TreeEntry, undefined> {
    yield* entriesFrom(this.tree.cursorAt(0), false, this.nameAt)
  }

  /** Returns a random entry. There must be at least one. `random` supplies numbers in [0, 1). */
  random(random: () => number): TreeEntry {
    this.tree.cursor.seekRandom(random)
    return entryAt(this.tree.cursor, this.nameAt)
  }

  /**
   * Returns the next batch of a scan, which starts with `cursor` 0. A batch has at least `count` entries, unless fewer
   * remain. A small collection is returned in a single batch, as in Redis.
   */
  scan(cursor: number, count: number): ScannedMembers {
    if (this.tree.headBytes > 0) return { entries: [...this.entries()], cursor: 0 }
    const start = Buffer.allocUnsafe(hashBytes)
    start.writeUInt32BE(cursor >>> 0)
    const entries: TreeEntry[] = []
    let last = -1
    for (const entry = this.tree.cursorAt(start); entry.next();) {
      const hash = entry.view.getUint32(entry.keyStart)
      if (entries.length >= Math.max(1, count) && hash !== last) return { entries, cursor: hash }
      entries.push(entryAt(entry, hashBytes))
      last = hash
    }
    return { entries, cursor: 0 }
  }
}

/**
 * Up to this many fields of at most `orderedFieldBytesMax` bytes, Redis keeps a hash in insertion order, and
 * applications rely on that order.
 */
const orderedFieldsMax = 128
const orderedFieldBytesMax = 64
const hashedAttributes = Buffer.of(1)

/**
 * The fields of a Redis hash. A small one keeps its fields in insertion order, inline in the record under its key. When
 * it outgrows that layout, the fields are reordered by the hash code of their names.
 */
export class Fields extends Members {
  readonly #collection: Collection

  constructor(collection: Collection) {
    super(collection.trees[0]!)
    this.#collection = collection
    this.tree.staysInHead = collection.attributesLength === 0
  }

  override putFound(exists: boolean, value: Uint8Array, start: number, end: number): void {
    const { tree } = this
    super.putFound(exists, value, start, end)
    if (tree.staysInHead && tree.headBytes > 4 * this.#collection.pageBytes && !this.#mustKeepOrder()) this.#addHashes()
  }

  #mustKeepOrder(): boolean {
    const { cursor, count } = this.tree
    for (cursor.seekRank(0); cursor.next();)
      if (Math.max(cursor.keyEnd - cursor.keyStart, cursor.end - cursor.keyEnd) > orderedFieldBytesMax) return false
    return count <= orderedFieldsMax
  }

  #addHashes(): void {
    const all = [...this.entries()]
    this.tree.deleteAt(0, all.length)
    this.tree.staysInHead = false
    this.#collection.attributes = hashedAttributes
    for (const { key, value } of all) this.put(key, value)
  }
}
