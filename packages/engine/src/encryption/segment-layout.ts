import { framesStart, sealBytes } from '../log/segment-format.js'
import { headerBytes, partOverhead } from './encrypted-file-format.js'

/*
 * Layout of an encrypted log segment:
 *
 *   offset 0:    encryption header | the segment's own header, as one AES-GCM message
 *   offset 256:  the watermarks, which record how far the segment has been fsynced, and are not encrypted
 *   offset 4096: one AES-GCM message per frame (write or atomic batch), each `partOverhead` bytes longer than the frame
 */

export const plainHeaderBytes = 32
export const plainHeaderAt = headerBytes
/**
 * Location of a log segment's watermarks, the header fields that record how far the segment has been fsynced. They
 * occupy `[start, end)` in a plaintext segment, and `[start + shift, end + shift)` in an encrypted one.
 */
export const watermarks = { start: 64, end: 140, shift: 192 } as const

/**
 * Encrypted size of the seal, the marker that ends a log segment. This space is always kept allocated, so that a
 * segment can be ended on a full disk.
 */
export const sealPartBytes = sealBytes + partOverhead

/**
 * Returns the encrypted file size for a segment's plaintext capacity. Doubling suffices, because each write takes at
 * least 32 bytes, more than the `partOverhead` that encrypting it adds. The unused rest of the file stays sparse.
 */
export const storedCapacityFor = (capacity: number): number => 2 * capacity
export const capacityIn = (storedCapacity: number): number => Math.floor(storedCapacity / 2)

/**
 * A boundary between two AES-GCM messages ("parts"): `offset` in the plaintext segment, and `at` in the encrypted file.
 */
export interface PartPosition {
  offset: number
  at: number
}

export const firstPartPosition = (): PartPosition => ({ offset: framesStart, at: framesStart })

/** Advances `position` past the AES-GCM message that starts there, whose content has `length` bytes. */
export function advancePastPart(position: PartPosition, length: number): void {
  const aligned = (length + 7) & ~7
  position.offset += aligned
  position.at += aligned + partOverhead
}
