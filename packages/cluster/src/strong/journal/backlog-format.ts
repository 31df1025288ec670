import { NewerFormatError } from '@caskade/engine'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import type { Entry, EntryId } from './entry.js'
import { readEntries, readId, writeEntries, writeId } from './strong-format.js'

/*
 * Encodes the records of the backlog, the log that keeps entries for absent replicas. See
 * docs/internals/cluster/strong-formats.md#backlog-format.
 */

const backlogVersion = 1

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

export function writeChunk(writer: ByteWriter, { partition, before, last, entries }: BacklogChunk): void {
  writer.u8(backlogVersion)
  writer.varint(partition)
  writeId(writer, before)
  writeId(writer, last)
  writeEntries(writer, entries)
}

export function readChunkHeader(reader: ByteReader): BacklogChunkHeader {
  const version = reader.u8()
  if (version > backlogVersion) throw new NewerFormatError('the backlog', version, backlogVersion)
  return { partition: reader.varint(), before: readId(reader), last: readId(reader) }
}

/** Decodes a chunk. Its entries reference the reader's buffer. */
export const readChunk = (reader: ByteReader): BacklogChunk => ({
  ...readChunkHeader(reader),
  entries: readEntries(reader),
})
