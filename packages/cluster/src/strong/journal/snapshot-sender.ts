import { type BorrowedEntry, compareBytes } from '@caskade/engine'
import type { Entry, EntryId } from './entry.js'
import type { Replica } from './replica.js'
import { isWithin, type ResumePoint, type RetainedKeys } from './resume-point.js'
import type { PassReader } from './store-pass.js'
import type { StorePasses } from './store-passes.js'
import { WriteListBuilder } from './write-list.js'

/** So many pieces wait until the receiver has taken the one before them. */
const queuedChunksMax = 4

interface QueuedChunk {
  readonly writes: Uint8Array
  readonly resume: ResumePoint | undefined
}

/**
 * Sends all records of a partition to an owner that lacks entries which the journal no longer has.
 *
 * The records are read during many turns, so what is read is no state of any moment. But all entries since the reading
 * began are added soon after they were applied, so that the journal need not keep them until the reading ends. Each
 * contains whole records, so after the last of them the records are those after this entry.
 *
 * The first piece is empty. The reading begins when it is taken: the receiver may have to remove its records before, and
 * must not hold up the pass meanwhile.
 *
 * After a start of this node, the store may have something of entries that are not known to be committed. The last piece
 * brings them too, for the journal of the receiver.
 *
 * Each piece tells what the receiver has before it. If the snapshot is interrupted, the next one leaves that out.
 */
export class SnapshotSender implements PassReader {
  readonly partition: number
  readonly id: number
  /** The last entry that was applied when the reading began. */
  readonly from: EntryId
  /** Since when the receiver has not taken the piece that is on its way. */
  waitsSinceMs = Number.POSITIVE_INFINITY
  /** Has the leader look at the partition in this turn. */
  readonly wake: () => void
  isUrgent?: () => boolean
  readonly #passes: StorePasses
  /** `StorePass.visited` when the reading began. */
  #visitedBefore = Number.POSITIVE_INFINITY
  #sentAtMs = Number.NEGATIVE_INFINITY
  readonly #chunkBytes: number
  /** The length of the piece that is being built. */
  #nextBytes: number
  readonly #builder = new WriteListBuilder()
  /** The first one is on its way. */
  readonly #chunks: QueuedChunk[]
  #index = 0
  #isRead = false
  /** The last entry in the pieces. */
  #added: number
  readonly #replica: Replica
  /** What the receiver has from earlier snapshots. */
  readonly #resumed: ResumePoint | undefined
  /** What it has after all pieces that were built. */
  #reached: Omit<ResumePoint, 'newest'> | undefined
  /** The key after which the reading began. */
  #beganAfter: Uint8Array = new Uint8Array()
  #last: { readonly end: EntryId; readonly entries: readonly Entry[] } | undefined

  /** `resume`: what the receiver says that it has. */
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
    this.#resumed = resume !== undefined && canResume(replica, resume) ? resume : undefined
    this.#reached = this.#resumed
    this.#chunks = [{ writes: new Uint8Array(), resume: this.#resumed }]
    this.wake = wake
    this.partition = partition
    this.id = id
    this.from = { number: commit, term: journal.termAt(commit)! }
    this.#added = this.#resumed?.added ?? commit
    this.#chunkBytes = chunkBytes
    // Partitions fill their pieces equally fast. With different first lengths they do not all send at the same moment.
    this.#nextBytes = Math.ceil((chunkBytes * (1 + (id % 61))) / 61)
    this.#passes = passes
  }

  /** How many records of the store, of any partition, have been looked at for this snapshot. */
  get visited(): number {
    return Math.max(0, this.#passes.visited - this.#visitedBefore)
  }

  /** The receiver has taken the first piece. */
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
    const resumed = this.#resumed
    if (resumed !== undefined && isWithin(keyBytes.subarray(keyStart, keyEnd), resumed.after, resumed.upTo)) return
    this.#builder.put(keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
    if (this.#builder.length < this.#nextBytes) return
    this.#endChunk(keyBytes.subarray(keyStart, keyEnd))
    this.wake()
  }

  get retainedKeys(): RetainedKeys | undefined {
    return this.#resumed
  }

  /** `key`: of its last record, if it ends with one that was read. */
  #endChunk(key?: Uint8Array): void {
    const { commit, journal } = this.#replica
    const reached = this.#reached
    const resume = reached && { ...reached, newest: { number: commit, term: journal.termAt(commit)! } }
    this.#chunks.push({ writes: this.#builder.take(), resume })
    this.#nextBytes = this.#chunkBytes
    if (reached === undefined) return
    const { after, upTo } = reached
    // The keys of a point have no gap: the pass must have come by `upTo`.
    const began = this.#beganAfter
    const isNext =
      key !== undefined &&
      !isWithin(key, after, upTo) &&
      (compareBytes(upTo, began) === 0 || isWithin(upTo, began, key))
    this.#reached = { after, upTo: isNext ? new Uint8Array(key) : upTo, added: this.#added }
  }

  end(): void {
    this.#isRead = true
    this.wake()
  }

  /** Adds entries that followed. False: the journal does not have them any more. */
  addNewEntries(): boolean {
    const { journal, commit } = this.#replica
    if (journal.base > this.#added) return false
    while (this.#last === undefined && this.isReady) {
      while (this.#added < commit && this.#builder.length < this.#chunkBytes) {
        const { writes, time } = journal.entry(this.#added + 1)!
        this.#added++
        this.#builder.addEntry(writes, time)
        this.#passes.bulk.recordWritten(writes.length)
      }
      if (this.#isRead && this.#added === commit) {
        const entries = mayHaveUncommittedWrites(this.#replica)
          ? journal.entriesAfter(commit, Number.POSITIVE_INFINITY)
          : []
        this.#last = { end: { number: commit, term: journal.termAt(commit)! }, entries }
      } else if (this.#builder.length < this.#chunkBytes) break
      this.#endChunk()
    }
    return true
  }

  /** The piece to send now, if any: a new one, or the last one again after `retryMs`. */
  chunkToSend(nowMs: number, retryMs: number) {
    const [chunk] = this.#chunks
    if (chunk === undefined || nowMs - this.#sentAtMs < retryMs) return undefined
    this.#sentAtMs = nowMs
    this.waitsSinceMs = Math.min(this.waitsSinceMs, nowMs)
    const last = this.#chunks.length === 1 ? this.#last : undefined
    const { end, entries } = last ?? { end: undefined, entries: [] }
    return { snapshot: this.id, index: this.#index, from: this.from, ...chunk, end, entries }
  }

  /** The receiver has taken the pieces before `nextChunk`. */
  onChunkAck(nextChunk: number): void {
    if (nextChunk !== this.#index + 1) return
    this.#index = nextChunk
    this.#chunks.shift()
    this.waitsSinceMs = Number.POSITIVE_INFINITY
    this.#sentAtMs = Number.NEGATIVE_INFINITY
    if (nextChunk > 1) return
    this.#visitedBefore = this.#passes.visited
    const after = this.#passes.join(this)
    this.#beganAfter = after
    if (!mayHaveUncommittedWrites(this.#replica)) this.#reached ??= { after, upTo: after, added: this.from.number }
  }
}

/** The records may have something of entries that are not known to be committed. */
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
