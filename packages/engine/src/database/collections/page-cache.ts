import type { Batches } from '../../batches.js'
import { u32At } from '../../bytes/bytes.js'
import { idInHead } from './collection-format.js'
import { PageLoads } from './page-loads.js'
import { PageMemory } from './page-memory.js'

/*
 * docs/engine/collections.md#the-cache
 *
 * In memory, the pages of a collection belong to a *generation*, which is a number. A *marker* tells, for the id of a collection, which
 * generation has the pages of which version of its head. To forget a collection is to remove its marker: the hand takes the pages later.
 */

const versionAt = 0
const batchAt = 8
const generationAt = 16
const markerBytes = 20
/** Markers are found as pages of negative generations. */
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

/** The pages of collections that stay in memory between commands. An id is given as 8 bytes of `source`, from `at` on. */
export class PageCache {
  readonly loads: PageLoads = new PageLoads()
  hits = 0
  misses = 0
  /** Of pages to the store. */
  writes = 0
  /** Counts what is done to open collections. */
  changes = 0
  /** Of the pages that were changed, each with the length that it had then, and of what was added to them. */
  changedBytes = 0
  readonly #bytesMax: number
  #memory: PageMemory | undefined
  #generations = 0
  #earlierEvictions = 0
  /** Of the store that the markers are for. It is another one when a node has joined a cluster. */
  #batches: Batches | undefined
  /** Markers with a lower generation are for an earlier store. */
  #firstGeneration = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get memory(): PageMemory {
    this.#memory ??= new PageMemory(this.#bytesMax)
    return this.#memory
  }

  get stats(): PageCacheStats {
    const { hits, misses, writes } = this
    const evictions = this.#earlierEvictions + (this.#memory?.evictions ?? 0)
    return { bytes: this.#memory?.usedBytes ?? 0, bytesMax: this.#bytesMax, hits, misses, evictions, writes }
  }

  /** The pages that it has used may leave the memory from now on. */
  endCommand(): void {
    this.#memory?.endRound()
  }

  /** Call it when no collection is open. Returns whether it has given up its memory, which had grown for a large command. */
  shrink(): boolean {
    if (this.#memory?.hasGrown !== true && this.#generations < generationsMax) return false
    this.#earlierEvictions = this.stats.evictions
    this.#memory = undefined
    this.#generations = this.#firstGeneration = 0
    return true
  }

  /** One without pages. */
  newGeneration(): number {
    return ++this.#generations
  }

  /** That of the pages of the head with this version. 0: there is none. */
  generationOf(source: Uint8Array, at: number, version: number, batches: Batches): number {
    const marker = this.#find(source, at)
    if (marker === 0 || batches !== this.#batches) return 0
    const { view } = this.memory
    const generation = view.getInt32(marker + generationAt, true)
    const isSame = view.getFloat64(marker + versionAt, true) === version
    const isBatchValid = batches.isValid(view.getFloat64(marker + batchAt, true))
    return isSame && isBatchValid && generation >= this.#firstGeneration ? generation : 0
  }

  /** The pages of the generation are those of the head with this version. */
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

  /** A head with these bytes has got another version and nothing else, as with EXPIRE. */
  carryOverPages(head: Uint8Array, before: number, version: number, batches: Batches | undefined): void {
    const at = idInHead(head)
    if (at < 0 || batches === undefined) return
    const generation = this.generationOf(head, at, before, batches)
    if (generation !== 0) this.mark(head, at, version, batches, generation)
  }

  /** Call it before a page changes. So whatever keeps the change from being written, nobody else sees it. */
  invalidate(source: Uint8Array, at: number): void {
    const marker = this.#find(source, at)
    if (marker !== 0) this.memory.view.setInt32(marker + generationAt, 0, true)
  }

  #find(source: Uint8Array, at: number): number {
    return this.memory.find(u32At(source, at) | markerBit, u32At(source, at + 4) | 0)
  }
}
