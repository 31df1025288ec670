import { basename, dirname } from 'node:path'
import { viewOf } from '../bytes/bytes.js'
import { CorruptionError } from '../errors.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import type { Job } from '../jobs/job-runner.js'
import { parseFileName } from '../manifest/file-names.js'
import type { VerifyReport } from '../store.js'
import { openSynced } from './replay.js'
import { walkFrames } from './segment-frames.js'

export type SegmentJob = CreateJob | AllocateJob

/**
 * Creates a segment and allocates its first bytes. When it is done, the name is on disk. The manifest is synced first,
 * because it must list the segment before this one on disk: else a power cut could lose that one and keep this one.
 */
export interface CreateJob extends Job<void> {
  type: 'create'
  manifest: string
  path: string
  capacity: number
  allocated: number
}

/** Allocates the bytes from `from` to `allocated` of a segment that is being written. */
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
 * Another thread may be writing to the segment: only its space is touched, and only what that thread doesn't have yet.
 * Where the disk is full, tmpfs takes back all of the range that nobody has written to.
 */
export function runAllocate(storage: Storage, { path, from, allocated }: AllocateJob): void {
  storage.resumeSegment(path, allocated, from).close()
}

/** A sealed segment of the log: the salt in its header, and where its records end. */
export interface SegmentExtent {
  path: string
  salt: number
  end: number
}

/** Throws `CorruptionError`. */
export function verifyHeader(storage: Storage, { path, salt, end }: SegmentExtent): void {
  const { number } = parseFileName(basename(path))!
  openSynced(storage, path, { number, salt, end }).source.close()
}

/** Checks the header, and every frame up to the end that the manifest has of the segment. Throws `CorruptionError`. */
export function verifySegment(storage: Storage, { path, salt, end }: SegmentExtent, onRecord: () => void): void {
  verifyHeader(storage, { path, salt, end })
  const bytes = readWhole(storage, path, end)
  const walk = walkFrames({ bytes, view: viewOf(bytes) }, salt, path, end, onRecord)
  if (walk.end < end) throw new CorruptionError(path, walk.end, 'a record does not match its checksum')
}

/** Checks one file: damage is added to the report, any other error thrown. */
export function verifyFile(report: VerifyReport, check: () => void): void {
  report.files++
  try {
    check()
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    report.errors.push({ file: error.file, offset: error.offset, message: error.message })
  }
}
