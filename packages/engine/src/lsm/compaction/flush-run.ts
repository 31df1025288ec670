import { viewOf } from '../../bytes/bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { CorruptionError } from '../../errors/errors.js'
import type { Storage } from '../../io/storage.js'
import { forSalvage } from '../../io/unreadable.js'
import { align8, previousAt, readSegmentHeader } from '../../log/segment-format.js'
import { checkFramesOf } from '../../log/segment-frames.js'
import type { SegmentBytes } from '../../log/segment-record.js'
import { salvageFrames } from '../../log/segment-salvage.js'
import type { FlushJob, WrittenTable } from '../lsm-jobs.js'
import { newestOffsets } from '../memtable/memtable-index.js'
import { sortRecords } from '../memtable/memtable-sort.js'
import { OffsetSet } from '../memtable/offset-set.js'
import { RunCursor } from '../memtable/run-cursor.js'
import { SortedRun } from '../memtable/sorted-run.js'
import { RangeTombstones } from '../range/range-tombstones.js'
import { TableOutput } from './table-output.js'
import { VisibleVersions } from './visible-versions.js'

/** The state of a running flush job. `segment` is the opened log segment that holds the memtable's records. */
export interface Flush {
  readonly job: FlushJob
  readonly segment: SegmentBytes
  /** Ascending offsets of the records to flush. Their checksums have been verified. */
  readonly offsets: Uint32Array
  readonly rangeTombstones: RangeTombstones
}

/** The steps of a flush that can run in the WebAssembly kernel. */
export interface FlushSteps {
  /**
   * Quickly verifies the checksums of all frames (writes or batches) in the log segment. If this method is absent or
   * returns false, the flush instead verifies frames one by one, and only those that contain records to flush.
   */
  areFramesValid?(segment: SegmentBytes, salt: number, end: number): boolean
  write(flush: Flush, output: TableOutput): void
}

/**
 * Runs a flush job: writes a sealed log segment, which is also a memtable, as one table. It keeps the newest record of
 * each key and any older versions visible to snapshots. The records are read from the segment file and their checksums
 * are verified, because the segment is deleted afterwards.
 */
export function runFlush(storage: Storage, job: FlushJob, steps: FlushSteps = { write: writeSorted }): WrittenTable[] {
  const file = (job.salvageSalt === undefined ? storage : forSalvage(storage)).openSegment(job.segment)
  try {
    const segment = { bytes: file.bytes, view: viewOf(file.bytes) }
    const offsets =
      job.salvageSalt === undefined
        ? verifiedOffsets(segment, job, steps)
        : readableOffsets(segment, job, job.salvageSalt)
    if (job.retainsSegment) file.sync()
    const rangeTombstones = new RangeTombstones(job.rangeTombstones)
    const output = new TableOutput(storage, [job.output], Infinity, job.tables, rangeTombstones, {
      buildsIndexes: true,
    })
    try {
      steps.write({ job, segment, offsets, rangeTombstones }, output)
      return output.finish()
    } catch (error) {
      output.abandon()
      throw error
    }
  } finally {
    file.close()
  }
}

/** Sorts and writes the records in JavaScript. This is the fallback for the WebAssembly version, `kernelFlush`. */
function writeSorted({ job, segment, offsets, rangeTombstones }: Flush, output: TableOutput): void {
  sortRecords(segment, offsets)
  const cursor = new RunCursor(new SortedRun(segment, offsets))
  const versions = new VisibleVersions(rangeTombstones, job.snapshots)
  for (cursor.first(); cursor.valid; cursor.next()) {
    if (versions.isHidden(cursor)) continue
    output.add(cursor, hashKey(cursor.keyBytes, cursor.keyStart, cursor.keyEnd), segment.view)
  }
}

function verifiedOffsets(segment: SegmentBytes, job: FlushJob, steps: FlushSteps): Uint32Array {
  const header = readSegmentHeader(segment.view, segment.bytes, job.segment, job.segmentNumber)
  if (header === undefined) throw new CorruptionError(job.segment, 0, 'the segment header contains only zeros')
  if (align8(segment.bytes.length) < job.end)
    throw new CorruptionError(job.segment, segment.bytes.length, 'it is truncated')
  const offsets = new OffsetSet(job.end)
  offsets.addNewest(job.cells)
  if (job.snapshots.length > 0) addOlderVersions(segment, job.segment, offsets)
  const run = offsets.ascending()
  if (!steps.areFramesValid?.(segment, header.salt, job.end))
    checkFramesOf(segment, header.salt, job.segment, job.end, run)
  return run
}

/** Returns the offset of each key's newest record, omitting records in corrupt frames. */
function readableOffsets(segment: SegmentBytes, { cells }: FlushJob, salt: number): Uint32Array {
  const frames = [...salvageFrames(segment, salt)]
  let i = 0
  return newestOffsets(cells)
    .sort()
    .filter((offset) => {
      while (i < frames.length && frames[i]!.end <= offset) i++
      return i < frames.length && frames[i]!.start < offset
    })
}

/**
 * Adds to `offsets` the older versions of the records that it already contains. Each record links to its previous
 * version, but those links have not been checksummed yet. To rule out a cycle, a link that does not point to a lower
 * offset counts as corruption.
 */
function addOlderVersions({ view }: SegmentBytes, file: string, offsets: OffsetSet): void {
  for (let newer of offsets.ascending())
    while (newer !== 0) {
      const older = view.getUint32(newer + previousAt, true)
      if (older >= newer)
        throw new CorruptionError(file, newer, 'a record is corrupt, although it was valid when it was written')
      offsets.add(older)
      newer = older
    }
}
