import { framesStart, sealBytes } from '../log/segment-format.js'
import { headerBytes, partOverhead } from './encrypted-file-format.js'

/*
 * Where an encrypted segment has the bytes of the plain one.
 *
 *   page 0: header | the plain header as a part | at 256: the watermarks, which are not encrypted
 *   4096:   a part for each frame. The next one follows after `partOverhead` bytes more than in the plain segment.
 */

export const plainHeaderBytes = 32
export const plainHeaderAt = headerBytes
/** The plain offsets of the watermarks, and how much further they lie in the file. */
export const watermarks = { start: 64, end: 140, shift: 192 } as const

/** The file always has space for the seal, so that a segment can be ended on a full disk. */
export const sealPartBytes = sealBytes + partOverhead

/** A frame has at least 32 bytes, so its part is less than twice as long. The rest of the file never gets disk space. */
export const storedCapacityFor = (capacity: number): number => 2 * capacity
export const capacityIn = (storedCapacity: number): number => Math.floor(storedCapacity / 2)

/** A place between two parts: in the plain segment, and in the file. */
export interface PartPosition {
  offset: number
  at: number
}

export const firstPartPosition = (): PartPosition => ({ offset: framesStart, at: framesStart })

/** Moves a place behind the part that begins there. */
export function advancePastPart(position: PartPosition, length: number): void {
  const aligned = (length + 7) & ~7
  position.offset += aligned
  position.at += aligned + partOverhead
}
