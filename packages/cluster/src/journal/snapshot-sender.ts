import type { BorrowedEntry } from '@caskade/engine'
import type { Entry, EntryId } from './entry.js'
import type { Owner } from './owner.js'
import type { PassReader, StorePass } from './store-pass.js'
import { WriteListBuilder } from './write-list.js'

/** So many pieces wait until the receiver has taken the one before them. */
const piecesMax = 4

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
  readonly #pass: StorePass
  /** `StorePass.visited` when the reading began. */
  #visitedBefore = Number.POSITIVE_INFINITY
  #sentAtMs = Number.NEGATIVE_INFINITY
  readonly #pieceBytes: number
  /** The length of the piece that is being built. */
  #nextBytes: number
  readonly #builder = new WriteListBuilder()
  /** The first one is on its way. */
  readonly #pieces: Uint8Array[] = [new Uint8Array()]
  #index = 0
  #isRead = false
  /** The last entry in the pieces. */
  #added: number
  #last: { readonly end: EntryId; readonly entries: readonly Entry[] } | undefined

  constructor(
    { partition, commit, journal }: Owner,
    id: number,
    pieceBytes: number,
    pass: StorePass,
    wake: () => void,
  ) {
    this.wake = wake
    this.partition = partition
    this.id = id
    this.from = { number: commit, term: journal.termAt(commit)! }
    this.#added = commit
    this.#pieceBytes = pieceBytes
    // Partitions fill their pieces equally fast. With different first lengths they do not all send at the same moment.
    this.#nextBytes = Math.ceil((pieceBytes * (1 + (id % 61))) / 61)
    this.#pass = pass
  }

  /** How many records of the store, of any partition, have been looked at for this snapshot. */
  get visited(): number {
    return Math.max(0, this.#pass.visited - this.#visitedBefore)
  }

  /** The receiver has taken the first piece. */
  get hasBegun(): boolean {
    return this.#index > 0
  }

  get hasUnsentPiece(): boolean {
    return this.#pieces.length > 0 && this.#sentAtMs === Number.NEGATIVE_INFINITY
  }

  get isReady(): boolean {
    return this.#pieces.length < piecesMax
  }

  visit({ keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp }: BorrowedEntry): void {
    this.#builder.put(keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
    if (this.#builder.length < this.#nextBytes) return
    this.#endPiece()
    this.wake()
  }

  #endPiece(): void {
    this.#pieces.push(this.#builder.take())
    this.#nextBytes = this.#pieceBytes
  }

  end(): void {
    this.#isRead = true
    this.wake()
  }

  /** Adds entries that followed. False: the journal does not have them any more. */
  follow({ journal, commit, appliedBefore }: Owner): boolean {
    if (journal.base > this.#added) return false
    while (this.#last === undefined && this.isReady) {
      while (this.#added < commit && this.#builder.length < this.#pieceBytes) {
        const { writes, time } = journal.entry(++this.#added)!
        this.#builder.addEntry(writes, time)
        this.#pass.noteWritten(writes.length)
      }
      if (this.#isRead && this.#added === commit) {
        const entries = commit < appliedBefore ? journal.after(commit, Number.POSITIVE_INFINITY) : []
        this.#last = { end: { number: commit, term: journal.termAt(commit)! }, entries }
      } else if (this.#builder.length < this.#pieceBytes) break
      this.#endPiece()
    }
    return true
  }

  /** The piece to send now, if any: a new one, or the last one again after `retryMs`. */
  next(nowMs: number, retryMs: number) {
    const [writes] = this.#pieces
    if (writes === undefined || nowMs - this.#sentAtMs < retryMs) return undefined
    this.#sentAtMs = nowMs
    this.waitsSinceMs = Math.min(this.waitsSinceMs, nowMs)
    const last = this.#pieces.length === 1 ? this.#last : undefined
    const { end, entries } = last ?? { end: undefined, entries: [] }
    return { snapshot: this.id, index: this.#index, from: this.from, writes, end, entries }
  }

  /** The receiver has taken the pieces before `next`. */
  taken(next: number): void {
    if (next !== this.#index + 1) return
    this.#index = next
    this.#pieces.shift()
    this.waitsSinceMs = Number.POSITIVE_INFINITY
    this.#sentAtMs = Number.NEGATIVE_INFINITY
    if (next > 1) return
    this.#visitedBefore = this.#pass.visited
    this.#pass.join(this)
  }
}
