import { type EntryHeader, entryHeaderBytes, paddedBytes } from './block-format.js'

/**
 * A journal entry: all writes of one command in one partition. The leader numbers the entries, and each is applied
 * atomically.
 */
export interface Entry {
  /** Term of the leader that created the entry. Index and term together identify an entry. */
  readonly term: number
  /**
   * The entry's hybrid time, which is the version of its records. It increases with each entry, even across leaders.
   */
  readonly time: number
  /**
   * The encoded write list (see `WriteCursor`). Empty in the first entry of a term, unless that entry resets the change
   * stream history.
   */
  readonly writes: Uint8Array
}

/**
 * A command's entry at the leader, encoded for replication (block-format.ts) at an 8-byte aligned offset in a shared
 * buffer. The bytes remain valid, but this object is reused for the next command.
 */
export class SealedEntry implements EntryHeader {
  partition = 0
  number = 0
  term = 0
  time = 0
  bytes: Uint8Array = new Uint8Array()
  start = 0
  end = 0

  toEntry(): NumberedEntry {
    return new NumberedEntry(this.term, this.time, this.bytes, this.start, this.end)
  }
}

/**
 * An immutable entry that references its encoded bytes (see block-format.ts). Its writes lie from `start` to `end`,
 * after a header that contains the entry's index.
 */
export class NumberedEntry implements Entry {
  readonly term: number
  readonly time: number
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number

  constructor(term: number, time: number, bytes: Uint8Array, start: number, end: number) {
    this.term = term
    this.time = time
    this.bytes = bytes
    this.start = start
    this.end = end
  }

  /** `from` and `to` give the entry's byte range, including header and padding. */
  get from(): number {
    return this.start - entryHeaderBytes
  }

  get to(): number {
    return this.from + paddedBytes(this.end - this.from)
  }

  /**
   * Allocates a view of the writes, which is more expensive than the entry itself. `WriteCursor.beginEntry` and
   * `writesLength` avoid that allocation.
   */
  get writes(): Uint8Array {
    return new Uint8Array(this.bytes.buffer, this.bytes.byteOffset + this.start, this.end - this.start)
  }
}

export const writesLength = (entry: Entry): number =>
  entry instanceof NumberedEntry ? entry.end - entry.start : entry.writes.length

/** Identifies an entry of a partition by its index (`number`) and term. Index 0 means no entry. */
export interface EntryId {
  readonly number: number
  readonly term: number
}

export const noEntry: EntryId = { number: 0, term: 0 }

/**
 * Whether `entries` can follow an entry of `prevTerm` in the journal of a replica that has promised `term`: their terms
 * never decrease, and none exceeds `term`. A peer's message is ignored otherwise.
 */
export function hasOrderedTerms(prevTerm: number, entries: readonly Entry[], term: number): boolean {
  for (const entry of entries) {
    if (entry.term < prevTerm) return false
    prevTerm = entry.term
  }
  return prevTerm <= term
}

export const entryOverheadBytes = 32

/** Approximate size of an entry, used to limit the size of messages. */
export const entryBytes = (entry: Entry): number => entryOverheadBytes + writesLength(entry)
