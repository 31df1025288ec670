import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { type Entry, type EntryId, writesLength } from './entry.js'
import { readRange, writeRange } from './key-ranges.js'
import { type ResumePoint, readPoint, writePoint } from './resume-point.js'
import type {
  Append,
  Appended,
  Beaten,
  Block,
  PartitionMessage,
  Piece,
  RangeAnswer,
  RepairMessage,
  StrongMessage,
  Took,
} from './strong-message.js'
import { writeWrites } from './write-list.js'

/* docs/cluster/strong-formats.md#strong-format */

const kinds = [
  'append',
  'appended',
  'lacks',
  'ask',
  'promised',
  'fetch',
  'fetched',
  'piece',
  'taken',
  'release',
  'beat',
  'beaten',
  'hello',
  'block',
  'took',
  'note',
  'noted',
  'rangeRequest',
  'rangeAnswer',
  'repairing',
  'positionsRequest',
  'positions',
  'keep',
] as const satisfies readonly StrongMessage['kind'][]

export function writeStrong(writer: ByteWriter, message: StrongMessage): void {
  const { kind } = message
  writer.u8(kinds.indexOf(kind))
  // Writes cause the first four. A function that sees only one kind of object finds its fields faster.
  if (kind === 'block') writeBlock(writer, message)
  else if (kind === 'took') writeTook(writer, message)
  else if (kind === 'append') writeAppend(writer, message)
  else if (kind === 'appended') writeAppended(writer, message)
  else if (kind === 'beat') {
    writer.varint(message.boot)
    writer.varint(microseconds(message.sentMs))
    writer.varint(message.known)
    writer.varint(message.time)
  } else if (kind === 'beaten') writeBeaten(writer, message)
  else if (kind === 'hello') writer.varint(message.boot)
  else if (kind === 'note' || kind === 'noted') {
    writer.varint(message.boot)
    writer.varint(message.round)
    writer.varint(message.timeMs)
    if (kind === 'noted') writer.varint(message.version)
  } else if ('partition' in message) {
    writer.varint(message.partition)
    writer.varint(message.term)
    writeOfPartition(writer, message)
  } else writeRepair(writer, message)
}

function writeRepair(writer: ByteWriter, message: RepairMessage): void {
  if ('range' in message) {
    writer.varint(message.id)
    writeRange(writer, message.range)
  }
  if ('partitions' in message) writeNumbers(writer, message.partitions)
  if (message.kind === 'positions') writeNumbers(writer, message.applied)
  if (message.kind !== 'rangeAnswer') return
  writer.varint(message.readBytes)
  writer.varint(message.copies.length)
  for (const { partition, promised, isIntact, applied, newest, writes } of message.copies) {
    writer.varint(partition)
    writer.varint(promised)
    writer.u8(isIntact ? 1 : 0)
    writer.varint(applied)
    writeId(writer, newest)
    writer.varint(writes.length)
    writer.bytes(writes)
  }
}

/** A time of sending must not become later. */
const microseconds = (ms: number) => Math.floor(ms * 1000)

function writeBeaten(writer: ByteWriter, { boot, sentMs, version, follows, refuses }: Beaten): void {
  writer.varint(boot)
  writer.varint(microseconds(sentMs))
  writer.varint(version)
  writer.u8(refuses ? 1 : 0)
  writer.varint(follows === undefined ? 0 : follows.size + 1)
  for (const [partition, term] of follows ?? []) {
    writer.varint(partition)
    writer.varint(term)
  }
}

function writeBlock(writer: ByteWriter, { boot, number, after, upTo, uncommitted, entries }: Block): void {
  writer.varint(boot)
  writer.varint(number)
  writer.varint(after)
  writer.varint(upTo)
  writeNumbers(writer, uncommitted)
  writer.varint(entries.length)
  writer.bytes(entries)
}

function writeTook(writer: ByteWriter, { boot, number, refused, applied }: Took): void {
  writer.varint(boot)
  writer.varint(number)
  writeNumbers(writer, refused)
  writer.varint(applied)
}

function writeNumbers(writer: ByteWriter, numbers: readonly number[]): void {
  writer.varint(numbers.length)
  for (const number of numbers) writer.varint(number)
}

function writeAppend(writer: ByteWriter, message: Append): void {
  const { partition, term, last, before, commit, beforeTerm, toBoot, entries } = message
  writer.varint(partition)
  writer.varint(term)
  writer.varint(last)
  writer.varint(last - before)
  writer.varint(last - commit)
  writer.varint(term - beforeTerm)
  writer.varint(toBoot)
  writeEntries(writer, entries)
}

function writeAppended(writer: ByteWriter, { partition, term, has, applied }: Appended): void {
  writer.varint(partition)
  writer.varint(term)
  writer.varint(has)
  writer.varint(applied)
}

function writeOfPartition(writer: ByteWriter, message: PartitionMessage): void {
  switch (message.kind) {
    case 'lacks':
      writer.varint(message.before)
      writer.varint(message.applied)
      writeResume(writer, message.resume)
      return
    case 'promised':
      writeId(writer, message.last)
      writer.u8((message.whole ? 1 : 0) | (message.damaged ? 2 : 0) | (message.kept ? 4 : 0))
      writer.varint(message.time)
      return
    case 'fetch':
      writer.varint(message.after)
      writer.varint(message.afterTerm)
      return
    case 'fetched':
      writer.varint(message.after)
      writer.varint(message.last)
      writeEntries(writer, message.entries)
      return
    case 'piece':
      writePiece(writer, message)
      return
    case 'taken':
      writer.varint(message.snapshot)
      writer.varint(message.next)
  }
}

export function writeId(writer: ByteWriter, { number, term }: EntryId): void {
  writer.varint(number)
  writer.varint(term)
}

function writeResume(writer: ByteWriter, resume: ResumePoint | undefined): void {
  writer.u8(resume === undefined ? 0 : 1)
  if (resume !== undefined) writePoint(writer, resume)
}

function writePiece(writer: ByteWriter, piece: Piece): void {
  const { snapshot, index, from, resume, last, time, end, entries, writes } = piece
  writer.varint(snapshot)
  writer.varint(index)
  writeId(writer, from)
  writeResume(writer, resume)
  writer.varint(last)
  writer.varint(time)
  writer.u8(end === undefined ? 0 : 1)
  if (end !== undefined) {
    writeId(writer, end)
    writeEntries(writer, entries)
  }
  writer.varint(writes.length)
  writer.bytes(writes)
}

export function writeEntries(writer: ByteWriter, entries: readonly Entry[]): void {
  writer.varint(entries.length)
  let before = 0
  for (const entry of entries) {
    writer.varint(entry.term)
    // Times rise.
    writer.varint(entry.time - before)
    before = entry.time
    writer.varint(writesLength(entry))
    writeWrites(writer, entry)
  }
}

/** The entries keep parts of the frame. */
export function readStrong(reader: ByteReader): StrongMessage {
  const kind = kinds[reader.u8()]
  if (kind === undefined) throw new MalformedFrameError(reader.position, 'an unknown message of strong partitions')
  if (kind === 'block') return readBlock(reader)
  if (kind === 'took')
    return {
      kind,
      boot: reader.varint(),
      number: reader.varint(),
      refused: readNumbers(reader),
      applied: reader.varint(),
    }
  if (kind === 'beat') {
    const boot = reader.varint()
    const sentMs = reader.varint() / 1000
    return { kind, boot, sentMs, known: reader.varint(), time: reader.varint() }
  }
  if (kind === 'beaten') return readBeaten(reader)
  if (kind === 'hello') return { kind, boot: reader.varint() }
  if (kind === 'note' || kind === 'noted') {
    const note = { boot: reader.varint(), round: reader.varint(), timeMs: reader.varint() }
    return kind === 'note' ? { kind, ...note } : { kind, ...note, version: reader.varint() }
  }
  if (kind === 'rangeRequest')
    return { kind, id: reader.varint(), range: readRange(reader), partitions: readNumbers(reader) }
  if (kind === 'rangeAnswer') return readRangeAnswer(reader)
  if (kind === 'repairing') return { kind, partitions: readNumbers(reader) }
  if (kind === 'positionsRequest') return { kind }
  if (kind === 'positions') return { kind, applied: readNumbers(reader) }
  const partition = reader.varint()
  const term = reader.varint()
  switch (kind) {
    case 'append':
      return readAppend(reader, partition, term)
    case 'appended':
      return { kind, partition, term, has: reader.varint(), applied: reader.varint() }
    case 'lacks':
      return { kind, partition, term, before: reader.varint(), applied: reader.varint(), resume: readResume(reader) }
    case 'promised': {
      const last = readId(reader)
      const flags = reader.u8()
      const time = reader.varint()
      const has = (flag: number): boolean => (flags & flag) !== 0
      return { kind, partition, term, last, whole: has(1), damaged: has(2), kept: has(4), time }
    }
    case 'fetch':
      return { kind, partition, term, after: reader.varint(), afterTerm: reader.varint() }
    case 'fetched': {
      const after = reader.varint()
      const last = reader.varint()
      return { kind, partition, term, after, last, entries: readEntries(reader) }
    }
    case 'piece':
      return readPiece(reader, partition, term)
    case 'taken':
      return { kind, partition, term, snapshot: reader.varint(), next: reader.varint() }
    case 'ask':
    case 'keep':
    case 'release':
      return { kind, partition, term }
  }
}

function readRangeAnswer(reader: ByteReader): RangeAnswer {
  const header = { id: reader.varint(), range: readRange(reader), readBytes: reader.varint() }
  const copies = Array.from({ length: readCount(reader) }, () => ({
    partition: reader.varint(),
    promised: reader.varint(),
    isIntact: reader.u8() === 1,
    applied: reader.varint(),
    newest: readId(reader),
    writes: reader.bytes(reader.varint()),
  }))
  return { kind: 'rangeAnswer', ...header, copies }
}

function readBlock(reader: ByteReader): Block {
  const boot = reader.varint()
  const number = reader.varint()
  const after = reader.varint()
  const upTo = reader.varint()
  const uncommitted = readNumbers(reader)
  const entries = reader.bytes(reader.varint())
  return { kind: 'block', boot, number, after, upTo, uncommitted, entries }
}

function readCount(reader: ByteReader): number {
  const count = reader.varint()
  if (count > reader.remaining) throw new MalformedFrameError(reader.position, 'a list with more items than bytes')
  return count
}

function readNumbers(reader: ByteReader): number[] {
  const numbers: number[] = []
  for (let count = readCount(reader); count > 0; count--) numbers.push(reader.varint())
  return numbers
}

function readAppend(reader: ByteReader, partition: number, term: number): Append {
  const last = reader.varint()
  const before = last - reader.varint()
  const commit = last - reader.varint()
  const beforeTerm = term - reader.varint()
  const toBoot = reader.varint()
  if (before < 0 || commit < 0 || beforeTerm < 0)
    throw new MalformedFrameError(reader.position, 'a difference that is greater than its number')
  return { kind: 'append', partition, term, before, beforeTerm, commit, last, toBoot, entries: readEntries(reader) }
}

function readPiece(reader: ByteReader, partition: number, term: number): Piece {
  const snapshot = reader.varint()
  const index = reader.varint()
  const from = readId(reader)
  const resume = readResume(reader)
  const last = reader.varint()
  const time = reader.varint()
  const end = reader.u8() === 0 ? undefined : readId(reader)
  const entries = end === undefined ? [] : readEntries(reader)
  const writes = reader.bytes(reader.varint())
  return { kind: 'piece', partition, term, snapshot, index, from, resume, last, time, end, entries, writes }
}

const readResume = (reader: ByteReader) => (reader.u8() === 0 ? undefined : readPoint(reader))

export const readId = (reader: ByteReader): EntryId => ({ number: reader.varint(), term: reader.varint() })

export function readEntries(reader: ByteReader): Entry[] {
  const count = readCount(reader)
  const entries = new Array<Entry>(count)
  let time = 0
  for (let i = 0; i < count; i++) {
    const term = reader.varint()
    time += reader.varint()
    entries[i] = { term, time, writes: reader.bytes(reader.varint()) }
  }
  return entries
}

function readBeaten(reader: ByteReader): Beaten {
  const boot = reader.varint()
  const sentMs = reader.varint() / 1000
  const version = reader.varint()
  const refuses = reader.u8() === 1
  const size = reader.varint()
  const answer = { kind: 'beaten', boot, sentMs, version, refuses } as const
  if (size === 0) return { ...answer, follows: undefined }
  const follows = new Map<number, number>()
  for (let count = size - 1; count > 0; count--) follows.set(reader.varint(), reader.varint())
  return { ...answer, follows }
}
