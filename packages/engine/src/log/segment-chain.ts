import { segmentCapacityFor } from './segment-format.js'
import type { SegmentWriter } from './segment-writer.js'

/** The callbacks that a `SegmentChain` needs from its owner. */
export interface SegmentChainHost<S> {
  /**
   * Creates a segment with at least `capacityMin` bytes allocated, and lists it in the manifest. A failed call, as on a
   * full disk, has no effect.
   */
  create(capacityMin: number): S
  /** Drops a segment that was created but will not be used. */
  discard(segment: S): void
  /** Called after the active segment has been sealed and appended to `sealed`. */
  onSealed(): void
}

/**
 * The segments of a write-ahead log: the active one, and the sealed ones that are still needed. `SegmentLog` extends
 * this class for stores, and `RecordChain` for record logs.
 *
 * When a record does not fit, the active segment is sealed and replaced. A call that throws leaves the log's records
 * unchanged.
 */
export class SegmentChain<S extends SegmentWriter> {
  protected readonly host: SegmentChainHost<S>
  /** The segment that receives writes. Before the first write, it may be a blank placeholder with number 0. */
  active: S
  /** The sealed segments, oldest first. */
  sealed: readonly S[]

  constructor(host: SegmentChainHost<S>, active: S, sealed: readonly S[]) {
    this.host = host
    this.active = active
    this.sealed = sealed
  }

  /** Seals the active segment and starts a new one, unless the active segment is empty. */
  rotate(): void {
    if (!this.active.isEmpty) this.#replaceActive(0)
  }

  /** Removes sealed segments from the chain, after their records have been flushed or become obsolete. */
  drop(segments: readonly S[]): void {
    this.sealed = this.sealed.filter((segment) => !segments.includes(segment))
  }

  /**
   * Switches to a new segment for a record of `bytes` that does not fit into the active one. No atomic batch may be in
   * progress.
   */
  makeRoom(bytes: number): void {
    if (this.active.number === 0) this.replaceBlank(segmentCapacityFor(bytes))
    else this.#replaceActive(segmentCapacityFor(bytes))
  }

  protected replaceBlank(capacityMin: number): void {
    const blank = this.active
    this.setActive(this.host.create(capacityMin))
    this.host.discard(blank)
  }

  /**
   * Seals the active segment and replaces it. If creating the new segment fails, the sealed one stays active, and the
   * next call retries.
   */
  #replaceActive(capacityMin: number): void {
    this.active.seal()
    this.activate(this.host.create(capacityMin))
    this.host.onSealed()
  }

  protected activate(next: S): void {
    this.sealed = [...this.sealed, this.active]
    this.setActive(next)
  }

  protected setActive(next: S): void {
    this.active = next
  }
}
