import { NewerFormatError, OwnedMemory } from '@caskade/engine'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { blockEntryType, paddedBytes, partHeaderBytes, readEntryHeader } from './block-format.js'
import type { Entry, EntryId } from './entry.js'
import type { JournalReplay } from './journal-replay.js'
import type { PartitionState } from './journal-storage.js'
import { noRanges, readRange, writeRange } from './key-ranges.js'
import { readResumePoint, writeResumePoint } from './resume-point.js'
import { writeWrites } from './write-list.js'

/* Encodes the records of a node's journal log. See docs/internals/cluster/strong-formats.md#journal-format. */

/** The version that is written. Earlier ones are read. A log without a version record is version 1. */
export const journalVersion = 3

const recordType = {
  state: 0,
  entry: 1,
  store: 2,
  reserved: 3,
  powerLoss: 4,
  version: 5,
  block: 6,
  timeFloor: 7,
} as const
const flagLogIntact = 1
const flagPartial = 2
const flagDamaged = 4
const flagRanges = 8

/**
 * A log block is a header followed by parts. Each part is a length, a record, and zero padding to a multiple of 8
 * bytes.
 */
export const blockHeaderBytes = 4

export const isBlock = (bytes: Uint8Array, start: number): boolean => bytes[start] === recordType.block

export const writeBlockHeader = (writer: ByteWriter): void => writer.u32(recordType.block)

/**
 * Finishes the framing of one journal record within a log block (a batch of records): sets its length prefix and adds
 * the padding. `writer` must hold space for the length, followed by the record.
 */
export function sealPart(writer: ByteWriter): void {
  writer.setU32(0, writer.length - partHeaderBytes)
  while (writer.length < paddedBytes(writer.length)) writer.u8(0)
}

/**
 * Narrows the reader, which must be at the start of one length-prefixed part of a log block, to that part's record.
 * Returns the offset of the next part.
 */
export function partEnd(reader: ByteReader): number {
  const length = reader.u32()
  const start = reader.skip(length)
  reader.reset(reader.source, start, start + length)
  return start - partHeaderBytes + paddedBytes(partHeaderBytes + length)
}

export function writeState(writer: ByteWriter, partition: number, state: PartitionState): void {
  writer.u8(recordType.state)
  writer.varint(partition)
  writer.varint(state.promisedTerm)
  const { hasIntactLog, partial, damaged, damagedRanges = noRanges } = state
  const flags = (hasIntactLog ? flagLogIntact : 0) | (partial ? flagPartial : 0) | (damaged ? flagDamaged : 0)
  writer.u8(flags | (damagedRanges.length > 0 ? flagRanges : 0))
  writer.varint(state.applied.number)
  writer.varint(state.applied.term)
  writer.varint(state.commit)
  writer.varint(state.time)
  writer.varint(state.last)
  if (damagedRanges.length > 0) writer.varint(damagedRanges.length)
  for (const range of damagedRanges) writeRange(writer, range)
  if (state.resume !== undefined) writeResumePoint(writer, state.resume)
}

export function writeEntry(writer: ByteWriter, partition: number, before: EntryId, entry: Entry, commit: number): void {
  writer.u8(recordType.entry)
  writer.varint(partition)
  writer.varint(before.number)
  writer.varint(before.term)
  writer.varint(commit)
  writer.varint(entry.term)
  writer.varint(entry.time)
  writeWrites(writer, entry)
}

/**
 * Logs the store's current and fsynced sequence numbers. All store writes up to `sequence` come from entries that
 * precede this record.
 */
export function writeStoreSequence(writer: ByteWriter, sequence: number, syncedSequence: number): void {
  writer.u8(recordType.store)
  writer.varint(sequence)
  writer.varint(syncedSequence)
}

export function writeVersion(writer: ByteWriter): void {
  writer.u8(recordType.version)
  writer.varint(journalVersion)
}

/**
 * Logs an upper bound on hybrid times. No entry after this record has a time above `time`, until a new bound is logged.
 */
export function writeReserved(writer: ByteWriter, time: number): void {
  writer.u8(recordType.reserved)
  writer.varint(time)
}

/** Logs a time floor: no later promise or entry of this node has a time before the start of millisecond `timeMs`. */
export function writeTimeFloor(writer: ByteWriter, timeMs: number): void {
  writer.u8(recordType.timeFloor)
  writer.varint(timeMs)
}

/** Logs whether there was a power loss that the saved partition states do not reflect yet. */
export function writePowerLoss(writer: ByteWriter, hadPowerLoss: boolean): void {
  writer.u8(recordType.powerLoss)
  writer.u8(hadPowerLoss ? 1 : 0)
}

/** Decodes one record and applies it to `replay`. */
export function replayRecord(reader: ByteReader, offset: number, replay: JournalReplay): void {
  const type = reader.u8()
  if (type === recordType.store) {
    replay.storeSequence = reader.varint()
    replay.syncedSequence = reader.remaining > 0 ? reader.varint() : undefined
  } else if (type === recordType.version) {
    replay.version = reader.varint()
    if (replay.version > journalVersion) throw new NewerFormatError('the journal', replay.version, journalVersion)
  } else if (type === recordType.reserved) replay.reservedTime = reader.varint()
  else if (type === recordType.timeFloor) replay.timeFloorMs = reader.varint()
  else if (type === recordType.powerLoss) replay.hadPowerLoss = reader.u8() === 1
  else if (type === recordType.state) replay.state(reader.varint(), readState(reader))
  else if (type === recordType.entry) {
    const partition = reader.varint()
    const before = { number: reader.varint(), term: reader.varint() }
    const commit = reader.varint()
    replay.entry(partition, before, reader.varint(), commit, offset)
  } else if (type === blockEntryType) {
    const { partition, term, number, commit } = readEntryHeader(reader)
    replay.entry(partition, { number: number - 1, term }, term, commit, offset)
  } else throw new MalformedFrameError(reader.position, `a journal record has the unknown type ${type}`)
}

function readState(reader: ByteReader): PartitionState {
  const promisedTerm = reader.varint()
  const flags = reader.u8()
  const applied = { number: reader.varint(), term: reader.varint() }
  const commit = reader.varint()
  const time = reader.varint()
  const last = reader.varint()
  const hasIntactLog = (flags & flagLogIntact) !== 0
  const partial = (flags & flagPartial) !== 0
  const damaged = (flags & flagDamaged) !== 0
  const damagedRanges =
    flags & flagRanges ? Array.from({ length: reader.varint() }, () => readRange(reader)) : undefined
  const resume = reader.remaining > 0 ? readResumePoint(reader) : undefined
  return { promisedTerm, hasIntactLog, applied, commit, time, last, partial, resume, damaged, damagedRanges }
}

/** Decodes an entry record. The result has its own copy of the writes. */
export function readEntry(reader: ByteReader): Entry {
  const type = reader.u8()
  if (type !== recordType.entry && type !== blockEntryType)
    throw new MalformedFrameError(reader.position, 'the record is not a journal entry')
  const { term, time } = type === blockEntryType ? readEntryHeader(reader) : readTermAndTime(reader)
  const writes = reader.bytes(reader.remaining)
  const { buffer, byteOffset } = entryMemory.copy(writes, 0, writes.length)
  return { term, time, writes: new Uint8Array(buffer, byteOffset, writes.length) }
}

/** Shared buffer for the writes of small entries. Allocating a buffer per entry would take longer than the read. */
const entryMemory = new OwnedMemory(64 << 10)

function readTermAndTime(reader: ByteReader): Omit<Entry, 'writes'> {
  // Skip the partition, the preceding entry's index and term, and the commit index.
  for (let i = 0; i < 4; i++) reader.varint()
  return { term: reader.varint(), time: reader.varint() }
}
