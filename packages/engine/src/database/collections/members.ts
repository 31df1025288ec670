import { hashKey } from '../../bytes/key-hash.js'
import type { Collection } from './collection.js'
import { hashBytes, noPage } from './collection-format.js'
import { Scratch } from './scratch.js'
import { entriesFrom, entryAt, type Tree, type TreeEntry, valueAt } from './tree.js'

/* The members of hashes and sets. Those of lists and streams are plain entries of their trees. */

/** The key of the name that was sought last. */
const searchKey = new Scratch()
let searchKeyEnd = 0

/** A part of a scan. `cursor` 0: it is the last. */
export interface ScannedMembers {
  readonly entries: TreeEntry[]
  readonly cursor: number
}

/** Names with values, in the order of the hashes of the names. So the cursor of a scan is a hash. */
export class Members {
  readonly tree: Tree

  constructor(tree: Tree) {
    this.tree = tree
  }

  get size(): number {
    return this.tree.count
  }

  /** Where the name begins in a key of the tree. */
  get nameAt(): number {
    return this.tree.staysInHead ? 0 : hashBytes
  }

  /** Moves the cursor of the tree to the name, or to where it would be. True: the cursor shows it. */
  find(name: Uint8Array, start: number, end: number): boolean {
    const { cursor } = this.tree
    const key = searchKey.withCapacity(hashBytes + end - start)
    searchKeyEnd = searchKey.copy(name, start, end, hashBytes)
    if (cursor.staysInHead) return cursor.seekInHead(key, hashBytes, searchKeyEnd)
    searchKey.view.setUint32(0, hashKey(name, start, end))
    return cursor.seek(key, 0, searchKeyEnd)
  }

  /** Gives a value to the name of the last `find`, which has returned `exists`. No other name may have been sought since. */
  putFound(exists: boolean, value: Uint8Array, start: number, end: number): void {
    this.tree.cursor.put(exists, searchKey.bytes, hashBytes - this.nameAt, searchKeyEnd, value, start, end)
  }

  /** Returns whether the name was there. */
  deleteFrom(name: Uint8Array, start: number, end: number): boolean {
    const exists = this.find(name, start, end)
    if (exists) this.tree.cursor.remove()
    return exists
  }

  get(name: Uint8Array): Buffer | undefined {
    return this.find(name, 0, name.length) ? valueAt(this.tree.cursor) : undefined
  }

  /** Returns whether the name is new. */
  put(name: Uint8Array, value: Uint8Array = noPage): boolean {
    const exists = this.find(name, 0, name.length)
    this.putFound(exists, value, 0, value.length)
    return !exists
  }

  /** Returns whether the name was there. */
  delete(name: Uint8Array): boolean {
    return this.deleteFrom(name, 0, name.length)
  }

  *entries(): Generator<TreeEntry, undefined> {
    yield* entriesFrom(this.tree.cursorAt(0), false, this.nameAt)
  }

  /** There must be one. */
  random(random: () => number): TreeEntry {
    this.tree.cursor.seekRandom(random)
    return entryAt(this.tree.cursor, this.nameAt)
  }

  /** At least `count` entries, if so many follow. Those of a small collection come at once, as in Redis. */
  scan(cursor: number, count: number): ScannedMembers {
    if (this.tree.headBytes > 0) return { entries: [...this.entries()], cursor: 0 }
    const start = Buffer.allocUnsafe(hashBytes)
    start.writeUInt32BE(cursor >>> 0)
    const entries: TreeEntry[] = []
    let last = -1
    for (const entry = this.tree.cursorAt(start); entry.next(); ) {
      const hash = entry.view.getUint32(entry.keyStart)
      if (entries.length >= Math.max(1, count) && hash !== last) return { entries, cursor: hash }
      entries.push(entryAt(entry, hashBytes))
      last = hash
    }
    return { entries, cursor: 0 }
  }
}

/** Up to these sizes Redis keeps the order in which the fields were added, and programs rely on it. */
const orderedFieldsMax = 128
const orderedFieldBytesMax = 64
const hashedAttributes = Buffer.of(1)

/** The fields of a hash. A small one has them without hashes, in the order in which they were added. */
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
    for (cursor.seekRank(0); cursor.next(); )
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
