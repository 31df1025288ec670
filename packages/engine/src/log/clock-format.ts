import { viewOf } from '../bytes/bytes.js'
import { crc32 } from '../bytes/checksum.js'

/**
 * The CLOCK file has two slots, which are written alternately so that one is always intact. See
 * docs/internals/engine/clock-format.md.
 *
 *   slot: magic u64 | version u32 | time f64 | crc u32
 */
/** "CSKDCLK\n" */
const clockMagic = 0x0a4b4c43444b5343n
const clockVersion = 1
const checksumAt = 20
export const slotBytes = 24
export const clockFileBytes = 2 * slotBytes

export function writeSlot(bytes: Uint8Array, view: DataView, slot: number, timeMs: number): void {
  const start = slot * slotBytes
  view.setBigUint64(start, clockMagic, true)
  view.setUint32(start + 8, clockVersion, true)
  view.setFloat64(start + 12, timeMs, true)
  view.setUint32(start + checksumAt, crc32(bytes, view, start, start + checksumAt, 0), true)
}

/** Returns the time in a slot, or 0 if the slot is blank, corrupt or of another format version. */
export function readSlot(bytes: Uint8Array, slot: number): number {
  const start = slot * slotBytes
  if (bytes.length < start + slotBytes) return 0
  const view = viewOf(bytes)
  const isIntact =
    view.getBigUint64(start, true) === clockMagic &&
    view.getUint32(start + 8, true) === clockVersion &&
    view.getUint32(start + checksumAt, true) === crc32(bytes, view, start, start + checksumAt, 0)
  return isIntact ? view.getFloat64(start + 12, true) : 0
}
