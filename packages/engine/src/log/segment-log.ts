import { applySync } from '../apply-sync.js'
import { Batches } from '../batches.js'
import { LimitError } from '../errors.js'
import { SegmentChain, type SegmentChainHost } from './segment-chain.js'
import { segmentBytesMax, segmentCapacityFor } from './segment-format.js'
import type { SegmentWriter } from './segment-writer.js'

/**
 * The write side of a store: its segments, the sequence, and atomic batches. Whatever throws has changed nothing. The
 * backends add the index over the records.
 */
export abstract class SegmentLog<S extends SegmentWriter> extends SegmentChain<S> {
  /** Of the newest write. */
  sequence: number
  /** The next write gets a sequence above it. */
  sequenceFloor = 0
  /** Whether the function given to `atomic` is running. */
  inAtomic = false
  readonly batches: Batches = new Batches()
  /** Bytes written since the store was opened; throttling counts them. */
  bytesWritten = 0
  /** Called after each write, or atomic batch of them. */
  onWrite: (() => void) | undefined
  /** Why the open frame must not be committed: it has lost records. */
  #frameFailure: unknown

  constructor(host: SegmentChainHost<S>, active: S, sealed: readonly S[], sequence: number) {
    super(host, active, sealed)
    this.sequence = sequence
  }

  /** Takes the records of the open frame but its first `kept` out of the index and the frame. */
  protected abstract rollBack(kept: number): void

  /** Writes a record of `from`, a frame that was taken back, to the active segment again. */
  protected abstract rewriteRecord(from: S, offset: number): void

  get nextSequence(): number {
    return Math.max(this.sequence, this.sequenceFloor) + 1
  }

  /** For a write that does not go through the log. */
  allocateSequence(): number {
    this.sequence = this.nextSequence
    this.notifyWrite()
    return this.sequence
  }

  protected notifyWrite(): void {
    if (this.onWrite !== undefined && !this.inAtomic) this.onWrite()
  }

  /** Makes all writes of `apply`, or none if it throws. A call within another one is part of its frame. */
  atomic<T>(apply: () => T): T {
    if (this.inAtomic) return this.#applyNested(apply)
    if (this.active.number === 0) this.replaceBlank(0)
    const { sequence } = this
    this.inAtomic = true
    this.batches.begin()
    this.active.openFrame()
    try {
      const result = applySync(apply)
      if (this.#frameFailure !== undefined) throw this.#frameFailure
      this.active.commitFrame()
      return result
    } catch (error) {
      this.rollBack(0)
      this.active.abortFrame()
      this.#rollBackSequence(sequence)
      throw error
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
   * A frame lies in one segment. When it outgrows its own, its records are written again to a new one with room to
   * grow. If that fails halfway, the whole batch fails, even if `apply` catches the error.
   */
  #moveFrame(bytes: number): void {
    const old = this.active
    const records = old.openRecords()
    const capacity = segmentCapacityFor(2 * (old.end - old.openFrameStart + bytes))
    if (capacity > segmentBytesMax)
      throw new LimitError(`an atomic batch holds less than ${segmentBytesMax / 2} bytes: write it in several`)
    const next = this.host.create(capacity)
    this.rollBack(0)
    old.abortFrame()
    try {
      // The seal overwrites only the frame's header: the records behind it can still be read.
      old.seal()
    } catch (error) {
      this.#frameFailure = error
      // `atomic` aborts an open frame.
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
      // Not earlier: the host may cut the old file off behind its seal, where the records just were.
      this.host.onSealed()
    }
  }
}
