import { compareSlices } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import type { Collection } from './collection.js'
import { copyOf, damagedCollection, hashBytes, noPage, scoreAt, scoreBytes, writeScore } from './collection-format.js'
import { Members } from './members.js'
import { Scratch } from './scratch.js'
import type { Tree } from './tree.js'
import type { TreeCursor } from './tree-cursor.js'

/**
 * If a deletion removes more than `1 / rebuildRatio` of the members, the member-to-score B-tree is rebuilt instead of
 * edited.
 */
const rebuildRatio = 8
const rebuildCountMin = 32

/** Scratch buffer for a key of the score-ordered B-tree: the encoded score, then the member. */
const scoreKey = new Scratch()

/** Encodes a score and a member into `scoreKey`, and returns the key's length. */
function writeScored(score: number, member: Uint8Array, start: number, end: number): number {
  scoreKey.withCapacity(scoreBytes + end - start)
  writeScore(scoreKey.view, 0, score)
  return scoreKey.copy(member, start, end, scoreBytes)
}

/** Decodes the score at the start of a key of `SortedMembers.byScore`, or of a value of `SortedMembers.byName`. */
export function scoreOf(bytes: Buffer): number {
  copyBytes(bytes, 0, scoreBytes, scoreKey.withCapacity(scoreBytes), 0)
  return scoreAt(scoreKey.view, 0)
}

export interface ScoredMember {
  readonly member: Buffer
  readonly score: number
}

/**
 * Compares an entry of the member-to-score B-tree with a key of the score-ordered B-tree, by score and then by member.
 */
const compareNamed = ({ bytes, keyStart, keyEnd, end }: TreeCursor, key: Uint8Array): number =>
  compareSlices(bytes, keyEnd, end, key, 0, scoreBytes) ||
  compareSlices(bytes, keyStart + hashBytes, keyEnd, key, scoreBytes, key.length)

/**
 * The members of a sorted set, ordered by score and then by their bytes. A member's *rank* is its zero-based position
 * in that order. The class keeps the collection's two trees consistent: one ordered by score, and one that maps members
 * to scores.
 */
export class SortedMembers {
  /**
   * Maps each member to its encoded score, which `scoreOf` decodes. Use it for scans, and do not modify it directly.
   */
  readonly byName: Members
  /**
   * Tree whose keys are an encoded score followed by the member. Use it for range reads, and do not modify it directly.
   */
  readonly byScore: Tree

  constructor({ trees }: Collection) {
    this.byScore = trees[0]!
    this.byName = new Members(trees[1]!)
  }

  get size(): number {
    return this.byScore.count
  }

  score(member: Uint8Array, start = 0, end = member.length): number | undefined {
    const { cursor } = this.byName.tree
    return this.byName.find(member, start, end) ? scoreAt(cursor.view, cursor.keyEnd) : undefined
  }

  /** Adds a member or updates its score. `old` is the member's current score, or `undefined` if the member is new. */
  put(member: Uint8Array, score: number, old: number | undefined): void {
    this.putFound(member, 0, member.length, score, this.score(member) ?? old)
  }

  /**
   * Adds a member or updates its score, without looking the member up again. Call it immediately after `score` has
   * returned `old` for this member.
   */
  putFound(member: Uint8Array, start: number, end: number, score: number, old: number | undefined): void {
    const { cursor } = this.byScore
    if (old !== undefined) this.#deleteScored(old, member, start, end)
    const keyEnd = writeScored(score, member, start, end)
    const key = scoreKey.bytes
    cursor.put(cursor.seek(key, 0, keyEnd), key, 0, keyEnd, key, 0, 0)
    this.byName.putFound(old !== undefined, key, 0, scoreBytes)
  }

  #deleteScored(score: number, member: Uint8Array, start: number, end: number): void {
    const keyEnd = writeScored(score, member, start, end)
    if (!this.byScore.cursor.seek(scoreKey.bytes, 0, keyEnd))
      throw damagedCollection('its member tree and its score tree disagree')
    this.byScore.cursor.remove()
  }

  /**
   * Loads the B-tree pages into which this member and score will be inserted. Call it before modifying the sorted set:
   * a cache miss in the middle of a change would restart the command, and discard the collection's cached pages.
   */
  lookAt(member: Uint8Array, start: number, end: number, score: number): void {
    const keyEnd = writeScored(score, member, start, end)
    this.byScore.cursor.seek(scoreKey.bytes, 0, keyEnd)
  }

  /** Deletes a member. Returns whether it existed. */
  delete(member: Uint8Array): boolean {
    return this.deleteFrom(member, 0, member.length)
  }

  deleteFrom(member: Uint8Array, start: number, end: number): boolean {
    const score = this.score(member, start, end)
    if (score === undefined) return false
    this.#deleteScored(score, member, start, end)
    this.byName.tree.cursor.remove()
    return true
  }

  /** Deletes `count` members, starting at `rank`. They must all exist. */
  deleteAt(rank: number, count: number): void {
    const { byName, byScore, size } = this
    if (count <= 0) return
    if (count === size) byName.tree.deleteAt(0, size)
    else if (count > Math.max(rebuildCountMin, size / rebuildRatio) && byName.tree.headBytes === 0)
      this.#keepNamesOutside(byScore.at(rank).key, byScore.at(rank + count - 1).key)
    else {
      const cursor = byScore.show(rank)
      for (let i = 0; i < count; i++) {
        if (count > 1) cursor.advance(false)
        byName.deleteFrom(cursor.bytes, cursor.keyStart + scoreBytes, cursor.keyEnd)
      }
    }
    byScore.deleteAt(rank, count)
  }

  #keepNamesOutside(first: Buffer, last: Buffer): void {
    const [lowest, highest] = [scoreOf(first), scoreOf(last)]
    this.byName.tree.keepOnly((entry) => {
      const score = scoreAt(entry.view, entry.keyEnd)
      if (score !== lowest && score !== highest) return score < lowest || score > highest
      return compareNamed(entry, first) < 0 || compareNamed(entry, last) > 0
    })
  }

  /** Removes and returns up to `countMax` of the lowest members, or of the highest with `isReverse`. */
  pop(countMax: number, isReverse: boolean): ScoredMember[] {
    const count = Math.min(countMax, this.size)
    const rank = isReverse ? this.size - count : 0
    const popped = [...this.range(rank, count, isReverse)]
    this.deleteAt(rank, count)
    return popped
  }

  /**
   * Returns the number of members that sort before this score and member. If `member` is omitted, returns the number of
   * members with a lower score.
   */
  rankOf(score: number, member: Uint8Array = noPage): number {
    if (score === Number.NEGATIVE_INFINITY && member.length === 0) return 0
    return this.#rankOfScored(writeScored(score, member, 0, member.length))
  }

  /** Returns the number of members whose score is at most `score`. */
  rankAfter(score: number): number {
    if (score === Number.POSITIVE_INFINITY) return this.size
    // Increment the encoded score as a big-endian integer, which gives the next higher score.
    for (let at = writeScored(score, noPage, 0, 0) - 1; ++scoreKey.bytes[at]! > 255;) at--
    return this.#rankOfScored(scoreBytes)
  }

  #rankOfScored(keyEnd: number): number {
    this.byScore.cursor.seek(scoreKey.bytes, 0, keyEnd)
    return this.byScore.cursor.rank()
  }

  /**
   * Yields `count` members, starting at `rank`. They must all exist. With `isReverse`, the same members are yielded
   * highest first.
   */
  *range(rank: number, count: number, isReverse = false): Generator<ScoredMember, undefined> {
    if (count <= 0) return
    const cursor = this.byScore.cursorAt(isReverse ? rank + count : rank)
    for (let i = 0; i < count && (isReverse ? cursor.previous() : cursor.next()); i++) {
      const { bytes, view, keyStart, keyEnd } = cursor
      yield { member: copyOf(bytes, keyStart + scoreBytes, keyEnd), score: scoreAt(view, keyStart) }
    }
  }
}
