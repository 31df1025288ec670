import { entryHeaderBytes, paddedBytes } from './block-format.js'
import { NumberedEntry, type SealedEntry } from './entry.js'

/** The columns of the two arrays. */
const small = { partition: 0, start: 1, end: 2, previous: 3, isCommitted: 4 } as const
const large = { number: 0, term: 1, time: 2, id: 3, deadlineMs: 4 } as const
const rowLength = 5
/** Serials begin again at 0 after this one, so they stay small integers. */
export const serialMax = 0x3fff_ffff
const rowsMin = 16
/** An empty ring keeps the memory for so many entries. */
const keptRowsMax = 8192

/**
 * The entries that a leader has put into blocks, oldest first, as rows of numbers. Each is known by its serial. The row of a
 * packed entry (see `Owner.unpack`) also says who waits for it.
 */
export class EntryRing {
  #small = new Int32Array(0)
  #large = new Float64Array(0)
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
    this.#small[row + small.partition] = entry.partition
    this.#small[row + small.start] = entry.start
    this.#small[row + small.end] = entry.end
    this.#small[row + small.isCommitted] = 0
    this.#large[row + large.number] = entry.number
    this.#large[row + large.term] = entry.term
    this.#large[row + large.time] = entry.time
    return serial
  }

  /** `previous`: the serial of the entry before it in its partition, if that is not committed. */
  setWait(serial: number, id: number, deadlineMs: number, previous: number): void {
    const row = this.#rowOf(serial)
    this.#small[row + small.previous] = previous
    this.#large[row + large.id] = id
    this.#large[row + large.deadlineMs] = deadlineMs
  }

  /** How many entries there are from this one on. */
  countFrom(serial: number): number {
    return (this.#next - serial) & serialMax
  }

  keepNewest(count: number): void {
    for (; this.#count > count; this.#count--) this.dropBytes(this.#next - this.#count)
    if (count === 0 && this.#mask >= keptRowsMax) this.#resize(keptRowsMax)
  }

  /** The entry has been sent and applied. A silent follower must not keep its memory in use. */
  dropBytes(serial: number): void {
    this.#bytes[serial & this.#mask] = undefined
  }

  #resize(rows: number): void {
    const smallOnes = new Int32Array(rows * rowLength)
    const largeOnes = new Float64Array(rows * rowLength)
    const bytes = new Array<Uint8Array | undefined>(rows).fill(undefined)
    for (let serial = this.#next - this.#count; serial < this.#next; serial++) {
      const index = serial & (rows - 1)
      bytes[index] = this.bytes(serial)
      for (let i = 0; i < rowLength; i++) {
        smallOnes[index * rowLength + i] = this.#small[this.#rowOf(serial) + i]!
        largeOnes[index * rowLength + i] = this.#large[this.#rowOf(serial) + i]!
      }
    }
    this.#small = smallOnes
    this.#large = largeOnes
    this.#bytes = bytes
    this.#mask = rows - 1
  }

  #rowOf(serial: number): number {
    return (serial & this.#mask) * rowLength
  }

  partition(serial: number): number {
    return this.#small[this.#rowOf(serial) + small.partition]!
  }

  number(serial: number): number {
    return Math.trunc(this.#large[this.#rowOf(serial) + large.number]!)
  }

  term(serial: number): number {
    return Math.trunc(this.#large[this.#rowOf(serial) + large.term]!)
  }

  time(serial: number): number {
    return this.#large[this.#rowOf(serial) + large.time]!
  }

  id(serial: number): number {
    return Math.trunc(this.#large[this.#rowOf(serial) + large.id]!)
  }

  deadlineMs(serial: number): number {
    return this.#large[this.#rowOf(serial) + large.deadlineMs]!
  }

  previous(serial: number): number {
    return this.#small[this.#rowOf(serial) + small.previous]!
  }

  /** A majority has taken its block. Later answers then need not look at the partition. */
  isCommitted(serial: number): boolean {
    return this.#small[this.#rowOf(serial) + small.isCommitted] === 1
  }

  markCommitted(serial: number): void {
    this.#small[this.#rowOf(serial) + small.isCommitted] = 1
  }

  bytes(serial: number): Uint8Array {
    return this.#bytes[serial & this.#mask]!
  }

  /** Of its writes. */
  start(serial: number): number {
    return this.#small[this.#rowOf(serial) + small.start]!
  }

  end(serial: number): number {
    return this.#small[this.#rowOf(serial) + small.end]!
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
