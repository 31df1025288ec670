import { compareSlices } from '../../bytes/bytes.js'
import { hashBytes, scoreAt } from './collection-format.js'
import type { Tree } from './tree.js'
import type { TreeCursor } from './tree-cursor.js'

/*
 * Unions, intersections and differences of sets and sorted sets. All inputs order their members by the same hash, so
 * the operations are merges.
 */

export interface MemberSource {
  /** The tree of a set, whose members count as having score 1, or the second tree (by member) of a sorted set. */
  readonly tree: Tree
  weight: number
}

export type Aggregate = (a: number, b: number) => number

/** Receives each member of the result once, in key order. Returns `true` to stop the operation early. */
export type VisitMember = (member: TreeCursor, score: number) => boolean

export type SetOperation = (sources: readonly MemberSource[], aggregate: Aggregate, visit: VisitMember) => void

/**
 * Chooses how a set operation looks up members in a B-tree. If the tree's size exceeds the expected number of lookups
 * by more than this factor, each lookup searches from the root. Otherwise one forward scan serves all lookups.
 */
const seekRatio = 16

const zeroForNaN = (value: number): number => (Number.isNaN(value) ? 0 : value)

export const aggregates: Readonly<Record<'sum' | 'min' | 'max', Aggregate>> = {
  sum: (a, b) => zeroForNaN(a + b),
  min: (a, b) => (Number.isNaN(b) ? a : Math.min(a, b)),
  max: (a, b) => (Number.isNaN(b) ? a : Math.max(a, b)),
}

class MemberReader {
  readonly cursor: TreeCursor
  readonly sourceIndex: number
  /** Whether the cursor is on a member. `false` once the tree is exhausted. */
  hasMember = false
  readonly #weight: number
  readonly #isSearched: boolean

  constructor({ tree, weight }: MemberSource, sourceIndex: number, lookups = tree.count) {
    this.cursor = tree.cursorAt(0)
    this.sourceIndex = sourceIndex
    this.#weight = weight
    this.#isSearched = tree.count > seekRatio * lookups
    this.next()
  }

  next(): void {
    this.hasMember = this.cursor.next()
  }

  get score(): number {
    const { view, keyEnd, end } = this.cursor
    return this.#weight * (keyEnd === end ? 1 : scoreAt(view, keyEnd))
  }

  /** Returns whether the source contains the member. Calls must come in ascending key order. */
  has(member: TreeCursor): boolean {
    if (this.#isSearched) return this.cursor.seek(member.bytes, member.keyStart, member.keyEnd)
    for (; this.hasMember; this.next()) {
      const order = compare(this.cursor, member)
      if (order >= 0) return order === 0
    }
    return false
  }
}

function compare(a: TreeCursor, b: TreeCursor): number {
  const first = a.view.getUint32(a.keyStart)
  const second = b.view.getUint32(b.keyStart)
  if (first !== second) return first < second ? -1 : 1
  return compareSlices(a.bytes, a.keyStart + hashBytes, a.keyEnd, b.bytes, b.keyStart + hashBytes, b.keyEnd)
}

const hasMembers = ({ tree }: MemberSource): boolean => tree.count > 0

/** Sorts the sources by size, as Redis does. The order matters because floating-point sums depend on it. */
const bySize = (sources: readonly MemberSource[]) => sources.toSorted((a, b) => a.tree.count - b.tree.count)

const compareReaders = (a: MemberReader, b: MemberReader): number =>
  compare(a.cursor, b.cursor) || a.sourceIndex - b.sourceIndex

/**
 * Returns the index of the smaller child of a heap node. The index is past the end of the heap if the node has no
 * children.
 */
function smallerChild(heap: readonly MemberReader[], parent: number): number {
  const child = 2 * parent + 1
  return child + 1 < heap.length && compareReaders(heap[child + 1]!, heap[child]!) < 0 ? child + 1 : child
}

export const union: SetOperation = (sources, aggregate, visit) => {
  const readers = bySize(sources)
    .filter(hasMembers)
    .map((source, sourceIndex) => new MemberReader(source, sourceIndex))
  const heap = readers.filter(({ hasMember }) => hasMember).sort(compareReaders)
  let score = 0
  for (let isRepeated = false; heap.length > 0;) {
    let reader = heap[0]!
    let child = smallerChild(heap, 0)
    score = isRepeated ? aggregate(score, zeroForNaN(reader.score)) : zeroForNaN(reader.score)
    isRepeated = child < heap.length && compare(reader.cursor, heap[child]!.cursor) === 0
    if (!isRepeated && visit(reader.cursor, score)) return
    reader.next()
    if (!reader.hasMember) {
      reader = heap.pop()!
      if (heap.length === 0) return
      child = smallerChild(heap, 0)
    }
    let at = 0
    for (; child < heap.length && compareReaders(heap[child]!, reader) < 0; child = smallerChild(heap, at)) {
      heap[at] = heap[child]!
      at = child
    }
    heap[at] = reader
  }
}

/**
 * Creates a `MemberReader` for each non-empty input set. The caller iterates over the first set, and looks up each of
 * its members in the others. Returns an empty array if the first set is empty.
 */
function readersOf(sources: readonly MemberSource[]): MemberReader[] {
  const { count } = sources[0]!.tree
  return count === 0
    ? []
    : sources.filter(hasMembers).map((source, sourceIndex) => new MemberReader(source, sourceIndex, count))
}

export const intersection: SetOperation = (sources, aggregate, visit) => {
  const [first, ...others] = readersOf(bySize(sources))
  for (; first?.hasMember === true; first.next()) {
    let score = zeroForNaN(first.score)
    let i = 0
    for (; i < others.length && others[i]!.has(first.cursor); i++) score = aggregate(score, others[i]!.score)
    if (i === others.length && visit(first.cursor, score)) return
  }
}

export const difference: SetOperation = (sources, _, visit) => {
  const [first, ...others] = readersOf(sources)
  for (; first?.hasMember === true; first.next()) {
    let i = 0
    while (i < others.length && !others[i]!.has(first.cursor)) i++
    if (i === others.length && visit(first.cursor, first.score)) return
  }
}
