import { sameSlices } from '../../bytes/bytes.js'
import { prefetchedKeysMax } from '../memtable/prefetched-keys.js'
import { recordWithFingerprint } from '../table/block-layout.js'
import { touchLines } from '../table/block-memory.js'
import { filterLine } from '../table/bloom-filter.js'
import type { Version } from '../version/version.js'
import { type KeyLookup, outcome } from './key-lookup.js'
import type { LookupMemory } from './lookup-memory.js'

/**
 * Finds a batch of keys in the tables. Each stage runs for all keys before the next begins: the Bloom filters, then
 * either the hash indexes or the block indexes and block headers, and last the records.
 *
 * As in `Memtable.prefetch`, the loads that cause CPU cache misses are in loops of their own, so that the misses
 * overlap. Only mapped, already verified blocks are read, so the search never fails. It looks in one table for each
 * key, and leaves a key `unknown` after a false positive of a Bloom filter.
 */
export class TableLookup {
  readonly #lookups: readonly KeyLookup[]
  /** The numbers of the keys whose table has a hash index, and of those whose table has none. */
  readonly #hashed = new Uint8Array(prefetchedKeysMax)
  readonly #sorted = new Uint8Array(prefetchedKeysMax)
  readonly #offsets = new Uint32Array(prefetchedKeysMax)
  /** Accumulates the prefetched bytes, so that the compiler cannot eliminate the reads. */
  #touched = 0

  constructor(lookups: readonly KeyLookup[]) {
    this.#lookups = lookups
  }

  /**
   * Sets the outcomes of the first `count` keys in `numbers`. Without `memory`, it uses no hash index. If
   * `skipsOldestFilter`, the oldest candidate table is assumed to match, without consulting its filter.
   */
  find(
    version: Version,
    source: Uint8Array,
    numbers: Uint8Array,
    count: number,
    skipsOldestFilter: boolean,
    memory: LookupMemory | undefined,
  ): void {
    const lookups = this.#lookups
    const skipped = skipsOldestFilter ? 1 : 0
    for (let i = 0; i < count; i++) {
      const lookup = lookups[numbers[i]!]!
      lookup.candidates = version.search.candidates(source, lookup.start, lookup.end)
    }
    this.#touchFilters(numbers, count, skipped)
    let hashed = 0
    let sorted = 0
    for (let i = 0; i < count; i++) {
      const number = numbers[i]!
      const lookup = lookups[number]!
      const { candidates, hash } = lookup
      let at = 0
      while (at < candidates.length - skipped && !candidates[at]!.mayContain(hash)) at++
      if (at === candidates.length) {
        lookup.outcome = outcome.absent
        continue
      }
      const table = candidates[at]!
      lookup.table = table
      lookup.isOldest = at === candidates.length - 1
      if (memory !== undefined && table.hashIndex !== undefined) this.#hashed[hashed++] = number
      else if (table.mapped) {
        this.#sorted[sorted++] = number
        memory?.countRead(table)
      }
    }
    if (hashed > 0) this.#findByHash(source, hashed)
    if (sorted > 0) this.#findInBlocks(source, this.#locateBlocks(source, sorted))
  }

  #touchFilters(numbers: Uint8Array, count: number, skipped: number): void {
    let touched = 0
    for (let i = 0; i < count; i++) {
      const { candidates, hash } = this.#lookups[numbers[i]!]!
      for (let at = 0; at < candidates.length - skipped; at++) {
        const { filter } = candidates[at]!
        if (filter.length > 0) touched ^= filter[filterLine(filter, hash)]!
      }
    }
    this.#touched ^= touched
  }

  #findByHash(source: Uint8Array, count: number): void {
    const lookups = this.#lookups
    const numbers = this.#hashed
    let touched = 0
    for (let i = 0; i < count; i++) {
      const lookup = lookups[numbers[i]!]!
      const index = lookup.table!.hashIndex!
      lookup.position = index.firstCell(lookup.hash)
      touched ^= index.cells[lookup.position]!
    }
    for (let i = 0; i < count; i++) {
      const lookup = lookups[numbers[i]!]!
      lookup.position = lookup.table!.hashIndex!.probe(lookup.hash, lookup.position)
    }
    const offsets = this.#offsets
    for (let i = 0; i < count; i++) {
      const { table, position } = lookups[numbers[i]!]!
      offsets[i] = position < 0 ? 0 : table!.hashIndex!.recordAt(position)
    }
    for (let i = 0; i < count; i++) {
      const bytes = lookups[numbers[i]!]!.table!.mapping!
      touched ^= bytes[offsets[i]!]! ^ bytes[Math.min(offsets[i]! + 64, bytes.length - 1)]!
    }
    this.#touched ^= touched & 0xff
    for (let i = 0; i < count; i++) this.#takeIndexed(lookups[numbers[i]!]!, source)
  }

  /** Compares the key with the records of the cells that may be its own, from `lookup.position` on. */
  #takeIndexed(lookup: KeyLookup, source: Uint8Array): void {
    const { record } = lookup
    const table = lookup.table!
    const index = table.hashIndex!
    for (let cell = lookup.position; cell >= 0; cell = index.probe(lookup.hash, cell + 1)) {
      lookup.decompressedSize = table.decodeIndexed(index, cell, record)
      if (!sameSlices(record.keyBytes, record.keyStart, record.keyEnd, source, lookup.start, lookup.end)) continue
      lookup.outcome = outcome.found
      lookup.view = table.view!
      return
    }
    if (lookup.isOldest) lookup.outcome = outcome.absent
  }

  /** Finds each key's block by the block index. Returns how many keys remain, because their block is verified. */
  #locateBlocks(source: Uint8Array, count: number): number {
    const lookups = this.#lookups
    const numbers = this.#sorted
    for (let i = 0; i < count; i++) {
      const { table, search, start, end } = lookups[numbers[i]!]!
      table!.index.beginSearch(search, source, start, end)
    }
    for (let open = 1; open !== 0;) {
      open = 0
      for (let i = 0; i < count; i++) open |= lookups[numbers[i]!]!.search.step()
    }
    let touched = 0
    for (let i = 0; i < count; i++) {
      const { table, search } = lookups[numbers[i]!]!
      touched ^= table!.index.touch(search.group)
    }
    this.#touched ^= touched & 0xff
    let left = 0
    for (let i = 0; i < count; i++) {
      const { table, start, end, search, blockRef } = lookups[numbers[i]!]!
      if (table!.peek(table!.index.locate(source, start, end, search.group), blockRef)) numbers[left++] = numbers[i]!
    }
    return left
  }

  #findInBlocks(source: Uint8Array, count: number): void {
    const lookups = this.#lookups
    const numbers = this.#sorted
    let touched = 0
    for (let i = 0; i < count; i++) {
      const { bytes, start, length } = lookups[numbers[i]!]!.blockRef
      touched ^= touchLines(bytes, start, start + length)
    }
    for (let i = 0; i < count; i++) {
      const lookup = lookups[numbers[i]!]!
      lookup.position = recordWithFingerprint(lookup.blockRef, lookup.hash)
    }
    for (let i = 0; i < count; i++) {
      const { blockRef, position } = lookups[numbers[i]!]!
      touched ^= touchLines(blockRef.bytes, blockRef.start + position, blockRef.start + blockRef.length)
    }
    this.#touched ^= touched
    for (let i = 0; i < count; i++) {
      const lookup = lookups[numbers[i]!]!
      const { table, blockRef, hash, start, end, record } = lookup
      lookup.decompressedSize = table!.findInBlock(blockRef, hash, source, start, end, Infinity, record)
      lookup.view = blockRef.view
      if (lookup.decompressedSize >= 0) lookup.outcome = outcome.found
      else if (lookup.isOldest) lookup.outcome = outcome.absent
    }
  }
}
