import { compareSlices } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import type { Collection } from './collection.js'
import { copyOf, damagedCollection, hashBytes, noPage, scoreAt, scoreBytes, writeScore } from './collection-format.js'
import { Members } from './members.js'
import { Scratch } from './scratch.js'
import type { Tree } from './tree.js'
import type { TreeCursor } from './tree-cursor.js'

/** If more than one in so many members go, the tree of names is built anew. */
const rebuiltShare = 8
const rebuiltCountMin = 32

/** A key of the first tree. */
const scoreKey = new Scratch()

/** Returns where it ends. */
function writeScored(score: number, member: Uint8Array, start: number, end: number): number {
  scoreKey.withCapacity(scoreBytes + end - start)
  writeScore(scoreKey.view, 0, score)
  return scoreKey.copy(member, start, end, scoreBytes)
}

/** Of a key of the first tree, or a value of the second. */
export function scoreOf(bytes: Buffer): number {
  copyBytes(bytes, 0, scoreBytes, scoreKey.withCapacity(scoreBytes), 0)
  return scoreAt(scoreKey.view, 0)
}

export interface ScoredMember {
  readonly member: Buffer
  readonly score: number
}

/** Compares an entry of the second tree with a key of the first. */
const compareNamed = ({ bytes, keyStart, keyEnd, end }: TreeCursor, key: Uint8Array): number =>
  compareSlices(bytes, keyEnd, end, key, 0, scoreBytes) ||
  compareSlices(bytes, keyStart + hashBytes, keyEnd, key, scoreBytes, key.length)

/** The members of a sorted set, by score and then by their bytes. */
export class SortedMembers {
  /** For scans, with `scoreOf` for the values. Do not change it. */
  readonly byName: Members
  /** For ranges. Do not change it. */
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

  /** `old`: its `score` so far. */
  put(member: Uint8Array, score: number, old: number | undefined): void {
    this.putFound(member, 0, member.length, score, this.score(member) ?? old)
  }

  /** Right after `score` has returned `old` for this member. */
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
    if (!this.byScore.cursor.seek(scoreKey.bytes, 0, keyEnd)) throw damagedCollection('its trees differ')
    this.byScore.cursor.remove()
  }

  /** Reads the pages that `putFound` with this score will need. A wait for one in the middle of a change costs the cached ones. */
  lookAt(member: Uint8Array, start: number, end: number, score: number): void {
    const keyEnd = writeScored(score, member, start, end)
    this.byScore.cursor.seek(scoreKey.bytes, 0, keyEnd)
  }

  /** Returns whether it was there. */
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

  /** So many members must follow the rank. */
  deleteAt(rank: number, count: number): void {
    const { byName, byScore, size } = this
    if (count <= 0) return
    if (count === size) byName.tree.deleteAt(0, size)
    else if (count > Math.max(rebuiltCountMin, size / rebuiltShare) && byName.tree.headBytes === 0)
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

  /** Removes up to so many of the lowest members, or of the highest, and returns them. */
  pop(countMax: number, isReverse: boolean): ScoredMember[] {
    const count = Math.min(countMax, this.size)
    const rank = isReverse ? this.size - count : 0
    const popped = [...this.range(rank, count, isReverse)]
    this.deleteAt(rank, count)
    return popped
  }

  /** How many come before a member with this score. Without `member`: how many have a lower score. */
  rankOf(score: number, member: Uint8Array = noPage): number {
    if (score === Number.NEGATIVE_INFINITY && member.length === 0) return 0
    return this.#rankOfScored(writeScored(score, member, 0, member.length))
  }

  /** How many have this score or a lower one. */
  rankAfter(score: number): number {
    if (score === Number.POSITIVE_INFINITY) return this.size
    // Adds 1 to the bytes of the score.
    for (let at = writeScored(score, noPage, 0, 0) - 1; ++scoreKey.bytes[at]! > 255; ) at--
    return this.#rankOfScored(scoreBytes)
  }

  #rankOfScored(keyEnd: number): number {
    this.byScore.cursor.seek(scoreKey.bytes, 0, keyEnd)
    return this.byScore.cursor.rank()
  }

  /** The members with the `count` ranks from this one on, which must exist. `isReverse`: the highest first. */
  *range(rank: number, count: number, isReverse = false): Generator<ScoredMember, undefined> {
    if (count <= 0) return
    const cursor = this.byScore.cursorAt(isReverse ? rank + count : rank)
    for (let i = 0; i < count && (isReverse ? cursor.previous() : cursor.next()); i++) {
      const { bytes, view, keyStart, keyEnd } = cursor
      yield { member: copyOf(bytes, keyStart + scoreBytes, keyEnd), score: scoreAt(view, keyStart) }
    }
  }
}
