import { compareSlices, viewOf } from '../../bytes/bytes.js'
import { copyViewed, wideBytes } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import type { Collection } from './collection.js'
import { hashBytes, scoreBytes, writeScore } from './collection-format.js'
import { Scratch } from './scratch.js'
import type { TreeCursor } from './tree-cursor.js'

const hashed = new Scratch()

/** Collects different members with their scores, as the keys of the first tree of a sorted set, one behind the other. */
export class ScoredList {
  bytes: Uint8Array = new Uint8Array(1024)
  view: DataView = viewOf(this.bytes)
  /** Where each key begins, and where the last one ends. */
  readonly bounds: number[] = [0]
  readonly #scores: number[] = []

  /** The member is the key that the cursor shows, without so many first bytes. */
  add({ bytes, view, keyStart, keyEnd }: TreeCursor, skipped: number, score: number): void {
    const at = this.bounds[this.#scores.length]!
    const room = at + scoreBytes + keyEnd - keyStart + wideBytes
    if (room > this.bytes.length) {
      const old = this.bytes
      this.bytes = new Uint8Array(2 * room)
      this.bytes.set(old)
      this.view = viewOf(this.bytes)
    }
    writeScore(this.view, at, score)
    this.bounds.push(copyViewed(bytes, view, keyStart + skipped, keyEnd, this.bytes, this.view, at + scoreBytes))
    this.#scores.push(score)
  }

  /** As it was given: the key has 0 for -0. */
  scoreOf(index: number): number {
    return this.#scores[index]!
  }

  /** The indexes of the members, in the order of a sorted set. */
  byScore(): number[] {
    return this.#sorted(this.#scores)
  }

  #sorted(numbers: readonly number[]): number[] {
    const { bytes, bounds } = this
    return numbers
      .map((_, index) => index)
      .sort((a, b) => {
        if (numbers[a] !== numbers[b]) return numbers[a]! < numbers[b]! ? -1 : 1
        return compareSlices(
          bytes,
          bounds[a]! + scoreBytes,
          bounds[a + 1]!,
          bytes,
          bounds[b]! + scoreBytes,
          bounds[b + 1]!,
        )
      })
  }

  /** Builds both trees of an empty sorted set. */
  fill({ trees: [byScore, byName] }: Collection): void {
    const { bytes, bounds } = this
    for (const index of this.byScore()) byScore!.append(bytes, bounds[index]!, bounds[index + 1]!, bytes, 0, 0)
    const hashes = this.#scores.map((_, index) => hashKey(bytes, bounds[index]! + scoreBytes, bounds[index + 1]!))
    for (const index of this.#sorted(hashes)) {
      const start = bounds[index]!
      const key = hashed.withRoom(bounds[index + 1]! - start)
      hashed.view.setUint32(0, hashes[index]!)
      const keyEnd = hashed.copyViewed(this, start + scoreBytes, bounds[index + 1]!, hashBytes)
      byName!.append(key, 0, keyEnd, bytes, start, start + scoreBytes)
    }
  }
}
