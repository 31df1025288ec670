import { entryHeaderBytes, paddedBytes } from './block-format.js'
import { NumberedEntry, type SealedEntry } from './entry.js'

/** The columns of the two arrays. */
const intColumn = { partition: 0, start: 1, end: 2, previous: 3, isCommitted: 4 } as const
const floatColumn = { number: 0, term: 1, time: 2, id: 3, deadlineMs: 4 } as const
const rowLength = 5
/** Serials begin again at 0 after this one, so they stay small integers. */
export const serialMax = 0x3fff_ffff
const rowsMin = 16
/** An empty ring keeps the memory for so many entries. */
const retainedRowsMax = 8192

/**
 * The entries that a leader has put into blocks, oldest first, as rows of numbers. Each is known by its serial. The row of a
 * packed entry (see `Replica.unpack`) also says who waits for it.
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

  /** Returns its serial. */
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

  /** `previous`: the serial of the entry before it in its partition, if that is not committed. */
  setWaiter(serial: number, id: number, deadlineMs: number, previous: number): void {
    const row = this.#rowOf(serial)
    this.#ints[row + intColumn.previous] = previous
    this.#floats[row + floatColumn.id] = id
    this.#floats[row + floatColumn.deadlineMs] = deadlineMs
  }

  /** How many entries there are from this one on. */
  countFrom(serial: number): number {
    return (this.#next - serial) & serialMax
  }

  keepNewest(count: number): void {
    for (; this.#count > count; this.#count--) this.dropBytes(this.#next - this.#count)
    if (count === 0 && this.#mask >= retainedRowsMax) this.#resize(retainedRowsMax)
  }

  /** The entry has been sent and applied. A silent follower must not keep its memory in use. */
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

  /** A majority has taken its block. Later answers then need not look at the partition. */
  isCommitted(serial: number): boolean {
    return this.#ints[this.#rowOf(serial) + intColumn.isCommitted] === 1
  }

  markCommitted(serial: number): void {
    this.#ints[this.#rowOf(serial) + intColumn.isCommitted] = 1
  }

  bytes(serial: number): Uint8Array {
    return this.#bytes[serial & this.#mask]!
  }

  /** Of its writes. */
  start(serial: number): number {
    return this.#ints[this.#rowOf(serial) + intColumn.start]!
  }

  end(serial: number): number {
    return this.#ints[this.#rowOf(serial) + intColumn.end]!
  }

  /** Where it begins and ends, with header and zeros. */
  from(serial: number): number {
    return this.start(serial) - entryHeaderBytes
  }

  to(serial: number): number {
    return paddedBytes(this.end(serial))
  }

  /** Whether it lies right after the other one in memory. */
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
