import { storeErrorCode, storeErrorOf } from '../../store/store-error.js'
import type { BacklogStorage, StoredChunk } from './backlog-storage.js'
import { type Entry, type EntryId, entryBytes } from './entry.js'
import type { Replica } from './replica.js'
import { ReplicaPositions } from './replica-positions.js'
import type { StrongDeps } from './strong-deps.js'

/**
 * The target size of a backlog chunk (consecutive entries kept for an absent replica) is `messageBytes` divided by this
 * number.
 */
const chunksPerMessage = 32
/**
 * Sets the speed at which journal entries are copied to the backlog (the log kept for absent replicas). The copying
 * keeps pace with new writes, and finishes by the time the journal has grown by this fraction of `checkpointBytes`.
 */
const checkpointShare = 0.6
/** Limits the bytes copied to the backlog per event loop turn, as a multiple of `messageBytes`. */
const messagesPerTurn = 8
/** Interval at which chunks are copied when there are too few writes to drive the copying. */
const chunkEveryMs = 10
const never = Number.POSITIVE_INFINITY

/** In-memory index of one partition's backlog records (chunks), which together hold a gapless run of entries. */
interface ChunkChain {
  /** For each chunk of entries, the index of the entry before its first one, and the chunk's offset in the backlog. */
  readonly prevIndexes: number[]
  readonly offsets: number[]
  last: EntryId
}

/**
 * Keeps committed entries on disk for absent or lagging replicas, so that they can catch up without a snapshot
 * (docs/internals/cluster/strong.md, rule 42).
 *
 * Before `ReplicaData` trims the journal, the entries that such a replica is missing are copied here in per-partition
 * chunks and fsynced. `LeaderRole` reads them back. A partition's chunks are used only if they connect to its journal
 * without a gap. The in-memory index holds two numbers per chunk.
 */
export class Backlog {
  readonly positions: ReplicaPositions
  readonly #deps: StrongDeps
  readonly #replicas: readonly (Replica | undefined)[]
  readonly #storage: BacklogStorage | undefined
  readonly #chains = new Map<number, ChunkChain>()
  #isLoading: boolean
  /** The partitions that `copyBeforeTrim` still has to copy, each with the last entry that the trim will remove. */
  #copying: { readonly replica: Replica; readonly last: number }[] | undefined
  #wakeAtMs = never
  /**
   * The next chunk of entries is copied at time `#dueAtMs`, or as soon as the journal's total bytes written reach
   * `#dueAtWritten`.
   */
  #dueAtMs = 0
  #dueAtWritten = 0
  /**
   * Number of bytes by which the journal may grow for each entry that is copied to the backlog. This ties the speed of
   * the copying to the write rate.
   */
  #writtenPerEntry = 0
  #releasesAtMs = 0

  constructor(deps: StrongDeps, replicas: readonly (Replica | undefined)[], storage: BacklogStorage | undefined) {
    this.#deps = deps
    this.#replicas = replicas
    this.#storage = storage
    this.#isLoading = storage !== undefined
    this.positions = new ReplicaPositions(deps, replicas)
  }

  get bytes(): number {
    return this.#storage?.bytes ?? 0
  }

  /** Whether the backlog records that were written before this node's restart are still being loaded. */
  get isLoading(): boolean {
    if (!this.#isLoading) return false
    const stored = this.#storage!.stored()
    if (stored === undefined) return true
    for (const chunk of stored) this.#add(chunk)
    this.#isLoading = false
    return false
  }

  /** Monotonic time at which a paused `copyBeforeTrim` can continue without any input. */
  get wakeAtMs(): number {
    return this.#wakeAtMs
  }

  #add({ partition, before, last, offset }: StoredChunk): void {
    let chain = this.#chains.get(partition)
    if (chain?.last.number !== before.number || chain.last.term !== before.term) {
      chain = { prevIndexes: [], offsets: [], last }
      this.#chains.set(partition, chain)
    }
    chain.prevIndexes.push(before.number)
    chain.offsets.push(offset)
    chain.last = last
  }

  /**
   * Returns the in-memory directory of the partition's backlog chunks, but only if their last entry is also in the
   * journal. By Raft's log matching property, the chunks and the journal then agree up to that entry.
   */
  #chainOf({ partition, journal }: Replica): ChunkChain | undefined {
    const chain = this.#chains.get(partition)
    return chain !== undefined && journal.termAt(chain.last.number) === chain.last.term ? chain : undefined
  }

  // Reading entries back for a replica that catches up

  /** Returns the index after which all entries are available, from either the backlog or the journal. */
  baseOf(replica: Replica): number {
    return Math.min(replica.journal.base, this.#chainOf(replica)?.prevIndexes[0] ?? Number.POSITIVE_INFINITY)
  }

  /**
   * Reads about `bytesMax` of entries after `prevIndex`, which must lie between `baseOf` and the journal's base. If a
   * read fails, drops the chunks up to the unreadable one and returns `undefined`.
   */
  entriesAfter(
    replica: Replica,
    prevIndex: number,
    bytesMax: number,
  ): { prevTerm: number; entries: Entry[] } | undefined {
    const { prevIndexes, offsets } = this.#chainOf(replica)!
    const entries: Entry[] = []
    let prevTerm = 0
    let index = prevIndexes.findLastIndex((number) => number <= prevIndex)
    const failure = storeErrorOf(() => {
      let bytes = 0
      do {
        const chunk = this.#storage!.read(offsets[index]!)
        const skipped = Math.max(0, prevIndex - chunk.before.number)
        if (entries.length === 0) prevTerm = (chunk.entries[skipped - 1] ?? chunk.before).term
        for (const entry of bytesMax > 0 ? chunk.entries.slice(skipped) : []) {
          entries.push(entry)
          bytes += entryBytes(entry)
        }
      } while (bytes < bytesMax && ++index < offsets.length)
    })
    if (failure === undefined) return { prevTerm, entries }
    this.#dropChunks(replica.partition, index + 1)
    const { partition } = replica
    this.#deps.sink.backlogDropped?.(`entries of partition ${partition} cannot be read: ${failure}`, partition)
    return undefined
  }

  // Copying entries from the journal before it is trimmed

  /**
   * Asks the other replicas how far their journals reach, to learn which entries they are missing. Call it when a
   * checkpoint begins.
   */
  prepare(): void {
    if (this.#storage !== undefined) this.positions.request()
  }

  /**
   * Abandons copying journal entries to the backlog. Call it instead of `copyBeforeTrim` if the journal trim is
   * cancelled.
   */
  cancelCopy(): void {
    this.#copying = undefined
    this.#wakeAtMs = never
  }

  /**
   * Copies the entries before journal offset `offset` that some replica is missing. Call it in each event loop turn
   * until it returns true, which means that the journal may be trimmed: the copies are fsynced, or the backlog has
   * given up on them. With `isUrgent`, each call copies at least one chunk.
   */
  copyBeforeTrim(offset: number, isUrgent: boolean): boolean {
    const storage = this.#storage
    this.#wakeAtMs = never
    if (storage === undefined) return true
    if (this.isLoading || (this.#copying === undefined && this.positions.isWaiting)) return false
    if (this.#copying === undefined) {
      this.#dueAtWritten = this.#deps.storage.written
      this.#copying = this.#replicas.flatMap((replica) =>
        replica ? { replica, last: replica.journal.lastBefore(offset) } : [],
      )
      const entries = this.#copying.reduce((sum, { replica, last }) => sum + last - replica.journal.base, 1)
      this.#writtenPerEntry = (checkpointShare * this.#deps.config.checkpointBytes) / entries
    }
    let isDone = true
    try {
      isDone = this.#copy(storage, isUrgent ? 0 : chunkEveryMs) && storage.sync()
    } catch (error) {
      const failure = storeErrorCode(error)
      // Rethrow corruption: the node handles unreadable journal entries separately (docs/internals/cluster/strong.md,
      // rule 34).
      if (failure === undefined || failure === 'CASKADE_CORRUPTION') throw error
      for (const replica of this.#replicas)
        if (replica !== undefined) this.#dropSlowestReplica(replica, `the disk has failed: ${failure}`)
      this.#clear()
    }
    if (isDone) this.#copying = undefined
    return isDone
  }

  /**
   * Copies the chunks that are due, and returns whether all are done. The copying is paced, because at full speed it
   * would delay clients for a second at each checkpoint.
   */
  #copy(storage: BacklogStorage, everyMs: number): boolean {
    const { config, now } = this.#deps
    const { written } = this.#deps.storage
    const chunkBytes = config.messageBytes / chunksPerMessage
    let bytesLeft = messagesPerTurn * config.messageBytes
    if (now.monotonicMs >= this.#dueAtMs) this.#dueAtWritten = Math.min(this.#dueAtWritten, written)
    for (const copying = this.#copying!; copying.length > 0; copying.pop()) {
      const { replica, last } = copying.at(-1)!
      const { journal, partition } = replica
      const end = Math.min(last, replica.commit)
      let number = Math.max(this.#chainOf(replica)?.last.number ?? journal.base, this.positions.lowest(replica).number)
      while (number < end) {
        if (written < this.#dueAtWritten || bytesLeft <= 0) {
          this.#wakeAtMs = this.#dueAtMs
          return false
        }
        if (!this.#hasFreeSpace()) this.#dropSlowestReplica(replica, noSpaceReason)
        if (this.positions.lowest(replica).number >= end) break
        if (!storage.open()) {
          this.#dueAtWritten = written
          return false
        }
        const before = { number, term: journal.termAt(number)! }
        const entries = journal.entriesAfter(number, chunkBytes, end)
        number += entries.length
        const chunk = { partition, before, last: { number, term: entries.at(-1)!.term }, entries }
        this.#add({ ...chunk, offset: storage.append(chunk) })
        const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0)
        bytesLeft -= bytes
        this.#dueAtWritten += entries.length * this.#writtenPerEntry
        this.#dueAtMs = now.monotonicMs + everyMs * Math.min(1, bytes / chunkBytes)
      }
    }
    return true
  }

  #hasFreeSpace(): boolean {
    return this.#storage!.hasFreeSpace() && this.#deps.store.fullError() === undefined
  }

  /**
   * Stops keeping entries for the replica that is furthest behind in this partition, unless that replica is caught up.
   */
  #dropSlowestReplica(replica: Replica, reason: string): void {
    const { member, number } = this.positions.lowest(replica)
    if (number >= replica.lastSynced.number) return
    this.positions.ignore(member)
    this.#deps.sink.backlogDropped?.(`node ${member} will need snapshots, because ${reason}`)
  }

  // Deleting chunks that are no longer needed

  /** Drops the backlog records whose entries no replica needs any more. Call it periodically. */
  release(): void {
    const { now, config } = this.#deps
    if (this.isLoading || this.bytes === 0 || now.monotonicMs < this.#releasesAtMs) return
    this.#releasesAtMs = now.monotonicMs + config.chunkRetryMs
    let oldest: { readonly replica: Replica; readonly offset: number } | undefined
    for (const [partition, { prevIndexes, offsets, last }] of this.#chains) {
      const replica = this.#replicas[partition]
      if (
        replica !== undefined &&
        replica.commit > 0 &&
        this.#chainOf(replica) === undefined &&
        this.positions.lowest(replica).number < last.number
      )
        this.#deps.sink.backlogDropped?.(`later entries of partition ${partition} are missing`, partition)
      const syncedIndex = replica && this.#chainOf(replica) ? this.positions.lowest(replica).number : last.number
      this.#dropChunks(
        partition,
        syncedIndex >= last.number ? offsets.length : prevIndexes.findLastIndex((each) => each <= syncedIndex),
      )
      const [offset] = offsets
      if (offset !== undefined && (oldest === undefined || offset < oldest.offset))
        oldest = { replica: replica!, offset }
    }
    if (oldest === undefined) {
      if (this.#copying === undefined) this.#clear()
      return
    }
    const { replica, offset } = oldest
    if (storeErrorOf(() => this.#storage!.dropBefore(offset)) !== undefined) this.#clear()
    else if (!this.#hasFreeSpace()) this.#dropSlowestReplica(replica, noSpaceReason)
    this.positions.refresh()
  }

  #dropChunks(partition: number, count: number): void {
    const { prevIndexes, offsets } = this.#chains.get(partition)!
    prevIndexes.splice(0, count)
    offsets.splice(0, count)
    if (offsets.length === 0) this.#chains.delete(partition)
  }

  #clear(): void {
    this.#chains.clear()
    this.cancelCopy()
    this.#storage?.clear()
  }
}

const noSpaceReason = 'the backlog has reached backlog-bytes-max, or its share of the free disk space'
