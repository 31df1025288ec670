import type { Batches } from '../../batches.js'
import { u32At } from '../../bytes/bytes.js'
import { idInHead } from './collection-format.js'
import { PageLoads } from './page-loads.js'
import { PageMemory } from './page-memory.js'

/*
 * docs/engine/collections.md#the-cache
 *
 * In memory, the pages of a collection belong to an *owner*, which is a number. A *label* tells, for the id of a collection, which
 * owner has the pages of which version of its head. To forget a collection is to remove its label: the hand takes the pages later.
 */

const versionAt = 0
const batchAt = 8
const ownerAt = 16
const labelBytes = 20
/** Labels are found as pages of negative owners. */
const labelBit = 1 << 31
const ownersMax = 2 ** 30

export interface PageCacheFigures {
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
  #owners = 0
  #earlierEvictions = 0
  /** Of the store that the labels are for. It is another one when a node has joined a cluster. */
  #batches: Batches | undefined
  /** Labels with a lower owner are for an earlier store. */
  #firstOwner = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get memory(): PageMemory {
    this.#memory ??= new PageMemory(this.#bytesMax)
    return this.#memory
  }

  get figures(): PageCacheFigures {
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
    if (this.#memory?.hasGrown !== true && this.#owners < ownersMax) return false
    this.#earlierEvictions = this.figures.evictions
    this.#memory = undefined
    this.#owners = this.#firstOwner = 0
    return true
  }

  /** One without pages. */
  newOwner(): number {
    return ++this.#owners
  }

  /** Who has the pages of the head with this version. 0: nobody. */
  ownerOf(source: Uint8Array, at: number, version: number, batches: Batches): number {
    const label = this.#find(source, at)
    if (label === 0 || batches !== this.#batches) return 0
    const { view } = this.memory
    const owner = view.getInt32(label + ownerAt, true)
    const isSame = view.getFloat64(label + versionAt, true) === version
    const stands = batches.stands(view.getFloat64(label + batchAt, true))
    return isSame && stands && owner >= this.#firstOwner ? owner : 0
  }

  /** The pages of the owner are those of the head with this version. */
  label(source: Uint8Array, at: number, version: number, batches: Batches, owner: number): void {
    if (batches !== this.#batches) {
      this.#batches = batches
      this.#firstOwner = owner
    }
    const { memory } = this
    const label =
      this.#find(source, at) || memory.add(u32At(source, at) | labelBit, u32At(source, at + 4) | 0, labelBytes)
    memory.view.setFloat64(label + versionAt, version, true)
    memory.view.setFloat64(label + batchAt, batches.current, true)
    memory.view.setInt32(label + ownerAt, owner, true)
  }

  /** A head with these bytes has got another version and nothing else, as with EXPIRE. */
  keepPages(head: Uint8Array, before: number, version: number, batches: Batches | undefined): void {
    const at = idInHead(head)
    if (at < 0 || batches === undefined) return
    const owner = this.ownerOf(head, at, before, batches)
    if (owner !== 0) this.label(head, at, version, batches, owner)
  }

  /** Call it before a page changes. So whatever keeps the change from being written, nobody else sees it. */
  forget(source: Uint8Array, at: number): void {
    const label = this.#find(source, at)
    if (label !== 0) this.memory.view.setInt32(label + ownerAt, 0, true)
  }

  #find(source: Uint8Array, at: number): number {
    return this.memory.find(u32At(source, at) | labelBit, u32At(source, at + 4) | 0)
  }
}
