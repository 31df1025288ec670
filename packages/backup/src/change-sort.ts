import { Buffer } from 'node:buffer'
import { copyBytes, type TimeSpan } from '@caskade/engine'
import { compareSlices } from '@caskade/engine/internal'
import { RecordCursor } from './backup-record-format.js'
import { concatLists, type DeletedRange, mergeRanges } from './record-merge.js'

/** The records of one incremental backup object. Only its commits in (`from`, `to`] are to be restored. */
export interface PieceChanges extends TimeSpan {
  readonly records: Uint8Array
}

type Change = Pick<RecordCursor, 'start' | 'keyStart' | 'keyEnd' | 'end'>

/**
 * Sorts the changes of some incremental backups. Returns the last change of each key, in key order, and the range
 * tombstones, which apply to all older data.
 */
export function sortChanges(pieces: readonly PieceChanges[]): { records: Uint8Array; ranges: DeletedRange[] } {
  const bytes = concatLists(pieces.map(({ records }) => records))
  const cursor = new RecordCursor(bytes)
  const changes: Change[] = []
  const ranges: (DeletedRange & { start: number })[] = []
  for (const { records, from, to } of pieces)
    for (const pieceEnd = cursor.end + records.length; cursor.end < pieceEnd && cursor.next();) {
      const { kind, time, start, keyStart, keyEnd, end } = cursor
      if (kind === 'settings' || time <= from || time > to) continue
      if (kind === 'deleteRange') ranges.push({ gte: cursor.key, lt: bytes.subarray(keyEnd, end), start })
      else changes.push({ start, keyStart, keyEnd, end })
    }
  const compare = (a: Change, b: Change) => compareSlices(bytes, a.keyStart, a.keyEnd, bytes, b.keyStart, b.keyEnd)
  const latest = changes.sort(compare).filter((each, i) => i + 1 === changes.length || compare(each, changes[i + 1]!))
  const spans = ranges.map(({ gte, lt, start }) => ({
    first: lowerBound(bytes, latest, gte),
    end: lt.length === 0 ? latest.length : lowerBound(bytes, latest, lt),
    start,
  }))
  // For each change, the offset in `bytes` of the last range deletion that covers its key, or 0 if there is none.
  // `bytes` is in commit order, so a change at a lower offset was deleted by that range deletion.
  const deletedAt = new Uint32Array(latest.length)
  for (const { first, end, start } of spans) deletedAt.fill(start, first, end)
  const sorted = Buffer.allocUnsafe(bytes.length)
  let length = 0
  for (const [i, { start, end }] of latest.entries())
    if (start >= deletedAt[i]!) length = copyBytes(bytes, start, end, sorted, length)
  return { records: sorted.subarray(0, length), ranges: mergeRanges(ranges) }
}

function lowerBound(bytes: Uint8Array, changes: readonly Change[], key: Uint8Array): number {
  let [low, high] = [0, changes.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    const { keyStart, keyEnd } = changes[middle]!
    if (compareSlices(bytes, keyStart, keyEnd, key, 0, key.length) < 0) low = middle + 1
    else high = middle
  }
  return low
}
