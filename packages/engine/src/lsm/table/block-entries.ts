import type { IndexColumns } from './index-section.js'

/**
 * Each table block has an in-memory index entry of this many 32-bit words, which hold the block's file offset and
 * flags. One extra entry holds the end offset of the last block.
 */
const entryWords = 2
/** Index of the word with the low 32 bits of the block's file offset. */
const entryOffset = 0
/** Index of the word with the block's flags in its low byte, and the upper bits of its file offset above them. */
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
