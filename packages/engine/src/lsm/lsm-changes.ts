import { viewOf } from '../bytes/bytes.js'
import type { Storage } from '../io/storage.js'
import { type ChangeLogSegment, LogChanges } from '../log/log-changes.js'
import { segmentPath } from '../manifest/file-names.js'
import type { ManifestState } from '../manifest/manifest-state.js'
import type { Memtable } from './memtable/memtable.js'
import type { MemtableLog } from './memtable-log.js'

/**
 * Returns the change feed of an LSM store, which reads the active memtable, the sealed memtables and the flushed
 * segments retained for `changes`.
 */
export function lsmChanges(storage: Storage, directory: string, state: ManifestState, log: MemtableLog): LogChanges {
  return new LogChanges(log, state.leap, function* () {
    for (const memtable of [log.active, ...log.sealed.toReversed()])
      if (memtable.largestSequence > 0) yield memtablePart(memtable)
    for (const retained of [...state.kept.values()].reverse()) {
      const { number, salt, end, smallestSequence, largestSequence } = retained
      const path = segmentPath(directory, number)
      const open = () => {
        const file = storage.openSegment(path)
        const segment = { bytes: file.bytes, view: viewOf(file.bytes), salt, path }
        return { segment, end: () => end, release: () => file.close() }
      }
      yield { number, smallestSequence, largestSequence, open }
    }
  })
}

/**
 * Returns the oldest retained segments to delete so that the rest total at most `bytesMax`. `retained` is ordered
 * oldest first.
 */
export function chooseSegmentsToDrop(
  retained: readonly { number: number; bytes: number }[],
  bytesMax: number,
): number[] {
  let bytes = 0
  const lastDropped = retained.findLastIndex((segment) => {
    bytes += segment.bytes
    return bytes > bytesMax
  })
  return retained.slice(0, lastDropped + 1).map(({ number }) => number)
}

function memtablePart(memtable: Memtable): ChangeLogSegment {
  const { number, smallestSequence, largestSequence, bytes, view, salt, file } = memtable
  const open = () => {
    memtable.retain()
    let isHeld = true
    const release = () => {
      if (isHeld) memtable.release()
      isHeld = false
    }
    return { segment: { bytes, view, salt, path: file.path }, end: () => memtable.committedEnd, release }
  }
  return { number, smallestSequence, largestSequence, open }
}
