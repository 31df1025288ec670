import { absorb, finish, hash } from '../record/bytes-hash.js'
import { readSiblingEnd, readValueStart, siblingsAt } from '../record/record-format.js'
import { leafAt, leafOfKey } from '../replication/stored-key.js'

/** Number of levels below the root. Each node has 16 children, so there are 4096 leaves. */
export const treeLevels = 3
const fanout = 16

/**
 * Computes a record's 64-bit hash into the shared `hash` array. Values are skipped, because dots and timestamps
 * identify them.
 */
export function hashRecord(key: Uint8Array, record: Uint8Array): void {
  hash[0] = finish(0x2545f491 + key.length)
  hash[1] = finish(0x4f6cdd1d + record.length)
  absorb(key, 0, key.length)
  for (let from = 0, at = siblingsAt(record); at < record.length; from = at) {
    absorb(record, from, readValueStart(record, at))
    at = readSiblingEnd(record, at)
  }
  hash[0] = finish(hash[0] ^ (hash[1] >>> 15))
  hash[1] = finish(hash[1] + hash[0])
}

/**
 * The leaves of all partitions' trees for one replication factor. They share one array, so that a write touches a single
 * cache line, whose address needs no other memory access. The pages of unused partitions stay untouched.
 */
export class LeafTable {
  /** The two signed halves of each leaf's hash, at `leafAt`. */
  readonly hashes: Int32Array
  /** Whether a leaf of the partition has changed since its root was computed. */
  readonly isChanged: Uint8Array

  constructor(partitions: number) {
    this.hashes = new Int32Array(leafAt(partitions, 0))
    this.isChanged = new Uint8Array(partitions)
  }

  xor(partition: number, leaf: number, high: number, low: number): void {
    const at = leafAt(partition, leaf)
    this.hashes[at]! ^= high
    this.hashes[at + 1]! ^= low
    this.isChanged[partition] = 1
  }

  /** XORs a record's hash into its leaf, which adds the record if it is absent and removes it otherwise. */
  toggle(partition: number, key: Uint8Array, record: Uint8Array): void {
    hashRecord(key, record)
    this.xor(partition, leafOfKey(key), hash[0]!, hash[1]!)
  }

  clear(partition: number): void {
    this.hashes.fill(0, leafAt(partition, 0), leafAt(partition + 1, 0))
    this.isChanged[partition] = 1
  }
}

/**
 * A Merkle-style tree (Merkle 1987, as in Dynamo) that summarizes one replica's records of a partition in 32 KiB, for
 * anti-entropy (docs/internals/cluster/repair.md). `PartitionTrees` builds and updates it.
 *
 * A node's hash is the XOR of the 64-bit hashes of all records below it, so the order of writes does not matter. A write
 * changes only its leaf. The nodes above are computed when repair asks for them.
 */
export class HashTree {
  readonly #table: LeafTable
  readonly #partition: number
  #root: number[] = [0, 0]

  constructor(table: LeafTable = new LeafTable(1), partition = 0) {
    this.#table = table
    this.#partition = partition
  }

  get isEmpty(): boolean {
    return this.#rootHash().every((half) => half === 0)
  }

  /** See `LeafTable.toggle`. */
  toggle(key: Uint8Array, record: Uint8Array): void {
    this.#table.toggle(this.#partition, key, record)
  }

  /** Returns the hashes of the given nodes of a level (0 is the root), each as two 32-bit halves. */
  hashesOf(level: number, indexes: readonly number[]): number[] {
    return indexes.flatMap((index) => (level === 0 ? this.#rootHash() : this.#compute(level, index)))
  }

  /** The root is cached, because each round of repair asks for it. */
  #rootHash(): number[] {
    const { isChanged } = this.#table
    if (isChanged[this.#partition] === 1) this.#root = this.#compute(0, 0)
    isChanged[this.#partition] = 0
    return this.#root
  }

  #compute(level: number, index: number): number[] {
    const { hashes } = this.#table
    const leaves = fanout ** (treeLevels - level)
    const end = leafAt(this.#partition, (index + 1) * leaves)
    let high = 0
    let low = 0
    for (let at = leafAt(this.#partition, index * leaves); at < end; at += 2) {
      high ^= hashes[at]!
      low ^= hashes[at + 1]!
    }
    return [high >>> 0, low >>> 0]
  }

  /**
   * Returns the given nodes whose hashes differ from `theirs`, which is the result of `hashesOf` on another replica.
   */
  differing(level: number, indexes: readonly number[], theirs: readonly number[]): number[] {
    const own = this.hashesOf(level, indexes)
    return indexes.filter((_, i) => own[2 * i] !== theirs[2 * i] || own[2 * i + 1] !== theirs[2 * i + 1])
  }
}

export const isTreeNode = (level: number, index: number): boolean => level <= treeLevels && index < fanout ** level

/** The children of the given nodes, on the next level. */
export const childrenOf = (indexes: readonly number[]): number[] =>
  indexes.flatMap((index) => Array.from({ length: fanout }, (_, child) => index * fanout + child))
