import { checkChanges } from '../arguments.js'
import { TooOldError } from '../errors.js'
import type { SequenceJump } from '../manifest/manifest-state.js'
import { sequenceBefore } from '../manifest/sequence-jump-policy.js'
import type { Change, Changes, ChangesOptions } from '../store.js'
import { ChangeFeed } from './change-feed.js'
import { type ChangeSegment, type FramePosition, segmentChanges } from './segment-changes.js'
import { framesStart } from './segment-format.js'

/** What a reader of changes needs to know of the log. */
export interface ChangeSource {
  readonly sequence: number
  readonly inAtomic: boolean
  onWrite: (() => void) | undefined
}

/** A part of the log: its sequences, and how to open it. */
export interface LogPart {
  number: number
  smallestSequence: number
  largestSequence: number
  /** `end()`: complete frames lie before it. It grows while the part is written. */
  open(): { segment: ChangeSegment; end: () => number; release: () => void }
}

/** Reads the changes of a log, which consists of several parts, in order. */
export class LogChanges {
  readonly #log: ChangeSource
  readonly #newestFirst: () => Iterable<LogPart>
  /** Where the last iteration stopped. An iteration that continues there starts without a search. */
  #stopped = { number: 0, offset: framesStart, sequence: 0 }
  readonly #feed: ChangeFeed
  readonly #sequenceJump: SequenceJump | undefined

  /** `newestFirst`: all complete parts. */
  constructor(log: ChangeSource, sequenceJump: SequenceJump | undefined, newestFirst: () => Iterable<LogPart>) {
    this.#log = log
    this.#sequenceJump = sequenceJump
    this.#newestFirst = newestFirst
    const onWrite = () => {
      log.onWrite = undefined
      this.#feed.wake()
    }
    this.#feed = new ChangeFeed({
      get sequence() {
        return log.sequence
      },
      read: (since, upTo, limit) => this.#read(since, upTo, limit),
      watch: () => {
        log.onWrite = onWrite
      },
    })
  }

  changes(since: number, options: ChangesOptions): Changes {
    checkChanges(since, options)
    if (this.#log.inAtomic) throw new TypeError('changes() cannot be part of an atomic batch: call it before or after')
    this.#partAfter(since)
    return this.#feed.changes(since, options)
  }

  /** Ends the wait of all readers with an error. */
  close(): void {
    this.#feed.close()
  }

  *#read(since: number, upTo: number, limit: number): Generator<Change, undefined> {
    let sequence = since
    for (let left = limit; left > 0 && sequence < upTo; ) {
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

  /** The part with the first write after `sequence`; `undefined` if there is none yet. */
  #partAfter(sequence: number): LogPart | undefined {
    let oldest = this.#log.sequence
    if (sequence >= oldest) return undefined
    for (const part of this.#newestFirst()) {
      // A gap: these writes were never in the log, or are no longer kept.
      if (part.largestSequence !== oldest) break
      oldest = sequenceBefore(this.#sequenceJump, part.smallestSequence)
      if (sequence >= oldest) return part
    }
    throw new TooOldError(sequence, oldest)
  }

  #positionIn(part: LogPart, sequence: number): FramePosition {
    const { number, offset, sequence: stoppedAt } = this.#stopped
    return { offset: number === part.number && stoppedAt <= sequence ? offset : framesStart }
  }
}
