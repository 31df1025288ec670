import { slotCount } from '../../bytes/key-slot.js'
import { chunkRuns, KeydirMemory, lineWords, wordOf } from './keydir-memory.js'

/** Maximum number of data files. A keydir entry has 13 bits for the file index. */
export const fileIndexCount = 8192
/** Exclusive upper limit of record offsets, which are multiples of 4. */
export const offsetLimit = 0x8000_0000

const entriesPerLine = lineWords / 2
/**
 * Width of a key's *fingerprint*, the upper bits of its hash. The fingerprint selects the key's hash bucket, and tells
 * most keys apart without reading their records.
 */
const fingerprintBits = 22
const fingerprintShift = 32 - fingerprintBits
/**
 * Load factor above which a hash table grows by a quarter. While keys are being added, the load stays between 64 % and
 * 80 %.
 */
const loadMax = 0.8
const loadMin = 0.4
const growth = 1.25
/**
 * Defragmentation budget: for each cache line that a hash table resize frees, `#clean` may move this many live lines
 * out of a fragmented memory chunk. Such a chunk has at most six live lines per dead one, so this rate reclaims memory
 * as fast as resizes waste it.
 */
const movedPerDeadLine = 8

const linesFor = (entries: number) => Math.ceil(entries / (entriesPerLine * loadMax))
const homeLine = (fingerprint: number, lines: number) => ((fingerprint * lines) / 2 ** fingerprintBits) | 0

/**
 * A saved copy of one hash slot's table, made before the first change after a read view (a snapshot of the keydir) was
 * opened.
 */
interface SavedTable {
  /**
   * Number of the newest read view (keydir snapshot) that was opened before this copy of a hash table was made. That
   * view reads this copy, and so does any older view for which no earlier copy was saved.
   */
  view: number
  words: Uint32Array
  lines: number
}

/**
 * Parallel arrays that list the non-empty slots in ascending order, with the line count and key count of each slot's
 * hash table.
 */
export interface TableSizes {
  slots: Uint32Array
  lines: Uint32Array
  counts: Uint32Array
}

/**
 * Returns how many keys fit in a hash table of `lines` cache lines. One cell must stay free, because probing stops only
 * at a free cell.
 */
export const tableCapacity = (lines: number) => Math.max(lines * entriesPerLine - 1, 0)

export const tableBytes = (lines: number) => lines * lineWords * 4

/**
 * The keydir entries of one Redis hash slot, at two 32-bit words each. Decode them with `entryFile`, `entryOffset` and
 * `entryFingerprint`.
 */
export type PackedEntries = Uint32Array

/**
 * The in-memory index of a Bitcask store, which locates each key's newest record. `BitcaskStore` and its scans read it,
 * while `KeydirLog`, `Merge` and recovery modify it.
 *
 * An 8-byte entry holds 22 bits of the key's hash (the fingerprint), a data file index and an offset. Keys are not
 * stored, so the caller must compare the key in the record. Including free cells, a key takes 10 to 13 bytes, all
 * off-heap.
 *
 * Each slot (CRC16 of the key) has its own hash table, so one slot can be listed without reading the others. A table
 * consists of cache lines of 8 cells. An entry goes in its home line or, if that is full, in the next line with a free
 * cell, so a lookup reads one line, rarely two. Removal shifts displaced entries back instead of leaving a tombstone.
 * Each table grows independently by a quarter: with 100 million keys, that moves about 6,000 entries, in well under a
 * millisecond.
 *
 * `find` positions a cursor on an entry. `findNext`, `file`, `offset`, `replace` and `remove` use that cursor, and
 * other calls may invalidate it.
 *
 * Trade-offs:
 * - A single large table would stall all work while growing, or need lookups in two tables for a while.
 * - With extendible hashing, equal-sized pages all split at about the same key count, leaving half the memory empty.
 * - With larger entries, 20 % fewer would fit in a line. The cost of the short fingerprint is that a lookup compares
 *   several records if several million keys share one hash tag.
 */
export class Keydir {
  /**
   * Two words per Redis hash slot: the position of its hash table in `#memory`, and the table's size in cache lines (0
   * if it has no table).
   */
  readonly #root = new Uint32Array(2 * slotCount)
  readonly #counts = new Uint32Array(slotCount)
  readonly #memory = new KeydirMemory()
  #size = 0

  /** The hash slot at which `#clean` resumes moving tables out of a fragmented memory chunk. */
  #cleanNext = 0

  // Cursor state: the hash table and fingerprint of the last search, and the position of the entry that it found.
  #words: Uint32Array = new Uint32Array(0)
  #slot = 0
  #base = 0
  #lines = 0
  #fingerprint = 0
  #at = 0

  // The open read views (snapshots of the keydir), and the copy-on-write copies of hash tables that they need.
  #newestView = 0
  readonly #openViews = new Set<number>()
  readonly #saved = new Map<number, SavedTable[]>()
  /**
   * For each hash slot, the number of the newest read view (keydir snapshot) for which a copy of the slot's hash table
   * has been saved.
   */
  readonly #savedUpTo = new Float64Array(slotCount)

  get size(): number {
    return this.#size
  }

  /** Memory used, in bytes, including the table copies for read views. */
  get byteLength(): number {
    let bytes = this.#memory.byteLength + this.#root.byteLength + this.#counts.byteLength + this.#savedUpTo.byteLength
    for (const tables of this.#saved.values()) for (const { words } of tables) bytes += words.byteLength
    return bytes
  }

  // Finding a key's entry and reading its location

  /**
   * Moves the cursor to the first entry with the key's fingerprint (the upper bits of `hash`), and returns whether
   * there is one. `view` is a snapshot from `openView`, or 0 for the current state.
   */
  find(slot: number, hash: number, view = 0): boolean {
    const saved = view === 0 ? undefined : this.#savedFor(slot, view)
    if (saved !== undefined) {
      this.#words = saved.words
      this.#base = 0
      this.#lines = saved.lines
    } else {
      const position = this.#root[2 * slot]!
      this.#lines = this.#root[2 * slot + 1]!
      if (this.#lines === 0) return false
      this.#words = this.#memory.words(position)
      this.#base = wordOf(position)
    }
    if (this.#lines === 0) return false
    this.#slot = slot
    this.#fingerprint = hash >>> fingerprintShift
    return this.#search(this.#base + homeLine(this.#fingerprint, this.#lines) * lineWords)
  }

  /**
   * Moves the cursor to the next entry with the same fingerprint, and returns whether there is one. Call it when the
   * current entry belongs to another key.
   */
  findNext(): boolean {
    const next = this.#at + 2
    return this.#search((next - this.#base) % lineWords === 0 ? this.#lineAfter(next - lineWords) : next)
  }

  /**
   * Probes for the cursor's fingerprint until the first free cell. The loop terminates because no table is ever full.
   */
  #search(from: number): boolean {
    const words = this.#words
    const fingerprint = this.#fingerprint
    for (let at = from; ;) {
      if (words[at + 1] === 0) return false
      if (words[at]! >>> fingerprintShift === fingerprint) {
        this.#at = at
        return true
      }
      at += 2
      if ((at - this.#base) % lineWords === 0) at = this.#lineAfter(at - lineWords)
    }
  }

  #lineAfter(line: number): number {
    const next = line + lineWords
    return next === this.#base + this.#lines * lineWords ? this.#base : next
  }

  /** The data file index of the entry at the cursor. */
  get file(): number {
    return entryFile(this.#words, this.#at)
  }

  get offset(): number {
    return entryOffset(this.#words, this.#at)
  }

  // Replacing, inserting and removing single entries

  /** Points the entry at the cursor to another record of the same key. */
  replace(file: number, offset: number): void {
    this.#copyOnWrite(this.#slot)
    writeEntry(this.#words, this.#at, this.#fingerprint, file, offset)
  }

  /** Adds an entry for a key that is not yet in the keydir. */
  insert(slot: number, hash: number, file: number, offset: number): void {
    this.#copyOnWrite(slot)
    const count = ++this.#counts[slot]!
    this.#size++
    const lines = this.#root[2 * slot + 1]!
    if (count > lines * entriesPerLine * loadMax)
      this.#resize(slot, Math.max(lines + 1, linesFor(Math.ceil(count * growth))))
    const position = this.#root[2 * slot]!
    const words = this.#memory.words(position)
    const at = freeCell(words, wordOf(position), this.#root[2 * slot + 1]!, hash >>> fingerprintShift)
    writeEntry(words, at, hash >>> fingerprintShift, file, offset)
  }

  /** Removes the entry at the cursor. */
  remove(): void {
    const slot = this.#slot
    this.#copyOnWrite(slot)
    this.#closeGap(this.#at)
    const count = --this.#counts[slot]!
    this.#size--
    const lines = this.#root[2 * slot + 1]!
    if (count < lines * entriesPerLine * loadMin && linesFor(Math.ceil(count * growth)) < lines)
      this.#resize(slot, linesFor(Math.ceil(count * growth)))
  }

  /**
   * Closes the gap that a removed entry leaves in its hash bucket (one cache line), by moving the bucket's last entry
   * there. If the bucket was full, an entry that had overflowed into a later bucket then moves back. That leaves a gap
   * in the later bucket, which is closed in the same way.
   */
  #closeGap(from: number): void {
    const words = this.#words
    for (let gap = from; ;) {
      const line = gap - ((gap - this.#base) % lineWords)
      let last = line + lineWords - 2
      const wasFull = words[last + 1] !== 0
      while (words[last + 1] === 0) last -= 2
      moveEntry(words, last, gap)
      if (!wasFull) return
      gap = this.#displacedBeyond(line)
      if (gap < 0) return
      words[last] = words[gap]!
      words[last + 1] = words[gap + 1]!
    }
  }

  /**
   * Returns the position of an entry that overflowed past the bucket `line` because that bucket was full, or -1 if
   * there is none.
   */
  #displacedBeyond(line: number): number {
    const words = this.#words
    const lines = this.#lines
    const number = (line - this.#base) / lineWords
    for (let distance = 1; distance < lines; distance++) {
      const here = (number + distance) % lines
      const start = this.#base + here * lineWords
      for (let at = start; at < start + lineWords; at += 2) {
        if (words[at + 1] === 0) return -1
        const home = homeLine(words[at]! >>> fingerprintShift, lines)
        if ((here - home + lines) % lines >= distance) return at
      }
    }
    return -1
  }

  #resize(slot: number, lines: number): void {
    const oldPosition = this.#root[2 * slot]!
    const oldLines = this.#root[2 * slot + 1]!
    const old = oldLines === 0 ? undefined : this.#memory.words(oldPosition)
    const position = lines === 0 ? 0 : this.#memory.allocate(lines)
    if (old !== undefined) {
      const oldBase = wordOf(oldPosition)
      if (lines > 0) {
        const words = this.#memory.words(position)
        const base = wordOf(position)
        for (let at = oldBase; at < oldBase + oldLines * lineWords; at += 2) {
          if (old[at + 1] === 0) continue
          const to = freeCell(words, base, lines, old[at]! >>> fingerprintShift)
          words[to] = old[at]!
          words[to + 1] = old[at + 1]!
        }
      }
      this.#memory.release(oldPosition, oldLines)
    }
    this.#root[2 * slot] = position
    this.#root[2 * slot + 1] = lines
    this.#clean(oldLines * movedPerDeadLine)
  }

  /** Defragments memory by moving about `linesMax` cache lines of hash tables out of a chunk with much dead space. */
  #clean(linesMax: number): void {
    const chunk = this.#memory.chunkToClean()
    if (chunk < 0) return
    const root = this.#root
    let moved = 0
    for (let seen = 0; seen < slotCount && moved < linesMax && this.#memory.cleaning === chunk; seen++) {
      const slot = this.#cleanNext
      this.#cleanNext = (slot + 1) % slotCount
      const lines = root[2 * slot + 1]!
      const old = root[2 * slot]!
      if (lines === 0 || old >>> 16 !== chunk) continue
      moved += lines
      const position = this.#memory.allocate(lines)
      const from = wordOf(old)
      this.#memory
        .words(position)
        .set(this.#memory.words(old).subarray(from, from + lines * lineWords), wordOf(position))
      root[2 * slot] = position
      this.#memory.release(old, lines)
    }
  }

  // Listing, copying and loading all entries of a hash slot

  /**
   * Returns the first hash slot from `slot` onwards that may have entries in the snapshot `view` (0 for the current
   * state). `step` is the direction, 1 or -1. If there is no such slot, the result is -1 or `slotCount`.
   */
  nextSlot(slot: number, step: number, view: number): number {
    const counts = this.#counts
    const savedUpTo = this.#savedUpTo
    while (counts[slot] === 0 && (view === 0 || savedUpTo[slot]! < view)) slot += step
    return slot
  }

  /**
   * Returns an unordered copy of a slot's entries. `view` is a read view from `openView`, or 0 for the current state.
   */
  entries(slot: number, view = 0): PackedEntries {
    const saved = view === 0 || this.#saved.size === 0 ? undefined : this.#savedFor(slot, view)
    const position = this.#root[2 * slot]!
    const lines = saved?.lines ?? this.#root[2 * slot + 1]!
    if (lines === 0) return noEntries
    const words = saved?.words ?? this.#memory.words(position)
    const base = saved === undefined ? wordOf(position) : 0
    const packed = new Uint32Array(lines * lineWords)
    let length = 0
    for (let at = base; at < base + lines * lineWords; at += 2) {
      if (words[at + 1] === 0) continue
      packed[length++] = words[at]!
      packed[length++] = words[at + 1]!
    }
    return packed.subarray(0, length)
  }

  /**
   * Calls `visitor` for each entry of a slot, and returns the number of entries. The visitor must not modify the
   * keydir.
   */
  visit(slot: number, visitor: (file: number, offset: number) => void): number {
    const lines = this.#root[2 * slot + 1]!
    if (lines === 0) return 0
    const position = this.#root[2 * slot]!
    const words = this.#memory.words(position)
    const base = wordOf(position)
    const end = base + lines * lineWords
    for (let at = base; at < end; at += 2)
      if (words[at + 1] !== 0) visitor(entryFile(words, at), entryOffset(words, at))
    return this.#counts[slot]!
  }

  /** Bulk-loads an empty slot. This is faster than `insert`, because the hash table is allocated at its final size. */
  load(slot: number, entries: PackedEntries): void {
    const count = entries.length / 2
    if (count === 0) return
    this.#copyOnWrite(slot)
    const lines = linesFor(Math.ceil(count * growth))
    const position = this.#memory.allocate(lines)
    const words = this.#memory.words(position)
    const base = wordOf(position)
    for (let i = 0; i < entries.length; i += 2) {
      const at = freeCell(words, base, lines, entries[i]! >>> fingerprintShift)
      words[at] = entries[i]!
      words[at + 1] = entries[i + 1]!
    }
    this.#root[2 * slot] = position
    this.#root[2 * slot + 1] = lines
    this.#counts[slot] = count
    this.#size += count
  }

  /** Returns the sizes of all hash tables, which `tables` and `restore` need. */
  tableSizes(): TableSizes {
    const slots: number[] = []
    for (let slot = this.nextSlot(0, 1, 0); slot < slotCount; slot = this.nextSlot(slot + 1, 1, 0)) slots.push(slot)
    return {
      slots: Uint32Array.from(slots),
      lines: Uint32Array.from(slots, (slot) => this.#root[2 * slot + 1]!),
      counts: Uint32Array.from(slots, (slot) => this.#counts[slot]!),
    }
  }

  /**
   * Yields copies of all hash tables, concatenated into arrays of up to 4 MiB (more if a single table is larger). The
   * argument must be the current `tableSizes()`. Each array is valid until the next is requested.
   */
  *tables({ slots, lines }: TableSizes): Generator<Uint32Array> {
    let copy = new Uint32Array(0)
    for (const run of chunkRuns(lines)) {
      if (copy.length < run.lines * lineWords) copy = new Uint32Array(run.lines * lineWords)
      let at = 0
      for (const slot of slots.subarray(run.first, run.end)) {
        const position = this.#root[2 * slot]!
        const from = wordOf(position)
        const words = this.#root[2 * slot + 1]! * lineWords
        copy.set(this.#memory.words(position).subarray(from, from + words), at)
        at += words
      }
      yield copy.subarray(0, at)
    }
  }

  /**
   * Fills an empty keydir with the arrays of hash tables that `tables` yielded for another keydir. `fill` must copy the
   * next array into the given memory. If `fill` throws, the keydir is left empty.
   */
  restore({ slots, lines, counts }: TableSizes, fill: (words: Uint32Array) => void): void {
    try {
      for (const run of chunkRuns(lines)) {
        let position = this.#memory.allocateRun(run)
        const from = wordOf(position)
        try {
          fill(this.#memory.words(position).subarray(from, from + run.lines * lineWords))
        } catch (error) {
          this.#memory.release(position, run.lines)
          throw error
        }
        for (let table = run.first; table < run.end; table++) {
          const slot = slots[table]!
          this.#root[2 * slot] = position
          this.#root[2 * slot + 1] = lines[table]!
          this.#counts[slot] = counts[table]!
          this.#size += counts[table]!
          position += lines[table]!
        }
      }
    } catch (error) {
      this.clear()
      throw error
    }
  }

  clear(): void {
    for (let slot = this.nextSlot(0, 1, 0); slot < slotCount; slot = this.nextSlot(slot + 1, 1, 0)) {
      const lines = this.#root[2 * slot + 1]!
      this.#copyOnWrite(slot)
      this.#memory.release(this.#root[2 * slot]!, lines)
      this.#root[2 * slot + 1] = 0
      this.#counts[slot] = 0
    }
    this.#size = 0
  }

  // Read views: copy-on-write snapshots of the keydir

  /**
   * Opens a read view, a snapshot of the current state that `find` and `entries` can read until it is closed. Opening
   * is O(1), but the next change to each slot copies that slot's hash table.
   */
  openView(): number {
    this.#openViews.add(++this.#newestView)
    return this.#newestView
  }

  closeView(view: number): void {
    this.#openViews.delete(view)
    if (this.#openViews.size === 0) this.#saved.clear()
    for (const [slot, tables] of this.#saved) {
      const kept = tables.filter((table, i) => this.#hasOpenView(tables[i - 1]?.view ?? 0, table.view))
      if (kept.length === 0) this.#saved.delete(slot)
      else this.#saved.set(slot, kept)
    }
  }

  /** Whether any open read view has a number in `(after, upTo]`. */
  #hasOpenView(after: number, upTo: number): boolean {
    for (const view of this.#openViews) if (view > after && view <= upTo) return true
    return false
  }

  /**
   * Returns a read view's copy of a slot's hash table, or `undefined` if the slot has not changed since the view was
   * opened.
   */
  #savedFor(slot: number, view: number): SavedTable | undefined {
    return this.#saved.get(slot)?.find((table) => table.view >= view)
  }

  /** Copies a slot's hash table if a read view needs it. Call it before every change to the slot. */
  #copyOnWrite(slot: number): void {
    if (this.#openViews.size === 0 || this.#savedUpTo[slot]! >= this.#newestView) return
    this.#savedUpTo[slot] = this.#newestView
    const position = this.#root[2 * slot]!
    const lines = this.#root[2 * slot + 1]!
    const base = wordOf(position)
    const words = lines === 0 ? new Uint32Array(0) : this.#memory.words(position).slice(base, base + lines * lineWords)
    const tables = this.#saved.get(slot)
    const saved = { view: this.#newestView, words, lines }
    if (tables === undefined) this.#saved.set(slot, [saved])
    else tables.push(saved)
  }
}

/** Returns the position of the first free cell at or after the bucket (cache line) that a fingerprint maps to. */
function freeCell(words: Uint32Array, base: number, lines: number, fingerprint: number): number {
  const end = base + lines * lineWords
  let at = base + homeLine(fingerprint, lines) * lineWords
  while (words[at + 1] !== 0) {
    at += 2
    if (at === end) at = base
  }
  return at
}

/** Moves an entry within its bucket, and frees its old cell. */
function moveEntry(words: Uint32Array, from: number, to: number): void {
  const first = words[from]!
  const second = words[from + 1]!
  words[from] = 0
  words[from + 1] = 0
  if (from === to) return
  words[to] = first
  words[to + 1] = second
}

const noEntries: PackedEntries = new Uint32Array(0)

// Entry layout: fingerprint (22 bits) | file index (13) | offset / 4 (29). A second word of 0 marks a free cell,
// because no record has offset 0.

export function writeEntry(words: Uint32Array, at: number, fingerprint: number, file: number, offset: number): void {
  words[at] = (fingerprint << fingerprintShift) | (file >>> 3)
  words[at + 1] = (file << 29) | (offset >>> 2)
}

export const fingerprintOf = (hash: number) => hash >>> fingerprintShift
export const entryFingerprint = (words: Uint32Array, at: number) => words[at]! >>> fingerprintShift
export const entryFile = (words: Uint32Array, at: number) => ((words[at]! & 0x3ff) << 3) | (words[at + 1]! >>> 29)
export const entryOffset = (words: Uint32Array, at: number) => (words[at + 1]! & 0x1fff_ffff) << 2
