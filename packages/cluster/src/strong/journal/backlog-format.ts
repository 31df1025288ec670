import { NewerFormatError } from '@caskade/engine'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import type { Entry, EntryId } from './entry.js'
import { readEntries, readId, writeEntries, writeId } from './strong-format.js'

/* docs/cluster/strong-formats.md#backlog-format */

const backlogVersion = 1

export interface BacklogChunkHeader {
  readonly partition: number
  /** The entry before the first one of the chunk. */
  readonly before: EntryId
  readonly last: EntryId
}

/** Consecutive committed entries of one partition: one record of the backlog. */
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

/** The entries keep parts of the reader's bytes. */
export const readChunk = (reader: ByteReader): BacklogChunk => ({
  ...readChunkHeader(reader),
  entries: readEntries(reader),
})
