import { copyBytes } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import type { Collection } from './collection.js'
import { newPage, noPage } from './collection-format.js'
import type { Tree, TreeEntry } from './tree.js'

/* The members of hashes, sets and sorted sets. Those of lists and streams are plain entries of their trees. */

const hashBytes = 4

function hashed(member: Uint8Array): Buffer {
  const { length } = member
  const key = newPage(hashBytes + length)
  const hash = hashKey(member, 0, length)
  for (let i = 0; i < hashBytes; i++) key[i] = hash >>> (24 - 8 * i)
  copyBytes(member, 0, length, key, hashBytes)
  return key
}

const unhashed = ({ key, value }: TreeEntry): TreeEntry => ({ key: key.subarray(hashBytes), value })

/** A part of a scan. `cursor` 0: it is the last. */
export interface ScannedMembers {
  readonly entries: TreeEntry[]
  readonly cursor: number
}

/** Names with values, in the order of the hashes of the names. So the cursor of a scan is a hash. */
export class Members {
  protected readonly tree: Tree

  constructor(tree: Tree) {
    this.tree = tree
  }

  get size(): number {
    return this.tree.count
  }

  get(name: Uint8Array): Buffer | undefined {
    return this.tree.get(hashed(name))
  }

  /** Returns whether the name is new. */
  put(name: Uint8Array, value: Uint8Array = noPage): boolean {
    return this.tree.put(hashed(name), value)
  }

  /** Returns whether the name was there. */
  delete(name: Uint8Array): boolean {
    return this.tree.delete(hashed(name))
  }

  *entries(): Generator<TreeEntry, undefined> {
    for (const entry of this.tree.from()) yield unhashed(entry)
  }

  /** There must be one. */
  random(random: () => number): TreeEntry {
    return unhashed(this.tree.random(random))
  }

  /** At least `count` entries, if so many follow. Those of a small collection come at once, as in Redis. */
  scan(cursor: number, count: number): ScannedMembers {
    if (this.tree.headBytes > 0) return { entries: [...this.entries()], cursor: 0 }
    const start = Buffer.allocUnsafe(hashBytes)
    start.writeUInt32BE(cursor >>> 0)
    const entries: TreeEntry[] = []
    let last = -1
    for (const entry of this.tree.from(start)) {
      const hash = entry.key.readUInt32BE()
      if (entries.length >= Math.max(1, count) && hash !== last) return { entries, cursor: hash }
      entries.push(unhashed(entry))
      last = hash
    }
    return { entries, cursor: 0 }
  }
}

/** Up to these sizes Redis keeps the order in which the fields were added, and programs rely on it. */
const orderedFieldsMax = 128
const orderedFieldBytesMax = 64
const isHashed = Buffer.of(1)

/** The fields of a hash. A small one has them without hashes, in the order in which they were added. */
export class Fields extends Members {
  readonly #collection: Collection

  constructor(collection: Collection) {
    super(collection.trees[0]!)
    this.#collection = collection
    this.tree.staysInHead = collection.attributes.length === 0
  }

  override get(name: Uint8Array): Buffer | undefined {
    if (!this.tree.staysInHead) return super.get(name)
    const rank = this.tree.findInHead(name)
    return rank < 0 ? undefined : this.tree.at(rank).value
  }

  override put(name: Uint8Array, value: Uint8Array = noPage): boolean {
    const { tree } = this
    if (!tree.staysInHead) return super.put(name, value)
    const rank = this.tree.findInHead(name)
    if (rank < 0) tree.insertAt(tree.count, name, value)
    else tree.replaceAt(rank, name, value)
    if (tree.headBytes > 4 * this.#collection.pageBytes) this.#growUnlessOrdered()
    return rank < 0
  }

  #growUnlessOrdered(): void {
    const { tree } = this
    const all = [...this.entries()]
    const isShort = ({ key, value }: TreeEntry) => Math.max(key.length, value.length) <= orderedFieldBytesMax
    if (all.length <= orderedFieldsMax && all.every(isShort)) return
    tree.deleteAt(0, all.length)
    tree.staysInHead = false
    this.#collection.attributes = isHashed
    for (const { key, value } of all) super.put(key, value)
  }

  override delete(name: Uint8Array): boolean {
    if (!this.tree.staysInHead) return super.delete(name)
    const rank = this.tree.findInHead(name)
    if (rank >= 0) this.tree.deleteAt(rank)
    return rank >= 0
  }

  override entries(): Generator<TreeEntry, undefined> {
    return this.tree.staysInHead ? this.tree.fromRank(0) : super.entries()
  }

  override random(random: () => number): TreeEntry {
    return this.tree.staysInHead ? this.tree.random(random) : super.random(random)
  }
}

const scoreBytes = 8

/** The bytes have the order of the numbers. -0 becomes 0. */
function scored(score: number, member: Uint8Array): Buffer {
  const key = newPage(scoreBytes + member.length)
  key.writeDoubleBE(score + 0)
  if (score < 0) for (let i = 0; i < scoreBytes; i++) key[i]! ^= 255
  else key[0]! |= 128
  copyBytes(member, 0, member.length, key, scoreBytes)
  return key
}

const number = Buffer.alloc(scoreBytes)

/** Of a key of the first tree, or a value of the second. */
export function scoreOf(bytes: Buffer): number {
  const flipped = bytes[0]! < 128 ? 255 : 0
  for (let i = 0; i < scoreBytes; i++) number[i] = bytes[i]! ^ flipped
  if (flipped === 0) number[0]! &= 127
  return number.readDoubleBE()
}

export interface ScoredMember {
  readonly member: Buffer
  readonly score: number
}

const scoredMember = ({ key }: TreeEntry): ScoredMember => ({ member: key.subarray(scoreBytes), score: scoreOf(key) })

/** The members of a sorted set, by score and then by their bytes. */
export class SortedMembers {
  /** For scans, with `scoreOf` for the values. Do not change it. */
  readonly byName: Members
  readonly #byScore: Tree

  constructor({ trees }: Collection) {
    this.#byScore = trees[0]!
    this.byName = new Members(trees[1]!)
  }

  get size(): number {
    return this.#byScore.count
  }

  score(member: Uint8Array): number | undefined {
    const bytes = this.byName.get(member)
    return bytes && scoreOf(bytes)
  }

  /** `old`: its `score` so far. */
  put(member: Uint8Array, score: number, old: number | undefined): void {
    const key = scored(score, member)
    if (old !== undefined) this.#byScore.delete(scored(old, member))
    this.#byScore.put(key, noPage)
    this.byName.put(member, key.subarray(0, scoreBytes))
  }

  /** Returns whether it was there. */
  delete(member: Uint8Array): boolean {
    const score = this.score(member)
    return score !== undefined && this.byName.delete(member) && this.#byScore.delete(scored(score, member))
  }

  /** So many members must follow the rank. */
  deleteAt(rank: number, count: number): void {
    for (const { member } of this.range(rank, count)) this.byName.delete(member)
    this.#byScore.deleteAt(rank, count)
  }

  /** Removes up to so many of the lowest members, or of the highest, and returns them. */
  pop(wanted: number, isBack: boolean): ScoredMember[] {
    const count = Math.min(wanted, this.size)
    const rank = isBack ? this.size - count : 0
    const taken = count === 1 ? [scoredMember(this.#byScore.at(rank))] : [...this.range(rank, count, isBack)]
    for (const { member } of taken) this.byName.delete(member)
    this.#byScore.deleteAt(rank, count)
    return taken
  }

  /** How many come before a member with this score. Without `member`: how many have a lower score. */
  rankOf(score: number, member: Uint8Array = noPage): number {
    return this.#byScore.rankOf(scored(score, member))
  }

  /** How many have this score or a lower one. */
  rankAfter(score: number): number {
    const key = scored(score, noPage)
    key.writeBigUInt64BE(key.readBigUInt64BE() + 1n)
    return this.#byScore.rankOf(key)
  }

  /** The members with the `count` ranks from this one on, which must exist. `isBack`: the highest first. */
  *range(rank: number, count: number, isBack = false): Generator<ScoredMember, undefined> {
    if (count <= 0) return
    let left = count
    for (const entry of isBack ? this.#byScore.beforeRank(rank + count) : this.#byScore.fromRank(rank)) {
      yield scoredMember(entry)
      if (--left === 0) return
    }
  }
}
