import { sameSlices } from '../bytes/bytes.js'
import { FoundRecord } from '../log/record.js'
import { recordWithFingerprint } from './table/block-layout.js'
import { newPlace } from './table/block-memory.js'
import type { TableReader } from './table/table-reader.js'
import type { Version } from './version/version.js'

const keysMax = 64
const lineBytes = 64

/** Keys whose memory is being prefetched, and that no memtable has so far. */
export class PrefetchedKeys {
  count = 0
  readonly hashes = new Uint32Array(keysMax)
  /** For each of them, its number among all keys. */
  readonly numbers = new Uint8Array(keysMax)
  /** For use within one call. */
  readonly offsets = new Uint32Array(keysMax)
}

class Lookup {
  /** Where the key is in the memory of the caller. */
  start = 0
  end = 0
  table: TableReader | undefined
  readonly place = newPlace()
  readonly record = new FoundRecord()
  /** See `TableReader.findInBlock`. */
  size = -1
}

/**
 * Looks up several keys in the tables at once, and keeps their records for the reads that follow. As in `Memtable.prefetch`,
 * the loops that miss the cache do nothing else: for the filters of level 0, the head of each block, then for each record. It reads only mapped
 * blocks that have been checked, so it never fails.
 */
export class TablePrefetch {
  readonly #lookups: Lookup[] = []
  #count = 0
  #next = 0
  /** It is not retained: the records are only used while it is the present one. */
  #version: Version | undefined
  #read = 0

  /** `bounds` has the start and end of all keys in `source`. */
  run(
    version: Version,
    { count, hashes, numbers, offsets }: PrefetchedKeys,
    source: Uint8Array,
    bounds: Int32Array,
  ): void {
    const lookups = this.#lookups
    while (lookups.length < count) lookups.push(new Lookup())
    let read = 0
    for (const { reader } of version.levels[0]!) read ^= reader.touchFilter(hashes, count)
    let found = 0
    for (let i = 0; i < count; i++) {
      const lookup = lookups[found]!
      const start = bounds[2 * numbers[i]!]!
      const end = bounds[2 * numbers[i]! + 1]!
      lookup.start = start
      lookup.end = end
      lookup.table = version.likelyTable(hashes[i]!, source, start, end)
      if (lookup.table?.peek(source, start, end, lookup.place)) hashes[found++] = hashes[i]!
    }
    for (let i = 0; i < found; i++) {
      const { bytes, start, length } = lookups[i]!.place
      read ^= bytes[start]! ^ bytes[start + Math.min(lineBytes, length)]!
    }
    for (let i = 0; i < found; i++) offsets[i] = recordWithFingerprint(lookups[i]!.place, hashes[i]!)
    for (let i = 0; i < found; i++) {
      const { bytes, start, length } = lookups[i]!.place
      const at = offsets[i]!
      read ^=
        bytes[start + at]! ^
        bytes[start + Math.min(at + lineBytes, length)]! ^
        bytes[start + Math.min(at + 2 * lineBytes, length)]!
    }
    for (let i = 0; i < found; i++) {
      const lookup = lookups[i]!
      const { table, place, start, end, record } = lookup
      lookup.size = table!.findInBlock(place, hashes[i]!, source, start, end, Number.POSITIVE_INFINITY, record)
    }
    // The result is stored, or else the compiler would remove the reads.
    this.#read ^= read
    this.#version = version
    this.#count = found
    this.#next = 0
  }

  /**
   * The newest record that the tables have of a key, if it was prefetched from the same place, and no later key was taken
   * since. It is valid as long as that of `Version.find`.
   */
  take(version: Version, source: Uint8Array, start: number, end: number): FoundRecord | undefined {
    if (this.#next === this.#count || !this.has(version, source, start, end)) return undefined
    const { table, place, record, size } = this.#lookups[this.#next++]!
    return size === 0 || table!.decompress(place, record, size) ? record : undefined
  }

  /** Whether `take` has a record of the key. */
  has(version: Version, source: Uint8Array, start: number, end: number): boolean {
    const lookups = this.#lookups
    while (this.#next < this.#count && lookups[this.#next]!.start < start) this.#next++
    if (this.#next === this.#count || version !== this.#version || lookups[this.#next]!.start !== start) return false
    const { record, size } = lookups[this.#next]!
    // The caller may have other bytes there now.
    if (size >= 0 && sameSlices(record.keyBytes, record.keyStart, record.keyEnd, source, start, end)) return true
    this.#next++
    return false
  }
}
