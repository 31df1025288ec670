import { compareSlices, viewOf } from '../../bytes/bytes.js'
import { copyWithViews, wideBytes } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import type { Collection, CollectionPlace } from './collection.js'
import { hashBytes, scoreBytes, writeScore } from './collection-format.js'
import { Scratch } from './scratch.js'
import type { TreeCursor } from './tree-cursor.js'

interface SortKeys {
  readonly numbers: Float64Array
  readonly indexes: Int32Array
}

/**
 * The merge sort calls `CollectionPlace.onPage` each time it has merged this many members. That callback can abort a
 * command that takes too long.
 */
const mergedPerPage = 256

const hashedKey = new Scratch()

/**
 * Collects distinct members with their scores, in order to sort them or to bulk-load a sorted set. They are packed into
 * one buffer, encoded as the keys of a sorted set's first tree (score, then member).
 */
export class ScoredList {
  bytes: Uint8Array = new Uint8Array(1024)
  view: DataView = viewOf(this.bytes)
  /** Start offset of each key in `bytes`, followed by the end of the last key. */
  readonly bounds: number[] = [0]
  readonly #scores: number[] = []
  readonly #place: Pick<CollectionPlace, 'onPage'>

  /** Sorting calls `place.onPage` periodically, and that callback may throw to abort a command that takes too long. */
  constructor(place: Pick<CollectionPlace, 'onPage'>) {
    this.#place = place
  }

  /** Adds a member: the key under the cursor, without its first `skipped` bytes. */
  add({ bytes, view, keyStart, keyEnd }: TreeCursor, skipped: number, score: number): void {
    const at = this.bounds[this.#scores.length]!
    const capacity = at + scoreBytes + keyEnd - keyStart + wideBytes
    if (capacity > this.bytes.length) {
      const old = this.bytes
      this.bytes = new Uint8Array(2 * capacity)
      this.bytes.set(old)
      this.view = viewOf(this.bytes)
    }
    writeScore(this.view, at, score)
    this.bounds.push(copyWithViews(bytes, view, keyStart + skipped, keyEnd, this.bytes, this.view, at + scoreBytes))
    this.#scores.push(score)
  }

  /** Returns a member's score as passed to `add`. Unlike the encoded key, it preserves -0. */
  scoreOf(index: number): number {
    return this.#scores[index]!
  }

  /** Returns the members' indexes in sorted set order: by score, then by member. */
  byScore(): Int32Array {
    return this.#sorted(new Float64Array(this.#scores))
  }

  /**
   * Returns the members' indexes sorted by `numbers`. The merge sort moves each number along with its index, because
   * looking the number up would miss the CPU cache.
   */
  #sorted(numbers: Float64Array): Int32Array {
    const { length } = numbers
    let from: SortKeys = { numbers, indexes: new Int32Array(length) }
    let to: SortKeys = { numbers: new Float64Array(length), indexes: new Int32Array(length) }
    let starts = [0]
    for (let i = 1; i < length; i++) {
      from.indexes[i] = i
      if (!this.#isBefore(from, i - 1, i)) starts.push(i)
    }
    for (; starts.length > 1; [from, to] = [to, from]) {
      for (let run = 0; run < starts.length; run += 2)
        this.#merge(from, to, starts[run]!, starts[run + 1] ?? length, starts[run + 2] ?? length)
      starts = starts.filter((_, run) => run % 2 === 0)
    }
    return from.indexes
  }

  #merge(from: SortKeys, to: SortKeys, start: number, middle: number, end: number): void {
    for (let at = start, left = start, right = middle; at < end; at++) {
      if (at % mergedPerPage === 0) this.#place.onPage?.()
      const picked = right === end || (left < middle && this.#isBefore(from, left, right)) ? left++ : right++
      to.numbers[at] = from.numbers[picked]!
      to.indexes[at] = from.indexes[picked]!
    }
  }

  #isBefore({ numbers, indexes }: SortKeys, first: number, second: number): boolean {
    if (numbers[first] !== numbers[second]) return numbers[first]! < numbers[second]!
    const { bytes, bounds } = this
    const a = indexes[first]!
    const b = indexes[second]!
    return (
      compareSlices(bytes, bounds[a]! + scoreBytes, bounds[a + 1]!, bytes, bounds[b]! + scoreBytes, bounds[b + 1]!) < 0
    )
  }

  /** Builds both trees of an empty sorted set. */
  fill({ trees: [byScore, byName] }: Collection): void {
    const { bytes, bounds } = this
    for (const index of this.byScore()) byScore!.append(this, bounds[index]!, bounds[index + 1]!, bounds[index + 1]!)
    const hashes = new Uint32Array(this.#scores.length)
    for (let i = 0; i < hashes.length; i++) hashes[i] = hashKey(bytes, bounds[i]! + scoreBytes, bounds[i + 1]!)
    for (const index of this.#sorted(new Float64Array(hashes))) {
      const start = bounds[index]!
      hashedKey.withCapacity(hashBytes + bounds[index + 1]! - start)
      hashedKey.view.setUint32(0, hashes[index]!)
      const keyEnd = hashedKey.copyWithViews(this, start + scoreBytes, bounds[index + 1]!, hashBytes)
      byName!.append(hashedKey, 0, keyEnd, hashedKey.copyWithViews(this, start, start + scoreBytes, keyEnd))
    }
  }
}
