import { viewOf } from '../../bytes/bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { CorruptionError } from '../../errors.js'
import type { Storage } from '../../io/storage.js'
import { previousAt, readSegmentHeader } from '../../log/segment-format.js'
import { checkFramesOf } from '../../log/segment-frames.js'
import type { SegmentBytes } from '../../log/segment-record.js'
import { salvageFrames } from '../../log/segment-salvage.js'
import type { FlushJob, WrittenTable } from '../lsm-jobs.js'
import { newestOffsets } from '../memtable/memtable-index.js'
import { sortRecords } from '../memtable/memtable-sort.js'
import { RunCursor } from '../memtable/run-cursor.js'
import { RangeTombstones } from '../range/range-tombstones.js'
import { TableOutput } from './table-output.js'
import { VisibleVersions } from './visible-versions.js'

/**
 * Writes a sealed segment as one table: the newest record of each key, and older ones that snapshots see. Reads the
 * segment from its file and checks the frames of these records against their checksums, because the segment is removed
 * afterwards.
 */
export function runFlush(storage: Storage, job: FlushJob): WrittenTable[] {
  const file = storage.openSegment(job.segment)
  try {
    const segment = { bytes: file.bytes, view: viewOf(file.bytes) }
    const run = job.salvageSalt === undefined ? checkedRun(segment, job) : readableRun(segment, job, job.salvageSalt)
    if (job.keep) file.sync()
    const ranges = new RangeTombstones(job.ranges)
    sortRecords(segment, run)
    const output = new TableOutput(storage, [job.output], Infinity, job.tables, ranges, { buildsIndexes: true })
    try {
      const cursor = new RunCursor(segment, run)
      const versions = new VisibleVersions(ranges, job.snapshots)
      for (cursor.first(); cursor.valid; cursor.next()) {
        if (versions.isHidden(cursor)) continue
        output.add(cursor, hashKey(cursor.keyBytes, cursor.keyStart, cursor.keyEnd), segment.view)
      }
      return output.finish()
    } catch (error) {
      output.abandon()
      throw error
    }
  } finally {
    file.close()
  }
}

function checkedRun(segment: SegmentBytes, job: FlushJob): Uint32Array {
  const header = readSegmentHeader(segment.view, segment.bytes, job.segment, job.segmentNumber)
  if (header === undefined) throw new CorruptionError(job.segment, 0, 'the segment header is blank')
  const newest = newestOffsets(job.cells)
  const run = job.snapshots.length === 0 ? newest : withOlder(segment, newest)
  checkFramesOf(segment, header.salt, job.segment, job.end, run.sort())
  return run
}

/** The newest record of each key, unless its frame is damaged. */
function readableRun(segment: SegmentBytes, { cells }: FlushJob, salt: number): Uint32Array {
  const frames = [...salvageFrames(segment, salt)]
  let i = 0
  return newestOffsets(cells)
    .sort()
    .filter((offset) => {
      while (i < frames.length && frames[i]!.end <= offset) i++
      return i < frames.length && frames[i]!.start < offset
    })
}

/** Returns these records and all older ones of the same keys in the segment. */
function withOlder({ view }: SegmentBytes, newest: Uint32Array): Uint32Array {
  const all: number[] = []
  for (const offset of newest) {
    for (let older = offset; older !== 0; older = view.getUint32(older + previousAt, true)) all.push(older)
  }
  return Uint32Array.from(all)
}
