import { CaskadeError, TooOldError } from '../errors/errors.js'
import { checkChanges } from '../interface/arguments.js'
import type { Change, Changes, ChangesOptions } from '../interface/store.js'
import type { SequenceJump } from '../manifest/manifest-state.js'
import { sequenceBefore } from '../manifest/sequence-jump-policy.js'
import { inNextTurn } from '../tools/real-timers.js'
import { ChangeFeed } from './change-feed.js'
import { type ChangeSegment, type FramePosition, segmentChanges } from './segment-changes.js'
import { framesStart } from './segment-format.js'

/** The log state that `LogChanges` needs. */
export interface ChangeSource {
  readonly sequence: number
  readonly inAtomic: boolean
  onWrite: (() => void) | undefined
}

/** One segment of the log: its range of sequence numbers, and a way to open it. */
export interface ChangeLogSegment {
  number: number
  smallestSequence: number
  largestSequence: number
  /**
   * Opens the segment for reading. `end()` returns the end of its committed frames, which grows while the segment is
   * written.
   */
  open(): { segment: ChangeSegment; end: () => number; release: () => void }
}

/**
 * Implements `Store.changes` for the LSM and Bitcask backends by reading their log segments in sequence order. A reader
 * gets `TooOldError` rather than a gap if the changes that it needs are not retained.
 */
export class LogChanges {
  readonly #log: ChangeSource
  readonly #newestFirst: () => Iterable<ChangeLogSegment>
  /** Where the last iteration stopped, so that the next one can resume there without rescanning the segment. */
  #stopped = { number: 0, offset: framesStart, sequence: 0 }
  readonly #feed: ChangeFeed
  readonly #sequenceJump: SequenceJump | undefined
  /** Dropped segments that a subscription has not read yet. Each stays open until its `release`. */
  readonly #held: (ChangeLogSegment & { release(): void })[] = []

  /** `newestFirst` lists the log's readable segments, newest first. */
  constructor(
    log: ChangeSource,
    sequenceJump: SequenceJump | undefined,
    newestFirst: () => Iterable<ChangeLogSegment>,
  ) {
    this.#log = log
    this.#sequenceJump = sequenceJump
    this.#newestFirst = () =>
      this.#held.length === 0
        ? newestFirst()
        : [...new Map([...newestFirst(), ...this.#held].map((part) => [part.number, part])).values()].sort(
            (a, b) => b.largestSequence - a.largestSequence,
          )
    this.#feed = new ChangeFeed({
      get sequence() {
        return log.sequence
      },
      read: (since, upTo, limit) => this.#read(since, upTo, limit),
      watch: () => {
        log.onWrite = this.#onWrite
      },
    })
  }

  readonly #onWrite = (): void => {
    this.#log.onWrite = undefined
    this.#releaseHeld()
    this.#feed.wake()
  }

  /**
   * Keeps those of the segments open that a subscription has not read. Call it before they are dropped. They are read
   * after the next write or in the next turn, because the log may be inside an atomic batch now.
   */
  beforeDrop(numbers: readonly number[]): void {
    const delivered = this.#feed.deliveredSequence
    if (delivered >= this.#log.sequence) return
    for (const part of [...this.#newestFirst()]) {
      if (part.largestSequence <= delivered || !numbers.includes(part.number)) continue
      try {
        const { segment, end, release } = part.open()
        this.#held.push({ ...part, open: () => ({ segment, end, release() {} }), release })
      } catch (error) {
        // The subscription will report the gap.
        if (!(error instanceof CaskadeError)) throw error
      }
      this.#log.onWrite = this.#onWrite
      inNextTurn(() => this.#releaseHeld())
    }
  }

  #releaseHeld(): void {
    if (this.#held.length === 0) return
    this.#feed.drain()
    for (const part of this.#held.splice(0)) part.release()
  }

  changes(since: number, options: ChangesOptions): Changes {
    checkChanges(since, options)
    if (this.#log.inAtomic)
      throw new TypeError('changes() cannot be called inside an atomic batch: call it before or after')
    this.#partAfter(since)
    return this.#feed.changes(since, options)
  }

  /** Wakes all waiting readers, which then throw `CASKADE_CLOSED`. */
  close(): void {
    this.#feed.close()
    this.#releaseHeld()
  }

  *#read(since: number, upTo: number, limit: number): Generator<Change, undefined> {
    let sequence = since
    for (let left = limit; left > 0 && sequence < upTo;) {
      const part = this.#partAfter(sequence)
      if (part === undefined) return
      const { segment, end, release } = part.open()
      const position = this.#positionIn(part, sequence)
      try {
        for (const change of segmentChanges(segment, position, end, sequence)) {
          if (change.sequence > upTo) return
          sequence = change.sequence
          yield change
          if (--left === 0 || sequence === upTo) return
        }
      } finally {
        this.#stopped = { number: part.number, offset: position.offset, sequence }
        release()
      }
      if (sequence < part.largestSequence) sequence = part.largestSequence
    }
  }

  /**
   * Returns the log segment with the first write after `sequence`, or `undefined` if there is no such write yet. Throws
   * `TooOldError` if that write is not retained.
   */
  #partAfter(sequence: number): ChangeLogSegment | undefined {
    let oldest = this.#log.sequence
    if (sequence >= oldest) return undefined
    for (const part of this.#newestFirst()) {
      // Stop at a gap in the sequence numbers: those writes bypassed the log, or their segment was deleted.
      if (part.largestSequence !== oldest) break
      oldest = sequenceBefore(this.#sequenceJump, part.smallestSequence)
      if (sequence >= oldest) return part
    }
    throw new TooOldError(sequence, oldest)
  }

  #positionIn(part: ChangeLogSegment, sequence: number): FramePosition {
    const { number, offset, sequence: stoppedAt } = this.#stopped
    return { offset: number === part.number && stoppedAt <= sequence ? offset : framesStart }
  }
}
