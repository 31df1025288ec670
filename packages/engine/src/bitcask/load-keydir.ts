import { slotCount } from '../bytes/key-slot.js'
import type { DataFile } from './data-file.js'
import {
  type HintReader,
  hashWord,
  hintEntryWords,
  identityLowWord,
  isNewer,
  offsetWord,
  recordSizeOf,
  slotShift,
  slotWord,
  tombstoneBit,
} from './hint-format.js'
import { fingerprintOf, type Keydir, writeEntry } from './keydir/keydir.js'

export interface HintedFile {
  file: DataFile
  hint: HintReader
}

/**
 * Loads an empty keydir from hint files, one Redis hash slot at a time, without reading any data file. Each key's entry
 * with the highest sequence wins, and is inserted unless it is a tombstone. File order is therefore irrelevant, even
 * after merges. Loading takes about 30 ns per hint entry.
 */
export function loadKeydir(keydir: Keydir, hinted: readonly HintedFile[]): void {
  const entries = new SlotEntries(hinted)
  while (entries.gather()) keydir.load(entries.slot, entries.newest())
  for (const [source, { file }] of hinted.entries()) file.liveBytes += entries.liveBytes[source]!
}

/** Collects one slot's entries from all hints. They are copied into one buffer, so that they stay in the CPU cache. */
class SlotEntries {
  readonly #hints: readonly Uint32Array[]
  readonly #files: readonly number[]
  /**
   * For each hint file, the position of its next unread entry. `#slots` holds the Redis hash slot of that entry, or
   * `slotCount` once the file has been read to its end.
   */
  readonly #positions: Uint32Array
  readonly #slots: Uint32Array
  slot = 0
  /** Total size of the live records found so far, indexed by hint. */
  readonly liveBytes: Float64Array
  #words = new Uint32Array(64 * hintEntryWords)
  /** The index of the hint that each gathered entry came from. */
  #sources = new Uint32Array(64)
  #count = 0
  /**
   * An open-addressing hash table for finding entries of the same key. A cell holds an entry number plus 1, or 0 if it
   * is free.
   */
  #table = new Uint32Array(128)
  #packed = new Uint32Array(2 * 64)

  constructor(hinted: readonly HintedFile[]) {
    this.#hints = hinted.map(({ hint }) => hint.words)
    this.#files = hinted.map(({ file }) => file.index)
    this.#positions = new Uint32Array(hinted.length)
    this.#slots = Uint32Array.from(this.#hints, (words) => slotAt(words, 0))
    this.liveBytes = new Float64Array(hinted.length)
  }

  /** Advances to the next non-empty slot and copies its entries. Returns false if no slot remains. */
  gather(): boolean {
    this.#count = 0
    const hints = this.#hints
    const slots = this.#slots
    let slot = slotCount
    for (let source = 0; source < slots.length; source++) if (slots[source]! < slot) slot = slots[source]!
    if (slot === slotCount) return false
    this.slot = slot
    for (let source = 0; source < slots.length; source++) {
      if (slots[source] !== slot) continue
      const words = hints[source]!
      const from = this.#positions[source]!
      let to = from
      do to += hintEntryWords
      while (slotAt(words, to) === slot)
      this.#positions[source] = to
      slots[source] = slotAt(words, to)
      this.#copy(words, from, to, source)
    }
    return true
  }

  #copy(from: Uint32Array, start: number, end: number, source: number): void {
    const count = this.#count + (end - start) / hintEntryWords
    if (count > this.#sources.length) this.#grow(count)
    const words = this.#words
    for (let i = start, at = this.#count * hintEntryWords; i < end; i++, at++) words[at] = from[i]!
    this.#sources.fill(source, this.#count, count)
    this.#count = count
  }

  #grow(count: number): void {
    const capacity = 2 ** Math.ceil(Math.log2(count))
    const words = new Uint32Array(capacity * hintEntryWords)
    words.set(this.#words)
    this.#words = words
    const sources = new Uint32Array(capacity)
    sources.set(this.#sources)
    this.#sources = sources
    this.#table = new Uint32Array(2 * capacity)
    this.#packed = new Uint32Array(2 * capacity)
  }

  /** Returns the slot's live entries in the keydir's format. The result is valid until the next call. */
  newest(): Uint32Array {
    this.#markOlderAsTombstones()
    const words = this.#words
    const packed = this.#packed
    let length = 0
    for (let i = 0; i < this.#count; i++) {
      const entry = i * hintEntryWords
      const offset = words[entry + offsetWord]!
      if ((offset & tombstoneBit) !== 0) continue
      const source = this.#sources[i]!
      writeEntry(packed, length, fingerprintOf(words[entry + hashWord]!), this.#files[source]!, offset)
      length += 2
      this.liveBytes[source]! += recordSizeOf(words, entry)
    }
    return packed.subarray(0, length)
  }

  /** Marks all but the newest entry of each key as tombstones, so that `newest` skips them. */
  #markOlderAsTombstones(): void {
    const words = this.#words
    let capacity = 128
    while (capacity < 2 * this.#count) capacity *= 2
    const table = this.#table
    table.fill(0, 0, capacity)
    const mask = capacity - 1
    for (let i = 0; i < this.#count; i++) {
      const entry = i * hintEntryWords
      let at = words[entry + hashWord]! & mask
      for (; table[at] !== 0; at = (at + 1) & mask) {
        const other = (table[at]! - 1) * hintEntryWords
        if (!isSameKey(words, entry, other)) continue
        const older = isNewer(words, entry, other) ? other : entry
        words[older + offsetWord]! |= tombstoneBit
        if (older === other) table[at] = i + 1
        break
      }
      if (table[at] === 0) table[at] = i + 1
    }
  }
}

const slotAt = (words: Uint32Array, at: number) => (at < words.length ? words[at + slotWord]! >>> slotShift : slotCount)

/**
 * Whether two hint entries of one hash slot have the same key. Hints store no keys, so this compares two hashes of each
 * key.
 */
const isSameKey = (words: Uint32Array, a: number, b: number) =>
  words[a + hashWord] === words[b + hashWord] &&
  words[a + identityLowWord] === words[b + identityLowWord] &&
  words[a + slotWord] === words[b + slotWord]
