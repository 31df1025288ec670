import { slotCount } from '../../bytes/key-slot.js'
import { chunkRuns, KeydirMemory, lineWords, wordOf } from './keydir-memory.js'

/** The keydir has 13 bits for the index of a data file. */
export const fileIndexCount = 8192
/** Offsets of records are smaller, and multiples of 4. */
export const offsetLimit = 0x8000_0000

const entriesPerLine = lineWords / 2
/** The fingerprint of a key is the upper bits of its hash. It determines the home line, and tells most keys apart. */
const fingerprintBits = 22
const fingerprintShift = 32 - fingerprintBits
/** When more of a table's cells are in use, it grows by a quarter. So 64 % to 80 % are in use while keys are added. */
const loadMax = 0.8
const loadMin = 0.4
const growth = 1.25
/**
 * A chunk to clean has at most six live lines for each dead one: at this rate cleaning keeps up with released lines.
 */
const movedPerDeadLine = 8

const linesFor = (entries: number) => Math.ceil(entries / (entriesPerLine * loadMax))
const homeLine = (fingerprint: number, lines: number) => ((fingerprint * lines) / 2 ** fingerprintBits) | 0

/** A copy of a slot's table, made before its first change after a read view was opened. */
interface SavedTable {
  /** The newest read view that reads this copy. Older ones read it too, unless there is an older copy for them. */
  view: number
  words: Uint32Array
  lines: number
}

/** The slots that have keys, ascending, and for each the lines and keys of its table. */
export interface TableSizes {
  slots: Uint32Array
  lines: Uint32Array
  counts: Uint32Array
}

/** Keys that fit in a table of so many lines. One cell must remain free, because a search ends there. */
export const tableCapacity = (lines: number) => Math.max(lines * entriesPerLine - 1, 0)

export const tableBytes = (lines: number) => lines * lineWords * 4

/** The entries of one slot, two words each. `entryFile`, `entryOffset` and `entryFingerprint` read them. */
export type PackedEntries = Uint32Array

/**
 * The index of a Bitcask store: for each key, where its newest record is. An entry has 8 bytes: 22 bits of the key's
 * hash (the fingerprint), the index of a data file and an offset. The caller compares the key itself with the record.
 * With free cells a key takes 10 to 13 bytes, outside of the JavaScript heap.
 *
 * Each slot (CRC16 of the key) has its own hash table. A table is made of cache lines with 8 cells each. An entry is in
 * its home line or, if that is full, in the next line with a free cell. So a lookup reads one line, rarely two, and
 * then the record. A removal moves displaced entries back, and leaves no marker. A table grows by a quarter,
 * independently of the others: with 100 million keys that moves some 6,000 entries, in well under a millisecond. The
 * keys of one slot can be listed without reading the others.
 *
 * Rejected: one large table (growing it stops all other work, or lookups need two tables for a while); extendible
 * hashing with pages of one size (all pages split at about the same number of keys, and then half of the memory is
 * empty); larger entries (20 % fewer in a line). The short fingerprint has a price: with several million keys under one
 * hash tag, a lookup has to compare several records.
 *
 * `find` sets the cursor to an entry. "The entry found" is the one at the cursor, until the next call of any other
 * method.
 */
export class Keydir {
  /** Two words for each slot: the position of its table, and the number of lines (0: no table). */
  readonly #root = new Uint32Array(2 * slotCount)
  readonly #counts = new Uint32Array(slotCount)
  readonly #memory = new KeydirMemory()
  #size = 0

  /** The slot at which cleaning continues. */
  #cleanNext = 0

  // The cursor: the table searched, the fingerprint searched for, and the position of the entry found.
  #words: Uint32Array = new Uint32Array(0)
  #slot = 0
  #base = 0
  #lines = 0
  #fingerprint = 0
  #at = 0

  // Read views, and the copies of tables that they need.
  #newestView = 0
  readonly #openViews = new Set<number>()
  readonly #saved = new Map<number, SavedTable[]>()
  /** Of each slot, the newest read view when its table was last copied. */
  readonly #savedUpTo = new Float64Array(slotCount)

  get size(): number {
    return this.#size
  }

  /** Includes the copies for read views. */
  get byteLength(): number {
    let bytes = this.#memory.byteLength + this.#root.byteLength + this.#counts.byteLength + this.#savedUpTo.byteLength
    for (const tables of this.#saved.values()) for (const { words } of tables) bytes += words.byteLength
    return bytes
  }

  // Lookup

  /** Whether there is an entry that may be the key's. `view`: from `openView`; 0: the newest state. */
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

  /** Goes to the next entry that may be the key's, after the one found turned out to be another key's. */
  findNext(): boolean {
    const next = this.#at + 2
    return this.#search((next - this.#base) % lineWords === 0 ? this.#lineAfter(next - lineWords) : next)
  }

  /** Ends at the first free cell. There is one: no table is full. */
  #search(from: number): boolean {
    const words = this.#words
    const fingerprint = this.#fingerprint
    for (let at = from; ; ) {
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

  /** Index of the data file of the entry found. */
  get file(): number {
    return entryFile(this.#words, this.#at)
  }

  get offset(): number {
    return entryOffset(this.#words, this.#at)
  }

  // Changes

  /** Points the entry found at another record of its key. */
  replace(file: number, offset: number): void {
    this.#copyOnWrite(this.#slot)
    writeEntry(this.#words, this.#at, this.#fingerprint, file, offset)
  }

  /** Adds a key that the keydir does not have. */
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

  /** Removes the entry found. */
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
   * Fills a cell with the last entry of its line. If the line was full, an entry displaced from it fills the last cell.
   */
  #closeGap(from: number): void {
    const words = this.#words
    for (let gap = from; ; ) {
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

  /** The position of an entry that lies after `line` only because `line` was full. -1: there is none. */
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

  /** Moves tables out of the chunk that is being cleaned, about `linesMax` lines. */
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

  // Whole slots

  /**
   * The first slot from `slot` on, in steps of 1 or -1, that may have entries in a read view (0: the newest state). If
   * there is none, the result is no slot: -1 or `slotCount`.
   */
  nextSlot(slot: number, step: number, view: number): number {
    const counts = this.#counts
    const savedUpTo = this.#savedUpTo
    while (counts[slot] === 0 && (view === 0 || savedUpTo[slot]! < view)) slot += step
    return slot
  }

  /** A copy of a slot's entries, in no order. `view`: from `openView`; 0: the newest state. */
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

  /** Calls `visitor`, which must not change the keydir, with each entry of a slot. Returns their number. */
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

  /** Fills an empty slot. Faster than `insert`, because the table gets its final size at once. */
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

  /** The sizes of all tables: `tables` and `restore` need them. */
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
   * The tables, in runs of at most 4 MiB (more if one table is larger). `sizes` must be of the present state. Each run
   * is valid until the next one is requested.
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
   * Fills an empty keydir with the tables of another one. `fill` is called with the memory for each run of `tables`,
   * and has to copy the run there. If it throws, the keydir is empty again.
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

  // Read views

  /**
   * Opens a read view of the present state. Until it is closed, `find` and `entries` can read it. Opening is O(1), but
   * the first change of each slot after it copies the slot's table.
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

  /** Whether a read view with a number above `after`, up to `upTo`, is open. */
  #hasOpenView(after: number, upTo: number): boolean {
    for (const view of this.#openViews) if (view > after && view <= upTo) return true
    return false
  }

  /** The copy of a slot's table that a read view reads. `undefined`: the slot has not changed since. */
  #savedFor(slot: number, view: number): SavedTable | undefined {
    return this.#saved.get(slot)?.find((table) => table.view >= view)
  }

  /** Call before each change of a slot: copies its table if a read view needs it. */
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

/** The position of the first free cell for a fingerprint. */
function freeCell(words: Uint32Array, base: number, lines: number, fingerprint: number): number {
  const end = base + lines * lineWords
  let at = base + homeLine(fingerprint, lines) * lineWords
  while (words[at + 1] !== 0) {
    at += 2
    if (at === end) at = base
  }
  return at
}

/** Moves an entry within its line, and frees its old cell. */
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

// An entry: fingerprint (22 bits) | file (13) | offset / 4 (29). If the second word is 0, the cell is free: no record
// has the offset 0.

export function writeEntry(words: Uint32Array, at: number, fingerprint: number, file: number, offset: number): void {
  words[at] = (fingerprint << fingerprintShift) | (file >>> 3)
  words[at + 1] = (file << 29) | (offset >>> 2)
}

export const fingerprintOf = (hash: number) => hash >>> fingerprintShift
export const entryFingerprint = (words: Uint32Array, at: number) => words[at]! >>> fingerprintShift
export const entryFile = (words: Uint32Array, at: number) => ((words[at]! & 0x3ff) << 3) | (words[at + 1]! >>> 29)
export const entryOffset = (words: Uint32Array, at: number) => (words[at + 1]! & 0x1fff_ffff) << 2
