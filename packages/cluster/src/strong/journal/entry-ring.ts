import { entryHeaderBytes, paddedBytes } from './block-format.js'
import { NumberedEntry, type SealedEntry } from './entry.js'

/** Column offsets within a row of `#ints` and `#floats`. */
const intColumn = { partition: 0, start: 1, end: 2, previous: 3, isCommitted: 4 } as const
const floatColumn = { number: 0, term: 1, time: 2, id: 3, deadlineMs: 4 } as const
const rowLength = 5
/** The serial numbers of ring entries wrap around to 0 after this value, so that V8 keeps them as small integers. */
export const serialMax = 0x3fff_ffff
const rowsMin = 16
/** Maximum capacity, in entries, that an empty ring retains. */
const retainedRowsMax = 8192

/**
 * Ring buffer of the entries that a leader has put into replication batches (blocks), for all partitions. Entries are
 * stored as rows in typed arrays to avoid allocations, and are addressed by a serial number. If an entry exists only
 * here and not as an object (see `Replica.unpack`), its row also identifies the command that waits for its commit.
 *
 * `BlockSender` and `ReplicaData` add entries. A serial stays valid until `keepNewest` drops its row.
 */
export class EntryRing {
  #ints = new Int32Array(0)
  #floats = new Float64Array(0)
  #bytes: (Uint8Array | undefined)[] = []
  #mask = -1
  #next: number
  #count = 0

  constructor(firstSerial = 0) {
    this.#next = firstSerial
  }

  get size(): number {
    return this.#count
  }

  /** Adds an entry and returns its serial. */
  add(entry: SealedEntry): number {
    if (this.#count > this.#mask) this.#resize(Math.max(2 * this.#count, rowsMin))
    const serial = this.#next
    const row = this.#rowOf(serial)
    this.#next = (serial + 1) & serialMax
    this.#count++
    this.#bytes[serial & this.#mask] = entry.bytes
    this.#ints[row + intColumn.partition] = entry.partition
    this.#ints[row + intColumn.start] = entry.start
    this.#ints[row + intColumn.end] = entry.end
    this.#ints[row + intColumn.isCommitted] = 0
    this.#floats[row + floatColumn.number] = entry.number
    this.#floats[row + floatColumn.term] = entry.term
    this.#floats[row + floatColumn.time] = entry.time
    return serial
  }

  /**
   * Records the command that waits for the commit of entry `serial`. `previous` is the serial of the partition's
   * preceding entry, and is meaningful only while that entry is uncommitted.
   */
  setWaiter(serial: number, id: number, deadlineMs: number, previous: number): void {
    const row = this.#rowOf(serial)
    this.#ints[row + intColumn.previous] = previous
    this.#floats[row + floatColumn.id] = id
    this.#floats[row + floatColumn.deadlineMs] = deadlineMs
  }

  /** Returns the number of entries in the ring from the one with serial number `serial` through the newest. */
  countFrom(serial: number): number {
    return (this.#next - serial) & serialMax
  }

  keepNewest(count: number): void {
    for (; this.#count > count; this.#count--) this.dropBytes(this.#next - this.#count)
    if (count === 0 && this.#mask >= retainedRowsMax) this.#resize(retainedRowsMax)
  }

  /**
   * Releases the buffer of an entry that has been sent and applied, so that an unresponsive follower cannot pin that
   * memory.
   */
  dropBytes(serial: number): void {
    this.#bytes[serial & this.#mask] = undefined
  }

  #resize(rows: number): void {
    const ints = new Int32Array(rows * rowLength)
    const floats = new Float64Array(rows * rowLength)
    const bytes = new Array<Uint8Array | undefined>(rows).fill(undefined)
    for (let serial = this.#next - this.#count; serial < this.#next; serial++) {
      const index = serial & (rows - 1)
      bytes[index] = this.bytes(serial)
      for (let i = 0; i < rowLength; i++) {
        ints[index * rowLength + i] = this.#ints[this.#rowOf(serial) + i]!
        floats[index * rowLength + i] = this.#floats[this.#rowOf(serial) + i]!
      }
    }
    this.#ints = ints
    this.#floats = floats
    this.#bytes = bytes
    this.#mask = rows - 1
  }

  #rowOf(serial: number): number {
    return (serial & this.#mask) * rowLength
  }

  partition(serial: number): number {
    return this.#ints[this.#rowOf(serial) + intColumn.partition]!
  }

  number(serial: number): number {
    return Math.trunc(this.#floats[this.#rowOf(serial) + floatColumn.number]!)
  }

  term(serial: number): number {
    return Math.trunc(this.#floats[this.#rowOf(serial) + floatColumn.term]!)
  }

  time(serial: number): number {
    return this.#floats[this.#rowOf(serial) + floatColumn.time]!
  }

  id(serial: number): number {
    return Math.trunc(this.#floats[this.#rowOf(serial) + floatColumn.id]!)
  }

  deadlineMs(serial: number): number {
    return this.#floats[this.#rowOf(serial) + floatColumn.deadlineMs]!
  }

  previous(serial: number): number {
    return this.#ints[this.#rowOf(serial) + intColumn.previous]!
  }

  /** Whether a majority has acknowledged the entry, so that further acknowledgements need not check its partition. */
  isCommitted(serial: number): boolean {
    return this.#ints[this.#rowOf(serial) + intColumn.isCommitted] === 1
  }

  markCommitted(serial: number): void {
    this.#ints[this.#rowOf(serial) + intColumn.isCommitted] = 1
  }

  bytes(serial: number): Uint8Array {
    return this.#bytes[serial & this.#mask]!
  }

  /** Offset at which the entry's writes start in its buffer. */
  start(serial: number): number {
    return this.#ints[this.#rowOf(serial) + intColumn.start]!
  }

  end(serial: number): number {
    return this.#ints[this.#rowOf(serial) + intColumn.end]!
  }

  /** `from` and `to` give the entry's byte range, including header and padding. */
  from(serial: number): number {
    return this.start(serial) - entryHeaderBytes
  }

  to(serial: number): number {
    return paddedBytes(this.end(serial))
  }

  /** Whether entry `serial` lies directly after entry `other` in the same buffer. */
  follows(serial: number, other: number): boolean {
    return this.from(serial) === this.to(other) && this.bytes(serial) === this.bytes(other)
  }

  entry(serial: number): NumberedEntry {
    return new NumberedEntry(
      this.term(serial),
      this.time(serial),
      this.bytes(serial),
      this.start(serial),
      this.end(serial),
    )
  }
}
