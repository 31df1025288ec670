import { type BorrowedEntry, compareBytes } from '@caskade/engine'
import type { Entry, EntryId } from './entry.js'
import type { Replica } from './replica.js'
import { isWithin, type ResumePoint, type RetainedKeys } from './resume-point.js'
import type { PassReader } from './store-pass.js'
import type { StorePasses } from './store-passes.js'
import { WriteListBuilder } from './write-list.js'

/** Maximum number of chunks queued per snapshot, including the one in flight. */
const queuedChunksMax = 4

interface QueuedChunk {
  readonly writes: Uint8Array
  readonly resume: ResumePoint | undefined
}

/**
 * Sends all records of a partition to a follower that cannot catch up from the journal. `LeaderRole` creates it and
 * transmits its chunks, one at a time. A store scan that is shared with other partitions (`StorePass`) supplies the
 * records.
 *
 * The scan takes many event loop turns, during which records change. To make the result consistent, every entry applied
 * since the scan began is added to the chunks as well, early enough that the journal need not retain it. Entries
 * contain complete records, so the final state is that of the last added entry.
 *
 * - The first chunk is empty, and the scan starts once it is acknowledged. The receiver may have to delete its records
 *   first, and must not stall the shared scan meanwhile.
 * - After a restart, the store may reflect entries that are not known to be committed. The last chunk carries those
 *   entries for the receiver's journal.
 * - Each chunk carries a resume point for the data before it, so that the next snapshot can skip that data after an
 *   interruption.
 */
export class SnapshotSender implements PassReader {
  readonly partition: number
  readonly id: number
  /** The last applied entry when the snapshot began. */
  readonly from: EntryId
  /** When the unacknowledged chunk was first sent, or `Infinity` if no chunk is in flight. */
  waitsSinceMs = Number.POSITIVE_INFINITY
  /** Marks the partition dirty, so that the leader processes it in this event loop turn. */
  readonly wake: () => void
  isUrgent?: () => boolean
  readonly #passes: StorePasses
  /** `StorePasses.visited` when the scan began. */
  #visitedBefore = Number.POSITIVE_INFINITY
  #sentAtMs = Number.NEGATIVE_INFINITY
  readonly #chunkBytesMin: number
  /** Target size of a chunk. It grows while the scan waits for acknowledgements: see `onChunkAck`. */
  #chunkBytes: number
  /** Target size of the chunk being built. */
  #nextBytes: number
  readonly #builder = new WriteListBuilder()
  /** Finished chunks awaiting acknowledgement. Only the first is in flight. */
  readonly #chunks: QueuedChunk[]
  #index = 0
  #isRead = false
  /** Index of the last journal entry whose writes have been added to the snapshot. */
  #addedIndex: number
  readonly #replica: Replica
  /** How much of an interrupted snapshot the receiver already had when this one began, if this one continues it. */
  readonly #resumedFrom: ResumePoint | undefined
  /** How much of the snapshot the receiver will have after all chunks built so far. */
  #reachedPoint: Omit<ResumePoint, 'newest'> | undefined
  /** The key after which the scan began. */
  #beganAfter: Uint8Array = new Uint8Array()
  #last: { readonly end: EntryId; readonly entries: readonly Entry[] } | undefined

  /**
   * `resume` is how much of an interrupted snapshot the receiver has reported having. It is ignored if this leader
   * cannot continue from there.
   */
  constructor(
    replica: Replica,
    id: number,
    chunkBytes: number,
    passes: StorePasses,
    resume: ResumePoint | undefined,
    wake: () => void,
  ) {
    const { partition, commit, journal } = replica
    this.#replica = replica
    this.#resumedFrom = resume !== undefined && canResume(replica, resume) ? resume : undefined
    this.#reachedPoint = this.#resumedFrom
    this.#chunks = [{ writes: new Uint8Array(), resume: this.#resumedFrom }]
    this.wake = wake
    this.partition = partition
    this.id = id
    this.from = { number: commit, term: journal.termAt(commit)! }
    this.#addedIndex = this.#resumedFrom?.added ?? commit
    this.#chunkBytes = this.#chunkBytesMin = chunkBytes
    // Vary the size of the first chunk. Partitions fill their chunks equally fast, and would otherwise all send at the
    // same moment.
    this.#nextBytes = Math.ceil((chunkBytes * (1 + (id % 61))) / 61)
    this.#passes = passes
  }

  /** Number of records, of any partition, that have been scanned since this snapshot joined the shared store scan. */
  get visited(): number {
    return Math.max(0, this.#passes.visited - this.#visitedBefore)
  }

  /** Whether the receiver has acknowledged the first chunk. */
  get hasBegun(): boolean {
    return this.#index > 0
  }

  get hasUnsentChunk(): boolean {
    return this.#chunks.length > 0 && this.#sentAtMs === Number.NEGATIVE_INFINITY
  }

  get isReady(): boolean {
    return this.#chunks.length < queuedChunksMax
  }

  visit({ keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp }: BorrowedEntry): void {
    const resumed = this.#resumedFrom
    if (resumed !== undefined && isWithin(keyBytes.subarray(keyStart, keyEnd), resumed.after, resumed.upTo)) return
    this.#builder.put(keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
    if (this.#builder.length < this.#nextBytes) return
    this.#endChunk(keyBytes.subarray(keyStart, keyEnd))
    this.wake()
  }

  get retainedKeys(): RetainedKeys | undefined {
    return this.#resumedFrom
  }

  /**
   * Queues the snapshot chunk that is being built. `key` is the key of its last record, if that record came from the
   * store scan rather than from a journal entry.
   */
  #endChunk(key?: Uint8Array): void {
    const { commit, journal } = this.#replica
    const reached = this.#reachedPoint
    const resume = reached && { ...reached, newest: { number: commit, term: journal.termAt(commit)! } }
    this.#chunks.push({ writes: this.#builder.take(), resume })
    this.#nextBytes = this.#chunkBytes
    if (reached === undefined) return
    const { after, upTo } = reached
    // The resume point names one contiguous key range that the receiver has, ending at `upTo`. Extend the range to
    // `key` only if the current store scan has covered all keys between `upTo` and `key`. Otherwise the range would
    // have a gap.
    const began = this.#beganAfter
    const isNext =
      key !== undefined &&
      !isWithin(key, after, upTo) &&
      (compareBytes(upTo, began) === 0 || isWithin(upTo, began, key))
    this.#reachedPoint = { after, upTo: isNext ? new Uint8Array(key) : upTo, added: this.#addedIndex }
  }

  end(): void {
    this.#isRead = true
    this.wake()
  }

  /**
   * Adds the writes of newly committed entries to the snapshot, and builds its last chunk once the store scan is done.
   * Returns false if the journal has trimmed a required entry.
   */
  addNewEntries(): boolean {
    const { journal, commit } = this.#replica
    if (journal.base > this.#addedIndex) return false
    while (this.#last === undefined && this.isReady) {
      while (this.#addedIndex < commit && this.#builder.length < this.#chunkBytes) {
        const { writes, time } = journal.entry(this.#addedIndex + 1)!
        this.#addedIndex++
        this.#builder.addEntry(writes, time)
        this.#passes.bulk.recordWritten(writes.length)
      }
      if (this.#isRead && this.#addedIndex === commit) {
        const entries = mayHaveUncommittedWrites(this.#replica)
          ? journal.entriesAfter(commit, Number.POSITIVE_INFINITY)
          : []
        this.#last = { end: { number: commit, term: journal.termAt(commit)! }, entries }
      } else if (this.#builder.length < this.#chunkBytes) break
      this.#endChunk()
    }
    return true
  }

  /** Returns the chunk to send now, if any: a new chunk, or the unacknowledged one again after `retryMs`. */
  chunkToSend(nowMs: number, retryMs: number) {
    const [chunk] = this.#chunks
    if (chunk === undefined || nowMs - this.#sentAtMs < retryMs) return undefined
    this.#sentAtMs = nowMs
    this.waitsSinceMs = Math.min(this.waitsSinceMs, nowMs)
    const last = this.#chunks.length === 1 ? this.#last : undefined
    const { end, entries } = last ?? { end: undefined, entries: [] }
    return { snapshot: this.id, index: this.#index, from: this.from, ...chunk, end, entries }
  }

  /**
   * Handles the acknowledgement of all chunks before `nextChunk`. The first acknowledgement starts the scan.
   *
   * A full queue shows that the round trip limits the snapshot, which may then never overtake the partition's writes.
   * So the chunk size doubles, up to `growthMax` times its initial value.
   */
  onChunkAck(nextChunk: number, growthMax = 1): void {
    if (nextChunk !== this.#index + 1) return
    this.#chunkBytes = Math.min((this.isReady ? 1 : 2) * this.#chunkBytes, growthMax * this.#chunkBytesMin)
    this.#index = nextChunk
    this.#chunks.shift()
    this.waitsSinceMs = Number.POSITIVE_INFINITY
    this.#sentAtMs = Number.NEGATIVE_INFINITY
    if (nextChunk > 1) return
    this.#visitedBefore = this.#passes.visited
    const after = this.#passes.join(this)
    this.#beganAfter = after
    if (!mayHaveUncommittedWrites(this.#replica)) this.#reachedPoint ??= { after, upTo: after, added: this.from.number }
  }
}

/** Whether the records may reflect entries that are not known to be committed. */
const mayHaveUncommittedWrites = ({ commit, maybeAppliedIndex }: Replica) => commit < maybeAppliedIndex

function canResume(replica: Replica, { added, newest }: ResumePoint): boolean {
  const { journal, commit } = replica
  return (
    !mayHaveUncommittedWrites(replica) &&
    journal.base <= added &&
    newest.number <= commit &&
    journal.termAt(newest.number) === newest.term
  )
}
