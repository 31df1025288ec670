import { sameSlices } from '../bytes/bytes.js'
import { GroupSearch } from '../bytes/key-layers.js'
import { RecordView } from '../log/record.js'
import { recordWithFingerprint } from './table/block-layout.js'
import { newBlockRef, touchLines } from './table/block-memory.js'
import { filterLine } from './table/bloom-filter.js'
import type { TableReader } from './table/table-reader.js'
import type { Version } from './version/version.js'

const keysMax = 64
/**
 * Size of the hash table in which a read finds its key's prefetched record. If two prefetched keys share a slot, the
 * first key's record is lost, and the read of that key searches the tables as usual.
 */
const slotCount = 1024
const filterLinesMax = 16 * keysMax

/** The keys of one `prefetch` call that have not been found in any memtable so far, and so remain to be looked up. */
export class PrefetchedKeys {
  count = 0
  readonly hashes = new Uint32Array(keysMax)
  /** For each key that is still to be looked up, its index in the caller's original batch of keys. */
  readonly numbers = new Uint8Array(keysMax)
  /** Scratch space, valid only within one call. */
  readonly offsets = new Uint32Array(keysMax)
}

/** The state of one key's lookup in a prefetch batch. */
class Lookup {
  /** The key's hash, stored as a signed 32-bit integer so that V8 does not allocate it on the heap. */
  hash = 0
  /** Start offset of the key in the caller's buffer. */
  start = 0
  end = 0
  candidates: readonly TableReader[] = []
  /**
   * The newest table that may contain the key according to its key range and Bloom filter. `undefined` if the key is
   * not prefetched, so that the later read must search the tables itself.
   */
  table: TableReader | undefined
  readonly search = new GroupSearch()
  block = 0
  readonly blockRef = newBlockRef()
  readonly record = new RecordView()
  /**
   * The prefetched value's uncompressed size, or 0 if the value is not compressed. -1 if no record was found or `take`
   * has already returned it.
   */
  size = -1
}

/**
 * Looks up a batch of keys in the tables, and keeps their records for the reads that `LsmReads` is about to make for
 * clients. Each stage runs for all keys before the next begins: filters, indexes, block headers, records.
 *
 * As in `Memtable.prefetch`, the loads that cause CPU cache misses are in loops of their own, so that the misses
 * overlap. Only mapped, already verified blocks are read, so a prefetch never fails.
 */
export class TablePrefetch {
  readonly #lookups: Lookup[] = []
  readonly #slots = new Uint8Array(slotCount)
  readonly #filters: Uint8Array[] = []
  readonly #offsets = new Int32Array(filterLinesMax)
  #count = 0
  /**
   * The `Version` (set of tables) that the last prefetch searched. It need not be retained to keep its tables open,
   * because prefetched records are used only while it is still the store's current version.
   */
  #version: Version | undefined
  /** Accumulates the prefetched bytes, so that the compiler cannot eliminate the reads. */
  #touched = 0

  /** Looks up a batch of keys. `bounds` holds the start and end offset of each key in `source`. */
  run(
    version: Version,
    { count, hashes, numbers }: PrefetchedKeys,
    source: Uint8Array,
    bounds: Int32Array,
    skipsOldestFilter: boolean,
  ): void {
    const lookups = this.#lookups
    while (lookups.length < count) lookups.push(new Lookup())
    for (let i = 0; i < count; i++) {
      const lookup = lookups[i]!
      lookup.hash = hashes[i]! | 0
      lookup.start = bounds[2 * numbers[i]!]!
      lookup.end = bounds[2 * numbers[i]! + 1]!
      lookup.candidates = version.search.candidates(source, lookup.start, lookup.end)
    }
    this.#version = version
    this.#count = count
    this.#chooseTables(skipsOldestFilter ? 1 : 0)
    this.#locateBlocks(source)
    this.#touchRecords()
    this.#findRecords(source)
  }

  /**
   * Chooses, for each key, the newest table whose Bloom filter may contain the key. `skipped` is 0 or 1. If it is 1,
   * the oldest candidate table is assumed to match, without consulting its filter.
   */
  #chooseTables(skipped: number): void {
    const lookups = this.#lookups
    const filters = this.#filters
    const offsets = this.#offsets
    let lines = 0
    for (let i = 0; i < this.#count; i++) {
      const { candidates, hash } = lookups[i]!
      for (let at = 0; at < candidates.length - skipped && lines < filterLinesMax; at++) {
        const { filter } = candidates[at]!
        if (filter.length === 0) continue
        filters[lines] = filter
        offsets[lines++] = filterLine(filter, hash)
      }
    }
    let touched = 0
    for (let i = 0; i < lines; i++) touched ^= filters[i]![offsets[i]!]!
    this.#touched ^= touched
    for (let i = 0; i < this.#count; i++) {
      const lookup = lookups[i]!
      const { candidates, hash } = lookup
      let at = 0
      while (at < candidates.length - skipped && !candidates[at]!.mayContain(hash)) at++
      lookup.table = at < candidates.length && candidates[at]!.mapped ? candidates[at] : undefined
    }
  }

  #locateBlocks(source: Uint8Array): void {
    const lookups = this.#lookups
    const count = this.#count
    for (let i = 0; i < count; i++) {
      const { table, search, start, end } = lookups[i]!
      table?.index.beginSearch(search, source, start, end)
    }
    for (let open = 1; open !== 0; ) {
      open = 0
      for (let i = 0; i < count; i++) open |= lookups[i]!.search.step()
    }
    let touched = 0
    for (let i = 0; i < count; i++) {
      const { table, search } = lookups[i]!
      if (table !== undefined) touched ^= table.index.touch(search.group)
    }
    this.#touched ^= touched & 0xff
    for (let i = 0; i < count; i++) {
      const lookup = lookups[i]!
      const { table } = lookup
      if (table === undefined) continue
      lookup.block = table.index.locate(source, lookup.start, lookup.end, lookup.search.group)
      if (!table.peek(lookup.block, lookup.blockRef)) lookup.table = undefined
    }
  }

  #touchRecords(): void {
    const lookups = this.#lookups
    const offsets = this.#offsets
    const count = this.#count
    let touched = 0
    for (let i = 0; i < count; i++) {
      if (lookups[i]!.table === undefined) continue
      const { bytes, start, length } = lookups[i]!.blockRef
      touched ^= touchLines(bytes, start, start + length)
    }
    for (let i = 0; i < count; i++) {
      const { table, blockRef, hash } = lookups[i]!
      if (table !== undefined) offsets[i] = recordWithFingerprint(blockRef, hash)
    }
    for (let i = 0; i < count; i++) {
      if (lookups[i]!.table === undefined) continue
      const { bytes, start, length } = lookups[i]!.blockRef
      touched ^= touchLines(bytes, start + offsets[i]!, start + length)
    }
    this.#touched ^= touched
  }

  #findRecords(source: Uint8Array): void {
    for (let i = 0; i < this.#count; i++) {
      const lookup = this.#lookups[i]!
      const { table, blockRef, hash, start, end, record } = lookup
      lookup.size = table === undefined ? -1 : table.findInBlock(blockRef, hash, source, start, end, Infinity, record)
      if (lookup.size >= 0) this.#slots[hash & (slotCount - 1)] = i
    }
  }

  /**
   * Returns the key's record if the last prefetch has found it, so that the caller need not call `Version.find`. The
   * record's checksum is not verified again. Each prefetched record is returned only once, and is valid for as long as
   * a record from `Version.find` would be.
   */
  take(
    version: Version,
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
  ): RecordView | undefined {
    if (version !== this.#version) return undefined
    const number = this.#slots[hash & (slotCount - 1)]!
    if (number >= this.#count) return undefined
    const lookup = this.#lookups[number]!
    const { table, blockRef, record, size } = lookup
    if (size < 0 || lookup.hash !== (hash | 0) || record.sequence > sequenceMax) return undefined
    // Another read may have found the block corrupt since the prefetch.
    if (!table!.peek(lookup.block, blockRef)) return undefined
    if (!sameSlices(record.keyBytes, record.keyStart, record.keyEnd, source, start, end)) return undefined
    lookup.size = -1
    return size === 0 || table!.decompress(blockRef, record, size) ? record : undefined
  }
}
