import { CorruptionError } from '../errors.js'
import type { ReadFile, Storage } from './storage.js'

/* A sector that the disk cannot read is damage, as a wrong checksum is: docs/engine/durability.md#unreadable-sectors */

export const unreadableMessage = 'the disk cannot read it (EIO): look at the kernel log, then check the disk'

/** The page cache reads no less than this. */
export const pageBytes = 4096

/** Call it before a part of `file.mapping` is used. */
export function checkReadable(file: ReadFile, offset: number, length: number): void {
  if (file.isReadable?.(offset, length) === false) throw new CorruptionError(file.path, offset, unreadableMessage)
}

/** See `Storage.salvaging`. */
export const forSalvage = (storage: Storage): Storage => storage.salvaging?.() ?? storage

/** As `file.read`, but an unreadable page becomes bytes of 0xff. Zeros would look like the end of a log. */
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
  for (let from = offset; from < offset + length; ) {
    const to = Math.min(offset + length, from - (from % pageBytes) + pageBytes)
    if (!read(from, to)) target.fill(0xff, start + from - offset, start + to - offset)
    from = to
  }
}
