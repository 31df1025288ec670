import { framesStart, sealBytes } from '../log/segment-format.js'
import { headerBytes, partOverhead } from './encrypted-file-format.js'

/*
 * Layout of an encrypted segment:
 *
 *   page 0: header | the plaintext header as a part | at 256: the watermarks, which are not encrypted
 *   4096:   one part per frame. Each part shifts the following ones by `partOverhead` bytes.
 */

export const plainHeaderBytes = 32
export const plainHeaderAt = headerBytes
/**
 * Byte range of the fsync watermarks in the plaintext segment's header page, and the `shift` to add for their offset in
 * the encrypted file.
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
