import { CorruptionError } from '../errors/errors.js'
import type { ReadFile, Storage } from './storage.js'

/*
 * An unreadable sector is treated as corruption, like a checksum mismatch. See
 * docs/internals/engine/durability.md#unreadable-sectors.
 */

export const unreadableMessage = 'the disk cannot read it (EIO): read the kernel log, then check the disk'

/** The smallest unit that the page cache reads. */
export const pageBytes = 4096

/**
 * Throws `CorruptionError` if a byte range is unreadable. Call it before accessing that range through `file.mapping`.
 */
export function checkReadable(file: ReadFile, offset: number, length: number): void {
  if (file.isReadable?.(offset, length) === false) throw new CorruptionError(file.path, offset, unreadableMessage)
}

/** Returns a view of the storage that tolerates unreadable sectors, if it has one. See `Storage.salvaging`. */
export const forSalvage = (storage: Storage): Storage => storage.salvaging?.() ?? storage

/**
 * Returns the error with which `storage` fails to load a log segment for replay, if any. No checksum reveals an
 * unreadable sector after the segment's last record.
 */
export function segmentLoadDamage(storage: Storage, path: string): CorruptionError | undefined {
  try {
    storage.openSegment(path).close()
    return undefined
  } catch (error) {
    if (error instanceof CorruptionError) return error
    throw error
  }
}

/** Like `file.read`, but fills unreadable pages with 0xff. Zeros would be mistaken for the end of a log. */
export function readPastErrors(
  file: Pick<ReadFile, 'read'>,
  target: Uint8Array,
  start: number,
  length: number,
  offset: number,
): void {
  const read = (from: number, to: number): boolean => {
    try {
      file.read(target, start + from - offset, to - from, from)
      return true
    } catch (error) {
      if (error instanceof CorruptionError) return false
      throw error
    }
  }
  if (read(offset, offset + length)) return
  for (let from = offset; from < offset + length;) {
    const to = Math.min(offset + length, from - (from % pageBytes) + pageBytes)
    if (!read(from, to)) target.fill(0xff, start + from - offset, start + to - offset)
    from = to
  }
}
