import { u32At } from '../../bytes/bytes.js'
import type { Batches } from '../../interface/batches.js'
import { idInHead } from './collection-format.js'
import { PageImages } from './page-images.js'
import { PageLoads } from './page-loads.js'
import { PageMemory } from './page-memory.js'

/*
 * Cached B-tree pages are keyed by page number and by a *generation*, a number that identifies one cached copy of a
 * collection. For each collection id, a *marker* entry records the current generation, and the collection version for
 * which it is valid. Invalidating a collection only clears its marker: `PageMemory` evicts the unreachable pages later.
 * See docs/internals/engine/collections.md#the-cache.
 */

const versionAt = 0
const batchAt = 8
const generationAt = 16
const markerBytes = 20
/**
 * Besides its pages, each cached collection has one cache entry (a marker) that records which version of the collection
 * is cached. Markers and pages share a hash table, so this bit is set in a marker's lookup key to prevent collisions.
 */
const markerBit = 1 << 31
const generationsMax = 2 ** 30

export interface PageCacheStats {
  readonly bytes: number
  readonly bytesMax: number
  readonly hits: number
  readonly misses: number
  readonly evictions: number
  readonly writes: number
}

/**
 * Buffer pool that keeps the B-tree pages of collections in memory between commands. A server's collections share one,
 * and access it through `Pages`. Cached pages are reused only if the version of the record under the collection's key
 * is unchanged, and the atomic batch that wrote or first read that version has not been rolled back.
 *
 * Methods take a collection's id as the 8 bytes at `source[at]`.
 */
export class PageCache {
  readonly loads: PageLoads = new PageLoads()
  hits = 0
  misses = 0
  /** Number of pages written to the store. */
  writes = 0
  /** Counts modifications of open collections, so that callers can detect whether a command has changed anything. */
  changes = 0
  /**
   * Approximate total size of the modified B-tree pages, in bytes. Each page counts with its length when it was first
   * modified, plus the bytes inserted since. Code that combines the page writes of several commands resets this
   * counter.
   */
  changedBytes = 0
  readonly #bytesMax: number
  #memory: PageMemory | undefined
  #images: PageImages | undefined
  #generations = 0
  #earlierEvictions = 0
  /**
   * The `Batches` object of the store that the cached pages came from, kept to detect a switch to another store. Such a
   * switch happens when a standalone node joins a cluster.
   */
  #batches: Batches | undefined
  /**
   * Each cached copy of a collection has an increasing id, its generation. This is the first generation used for the
   * current store. Pages with a lower one came from an earlier store, and are invalid.
   */
  #firstGeneration = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get memory(): PageMemory {
    this.#memory ??= new PageMemory(this.#bytesMax)
    return this.#memory
  }

  get images(): PageImages {
    this.#images ??= new PageImages()
    return this.#images
  }

  get stats(): PageCacheStats {
    const { hits, misses, writes } = this
    const evictions = this.#earlierEvictions + (this.#memory?.evictions ?? 0)
    return { bytes: this.#memory?.usedBytes ?? 0, bytesMax: this.#bytesMax, hits, misses, evictions, writes }
  }

  /** Marks the end of a command, which makes the pages that the command used evictable. */
  endCommand(): void {
    this.#memory?.endRound()
  }

  /**
   * Drops the entire cache if one command has made it grow beyond its limit, or if the ids for cached collections
   * (generations) are exhausted. Returns whether it did. Call it only while no collection is open.
   */
  shrink(): boolean {
    if (this.#memory?.hasGrown !== true && this.#generations < generationsMax) return false
    this.#earlierEvictions = this.stats.evictions
    this.#memory = undefined
    this.#generations = this.#firstGeneration = 0
    return true
  }

  /** Allocates an unused generation: the number under which one collection's pages are cached. */
  newGeneration(): number {
    return ++this.#generations
  }

  /**
   * Returns the id (generation) that the cache uses for the pages of this version of a collection, or 0 if that version
   * is not cached.
   */
  generationOf(source: Uint8Array, at: number, version: number, batches: Batches): number {
    const marker = this.#find(source, at)
    if (marker === 0 || batches !== this.#batches) return 0
    const { view } = this.memory
    const generation = view.getInt32(marker + generationAt, true)
    const isSame = view.getFloat64(marker + versionAt, true) === version
    const isBatchValid = batches.isValid(view.getFloat64(marker + batchAt, true))
    return isSame && isBatchValid && generation >= this.#firstGeneration ? generation : 0
  }

  /** Records that the pages cached under the number `generation` are valid for this version of the collection. */
  mark(source: Uint8Array, at: number, version: number, batches: Batches, generation: number): void {
    if (batches !== this.#batches) {
      this.#batches = batches
      this.#firstGeneration = generation
    }
    const { memory } = this
    const marker =
      this.#find(source, at) || memory.add(u32At(source, at) | markerBit, u32At(source, at + 4) | 0, markerBytes)
    memory.view.setFloat64(marker + versionAt, version, true)
    memory.view.setFloat64(marker + batchAt, batches.current, true)
    memory.view.setInt32(marker + generationAt, generation, true)
  }

  /**
   * Keeps a collection's cached pages valid when its root record (`head`) is rewritten with the same value but a new
   * version, as by `EXPIRE`. `before` is the old version.
   */
  carryOverPages(head: Uint8Array, before: number, version: number, batches: Batches | undefined): void {
    const at = idInHead(head)
    if (at < 0 || batches === undefined) return
    const generation = this.generationOf(head, at, before, batches)
    if (generation !== 0) this.mark(head, at, version, batches, generation)
  }

  /**
   * Invalidates a collection's cached pages. Call it before modifying a page, so that no other command sees the
   * modification if it is never written.
   */
  invalidate(source: Uint8Array, at: number): void {
    const marker = this.#find(source, at)
    if (marker !== 0) this.memory.view.setInt32(marker + generationAt, 0, true)
  }

  #find(source: Uint8Array, at: number): number {
    return this.memory.find(u32At(source, at) | markerBit, u32At(source, at + 4) | 0)
  }
}
