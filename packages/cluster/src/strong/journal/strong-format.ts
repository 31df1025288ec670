import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { type Entry, type EntryId, writesLength } from './entry.js'
import { readRange, writeRange } from './key-ranges.js'
import { type ResumePoint, readResumePoint, writeResumePoint } from './resume-point.js'
import type {
  Append,
  AppendAck,
  Block,
  BlockAck,
  HeartbeatAck,
  PartitionMessage,
  RangeResponse,
  RepairMessage,
  SnapshotChunk,
  StrongMessage,
} from './strong-message.js'
import { writeWrites } from './write-list.js'

/* Encodes the messages between replicas. See docs/internals/cluster/strong-formats.md#strong-format. */

const kinds = [
  'append',
  'appendAck',
  'appendReject',
  'prepare',
  'prepareAck',
  'fetchEntries',
  'fetchEntriesResponse',
  'snapshotChunk',
  'chunkAck',
  'leaseRelease',
  'heartbeat',
  'heartbeatAck',
  'resyncRequest',
  'block',
  'blockAck',
  'timeFloor',
  'timeFloorAck',
  'rangeRequest',
  'rangeResponse',
  'repairNotice',
  'positionsRequest',
  'positionsResponse',
  'saveRecords',
] as const satisfies readonly StrongMessage['kind'][]

export function writeStrong(writer: ByteWriter, message: StrongMessage): void {
  const { kind } = message
  writer.u8(kinds.indexOf(kind))
  // The four message kinds tested first are the write hot path. Each has its own function, which keeps property access
  // monomorphic.
  if (kind === 'block') writeBlock(writer, message)
  else if (kind === 'blockAck') writeBlockAck(writer, message)
  else if (kind === 'append') writeAppend(writer, message)
  else if (kind === 'appendAck') writeAppendAck(writer, message)
  else if (kind === 'heartbeat') {
    writer.varint(message.boot)
    writer.varint(microseconds(message.sentMs))
    writer.varint(message.knownVersion)
    writer.varint(message.time)
  } else if (kind === 'heartbeatAck') writeHeartbeatAck(writer, message)
  else if (kind === 'resyncRequest') writer.varint(message.boot)
  else if (kind === 'timeFloor' || kind === 'timeFloorAck') {
    writer.varint(message.boot)
    writer.varint(message.round)
    writer.varint(message.timeMs)
    if (kind === 'timeFloorAck') writer.varint(message.version)
  } else if ('partition' in message) {
    writer.varint(message.partition)
    writer.varint(message.term)
    writePartitionMessage(writer, message)
  } else writeRepair(writer, message)
}

function writeRepair(writer: ByteWriter, message: RepairMessage): void {
  if ('range' in message) {
    writer.varint(message.id)
    writeRange(writer, message.range)
  }
  if ('partitions' in message) writeNumbers(writer, message.partitions)
  if (message.kind === 'positionsResponse') writeNumbers(writer, message.applied)
  if (message.kind !== 'rangeResponse') return
  writer.varint(message.readBytes)
  writer.varint(message.copies.length)
  for (const { partition, promisedTerm, isIntact, applied, newest, writes } of message.copies) {
    writer.varint(partition)
    writer.varint(promisedTerm)
    writer.u8(isIntact ? 1 : 0)
    writer.varint(applied)
    writeId(writer, newest)
    writer.varint(writes.length)
    writer.bytes(writes)
  }
}

/** Converts a send time to microseconds. It rounds down, because a later send time would extend a lease. */
const microseconds = (ms: number) => Math.floor(ms * 1000)

function writeHeartbeatAck(writer: ByteWriter, { boot, sentMs, version, followedTerms, refuses }: HeartbeatAck): void {
  writer.varint(boot)
  writer.varint(microseconds(sentMs))
  writer.varint(version)
  writer.u8(refuses ? 1 : 0)
  writer.varint(followedTerms === undefined ? 0 : followedTerms.size + 1)
  for (const [partition, term] of followedTerms ?? []) {
    writer.varint(partition)
    writer.varint(term)
  }
}

function writeBlock(
  writer: ByteWriter,
  { boot, number, committedAfter, committedUpTo, uncommitted, entries }: Block,
): void {
  writer.varint(boot)
  writer.varint(number)
  writer.varint(committedAfter)
  writer.varint(committedUpTo)
  writeNumbers(writer, uncommitted)
  writer.varint(entries.length)
  writer.bytes(entries)
}

function writeBlockAck(writer: ByteWriter, { boot, number, refused, applied }: BlockAck): void {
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
  const { partition, term, last, prevIndex, commit, prevTerm, followerBoot, entries } = message
  writer.varint(partition)
  writer.varint(term)
  writer.varint(last)
  writer.varint(last - prevIndex)
  writer.varint(last - commit)
  writer.varint(term - prevTerm)
  writer.varint(followerBoot)
  writeEntries(writer, entries)
}

function writeAppendAck(writer: ByteWriter, { partition, term, matchIndex, applied }: AppendAck): void {
  writer.varint(partition)
  writer.varint(term)
  writer.varint(matchIndex)
  writer.varint(applied)
}

function writePartitionMessage(writer: ByteWriter, message: PartitionMessage): void {
  switch (message.kind) {
    case 'appendReject':
      writer.varint(message.prevIndex)
      writer.varint(message.applied)
      writeResume(writer, message.resume)
      return
    case 'prepareAck':
      writeId(writer, message.last)
      writer.u8((message.hasIntactLog ? 1 : 0) | (message.damaged ? 2 : 0) | (message.hasSavedRecords ? 4 : 0))
      writer.varint(message.time)
      return
    case 'fetchEntries':
      writer.varint(message.prevIndex)
      writer.varint(message.prevTerm)
      return
    case 'fetchEntriesResponse':
      writer.varint(message.prevIndex)
      writer.varint(message.last)
      writeEntries(writer, message.entries)
      return
    case 'snapshotChunk':
      writeSnapshotChunk(writer, message)
      return
    case 'chunkAck':
      writer.varint(message.snapshot)
      writer.varint(message.nextChunk)
  }
}

export function writeId(writer: ByteWriter, { number, term }: EntryId): void {
  writer.varint(number)
  writer.varint(term)
}

function writeResume(writer: ByteWriter, resume: ResumePoint | undefined): void {
  writer.u8(resume === undefined ? 0 : 1)
  if (resume !== undefined) writeResumePoint(writer, resume)
}

function writeSnapshotChunk(writer: ByteWriter, chunk: SnapshotChunk): void {
  const { snapshot, index, from, resume, last, time, end, entries, writes } = chunk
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
  let previousTime = 0
  for (const entry of entries) {
    writer.varint(entry.term)
    // Entry times increase, so store deltas.
    writer.varint(entry.time - previousTime)
    previousTime = entry.time
    writer.varint(writesLength(entry))
    writeWrites(writer, entry)
  }
}

/** Decodes a message. Its entries reference the frame's buffer. */
export function readStrong(reader: ByteReader): StrongMessage {
  const kind = kinds[reader.u8()]
  if (kind === undefined) throw new MalformedFrameError(reader.position, 'a replication message has an unknown type')
  if (kind === 'block') return readBlock(reader)
  if (kind === 'blockAck')
    return {
      kind,
      boot: reader.varint(),
      number: reader.varint(),
      refused: readNumbers(reader),
      applied: reader.varint(),
    }
  if (kind === 'heartbeat') {
    const boot = reader.varint()
    const sentMs = reader.varint() / 1000
    return { kind, boot, sentMs, knownVersion: reader.varint(), time: reader.varint() }
  }
  if (kind === 'heartbeatAck') return readHeartbeatAck(reader)
  if (kind === 'resyncRequest') return { kind, boot: reader.varint() }
  if (kind === 'timeFloor' || kind === 'timeFloorAck') {
    const fields = { boot: reader.varint(), round: reader.varint(), timeMs: reader.varint() }
    return kind === 'timeFloor' ? { kind, ...fields } : { kind, ...fields, version: reader.varint() }
  }
  if (kind === 'rangeRequest')
    return { kind, id: reader.varint(), range: readRange(reader), partitions: readNumbers(reader) }
  if (kind === 'rangeResponse') return readRangeResponse(reader)
  if (kind === 'repairNotice') return { kind, partitions: readNumbers(reader) }
  if (kind === 'positionsRequest') return { kind }
  if (kind === 'positionsResponse') return { kind, applied: readNumbers(reader) }
  const partition = reader.varint()
  const term = reader.varint()
  switch (kind) {
    case 'append':
      return readAppend(reader, partition, term)
    case 'appendAck':
      return { kind, partition, term, matchIndex: reader.varint(), applied: reader.varint() }
    case 'appendReject':
      return { kind, partition, term, prevIndex: reader.varint(), applied: reader.varint(), resume: readResume(reader) }
    case 'prepareAck': {
      const last = readId(reader)
      const flags = reader.u8()
      const time = reader.varint()
      const hasFlag = (flag: number): boolean => (flags & flag) !== 0
      return {
        kind,
        partition,
        term,
        last,
        hasIntactLog: hasFlag(1),
        damaged: hasFlag(2),
        hasSavedRecords: hasFlag(4),
        time,
      }
    }
    case 'fetchEntries':
      return { kind, partition, term, prevIndex: reader.varint(), prevTerm: reader.varint() }
    case 'fetchEntriesResponse': {
      const prevIndex = reader.varint()
      const last = reader.varint()
      return { kind, partition, term, prevIndex, last, entries: readEntries(reader) }
    }
    case 'snapshotChunk':
      return readSnapshotChunk(reader, partition, term)
    case 'chunkAck':
      return { kind, partition, term, snapshot: reader.varint(), nextChunk: reader.varint() }
    case 'prepare':
    case 'saveRecords':
    case 'leaseRelease':
      return { kind, partition, term }
  }
}

function readRangeResponse(reader: ByteReader): RangeResponse {
  const header = { id: reader.varint(), range: readRange(reader), readBytes: reader.varint() }
  const copies = Array.from({ length: readCount(reader) }, () => ({
    partition: reader.varint(),
    promisedTerm: reader.varint(),
    isIntact: reader.u8() === 1,
    applied: reader.varint(),
    newest: readId(reader),
    writes: reader.bytes(reader.varint()),
  }))
  return { kind: 'rangeResponse', ...header, copies }
}

function readBlock(reader: ByteReader): Block {
  const boot = reader.varint()
  const number = reader.varint()
  const committedAfter = reader.varint()
  const committedUpTo = reader.varint()
  const uncommitted = readNumbers(reader)
  const entries = reader.bytes(reader.varint())
  return { kind: 'block', boot, number, committedAfter, committedUpTo, uncommitted, entries }
}

function readCount(reader: ByteReader): number {
  const count = reader.varint()
  if (count > reader.remaining)
    throw new MalformedFrameError(reader.position, 'the item count of a list exceeds the remaining bytes')
  return count
}

function readNumbers(reader: ByteReader): number[] {
  const numbers: number[] = []
  for (let count = readCount(reader); count > 0; count--) numbers.push(reader.varint())
  return numbers
}

function readAppend(reader: ByteReader, partition: number, term: number): Append {
  const last = reader.varint()
  const prevIndex = last - reader.varint()
  const commit = last - reader.varint()
  const prevTerm = term - reader.varint()
  const followerBoot = reader.varint()
  if (prevIndex < 0 || commit < 0 || prevTerm < 0)
    throw new MalformedFrameError(reader.position, 'a delta-encoded number is negative')
  return {
    kind: 'append',
    partition,
    term,
    prevIndex,
    prevTerm,
    commit,
    last,
    followerBoot,
    entries: readEntries(reader),
  }
}

function readSnapshotChunk(reader: ByteReader, partition: number, term: number): SnapshotChunk {
  const snapshot = reader.varint()
  const index = reader.varint()
  const from = readId(reader)
  const resume = readResume(reader)
  const last = reader.varint()
  const time = reader.varint()
  const end = reader.u8() === 0 ? undefined : readId(reader)
  const entries = end === undefined ? [] : readEntries(reader)
  const writes = reader.bytes(reader.varint())
  return { kind: 'snapshotChunk', partition, term, snapshot, index, from, resume, last, time, end, entries, writes }
}

const readResume = (reader: ByteReader) => (reader.u8() === 0 ? undefined : readResumePoint(reader))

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

function readHeartbeatAck(reader: ByteReader): HeartbeatAck {
  const boot = reader.varint()
  const sentMs = reader.varint() / 1000
  const version = reader.varint()
  const refuses = reader.u8() === 1
  const size = reader.varint()
  const ack = { kind: 'heartbeatAck', boot, sentMs, version, refuses } as const
  if (size === 0) return { ...ack, followedTerms: undefined }
  const followedTerms = new Map<number, number>()
  for (let count = size - 1; count > 0; count--) followedTerms.set(reader.varint(), reader.varint())
  return { ...ack, followedTerms }
}
