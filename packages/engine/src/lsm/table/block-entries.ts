import type { IndexColumns } from './index-section.js'

/** What a point read needs of each block, as two 32-bit words. One more entry says where the last block ends. */
const entryWords = 2
/** Offset in the file: its lower 32 bits. */
const entryOffset = 0
/** Flags, and from bit 8 on the upper bits of the offset. */
const entryFlags = 1

export function blockEntries(columns: IndexColumns): Uint32Array {
  const { offsets, flags } = columns
  const blocks = flags.length
  const entries = new Uint32Array((blocks + 1) * entryWords)
  for (let block = 0; block <= blocks; block++) {
    const at = block * entryWords
    entries[at + entryOffset] = offsets[block]!
    entries[at + entryFlags] = (flags[block] ?? 0) | (Math.floor(offsets[block]! / 2 ** 32) << 8)
  }
  return entries
}

export function blockOffset(entries: Uint32Array, block: number): number {
  const at = block * entryWords
  return entries[at + entryOffset]! + (entries[at + entryFlags]! >>> 8) * 2 ** 32
}

export function hasFlag(entries: Uint32Array, block: number, flag: number): boolean {
  return (entries[block * entryWords + entryFlags]! & flag) !== 0
}

export function setFlag(entries: Uint32Array, block: number, flag: number): void {
  entries[block * entryWords + entryFlags]! |= flag
}

export function clearFlag(entries: Uint32Array, block: number, flag: number): void {
  entries[block * entryWords + entryFlags]! &= ~flag
}
