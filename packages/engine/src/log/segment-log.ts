import { LimitError } from '../errors/errors.js'
import { brokenSince, type InvariantGuard, invariantMark } from '../errors/invariant-guard.js'
import { Batches } from '../interface/batches.js'
import { applySync } from '../tools/apply-sync.js'
import { SegmentChain, type SegmentChainHost } from './segment-chain.js'
import { segmentBytesMax, segmentCapacityFor } from './segment-format.js'
import type { SegmentWriter } from './segment-writer.js'

/**
 * A store's write-ahead log. It owns the segments, the sequence number and the atomic batch in progress. `MemtableLog`
 * and `KeydirLog` extend it with their backend's index, and `LogStore` drives it.
 *
 * An atomic batch is a single frame, so it always lies within one segment. A call that throws leaves the log's records
 * and the index unchanged.
 */
export abstract class SegmentLog<S extends SegmentWriter> extends SegmentChain<S> {
  /** Sequence number of the newest write. */
  sequence: number
  /**
   * The next write gets a sequence number above this value. Opening a store may raise it, so that sequence numbers lost
   * in a power loss or restore are not reused as record versions.
   */
  sequenceFloor = 0
  /** Whether the function given to `atomic` is running. */
  inAtomic = false
  readonly batches: Batches = new Batches()
  /** Bytes written since the store was opened, which drive write throttling. */
  bytesWritten = 0
  /** Called after each single write or atomic batch. */
  onWrite: (() => void) | undefined
  /** Learns of each invariant that breaks during an atomic batch. */
  guard: InvariantGuard | undefined
  /**
   * Set if moving the current atomic batch to a new segment failed partway. The batch has then lost records and must
   * not be committed, so `atomic` throws this error instead.
   */
  #frameFailure: unknown

  constructor(host: SegmentChainHost<S>, active: S, sealed: readonly S[], sequence: number) {
    super(host, active, sealed)
    this.sequence = sequence
  }

  /** Removes all but the first `kept` records of the current atomic batch, from both the index and the log. */
  protected abstract rollBack(kept: number): void

  /** Appends the record at `offset` in segment `from` to the active segment, when an atomic batch is moved there. */
  protected abstract rewriteRecord(from: S, offset: number): void

  get nextSequence(): number {
    return Math.max(this.sequence, this.sequenceFloor) + 1
  }

  /** Allocates a sequence number for a write that bypasses the log. */
  allocateSequence(): number {
    this.sequence = this.nextSequence
    this.notifyWrite()
    return this.sequence
  }

  protected notifyWrite(): void {
    if (this.onWrite !== undefined && !this.inAtomic) this.onWrite()
  }

  /**
   * Commits all writes of `apply` as one checksummed log frame, or none if `apply` throws. A nested call joins the
   * outer call's batch. If an invariant breaks in `apply`, the batch fails even if `apply` catches the error.
   */
  atomic<T>(apply: () => T): T {
    if (this.inAtomic) return this.#applyNested(apply)
    if (this.active.number === 0) this.replaceBlank(0)
    const { sequence } = this
    this.inAtomic = true
    this.batches.begin()
    this.active.openFrame()
    const mark = invariantMark()
    try {
      const result = applySync(apply)
      const failure = this.#frameFailure ?? brokenSince(mark)
      if (failure !== undefined) throw failure
      this.active.commitFrame()
      return result
    } catch (error) {
      this.rollBack(0)
      this.active.abortFrame()
      this.#rollBackSequence(sequence)
      const broken = brokenSince(mark)
      if (broken !== undefined) this.guard?.report(broken)
      throw broken ?? error
    } finally {
      this.inAtomic = false
      this.#frameFailure = undefined
      this.notifyWrite()
    }
  }

  #applyNested<T>(apply: () => T): T {
    const { sequence } = this
    const records = this.active.openRecordCount
    try {
      return applySync(apply)
    } catch (error) {
      this.rollBack(records)
      this.#rollBackSequence(sequence)
      throw error
    }
  }

  #rollBackSequence(sequence: number): void {
    if (this.sequence !== sequence) this.batches.rollBack()
    this.sequence = sequence
  }

  override makeRoom(bytes: number): void {
    if (this.inAtomic) this.#moveFrame(bytes)
    else super.makeRoom(bytes)
  }

  /**
   * Moves an uncommitted atomic batch that no longer fits in its log segment to a new segment, which has room for twice
   * the batch's size. If the move fails partway, the entire batch fails, even if the function given to `atomic` catches
   * the error.
   */
  #moveFrame(bytes: number): void {
    const old = this.active
    const records = old.openRecords()
    const capacity = segmentCapacityFor(2 * (old.end - old.openFrameStart + bytes))
    if (capacity > segmentBytesMax)
      throw new LimitError(`an atomic batch must be smaller than ${segmentBytesMax / 2} bytes: split it`)
    const next = this.host.create(capacity)
    this.rollBack(0)
    old.abortFrame()
    try {
      // Sealing writes the segment's end marker over the header of the aborted batch. The batch's records stay intact,
      // so they can still be copied to the new segment below.
      old.seal()
    } catch (error) {
      this.#frameFailure = error
      // Open an empty batch in the old segment again. The error propagates to `atomic`, whose cleanup aborts the open
      // batch and so needs one to exist.
      old.openFrame()
      this.host.discard(next)
      throw error
    }
    this.activate(next)
    next.openFrame()
    try {
      for (const offset of records) this.rewriteRecord(old, offset)
    } catch (error) {
      this.#frameFailure = error
      throw error
    } finally {
      // Call `onSealed` only after the batch has been copied. The callback may truncate the old file after its end
      // marker, which would destroy the records to be copied.
      this.host.onSealed()
    }
  }
}
