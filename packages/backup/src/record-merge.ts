import { Buffer } from 'node:buffer'
import { compareBytes, copyBytes } from '@caskade/engine'
import { compareSlices } from '@caskade/engine/internal'
import { RecordCursor } from './backup-record-format.js'
import { isOmitted, type SiblingFilter } from './bucket-layout.js'
import { movedKeyTest, stateAs } from './moved-keys.js'
import type { Move } from './repository.js'

/** A deleted key range. An empty `lt` means that the range has no upper bound. */
export interface DeletedRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

interface Layer {
  /** Encoded lists of records. The records are in ascending key order, except for those of multi-master buckets. */
  readonly lists: readonly Uint8Array[]
  /** Range tombstones, which delete records of earlier layers only. */
  readonly ranges?: readonly DeletedRange[]
}

/**
 * The input of one merge: the records of one key range, in layers from oldest to newest. A record replaces any record
 * with the same key in an earlier layer.
 */
export interface MergeWindow {
  readonly layers: readonly Layer[]
  /**
   * Only keys in (`after`, `last`] are merged. These bounds do not apply to multi-master values (siblings), which are
   * not in key order.
   */
  readonly after?: Uint8Array | undefined
  readonly last?: Uint8Array | undefined
  readonly keepsDeletions?: boolean
  /** Whether the records are states of multi-master keys (see `stateRecord`). The result then has their siblings. */
  readonly holdsStates?: boolean
  readonly siblingFilter?: SiblingFilter
  /** With `holdsStates`: the moves whose keys get the kind of their bucket, and a filter that omits all strong keys. */
  readonly moved?: { readonly moves: readonly Move[]; readonly strongKeys: SiblingFilter } | undefined
}

export const bytesOfWindow = ({ layers }: MergeWindow): number =>
  layers.flatMap(({ lists }) => lists).reduce((sum, { length }) => sum + length, 0)

export const concatLists = (lists: readonly Uint8Array[]): Uint8Array =>
  lists.length === 1 ? lists[0]! : Buffer.concat(lists)

const isBelow = (key: Uint8Array, lt: Uint8Array) => lt.length === 0 || compareBytes(key, lt) < 0

export const rangesWithin = (ranges: readonly DeletedRange[], { after, last }: MergeWindow): DeletedRange[] =>
  ranges.filter(({ gte, lt }) => (!after || isBelow(after, lt)) && (!last || compareBytes(gte, last) <= 0))

/** Merges overlapping ranges. The result is sorted and disjoint. */
export function mergeRanges(ranges: readonly DeletedRange[]): DeletedRange[] {
  const joined: DeletedRange[] = []
  for (const range of ranges.toSorted((a, b) => compareBytes(a.gte, b.gte))) {
    const last = joined.at(-1)
    if (last === undefined || !isBelow(range.gte, last.lt)) joined.push(range)
    else if (last.lt.length > 0 && isBelow(last.lt, range.lt))
      joined[joined.length - 1] = { gte: last.gte, lt: range.lt }
  }
  return joined
}

interface MergeHead {
  readonly cursor: RecordCursor
  readonly layer: number
  /**
   * The range tombstones of newer merge inputs, which delete records of this input. They are in descending key order,
   * and each is removed once `cursor` has passed it.
   */
  readonly deleted: DeletedRange[]
}

function isDeleted({ cursor, deleted }: MergeHead): boolean {
  for (; deleted.length > 0; deleted.pop()) {
    const { gte, lt } = deleted[deleted.length - 1]!
    if (lt.length === 0 || cursor.compareKey(lt) < 0) return cursor.compareKey(gte) >= 0
  }
  return false
}

/** Orders merge inputs by their current key, and the newest layer first for equal keys. */
const compareHeads = ({ cursor: a, layer }: MergeHead, { cursor: b, layer: other }: MergeHead): number =>
  compareSlices(a.bytes, a.keyStart, a.keyEnd, b.bytes, b.keyStart, b.keyEnd) || other - layer

function siftDown(heap: MergeHead[], head: MergeHead): void {
  let at = 0
  for (let child = 1; child < heap.length; at = child, child = 2 * at + 1) {
    if (child + 1 < heap.length && compareHeads(heap[child + 1]!, heap[child]!) < 0) child++
    if (compareHeads(head, heap[child]!) < 0) break
    heap[at] = heap[child]!
  }
  heap[at] = head
}

/**
 * Merges the layers of one key range into one list, which holds the newest record of each key, in key order, and all
 * multi-master values (siblings).
 */
export function mergeWindow(window: MergeWindow): Uint8Array {
  const { layers, after, last, keepsDeletions = false, holdsStates = false, siblingFilter = [], moved } = window
  const isMoved = moved && movedKeyTest(moved.moves)
  const merged = Buffer.allocUnsafe(bytesOfWindow(window))
  let length = 0
  const emit = (cursor: RecordCursor): void => {
    if (isMoved?.(cursor.key)) {
      const isStrong = isOmitted(moved!.strongKeys, cursor)
      if (!isStrong && isOmitted(siblingFilter, cursor)) return
      const state = stateAs(!isStrong, cursor.bytes.subarray(cursor.keyEnd, cursor.end))
      length = copyBytes(state, 0, state.length, merged, length)
    } else if (!((holdsStates || cursor.kind === 'sibling') && isOmitted(siblingFilter, cursor)))
      length = copyBytes(cursor.bytes, holdsStates ? cursor.keyEnd : cursor.start, cursor.end, merged, length)
  }
  const advance = (cursor: RecordCursor): boolean => {
    while (cursor.next()) {
      if (cursor.kind !== 'sibling') return last === undefined || cursor.compareKey(last) <= 0
      emit(cursor)
    }
    return false
  }
  const heap = layers.flatMap(({ lists }, layer): MergeHead[] => {
    const cursor = new RecordCursor(concatLists(lists))
    const deleted = mergeRanges(layers.slice(layer + 1).flatMap(({ ranges = [] }) => ranges)).reverse()
    while (advance(cursor)) if (after === undefined || cursor.compareKey(after) > 0) return [{ cursor, layer, deleted }]
    return []
  })
  heap.sort(compareHeads)
  let previous: Uint8Array = merged
  let [previousStart, previousEnd] = [0, 0]
  while (heap.length > 0) {
    const head = heap[0]!
    const { cursor } = head
    const { bytes, keyStart, keyEnd } = cursor
    const isReplaced = compareSlices(bytes, keyStart, keyEnd, previous, previousStart, previousEnd) === 0
    if (!isReplaced && (keepsDeletions || cursor.kind === 'put') && !isDeleted(head)) emit(cursor)
    previous = bytes
    previousStart = keyStart
    previousEnd = keyEnd
    const next = advance(cursor) ? head : heap.pop()!
    if (heap.length > 0) siftDown(heap, next)
  }
  return merged.subarray(0, length)
}
