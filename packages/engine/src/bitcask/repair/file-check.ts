import { viewOf } from '../../bytes/bytes.js'
import { CorruptionError } from '../../errors/errors.js'
import { readWhole } from '../../io/read-whole.js'
import type { Storage } from '../../io/storage.js'
import { align8, framesStart, readSegmentHeader, readWatermark } from '../../log/segment-format.js'
import { walkFrames } from '../../log/segment-frames.js'
import { recordSequence, type SegmentBytes } from '../../log/segment-record.js'
import { salvageFrames } from '../../log/segment-salvage.js'
import type { SegmentEntry } from '../../manifest/manifest-state.js'
import { HintReader } from '../hint-format.js'

export interface DataFileLocation {
  number: number
  merged: boolean
  path: string
  hint: string
  /** The file's manifest entry, or `undefined` if it is not listed. */
  listed: SegmentEntry | undefined
}

/** The result of verifying every frame of a data file during a repair. */
export interface FileCheck extends DataFileLocation {
  /**
   * The salt that seeds the file's checksums, or `undefined` if it is lost. Without the salt, no checksum can be
   * verified.
   */
  salt: number | undefined
  /** End offset of the unbroken series of valid frames at the start of the file. */
  end: number
  /**
   * Whether the file is known to be complete: it has an end marker (seal) at `end`, or the manifest records that end
   * offset.
   */
  closed: boolean
  records: number
  largestSequence: number
  /** Offset up to which the file is known to have been fsynced. */
  syncedEnd: number
  damage: CorruptionError | undefined
}

/** Reads and verifies a data file. Corruption is reported in the result, while other errors are thrown. */
export function checkFile(storage: Storage, location: DataFileLocation): FileCheck {
  const segment = readFile(storage, location)
  const { salt, damage } = saltOf(storage, location, segment)
  const check: FileCheck = {
    ...location,
    salt,
    end: framesStart,
    closed: false,
    records: 0,
    largestSequence: 0,
    syncedEnd: framesStart,
    damage,
  }
  if (salt === undefined) return check
  const { listed, merged, path } = location
  try {
    const walk = walkFrames(segment, salt, path, listed?.end ?? segment.bytes.length, (offset) => {
      check.records++
      check.largestSequence = Math.max(check.largestSequence, recordSequence(segment.view, offset))
    })
    check.end = walk.end
    check.closed = walk.sealed || walk.end === listed?.end
    check.syncedEnd = listed?.end ?? readWatermark(segment.view, segment.bytes, salt).syncedEnd
    const missesEnd = walk.end < check.syncedEnd || (merged && !check.closed)
    if (missesEnd || (!check.closed && furthestFrame(segment, salt) > walk.end))
      check.damage ??= new CorruptionError(path, walk.end, 'a record does not match its checksum')
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    check.damage ??= error
  }
  return check
}

/**
 * Reads a data file up to the end offset in its manifest entry, ignoring any later records. The result is zero-padded
 * to at least the size of the file header.
 */
export function readFile(storage: Storage, { path, listed }: DataFileLocation): SegmentBytes {
  using file = storage.open(path)
  const bytes = new Uint8Array(Math.max(file.size, framesStart))
  file.read(bytes, 0, file.size, 0)
  const withinEnd = listed?.end === undefined ? bytes : bytes.subarray(0, Math.max(listed.end, framesStart))
  return { bytes: withinEnd, view: viewOf(withinEnd) }
}

/**
 * Finds the salt that seeds a data file's checksums, and reports any corruption in the file's header. The manifest and
 * the hint file also store the salt, so records can be verified even if the header is corrupt.
 */
function saltOf(
  storage: Storage,
  { path, number, listed, hint }: DataFileLocation,
  { bytes, view }: SegmentBytes,
): { salt: number | undefined; damage: CorruptionError | undefined } {
  const listedSalt = listed?.salt
  try {
    const header = readSegmentHeader(view, bytes, path, number)
    if (header !== undefined && listedSalt !== undefined && header.salt !== listedSalt)
      throw new CorruptionError(
        path,
        12,
        `it is data file ${number} from a different store, or from a different copy of this one`,
      )
    if (header === undefined && listed?.end !== undefined)
      throw new CorruptionError(
        path,
        0,
        `it contains only zeros, although records up to offset ${listed.end} had been synced`,
      )
    return { salt: listedSalt ?? header?.salt ?? hintedSalt(storage, hint, number), damage: undefined }
  } catch (damage) {
    if (!(damage instanceof CorruptionError)) throw damage
    return { salt: listedSalt ?? hintedSalt(storage, hint, number), damage }
  }
}

function hintedSalt(storage: Storage, path: string, number: number): number | undefined {
  if (storage.size(path) === undefined) return undefined
  try {
    const { dataFile } = new HintReader(readWhole(storage, path), undefined, path)
    return dataFile.number === number ? dataFile.salt : undefined
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    return undefined
  }
}

function furthestFrame(segment: SegmentBytes, salt: number): number {
  let furthest = 0
  for (const { end } of salvageFrames(segment, salt)) furthest = align8(end)
  return furthest
}
