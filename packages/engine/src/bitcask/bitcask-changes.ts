import { viewOf } from '../bytes/bytes.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import { type ChangeLogSegment, LogChanges } from '../log/log-changes.js'
import type { ManifestState } from '../manifest/manifest-state.js'
import type { DataFile } from './data-file.js'
import type { FileTable } from './file-table.js'
import type { KeydirLog } from './keydir-log.js'

/**
 * Returns the store's change feed. It reads only the data files that were log segments, because merge outputs do not
 * keep the write order.
 */
export function bitcaskChanges(storage: Storage, state: ManifestState, files: FileTable, log: KeydirLog): LogChanges {
  const logPartOf = (file: DataFile): ChangeLogSegment => ({
    number: file.number,
    smallestSequence: file.summary.smallestSequence,
    largestSequence: file.summary.largestSequence,
    open: () => {
      file.retain()
      return {
        segment: segmentOf(storage, file),
        end: () => committedEnd(log, file),
        release: () => files.release(file),
      }
    },
  })
  return new LogChanges(log, state.leap, function* () {
    const newestFirst = [...files]
      .filter(({ merged, number, summary }) => !merged && summary.records > 0 && state.segments.has(number))
      .sort((a, b) => b.number - a.number)
    for (const file of newestFirst) {
      const { smallestSequence, largestSequence, records } = file.summary
      // A file with more records than sequence numbers holds a bulk ingest, whose records share one sequence. The
      // change feed cannot reach back to that ingest, so omit this file and all older ones.
      if (largestSequence - smallestSequence + 1 < records) return
      yield logPartOf(file)
    }
  })
}

/** Returns the end offset of a file's records, excluding those of an uncommitted atomic batch. */
function committedEnd({ active }: KeydirLog, file: DataFile): number {
  return active.data === file && active.openFrameStart !== 0 ? active.openFrameStart : file.end
}

function segmentOf(storage: Storage, file: DataFile) {
  const { salt, path } = file
  if (file.isResident) return { bytes: file.bytes, view: file.view, salt, path }
  const bytes = readWhole(storage, path, file.end)
  return { bytes, view: viewOf(bytes), salt, path }
}
