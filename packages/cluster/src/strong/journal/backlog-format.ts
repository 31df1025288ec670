import { NewerFormatError } from '@caskade/engine'
import { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import type { Entry, EntryId } from './entry.js'
import { readEntry } from './journal-format.js'
import { readEntries, readId, writeEntries, writeId } from './strong-format.js'

/*
 * Encodes the records of the backlog, the log that keeps entries for absent replicas. See
 * docs/internals/cluster/strong-formats.md#backlog-format.
 */

/** In version 1, entries are encoded as in messages. In version 2, they are copies of journal records. */
const backlogVersion = 2

export interface BacklogChunkHeader {
  readonly partition: number
  /** The entry that precedes the chunk's first entry. */
  readonly before: EntryId
  readonly last: EntryId
}

/** One backlog record: consecutive committed entries of one partition. */
export interface BacklogChunk extends BacklogChunkHeader {
  readonly entries: readonly Entry[]
}

/** Consecutive entries of one partition, without their contents. */
export interface EntrySpan {
  readonly partition: number
  /** The entry that precedes the first one. */
  readonly before: EntryId
  /** The first entry of each later term. */
  readonly terms: readonly EntryId[]
}

/** Returns the header of the chunk with `count` entries of the span, from index `first` on. */
export function headerIn({ partition, before, terms }: EntrySpan, first: number, count: number): BacklogChunkHeader {
  const idOf = (number: number): EntryId => ({
    number,
    term: (terms.findLast((each) => each.number <= number) ?? before).term,
  })
  return { partition, before: idOf(before.number + first), last: idOf(before.number + first + count) }
}

/** Writes a chunk of version 1. */
export function writeChunk(writer: ByteWriter, { partition, before, last, entries }: BacklogChunk): void {
  writer.u8(1)
  writer.varint(partition)
  writeId(writer, before)
  writeId(writer, last)
  writeEntries(writer, entries)
}

/** Writes the start of a span's chunks of version 2. The record log adds the rest: see `PieceList`. */
export function writeChunkPrefix(writer: ByteWriter, { partition, before, terms }: EntrySpan): void {
  writer.u8(backlogVersion)
  writer.varint(partition)
  writeId(writer, before)
  writer.varint(terms.length)
  for (const term of terms) writeId(writer, term)
}

export function readChunkHeader(reader: ByteReader): BacklogChunkHeader {
  const version = reader.u8()
  if (version > backlogVersion) throw new NewerFormatError('the backlog', version, backlogVersion)
  const partition = reader.varint()
  const before = readId(reader)
  if (version === 1) return { partition, before, last: readId(reader) }
  const terms = Array.from({ length: reader.varint() }, () => readId(reader))
  return headerIn({ partition, before, terms }, reader.u32(), reader.u32())
}

const pieceReader = new ByteReader()

/** Decodes a chunk. Its entries may reference the reader's buffer. */
export function readChunk(reader: ByteReader): BacklogChunk {
  const version = reader.source[reader.position]
  const header = readChunkHeader(reader)
  if (version === 1) return { ...header, entries: readEntries(reader) }
  const entries: Entry[] = []
  for (let number = header.before.number; number < header.last.number; number++) {
    const length = reader.u32()
    const start = reader.skip(length)
    pieceReader.reset(reader.source, start, start + length)
    entries.push(readEntry(pieceReader))
  }
  return { ...header, entries }
}
