import { viewOf } from '@caskade/engine'
import type { ByteReader } from '../../wire/byte-reader.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'

/*
 * Encodes the entries of a replication block: the batch of entries that a leader sends to one follower in one event
 * loop turn. See docs/internals/cluster/strong-formats.md#block-format.
 *
 * An entry has the same bytes in the leader's memory, on the wire and in every replica's log, where it is one part of a
 * journal record:
 *
 * length of the rest, without padding u32 | type u8 | has hidden records u8 | lag u16 | partition u16 | term u32 |
 * number u53 | time u53 | writes | zero padding to a multiple of 8
 */

/** Journal record type of an entry in the format of this file. The other types are in journal-format.ts. */
export const blockEntryType = 8
export const partHeaderBytes = 4
const typeAt = 4
const hiddenAt = 5
const lagAt = 6
const partitionAt = 8
const termAt = 10
const numberAt = 14
const timeAt = 22
export const entryHeaderBytes = 30
/**
 * Sentinel for an unknown lag. An entry's lag is the number of earlier entries that were unapplied when it was logged,
 * from which replay derives the commit index.
 */
const lagUnknown = 0xffff

/** Rounds a size up to a multiple of 8, the alignment of entries and records in a batch. */
export const paddedBytes = (bytes: number): number => (bytes + 7) & ~7

export interface EntryHeader {
  readonly partition: number
  readonly term: number
  readonly number: number
  readonly time: number
  /** Byte range of the entry's writes. */
  readonly start: number
  readonly end: number
}

/**
 * Writes the header and padding around an entry's writes. `commit` is the index of the last entry that this node has
 * applied.
 */
export function sealEntry(view: DataView, entry: EntryHeader, commit: number, hasHidden: boolean): void {
  const { start, end } = entry
  const at = start - entryHeaderBytes
  view.setUint32(at, end - at - partHeaderBytes, true)
  view.setUint8(at + typeAt, blockEntryType)
  view.setUint8(at + hiddenAt, hasHidden ? 1 : 0)
  view.setUint16(at + lagAt, Math.min(entry.number - 1 - commit, lagUnknown), true)
  view.setUint16(at + partitionAt, entry.partition, true)
  view.setUint32(at + termAt, entry.term, true)
  setU53(view, at + numberAt, entry.number)
  setU53(view, at + timeAt, entry.time)
  for (let zero = end, last = at + paddedBytes(end - at); zero < last; zero++) view.setUint8(zero, 0)
}

function setU53(view: DataView, at: number, value: number): void {
  const high = Math.floor(value / 0x1_0000_0000)
  view.setUint32(at, value - high * 0x1_0000_0000, true)
  view.setUint32(at + 4, high, true)
}

/**
 * Reads an entry's header from a journal record, starting after the type byte and stopping at the writes. The returned
 * `commit` is the commit index when the entry was logged, or `undefined` if that is unknown.
 */
export function readEntryHeader(
  reader: ByteReader,
): Omit<EntryHeader, 'start' | 'end'> & { commit: number | undefined } {
  reader.u8()
  const lag = reader.u16()
  const partition = reader.u16()
  const term = reader.u32()
  const number = reader.u53()
  return { partition, term, number, time: reader.u53(), commit: lag === lagUnknown ? undefined : number - 1 - lag }
}

/**
 * Iterates over the entries of a replication batch (block). It allocates only a `DataView`, and only when the buffer
 * changes.
 */
export class BlockCursor {
  bytes: Uint8Array = new Uint8Array()
  #view = viewOf(this.bytes)
  /** Byte range of the current entry, including header and padding. */
  from = 0
  to = 0
  #end = 0

  begin(bytes: Uint8Array, start = 0, end = bytes.length): this {
    if (bytes !== this.bytes) {
      this.bytes = bytes
      this.#view = viewOf(bytes)
    }
    this.to = start
    this.#end = end
    return this
  }

  /** Advances to the next entry. Returns false at the end of the batch. */
  next(): boolean {
    const from = this.to
    if (from >= this.#end) return false
    this.from = from
    this.to = from + paddedBytes(partHeaderBytes + this.#view.getUint32(from, true))
    return true
  }

  /**
   * Validates the framing of all entries. Call it before `next` if the block came from another node.
   *
   * @throws MalformedFrameError
   */
  check(): void {
    const view = this.#view
    for (let at = this.to; at < this.#end;) {
      const left = this.#end - at
      const bytes = left < entryHeaderBytes ? 0 : partHeaderBytes + view.getUint32(at, true)
      const isEntry = bytes >= entryHeaderBytes && bytes <= left && paddedBytes(bytes) <= left
      if (
        !isEntry ||
        view.getUint8(at + typeAt) !== blockEntryType ||
        view.getUint32(at + timeAt + 4, true) >= 0x20_0000
      )
        throw new MalformedFrameError(at, 'a batch of journal entries has an invalid entry')
      at += paddedBytes(bytes)
    }
  }

  get partition(): number {
    return this.#view.getUint16(this.from + partitionAt, true)
  }

  get term(): number {
    return this.#view.getUint32(this.from + termAt, true)
  }

  get number(): number {
    return this.#u53(numberAt)
  }

  get time(): number {
    return this.#u53(timeAt)
  }

  #u53(at: number): number {
    const view = this.#view
    return view.getUint32(this.from + at, true) + view.getUint32(this.from + at + 4, true) * 0x1_0000_0000
  }

  /** Whether the entry writes internal (hidden) transaction records, such as locks. */
  get hasHidden(): boolean {
    return this.#view.getUint8(this.from + hiddenAt) !== 0
  }

  /** Offset at which the entry's writes start. */
  get start(): number {
    return this.from + entryHeaderBytes
  }

  get end(): number {
    return this.from + partHeaderBytes + this.#view.getUint32(this.from, true)
  }

  /**
   * Stores in the entry's header how many earlier entries this follower has not applied yet. Call it before logging the
   * entry, because replay derives the commit index from that number.
   */
  setLag(lag: number): void {
    this.#view.setUint16(this.from + lagAt, Math.min(lag, lagUnknown), true)
  }
}
