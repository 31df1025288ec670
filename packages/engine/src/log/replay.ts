import { viewOf } from '../bytes/bytes.js'
import { CorruptionError } from '../errors/errors.js'
import type { StoreEvent } from '../interface/store.js'
import { bytesInUse } from '../io/bytes-in-use.js'
import type { ReadFile, SegmentFile, Storage } from '../io/storage.js'
import { segmentPath } from '../manifest/file-names.js'
import type { SegmentEntry } from '../manifest/manifest-state.js'
import { framesStart, readSegmentHeader, readWatermark, type Watermark } from './segment-format.js'
import { endOfSequence, type FrameWalk } from './segment-frames.js'
import { nextFrame } from './segment-salvage.js'

/** A segment that an earlier process wrote, open for reading. */
export interface RecoveredSegment {
  number: number
  path: string
  file: SegmentFile
  salt: number
  watermark: Watermark
  /** Offset up to which the segment is known to have been fsynced. */
  syncedEnd: number
  /** Offset at which replay must stop. */
  limit: number
  /** Whether `limit` cuts off writes after `sequenceMax`. */
  isTruncated: boolean
}

export interface ReplayedSegment<T> {
  segment: RecoveredSegment
  walk: FrameWalk
  index: T
}

/**
 * Replays the log, oldest segment first, and returns the segments that contain records. `build` walks one segment and
 * builds its index. Writes after `sequenceMax` are discarded.
 *
 * Recovery may lose a suffix of the log, but never leaves a gap. If a segment has no seal, a power loss may have
 * truncated it, so all later segments are dropped. If one of those had been fsynced, dropping it would lose durable
 * writes, so replay throws `CorruptionError`.
 */
export function replayLog<T>(
  storage: Storage,
  directory: string,
  numbers: readonly number[],
  listed: ReadonlyMap<number, SegmentEntry>,
  onEvent: (event: StoreEvent) => void,
  build: (segment: RecoveredSegment) => { walk: FrameWalk; index: T },
  sequenceMax = Infinity,
): ReplayedSegment<T>[] {
  const replayed: ReplayedSegment<T>[] = []
  let truncatedAfter: string | undefined
  const warn = (name: string, details: StoreEvent['details']) => onEvent({ level: 'warn', name, details })
  try {
    for (const number of numbers) {
      const path = segmentPath(directory, number)
      const entry = listed.get(number)
      const segment = openSegment(storage, path, number, entry, sequenceMax)
      if (segment === undefined) {
        if (entry !== undefined) warn('tail-cut', { file: path, offset: 0, bytes: storage.size(path) })
        truncatedAfter ??= path
        continue
      }
      const { walk, index } = replaySegment(segment, build)
      const isDropped = truncatedAfter !== undefined && (walk.frames > 0 || segment.isTruncated)
      if (isDropped) {
        if (segment.syncedEnd > framesStart) {
          segment.file.close()
          throw new CorruptionError(
            truncatedAfter!,
            0,
            `it is truncated, and a crash cannot explain that, because the later file ${path} was synced`,
          )
        }
        warn('segment-dropped', { file: path, after: truncatedAfter })
      } else if (segment.isTruncated && walk.end === segment.limit) {
        warn('tail-cut', { file: path, offset: walk.end, bytes: bytesInUse(storage, path, walk.end), sequenceMax })
      } else if (!walk.sealed && entry?.end === undefined) {
        const lost = bytesInUse(storage, path, walk.end)
        if (lost > 0)
          warn('tail-cut', {
            file: path,
            offset: walk.end,
            bytes: lost,
            ...framesAfter(segment, walk.end, walk.end + lost),
          })
        truncatedAfter ??= path
      }
      if (isDropped || walk.frames === 0) segment.file.close()
      else replayed.push({ segment, walk, index })
    }
    return replayed
  } catch (error) {
    for (const { segment } of replayed) segment.file.close()
    throw error
  }
}

/**
 * Checks whether valid frames (write batches) follow the offset `end`, where replay stopped. If so, returns
 * `{ hasLaterFrames: 1 }` for the warning about the truncated log. A process crash damages only the last frame, so
 * later valid frames indicate corruption or a power loss.
 */
function framesAfter({ file: { bytes }, salt }: RecoveredSegment, end: number, limit: number): { hasLaterFrames?: 1 } {
  return nextFrame({ bytes, view: viewOf(bytes) }, salt, end + 8, limit) < limit ? { hasLaterFrames: 1 } : {}
}

/**
 * Opens a segment for replay. Returns `undefined` if it is blank, because a power loss came before its header reached
 * the disk.
 */
function openSegment(
  storage: Storage,
  path: string,
  number: number,
  entry: SegmentEntry | undefined,
  sequenceMax: number,
): RecoveredSegment | undefined {
  const file = storage.openSegment(path)
  try {
    const view = viewOf(file.bytes)
    const header = readSegmentHeader(view, file.bytes, path, number)
    if (header === undefined) {
      if (entry?.end !== undefined)
        throw new CorruptionError(
          path,
          0,
          `it contains only zeros, although records up to offset ${entry.end} had been synced`,
        )
      file.close()
      return undefined
    }
    checkSalt(path, header.salt, entry)
    const watermark = readWatermark(view, file.bytes, header.salt)
    const syncedEnd = entry?.end ?? watermark.syncedEnd
    const end = entry?.end ?? file.capacity
    const { bytes } = file
    const limit = sequenceMax === Infinity ? end : endOfSequence({ bytes, view }, header.salt, end, sequenceMax)
    return { number, path, file, salt: header.salt, watermark, syncedEnd, limit, isTruncated: limit < end }
  } catch (error) {
    file.close()
    throw error
  }
}

function replaySegment<T>(
  segment: RecoveredSegment,
  build: (segment: RecoveredSegment) => { walk: FrameWalk; index: T },
) {
  try {
    const built = build(segment)
    const { end } = built.walk
    const endMin = segment.isTruncated ? Math.min(segment.syncedEnd, segment.limit) : segment.syncedEnd
    if (end < endMin)
      throw new CorruptionError(
        segment.path,
        end,
        `a record is corrupt, although the file had been synced up to offset ${segment.syncedEnd}`,
      )
    return built
  } catch (error) {
    segment.file.close()
    throw error
  }
}

/** Opens a segment whose records were synced up to the end that the manifest lists. Verifies only its header. */
export function openSynced(storage: Storage, path: string, entry: SegmentEntry): { source: ReadFile; salt: number } {
  const source = storage.open(path)
  try {
    const page = new Uint8Array(framesStart)
    source.read(page, 0, Math.min(framesStart, source.size), 0)
    const header = readSegmentHeader(viewOf(page), page, path, entry.number)
    if (header === undefined)
      throw new CorruptionError(
        path,
        0,
        `it contains only zeros, although records up to offset ${entry.end} had been synced`,
      )
    checkSalt(path, header.salt, entry)
    return { source, salt: header.salt }
  } catch (error) {
    source.close()
    throw error
  }
}

/**
 * Throws if a segment's random salt differs from the one in the manifest. The file number alone does not identify a
 * segment, because another store, or a diverged copy of this store, uses the same numbers.
 */
export function checkSalt(path: string, salt: number, entry: SegmentEntry | undefined): void {
  if (entry !== undefined && entry.salt !== salt)
    throw new CorruptionError(
      path,
      12,
      `it is segment ${entry.number} from a different store, or from a different copy of this one`,
    )
}
