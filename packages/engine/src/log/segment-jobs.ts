import { basename, dirname } from 'node:path'
import { viewOf } from '../bytes/bytes.js'
import { CorruptionError } from '../errors/errors.js'
import type { VerifyReport } from '../interface/store.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import type { Job } from '../jobs/job-runner.js'
import { parseFileName } from '../manifest/file-names.js'
import { openSynced } from './replay.js'
import { walkFrames } from './segment-frames.js'

export type SegmentJob = CreateJob | AllocateJob

/**
 * Creates a segment, allocates its first bytes and fsyncs the directory. It fsyncs the manifest first, so that the
 * previous segment is durably listed. Otherwise a power loss could keep the new segment and lose the previous one.
 */
export interface CreateJob extends Job<void> {
  type: 'create'
  manifest: string
  path: string
  capacity: number
  allocated: number
}

/** Allocates disk space from offset `from` to `allocated` in a segment that is being written. */
export interface AllocateJob extends Job<void> {
  type: 'allocate'
  path: string
  from: number
  allocated: number
}

export function runCreate(storage: Storage, { manifest, path, capacity, allocated }: CreateJob): void {
  storage.syncFile(manifest)
  storage.createSegment(path, capacity, allocated).close()
  storage.syncDirectory(dirname(path))
}

/**
 * Extends a segment's disk space without touching its contents, because another thread may be writing to it. Only the
 * range after `from` is requested: a failed fallocate on a full tmpfs releases all unwritten pages in the requested
 * range, which must not include those that the writer has already allocated.
 */
export function runAllocate(storage: Storage, { path, from, allocated }: AllocateJob): void {
  storage.resumeSegment(path, allocated, from).close()
}

/** Identifies a log segment to verify: its path, its expected salt, and the end offset of its records. */
export interface SegmentExtent {
  path: string
  salt: number
  end: number
}

/** Verifies a segment's header, including its number and salt. Throws `CorruptionError` on a mismatch. */
export function verifyHeader(storage: Storage, { path, salt, end }: SegmentExtent): void {
  const { number } = parseFileName(basename(path))!
  openSynced(storage, path, { number, salt, end }).source.close()
}

/** Verifies a segment's header and every frame up to `end`. Throws `CorruptionError` on a mismatch. */
export function verifySegment(storage: Storage, { path, salt, end }: SegmentExtent, onRecord: () => void): void {
  verifyHeader(storage, { path, salt, end })
  const bytes = readWhole(storage, path, end)
  const walk = walkFrames({ bytes, view: viewOf(bytes) }, salt, path, end, onRecord)
  if (walk.end < end) throw new CorruptionError(path, walk.end, 'a record does not match its checksum')
}

/** Runs the check of one file. Corruption is added to the report, and any other error is rethrown. */
export function verifyFile(report: VerifyReport, check: () => void): void {
  report.files++
  try {
    check()
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    report.errors.push({ file: error.file, offset: error.offset, message: error.message })
  }
}
