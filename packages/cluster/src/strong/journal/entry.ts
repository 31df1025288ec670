import { type EntryHeader, entryHeaderBytes, paddedBytes } from './block-format.js'

/** All writes of one command in a partition. A leader numbers its entries; each is applied whole, or never. */
export interface Entry {
  /** The term of the leader that made it. Number and term together identify an entry. */
  readonly term: number
  /** Hybrid time. It rises from entry to entry, also across leaders, and is the version of the records. */
  readonly time: number
  /** A list of writes: see `WriteCursor`. Empty in the first entry of a term. */
  readonly writes: Uint8Array
}

/**
 * The entry of a command, at its leader. It lies at a multiple of 8 in memory that it shares with others, as an entry of a
 * block (block-format.ts). The bytes stay, but the object is used again for the next command.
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

/** Such an entry as an object of its own. Its writes are from `start` to `end`, after the header with its number. */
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

  /** Where it begins and ends, with header and zeros. */
  get from(): number {
    return this.start - entryHeaderBytes
  }

  get to(): number {
    return this.from + paddedBytes(this.end - this.from)
  }

  /** Makes a view, which costs more than the entry itself. `WriteCursor.beginEntry` and `writesLength` need none. */
  get writes(): Uint8Array {
    return new Uint8Array(this.bytes.buffer, this.bytes.byteOffset + this.start, this.end - this.start)
  }
}

export const writesLength = (entry: Entry): number =>
  entry instanceof NumberedEntry ? entry.end - entry.start : entry.writes.length

/** Identifies an entry of a partition. `number` 0: none. */
export interface EntryId {
  readonly number: number
  readonly term: number
}

export const noEntry: EntryId = { number: 0, term: 0 }

export const entryOverheadBytes = 32

/** Roughly: limits how much one message contains. */
export const entryBytes = (entry: Entry): number => entryOverheadBytes + writesLength(entry)
