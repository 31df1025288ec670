import { sameSlices } from '../../bytes/bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { kindPut, type RecordView } from '../../log/record.js'
import { PrefetchedKeys, prefetchedKeysMax } from '../memtable/prefetched-keys.js'
import type { MemtableLog } from '../memtable-log.js'
import { touchLines } from '../table/block-memory.js'
import type { Version } from '../version/version.js'
import type { VersionSet } from '../version-set.js'
import { KeyLookup, outcome } from './key-lookup.js'
import type { LookupMemory } from './lookup-memory.js'
import type { RowCache } from './row-cache.js'
import { TableLookup } from './table-lookup.js'

/** After this many reads of other keys, a batch's unread keys are given up, so that single reads stop comparing them. */
const otherReadsMax = 256

/**
 * Looks up a batch of keys once, in the memtables, the row cache and the tables, and keeps the results for the plain
 * reads that follow. `LsmReads` owns it. See docs/internals/engine/lsm.md#batched-lookups.
 *
 * The store may change between the lookup and a read. Any write may add a newer record, and may also install a flush or
 * a compaction, which unmaps tables. Their memory then reads as zeros. So each result is checked when it is taken.
 */
export class BatchLookup {
  cacheHits = 0
  cacheMisses = 0
  readonly #log: MemtableLog
  readonly #versionSet: VersionSet
  readonly #memory: LookupMemory
  readonly #lookups: KeyLookup[] = []
  readonly #tables = new TableLookup(this.#lookups)
  readonly #pending = new PrefetchedKeys()
  /** The numbers of the keys that have a row in the cache. */
  readonly #cached = new Uint8Array(prefetchedKeysMax)
  /** The caller's array of key offsets, which identifies the batch. */
  #bounds: Int32Array | undefined
  #count = 0
  /** The position of the key that is probably read next. */
  #next = 0
  #otherReads = 0
  /** The store's sequence at the lookup. It is -1 inside an atomic batch, whose rollback would reuse the sequence. */
  #sequence = -1
  /** The version that was searched. It needs no `retain`, because results are used only while it is current. */
  #version: Version | undefined
  #distrusts = 0
  /** Accumulates the prefetched bytes, so that the compiler cannot eliminate the reads. */
  #touched = 0

  constructor(log: MemtableLog, versionSet: VersionSet, memory: LookupMemory) {
    this.#log = log
    this.#versionSet = versionSet
    this.#memory = memory
    memory.onCacheDropped = () => {
      this.clear()
      this.#lookups.length = 0
    }
  }

  /** Prefetches the active memtable's hash index for keys that will be written. Earlier results are kept. */
  prefetchForWrites(source: Uint8Array, bounds: Int32Array, count: number): void {
    this.#log.active.prefetch(this.#hash(source, bounds, count))
  }

  #hash(source: Uint8Array, bounds: Int32Array, count: number): PrefetchedKeys {
    const keys = this.#pending
    const { hashes, numbers } = keys
    keys.count = Math.min(count, prefetchedKeysMax)
    for (let i = 0; i < keys.count; i++) {
      hashes[i] = hashKey(source, bounds[2 * i]!, bounds[2 * i + 1]!)
      numbers[i] = i
    }
    return keys
  }

  /** Discards the results. */
  clear(): void {
    this.#count = 0
    this.#bounds = undefined
  }

  /** Begins a batch, and prefetches its records in the memtables. Returns the number of keys that are in none. */
  begin(source: Uint8Array, bounds: Int32Array, count: number): number {
    const keys = this.#hash(source, bounds, count)
    const lookups = this.#lookups
    while (lookups.length < keys.count) lookups.push(new KeyLookup())
    for (let i = 0; i < keys.count; i++) {
      const lookup = lookups[i]!
      lookup.hash = keys.hashes[i]! | 0
      lookup.start = bounds[2 * i]!
      lookup.end = bounds[2 * i + 1]!
      lookup.outcome = outcome.unknown
    }
    this.#bounds = bounds
    this.#count = keys.count
    this.#next = keys.count
    this.#sequence = this.#log.inAtomic ? -1 : this.#log.sequence
    this.#log.prefetch(keys)
    return keys.count
  }

  /** Looks up the keys that `begin` has left. Hash indexes and the row cache serve only plain reads (`arePlain`). */
  findInTables(source: Uint8Array, skipsOldestFilter: boolean, arePlain: boolean): void {
    const { version, cache: blockCache } = this.#versionSet
    const { numbers, count } = this.#pending
    this.#version = version
    this.#distrusts = blockCache.distrusts
    this.#next = 0
    this.#otherReads = 0
    const memory = arePlain && version.bytes > 0 ? this.#memory : undefined
    const cache = memory?.cacheFor(count)
    const usesCache = cache?.beginBatch(count) === true
    const left = usesCache ? this.#findInCache(cache, source) : count
    if (cache !== undefined) this.cacheMisses += left
    if (left === 0) return
    this.#tables.find(version, source, numbers, left, skipsOldestFilter, memory)
    if (usesCache) for (let i = 0; i < left; i++) this.#admit(cache, this.#lookups[numbers[i]!]!)
  }

  /** Finds the pending keys that have a row. Leaves the others pending, and returns their number. */
  #findInCache(cache: RowCache, source: Uint8Array): number {
    const lookups = this.#lookups
    const { hashes, numbers, count } = this.#pending
    const cached = this.#cached
    const { slots, bytes, view } = cache
    let touched = 0
    for (let i = 0; i < count; i++) touched ^= slots[cache.setOf(hashes[i]! | 0)]!
    let rows = 0
    let left = 0
    for (let i = 0; i < count; i++) {
      const number = numbers[i]!
      const lookup = lookups[number]!
      lookup.position = cache.probe(lookup.hash)
      lookup.isAdmitted = lookup.position < 0
      if (lookup.position > 0) cached[rows++] = number
      else numbers[left++] = number
    }
    for (let i = 0; i < rows; i++) touched ^= touchLines(bytes, lookups[cached[i]!]!.position, bytes.length - 1)
    for (let i = 0; i < rows; i++) {
      const lookup = lookups[cached[i]!]!
      const { record } = lookup
      cache.read(lookup.position, record)
      touched ^= bytes[record.valueEnd]!
      if (sameSlices(bytes, record.keyStart, record.keyEnd, source, lookup.start, lookup.end)) {
        lookup.outcome = outcome.found
        lookup.decompressedSize = 0
        lookup.view = view
      } else numbers[left++] = cached[i]!
    }
    this.#touched ^= touched & 0xff
    cache.endBatch(count, count - left)
    this.cacheHits += count - left
    return left
  }

  /** Adds a found record to the cache if this is its second read. The lookup then uses the decompressed row. */
  #admit(cache: RowCache, lookup: KeyLookup): void {
    const { record } = lookup
    if (!lookup.isAdmitted || lookup.outcome !== outcome.found || record.kind !== kindPut) return
    if (this.#version!.isDeleted(record)) return
    const row = cache.reserve(lookup.hash, record, lookup.size)
    if (row === 0) return
    if (!lookup.copyTo(cache.view, cache.valueStartOf(row))) return
    cache.commit(lookup.hash, row)
    cache.read(row, record)
    lookup.decompressedSize = 0
    lookup.view = cache.view
  }

  /** Whether some keys have not been read yet, and may have a result. */
  get hasUnread(): boolean {
    return this.#next < this.#count
  }

  /** Whether the searched tables are still the store's, and none has been found corrupt since. */
  get #areTablesCurrent(): boolean {
    return this.#version === this.#versionSet.version && this.#distrusts === this.#versionSet.cache.distrusts
  }

  /**
   * Returns the record of the key that is expected next, if this is that key and nothing has been written since the
   * lookup. Call it only if `hasUnread`.
   */
  takeNext(source: Uint8Array, start: number, end: number, sequenceMax: number): RecordView | undefined {
    if (this.#sequence !== this.#log.sequence) return undefined
    const record = this.take(this.#next, source, start, end, sequenceMax)
    if (record !== undefined) this.#next++
    return record
  }

  /** Returns the position of the next unread key with this hash, or -1. The keys up to it then count as read. */
  seek(hash: number): number {
    for (let at = this.#next; at < this.#count; at++) {
      if (this.#lookups[at]!.hash !== hash) continue
      this.#next = at + 1
      return at
    }
    if (++this.#otherReads >= otherReadsMax) this.#next = this.#count
    return -1
  }

  /**
   * Returns the table record at a position of the batch, with its value decompressed, if it has the given key. The
   * caller must know that no memtable has the key. The record is valid for as long as one from `Version.find` would be.
   */
  take(at: number, source: Uint8Array, start: number, end: number, sequenceMax: number): RecordView | undefined {
    const lookup = this.#lookups[at]!
    const { record } = lookup
    if (lookup.outcome !== outcome.found || !this.#areTablesCurrent || record.sequence > sequenceMax) return undefined
    if (!sameSlices(record.keyBytes, record.keyStart, record.keyEnd, source, start, end)) return undefined
    lookup.outcome = outcome.unknown
    return lookup.decompress() ? record : undefined
  }

  /** Returns the lookup at a position, if `bounds` is the current batch. A `take` of its key is expected next. */
  at(bounds: Int32Array, at: number): KeyLookup | undefined {
    if (bounds !== this.#bounds || at >= this.#count) return undefined
    this.#next = at
    return this.#lookups[at]
  }

  /** Records that the key which `at` has returned is read. */
  advance(): void {
    this.#next++
  }

  /** Points a lookup at its key's record in a memtable, and returns whether there is one. */
  findInMemtables(lookup: KeyLookup, source: Uint8Array): boolean {
    if (lookup.outcome !== outcome.unknown && this.#sequence === this.#log.sequence) return false
    const memtable = this.#log.holderOf(lookup.hash >>> 0, source, lookup.start, lookup.end, Infinity, lookup.record)
    if (memtable === undefined) return false
    lookup.outcome = outcome.unknown
    lookup.decompressedSize = 0
    lookup.view = memtable.view
    return true
  }

  /** Returns what the tables have for a lookup's key now. */
  outcomeOf(lookup: KeyLookup): number {
    return this.#areTablesCurrent ? lookup.outcome : outcome.unknown
  }
}
