import { viewOf } from '../../bytes/bytes.js'
import { CorruptionError } from '../../errors.js'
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
  /** The file's entry in the manifest. */
  listed: SegmentEntry | undefined
}

/** What the repair found when it read every frame of a data file. */
export interface FileCheck extends DataFileLocation {
  /** `undefined`: it is lost, and without it no checksum can be verified. */
  salt: number | undefined
  /** The end of the last valid frame that follows the others without a gap. */
  end: number
  /** The file has a seal at `end`, or the manifest lists this end: no record is missing. */
  closed: boolean
  records: number
  largestSequence: number
  /** The records before it were synced. */
  syncedEnd: number
  damage: CorruptionError | undefined
}

/** Reads and verifies a data file. Damage is part of the result; other errors are thrown. */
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

/** Reads a data file up to the end that the manifest lists: records after it do not count. Returns at least a page. */
export function readFile(storage: Storage, { path, listed }: DataFileLocation): SegmentBytes {
  const file = storage.open(path)
  try {
    const bytes = new Uint8Array(Math.max(file.size, framesStart))
    file.read(bytes, 0, file.size, 0)
    const withinEnd = listed?.end === undefined ? bytes : bytes.subarray(0, Math.max(listed.end, framesStart))
    return { bytes: withinEnd, view: viewOf(withinEnd) }
  } finally {
    file.close()
  }
}

/**
 * The salt is in the manifest, in the file's header and in its hint: so frames can be read even if the header is
 * damaged.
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
      throw new CorruptionError(path, 12, `it is data file ${number} of another store, or of another time`)
    if (header === undefined && listed?.end !== undefined)
      throw new CorruptionError(path, 0, `it is blank, but records up to ${listed.end} were synced`)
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
