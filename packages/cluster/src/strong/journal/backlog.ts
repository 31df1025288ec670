import { storeErrorCode, storeErrorOf } from '../../store/store-error.js'
import type { BacklogStorage, StoredChunk } from './backlog-storage.js'
import { type Entry, type EntryId, entryBytes } from './entry.js'
import type { Owner } from './owner.js'
import { ReplicaPositions } from './replica-positions.js'
import type { StrongParts } from './strong-parts.js'

/** A message has about so many chunks. */
const chunksPerMessage = 32
/** The copying is spread over this share of the writes between two checkpoints, so it keeps up with any rate of writes. */
const checkpointShare = 0.6
/** A turn copies at most the bytes of so many messages. */
const messagesPerTurn = 8
/** With few writes, a chunk is copied after this time. */
const chunkEveryMs = 10
const never = Number.POSITIVE_INFINITY

/** The consecutive chunks of one partition. */
interface Chain {
  /** For each chunk: the number of the entry before it, and its place. */
  readonly befores: number[]
  readonly places: number[]
  last: EntryId
}

/**
 * Keeps committed entries on disk for replicas that are away or behind (rule 42). Before the journal is trimmed, the
 * entries that such a replica lacks are copied here, sorted by partition. Memory holds two numbers per chunk.
 */
export class Backlog {
  readonly positions: ReplicaPositions
  /** All members can report their positions. */
  isOn = false
  readonly #parts: StrongParts
  readonly #owners: readonly (Owner | undefined)[]
  readonly #storage: BacklogStorage | undefined
  readonly #chains = new Map<number, Chain>()
  #isLoading: boolean
  /** The partitions that `keep` has yet to copy, with the last entry that the journal will forget. */
  #copying: { readonly owner: Owner; readonly last: number }[] | undefined
  #wakeAtMs = never
  /** The next chunk is due at this time, or when `JournalStorage.written` has reached this. */
  #dueAtMs = 0
  #dueAtWritten = 0
  /** What each copied entry adds to `#dueAtWritten`. */
  #writtenPerEntry = 0
  #releasesAtMs = 0

  constructor(parts: StrongParts, owners: readonly (Owner | undefined)[], storage: BacklogStorage | undefined) {
    this.#parts = parts
    this.#owners = owners
    this.#storage = storage
    this.#isLoading = storage !== undefined
    this.positions = new ReplicaPositions(parts, owners)
  }

  get bytes(): number {
    return this.#storage?.bytes ?? 0
  }

  /** It is not yet known which entries an earlier process has kept. */
  get isLoading(): boolean {
    if (!this.#isLoading) return false
    const stored = this.#storage!.stored()
    if (stored === undefined) return true
    for (const chunk of stored) this.#add(chunk)
    this.#isLoading = false
    return false
  }

  /** When `keep` can go on without any input. */
  get wakeAtMs(): number {
    return this.#wakeAtMs
  }

  #add({ partition, before, last, place }: StoredChunk): void {
    let chain = this.#chains.get(partition)
    if (chain?.last.number !== before.number || chain.last.term !== before.term) {
      chain = { befores: [], places: [], last }
      this.#chains.set(partition, chain)
    }
    chain.befores.push(before.number)
    chain.places.push(place)
    chain.last = last
  }

  /** A chain counts only if it ends with an entry of the journal: then both have the same entries up to there. */
  #chainOf({ partition, journal }: Owner): Chain | undefined {
    const chain = this.#chains.get(partition)
    return chain !== undefined && journal.termAt(chain.last.number) === chain.last.term ? chain : undefined
  }

  // Reading

  /** The entries after this number are here or in the journal. */
  baseOf(owner: Owner): number {
    return Math.min(owner.journal.base, this.#chainOf(owner)?.befores[0] ?? Number.POSITIVE_INFINITY)
  }

  /**
   * About `bytesMax` of the entries after `before`, which is from `baseOf` up to the base of the journal.
   * `undefined`: they cannot be read, and are not offered again.
   */
  after(owner: Owner, before: number, bytesMax: number): { beforeTerm: number; entries: Entry[] } | undefined {
    const { befores, places } = this.#chainOf(owner)!
    const entries: Entry[] = []
    let beforeTerm = 0
    let index = befores.findLastIndex((number) => number <= before)
    const failure = storeErrorOf(() => {
      let bytes = 0
      do {
        const chunk = this.#storage!.read(places[index]!)
        const skipped = Math.max(0, before - chunk.before.number)
        if (entries.length === 0) beforeTerm = (chunk.entries[skipped - 1] ?? chunk.before).term
        for (const entry of bytesMax > 0 ? chunk.entries.slice(skipped) : []) {
          entries.push(entry)
          bytes += entryBytes(entry)
        }
      } while (bytes < bytesMax && ++index < places.length)
    })
    if (failure === undefined) return { beforeTerm, entries }
    this.#dropChunks(owner.partition, index + 1)
    this.#parts.sink.backlogDropped?.(`entries of partition ${owner.partition} cannot be read: ${failure}`)
    return undefined
  }

  // Writing

  /** Call it when a checkpoint begins. */
  prepare(): void {
    if (this.isOn && this.#storage !== undefined) this.positions.ask()
  }

  /** Call it instead of `keep` if the journal will not forget its entries after all. */
  abandon(): void {
    this.#copying = undefined
    this.#wakeAtMs = never
  }

  /**
   * The journal is about to forget its entries before `place`. Call it in each turn until it returns true: then those
   * that a replica lacks are synced here. `isUrgent`: each turn copies a chunk.
   */
  keep(place: number, isUrgent: boolean): boolean {
    const storage = this.#storage
    this.#wakeAtMs = never
    if (!this.isOn || storage === undefined) return true
    if (this.isLoading || (this.#copying === undefined && this.positions.isWaiting)) return false
    if (this.#copying === undefined) {
      this.#dueAtWritten = this.#parts.storage.written
      this.#copying = this.#owners.flatMap((owner) => (owner ? { owner, last: owner.journal.lastBefore(place) } : []))
      const entries = this.#copying.reduce((sum, { owner, last }) => sum + last - owner.journal.base, 1)
      this.#writtenPerEntry = (checkpointShare * this.#parts.config.checkpointBytes) / entries
    }
    let isDone = true
    try {
      isDone = this.#copy(storage, isUrgent ? 0 : chunkEveryMs) && storage.sync()
    } catch (error) {
      const failure = storeErrorCode(error)
      // Rule 34 deals with an unreadable entry of the journal.
      if (failure === undefined || failure === 'CASKADE_CORRUPTION') throw error
      for (const owner of this.#owners) if (owner !== undefined) this.#giveUp(owner, `the disk has failed: ${failure}`)
      this.#clear()
    }
    if (isDone) this.#copying = undefined
    return isDone
  }

  /** Copies the chunks that are due. At full speed, the copying would delay clients for a second at each checkpoint. */
  #copy(storage: BacklogStorage, everyMs: number): boolean {
    const { config, now } = this.#parts
    const { written } = this.#parts.storage
    const chunkBytes = config.messageBytes / chunksPerMessage
    let bytesLeft = messagesPerTurn * config.messageBytes
    if (now.monotonicMs >= this.#dueAtMs) this.#dueAtWritten = Math.min(this.#dueAtWritten, written)
    for (const copying = this.#copying!; copying.length > 0; copying.pop()) {
      const { owner, last } = copying.at(-1)!
      const { journal, partition } = owner
      const end = Math.min(last, owner.commit)
      let number = Math.max(this.#chainOf(owner)?.last.number ?? journal.base, this.positions.lowest(owner).number)
      while (number < end) {
        if (written < this.#dueAtWritten || bytesLeft <= 0) {
          this.#wakeAtMs = this.#dueAtMs
          return false
        }
        if (!this.#hasRoom()) this.#giveUp(owner, noRoom)
        if (this.positions.lowest(owner).number >= end) break
        if (!storage.open()) {
          this.#dueAtWritten = written
          return false
        }
        const before = { number, term: journal.termAt(number)! }
        const entries = journal.after(number, chunkBytes, end)
        number += entries.length
        const chunk = { partition, before, last: { number, term: entries.at(-1)!.term }, entries }
        this.#add({ ...chunk, place: storage.append(chunk) })
        const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0)
        bytesLeft -= bytes
        this.#dueAtWritten += entries.length * this.#writtenPerEntry
        this.#dueAtMs = now.monotonicMs + everyMs * Math.min(1, bytes / chunkBytes)
      }
    }
    return true
  }

  #hasRoom(): boolean {
    return this.#storage!.hasRoom() && this.#parts.store.fullError() === undefined
  }

  /** Stops keeping entries for the replica that is furthest behind in this partition, if it lacks any. */
  #giveUp(owner: Owner, reason: string): void {
    const { member, number } = this.positions.lowest(owner)
    if (number >= owner.saved.number) return
    this.positions.ignore(member)
    this.#parts.sink.backlogDropped?.(`node ${member} will need snapshots, because ${reason}`)
  }

  // Releasing

  /** Call it now and then. It frees what no replica needs any more. */
  release(): void {
    const { now, config } = this.#parts
    if (this.isLoading || this.bytes === 0 || now.monotonicMs < this.#releasesAtMs) return
    this.#releasesAtMs = now.monotonicMs + config.pieceRetryMs
    let oldest: { readonly owner: Owner; readonly place: number } | undefined
    for (const [partition, { befores, places, last }] of this.#chains) {
      const owner = this.#owners[partition]
      if (
        owner !== undefined &&
        owner.commit > 0 &&
        this.#chainOf(owner) === undefined &&
        this.positions.lowest(owner).number < last.number
      )
        this.#parts.sink.backlogDropped?.(`later entries of partition ${partition} are missing`)
      const has = owner && this.#chainOf(owner) ? this.positions.lowest(owner).number : last.number
      this.#dropChunks(partition, has >= last.number ? places.length : befores.findLastIndex((each) => each <= has))
      const [place] = places
      if (place !== undefined && (oldest === undefined || place < oldest.place)) oldest = { owner: owner!, place }
    }
    if (oldest === undefined) {
      if (this.#copying === undefined) this.#clear()
      return
    }
    const { owner, place } = oldest
    if (storeErrorOf(() => this.#storage!.dropBefore(place)) !== undefined) this.#clear()
    else if (!this.#hasRoom()) this.#giveUp(owner, noRoom)
    this.positions.refresh()
  }

  #dropChunks(partition: number, count: number): void {
    const { befores, places } = this.#chains.get(partition)!
    befores.splice(0, count)
    places.splice(0, count)
    if (places.length === 0) this.#chains.delete(partition)
  }

  #clear(): void {
    this.#chains.clear()
    this.abandon()
    this.#storage?.clear()
  }
}

const noRoom = 'the backlog has reached backlog-bytes-max, or its share of the free disk space'
