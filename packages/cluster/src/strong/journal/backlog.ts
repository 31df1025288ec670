import { storeErrorOf } from '../../store/store-error.js'
import type { BacklogStorage, StoredChunk } from './backlog-storage.js'
import { type Entry, type EntryId, entryBytes } from './entry.js'
import type { JournalSpan } from './partition-journal.js'
import type { Replica } from './replica.js'
import { ReplicaPositions } from './replica-positions.js'
import type { StrongDeps } from './strong-deps.js'

/**
 * The target size of a backlog chunk (consecutive entries kept for an absent replica) is `messageBytes` divided by this
 * number.
 */
const chunksPerMessage = 32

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
 * chunks and fsynced, in the background. `LeaderRole` reads them back. A partition's chunks are used only if they connect to its journal
 * without a gap. The in-memory index holds two numbers per chunk.
 */
export class Backlog {
  readonly positions: ReplicaPositions
  readonly #deps: StrongDeps
  readonly #replicas: readonly (Replica | undefined)[]
  readonly #storage: BacklogStorage | undefined
  readonly #chains = new Map<number, ChunkChain>()
  #isLoading: boolean
  /** The copy in progress: the journal offset before which it covers all missing entries, and those entries. */
  #copying: { readonly offset: number; readonly spans: readonly JournalSpan[] } | undefined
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
   * Copies the entries before journal offset `offset` that some replica is missing. Call it in each event loop turn
   * until it returns true, which means that the journal may be trimmed: the copies are fsynced, or the backlog has
   * given up on them.
   */
  copyBeforeTrim(offset: number): boolean {
    const storage = this.#storage
    if (storage === undefined) return true
    if (this.isLoading) return false
    if (this.#copying !== undefined) {
      // The copy may belong to a trim that has been cancelled since.
      const isCovered = this.#copying.offset === offset
      if (!this.#hasCopyEnded(storage)) return false
      if (isCovered) return true
    }
    if (this.positions.isWaiting) return false
    const spans = this.#missingBefore(offset)
    if (spans.length === 0) return true
    storage.copy(spans, this.#deps.config.messageBytes / chunksPerMessage)
    this.#copying = { offset, spans }
    return false
  }

  #missingBefore(offset: number): JournalSpan[] {
    const spans: JournalSpan[] = []
    let hasFreeSpace: boolean | undefined
    for (const replica of this.#replicas) {
      if (replica === undefined) continue
      const { journal, partition } = replica
      const kept = this.#chainOf(replica)?.last.number ?? journal.base
      const end = Math.min(journal.lastBefore(offset), replica.commit)
      const isMissing = (): boolean => Math.max(kept, this.positions.lowest(replica).number) < end
      if (!isMissing()) continue
      hasFreeSpace ??= this.#hasFreeSpace(this.#deps.storage.bytesBefore(offset))
      if (!hasFreeSpace) this.#dropSlowestReplica(replica, noSpaceReason)
      if (isMissing())
        spans.push(journal.spanAfter(partition, Math.max(kept, this.positions.lowest(replica).number), end))
    }
    return spans
  }

  /** Adds the chunks of the copy in progress to the index, or drops the backlog if the copy has failed. */
  #hasCopyEnded(storage: BacklogStorage): boolean {
    let chunks: readonly StoredChunk[] | undefined
    const failure = storeErrorOf(() => {
      chunks = storage.copied()
    })
    if (failure !== undefined) {
      for (const replica of this.#replicas)
        if (replica !== undefined) this.#dropSlowestReplica(replica, `the disk has failed: ${failure}`)
      this.#clear()
      return true
    }
    if (chunks === undefined) return false
    const missing = new Map(this.#copying!.spans.map(({ partition, offsets }) => [partition, offsets.length]))
    for (const chunk of chunks) {
      this.#add(chunk)
      missing.set(chunk.partition, missing.get(chunk.partition)! - (chunk.last.number - chunk.before.number))
    }
    for (const [partition, count] of missing)
      if (count > 0) this.#deps.sink.backlogDropped?.(`entries of partition ${partition} are corrupt`, partition)
    this.#copying = undefined
    return true
  }

  #hasFreeSpace(addedBytes = 0): boolean {
    return this.#storage!.hasFreeSpace(addedBytes) && this.#deps.store.fullError() === undefined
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
    this.#copying = undefined
    this.#storage?.clear()
  }
}

const noSpaceReason = 'the backlog has reached backlog-bytes-max, or its share of the free disk space'
