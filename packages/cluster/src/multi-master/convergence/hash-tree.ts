import { absorb, finish, hash } from '../record/bytes-hash.js'
import { readSiblingEnd, readValueStart, siblingsAt } from '../record/record-format.js'
import { leafOfKey } from '../replication/stored-key.js'

/** Number of levels below the root. Each node has 16 children, so there are 4096 leaves. */
export const treeLevels = 3
const fanout = 16
/** Index of each level's first node, which is the number of nodes above that level. */
const levelOffsets = [0, 1, 17, 273, 4369]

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
 * A Merkle-style tree (Merkle 1987, as in Dynamo) that summarizes one replica's records of a partition in 35 KB, for
 * anti-entropy (docs/cluster/repair.md). `PartitionTrees` builds and updates it.
 *
 * A node's hash is the XOR of the 64-bit hashes of all records below it. A write therefore changes one hash per level,
 * the order of writes does not matter, and no hash is ever recomputed from its children.
 */
export class HashTree {
  /** The two halves of the hash of every node, level by level from the root. */
  readonly #hashes = new Uint32Array(2 * levelOffsets[treeLevels + 1]!)

  get isEmpty(): boolean {
    return this.#hashes[0] === 0 && this.#hashes[1] === 0
  }

  /** XORs a record's hash into the tree, which adds the record if it is absent and removes it otherwise. */
  toggle(key: Uint8Array, record: Uint8Array): void {
    hashRecord(key, record)
    this.xor(key, hash[0]!, hash[1]!)
  }

  /** A view of the leaves' hashes, each as two signed halves. */
  get leaves(): Int32Array {
    return new Int32Array(this.#hashes.buffer, 8 * levelOffsets[treeLevels]!)
  }

  /** XORs a hash into the key's leaf and the nodes above it. */
  xor(key: Uint8Array, high: number, low: number): void {
    for (let level = treeLevels, index = leafOfKey(key); level >= 0; level--, index >>>= 4) {
      const at = 2 * (levelOffsets[level]! + index)
      this.#hashes[at]! ^= high
      this.#hashes[at + 1]! ^= low
    }
  }

  /** Returns the hashes of the given nodes of a level (0 is the root), each as two 32-bit halves. */
  hashesOf(level: number, indexes: readonly number[]): number[] {
    const hashes = this.#hashes.subarray(2 * levelOffsets[level]!)
    return indexes.flatMap((index) => [hashes[2 * index]!, hashes[2 * index + 1]!])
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
