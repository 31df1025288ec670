import { Buffer } from 'node:buffer'
import { compareBytes, copyBytes } from '@caskade/engine'
import { compareSlices } from '@caskade/engine/internal'
import { RecordCursor } from './backup-record-format.js'

/** `lt` is empty if it has no end. */
export interface DeletedRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

interface Layer {
  /** Lists of records. Apart from siblings, their keys ascend. */
  readonly lists: readonly Uint8Array[]
  /** These delete the records of earlier layers. */
  readonly ranges?: readonly DeletedRange[]
}

/** The input of a merge. A record replaces those with its key in earlier layers. */
export interface MergeWindow {
  readonly layers: readonly Layer[]
  /** Only keys after `after`, up to `last`, are merged. Siblings have no order, so these bounds are not for them. */
  readonly after?: Uint8Array | undefined
  readonly last?: Uint8Array | undefined
  readonly keepsDeletions?: boolean
  /** Siblings with these prefixes are left out. */
  readonly omittedBuckets?: readonly Uint8Array[]
}

export const bytesOfWindow = ({ layers }: MergeWindow): number =>
  layers.flatMap(({ lists }) => lists).reduce((sum, { length }) => sum + length, 0)

export const concatLists = (lists: readonly Uint8Array[]): Uint8Array =>
  lists.length === 1 ? lists[0]! : Buffer.concat(lists)

const isBelow = (key: Uint8Array, lt: Uint8Array) => lt.length === 0 || compareBytes(key, lt) < 0

export const rangesWithin = (ranges: readonly DeletedRange[], { after, last }: MergeWindow): DeletedRange[] =>
  ranges.filter(({ gte, lt }) => (!after || isBelow(after, lt)) && (!last || compareBytes(gte, last) <= 0))

/** The result ascends, without overlaps. */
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
  /** The ranges of later layers that the cursor has not passed, in descending order. */
  readonly deleted: DeletedRange[]
}

function isDeleted({ cursor, deleted }: MergeHead): boolean {
  for (; deleted.length > 0; deleted.pop()) {
    const { gte, lt } = deleted[deleted.length - 1]!
    if (lt.length === 0 || cursor.compareKey(lt) < 0) return cursor.compareKey(gte) >= 0
  }
  return false
}

/** By key, and the latest layer first. */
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

/** One list with the latest record of each key in key order, and the siblings. */
export function mergeWindow(window: MergeWindow): Uint8Array {
  const { layers, after, last, keepsDeletions = false, omittedBuckets = [] } = window
  const merged = Buffer.allocUnsafe(bytesOfWindow(window))
  let length = 0
  const emit = ({ bytes, start, end }: RecordCursor): void => {
    length = copyBytes(bytes, start, end, merged, length)
  }
  const advance = (cursor: RecordCursor): boolean => {
    while (cursor.next()) {
      if (cursor.kind !== 'sibling') return last === undefined || cursor.compareKey(last) <= 0
      if (!omittedBuckets.some(cursor.hasPrefix, cursor)) emit(cursor)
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
