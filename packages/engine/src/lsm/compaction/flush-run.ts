import { viewOf } from '../../bytes/bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { CorruptionError } from '../../errors.js'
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

/** A flush whose segment is open. */
export interface Flush {
  readonly job: FlushJob
  readonly segment: SegmentBytes
  /** The offsets of its records, ascending. Their frames are checked. */
  readonly offsets: Uint32Array
  readonly rangeTombstones: RangeTombstones
}

/** The parts of a flush that the kernel can do. */
export interface FlushSteps {
  /** A quick check of all frames. Unless it passes, those with wanted records are checked one by one. */
  areFramesValid?(segment: SegmentBytes, salt: number, end: number): boolean
  write(flush: Flush, output: TableOutput): void
}

/**
 * Writes a sealed segment as one table: the newest record of each key, and older ones that snapshots see. Reads the
 * segment from its file and checks the frames of these records against their checksums, because the segment is removed
 * afterwards.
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

/** What the kernel does, in JavaScript. */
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
  if (header === undefined) throw new CorruptionError(job.segment, 0, 'the segment header is blank')
  if (align8(segment.bytes.length) < job.end)
    throw new CorruptionError(job.segment, segment.bytes.length, 'it was cut off')
  const offsets = new OffsetSet(job.end)
  offsets.addNewest(job.cells)
  if (job.snapshots.length > 0) addOlderVersions(segment, job.segment, offsets)
  const run = offsets.ascending()
  if (!steps.areFramesValid?.(segment, header.salt, job.end))
    checkFramesOf(segment, header.salt, job.segment, job.end, run)
  return run
}

/** The newest record of each key, unless its frame is damaged. */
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

/** Adds all older records of the same keys. The links to them are not checked yet, and must not lead in a circle. */
function addOlderVersions({ view }: SegmentBytes, file: string, offsets: OffsetSet): void {
  for (let newer of offsets.ascending())
    while (newer !== 0) {
      const older = view.getUint32(newer + previousAt, true)
      if (older >= newer) throw new CorruptionError(file, newer, 'a record that was written is no longer valid')
      offsets.add(older)
      newer = older
    }
}
