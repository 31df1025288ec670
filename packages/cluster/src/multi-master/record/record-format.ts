import type { Stamp } from '../../port/client-request.js'
import {
  counterMax,
  findCounter,
  findVectorProblem,
  readActor,
  readCounter,
  readU32,
  readU48,
  readVector,
  vectorEntryBytes,
  writeEntry,
  writeU32,
  writeU48,
  writeVector,
} from '../causality/vector-bytes.js'
import { RecordError } from './record-error.js'
import type { RecordState, Sibling } from './record-state.js'

/**
 * First byte of every record. The encoding is canonical, so equal states have equal bytes. See
 * docs/internals/cluster/multi-master-formats.md#record-format.
 */
export const recordMagic = 0xc1

/** Offsets from the start of a record. */
export const historyCountAt = 1
export const siblingCountAt = 3
export const historyAt = 5

/** Offsets from the start of a sibling. Its dot is at offset 0. */
export const stampMsAt = 13
const stampLogicalAt = 19
export const flagsAt = 21
export const siblingFixedBytes = 22

export const tombstoneFlag = 1
export const expiresFlag = 2
export const requestFlag = 4
export const revisionFlag = 8
export const eventualFlag = 16

/** The latest expiry that fits into 48 bits. */
export const expiresAtMax = 2 ** 48 - 1
const historyEntriesMax = 0xffff
/**
 * Maximum number of version vector entries after a new write. It is low enough that merges of several such records
 * still fit the format. Real version vectors have a few tens of entries.
 */
const mintedEntriesMax = 1 << 14

const lengthBytes = 4
const requestBytes = 8
const stampBytes = 8

export const historyEntriesOf = (record: Uint8Array): number =>
  (record[historyCountAt]! << 8) | record[historyCountAt + 1]!
export const siblingCountOf = (record: Uint8Array): number =>
  (record[siblingCountAt]! << 8) | record[siblingCountAt + 1]!
/** Offset of the first sibling. */
export const siblingsAt = (record: Uint8Array): number => historyAt + historyEntriesOf(record) * vectorEntryBytes

export const readStampMs = (bytes: Uint8Array, sibling: number): number => readU48(bytes, sibling + stampMsAt)
export const readStampLogical = (bytes: Uint8Array, sibling: number): number =>
  (bytes[sibling + stampLogicalAt]! << 8) | bytes[sibling + stampLogicalAt + 1]!

/** Size of a sibling without its value. */
export const siblingHeaderBytes = (flags: number): number =>
  siblingFixedBytes +
  (flags & expiresFlag ? 6 : 0) +
  (flags & revisionFlag ? stampBytes : 0) +
  (flags & requestFlag ? requestBytes : 0) +
  lengthBytes

/** Offset of the sibling's time of revision or, if it is no revision, of its timestamp. */
export function writtenAtOffset(bytes: Uint8Array, sibling: number): number {
  const flags = bytes[sibling + flagsAt]!
  return sibling + (flags & revisionFlag ? siblingFixedBytes + (flags & expiresFlag ? 6 : 0) : stampMsAt)
}

export const readWrittenMs = (bytes: Uint8Array, sibling: number): number =>
  readU48(bytes, writtenAtOffset(bytes, sibling))

export function readWrittenLogical(bytes: Uint8Array, sibling: number): number {
  const at = writtenAtOffset(bytes, sibling)
  return (bytes[at + 6]! << 8) | bytes[at + 7]!
}

export const readValueStart = (bytes: Uint8Array, sibling: number): number =>
  sibling + siblingHeaderBytes(bytes[sibling + flagsAt]!)

/** Offset of the end of a sibling, which is the end of its value. */
export function readSiblingEnd(bytes: Uint8Array, sibling: number): number {
  const valueStart = readValueStart(bytes, sibling)
  return valueStart + readU32(bytes, valueStart - lengthBytes)
}

/** Returns the sibling's expiry time, or 0 if it never expires. */
export const readExpiresAt = (bytes: Uint8Array, sibling: number): number =>
  bytes[sibling + flagsAt]! & expiresFlag ? readU48(bytes, sibling + siblingFixedBytes) : 0

const readRequestAt = (bytes: Uint8Array, sibling: number) =>
  readValueStart(bytes, sibling) - lengthBytes - requestBytes

/** Returns the high half of the sibling's request id. Both halves are 0 if there is none. */
export const readRequestHigh = (bytes: Uint8Array, sibling: number): number =>
  bytes[sibling + flagsAt]! & requestFlag ? readU32(bytes, readRequestAt(bytes, sibling)) : 0
export const readRequestLow = (bytes: Uint8Array, sibling: number): number =>
  bytes[sibling + flagsAt]! & requestFlag ? readU32(bytes, readRequestAt(bytes, sibling) + 4) : 0

/** Whether the sibling has this request id. Always false for a sibling without one. */
export const hasRequestId = (bytes: Uint8Array, sibling: number, requestHigh: number, requestLow: number): boolean =>
  (bytes[sibling + flagsAt]! & requestFlag) !== 0 &&
  readRequestLow(bytes, sibling) === requestLow &&
  readRequestHigh(bytes, sibling) === requestHigh

export function encodedSiblingBytes(sibling: Sibling): number {
  return siblingHeaderBytes(flagsOf(sibling)) + sibling.value.length
}

export function encodedRecordBytes(state: RecordState): number {
  let bytes = historyAt + (state.history.length / 2) * vectorEntryBytes
  for (const sibling of state.siblings) bytes += encodedSiblingBytes(sibling)
  return bytes
}

function flagsOf(sibling: Sibling): number {
  return (
    (sibling.tombstone ? tombstoneFlag : 0) |
    (sibling.expiresAt === 0 ? 0 : expiresFlag) |
    (sibling.revisedAt === undefined ? 0 : revisionFlag) |
    (sibling.isEventual ? eventualFlag : 0) |
    ((sibling.requestHigh | sibling.requestLow) === 0 ? 0 : requestFlag)
  )
}

export function writeRecordHeader(bytes: Uint8Array, historyEntries: number, siblings: number): void {
  if (historyEntries > historyEntriesMax)
    throw new RecordError(
      'CASKADE_BAD_CONTEXT',
      `the vector clock of this key has too many entries (${historyEntries}), because a client has sent an ` +
        'invalid causal context',
    )
  bytes[0] = recordMagic
  bytes[historyCountAt] = historyEntries >>> 8
  bytes[historyCountAt + 1] = historyEntries
  bytes[siblingCountAt] = siblings >>> 8
  bytes[siblingCountAt + 1] = siblings
}

function writeStamp(bytes: Uint8Array, at: number, { stampMs, stampLogical }: Stamp): number {
  writeU48(bytes, at, stampMs)
  bytes[at + 6] = stampLogical >>> 8
  bytes[at + 7] = stampLogical
  return at + stampBytes
}

/** Writes a sibling and returns the offset of its end. */
export function writeSibling(bytes: Uint8Array, at: number, sibling: Sibling): number {
  writeEntry(bytes, at, sibling.actor, sibling.counter)
  writeStamp(bytes, at + stampMsAt, sibling)
  const flags = flagsOf(sibling)
  bytes[at + flagsAt] = flags
  let end = at + siblingFixedBytes
  if (flags & expiresFlag) {
    writeU48(bytes, end, sibling.expiresAt)
    end += 6
  }
  if (sibling.revisedAt !== undefined) end = writeStamp(bytes, end, sibling.revisedAt)
  if (flags & requestFlag) {
    writeU32(bytes, end, sibling.requestHigh)
    writeU32(bytes, end + 4, sibling.requestLow)
    end += requestBytes
  }
  writeU32(bytes, end, sibling.value.length)
  end += lengthBytes
  bytes.set(sibling.value, end)
  return end + sibling.value.length
}

export function encodeRecord(state: RecordState): Uint8Array {
  const bytes = Buffer.allocUnsafe(encodedRecordBytes(state))
  writeRecordHeader(bytes, state.history.length / 2, state.siblings.length)
  let end = writeVector(bytes, historyAt, state.history)
  for (const sibling of state.siblings) end = writeSibling(bytes, end, sibling)
  return bytes
}

/** Decodes the sibling at this offset. The bytes must have passed `checkRecord`. The value is a view. */
export function readSibling(bytes: Uint8Array, at: number): Sibling {
  const flags = bytes[at + flagsAt]!
  const valueStart = readValueStart(bytes, at)
  return {
    actor: readActor(bytes, at),
    counter: readCounter(bytes, at),
    stampMs: readStampMs(bytes, at),
    stampLogical: readStampLogical(bytes, at),
    revisedAt:
      flags & revisionFlag
        ? { stampMs: readWrittenMs(bytes, at), stampLogical: readWrittenLogical(bytes, at) }
        : undefined,
    isEventual: flags & eventualFlag ? true : undefined,
    expiresAt: readExpiresAt(bytes, at),
    tombstone: (flags & tombstoneFlag) !== 0,
    requestHigh: readRequestHigh(bytes, at),
    requestLow: readRequestLow(bytes, at),
    value: bytes.subarray(valueStart, readSiblingEnd(bytes, at)),
  }
}

/** Decodes a record that has passed `checkRecord`, such as one from the local store. Values are views into `bytes`. */
export function decodeRecord(bytes: Uint8Array): RecordState {
  const siblings: Sibling[] = []
  for (let at = siblingsAt(bytes); siblings.length < siblingCountOf(bytes); at = readSiblingEnd(bytes, at))
    siblings.push(readSibling(bytes, at))
  return { history: readVector(bytes, historyAt, historyEntriesOf(bytes)), siblings }
}

/**
 * Throws CASKADE_CORRUPTION unless the bytes are a canonical record. Every record from the network must pass this
 * check, after which no function in this file reads out of bounds. The cost depends on the number of version vector
 * entries and siblings, not on the size of the values.
 */
export function checkRecord(bytes: Uint8Array): void {
  const problem = findRecordProblem(bytes)
  if (problem !== undefined)
    throw new RecordError('CASKADE_CORRUPTION', `${bytes.length} bytes are not a valid record: ${problem}`)
}

export const isValidRecord = (bytes: Uint8Array): boolean => findRecordProblem(bytes) === undefined

function findRecordProblem(bytes: Uint8Array): string | undefined {
  if (bytes.length < historyAt || bytes[0] !== recordMagic) return `the first byte is not 0x${recordMagic.toString(16)}`
  const siblings = siblingCountOf(bytes)
  const first = siblingsAt(bytes)
  if (siblings === 0) return 'no sibling'
  if (first > bytes.length) return 'the vector clock is truncated'
  const problem = findVectorProblem(bytes, historyAt, historyEntriesOf(bytes))
  if (problem !== undefined) return `a vector clock with ${problem}`
  let at = first
  let actorBefore = 0
  let counterBefore = 0
  for (let i = 0; i < siblings; i++) {
    const flags = bytes[at + flagsAt] ?? 0
    if (at + siblingHeaderBytes(flags) > bytes.length || readSiblingEnd(bytes, at) > bytes.length)
      return 'a sibling is truncated'
    if (flags >= 2 * eventualFlag) return `unknown flags ${flags}`
    if (flags & expiresFlag && readExpiresAt(bytes, at) === 0) return 'an expiry of 0'
    if (flags & revisionFlag && readWrittenMs(bytes, at) === 0) return 'a time of revision of 0'
    if (hasRequestId(bytes, at, 0, 0)) return 'a request id of 0'
    if (flags & tombstoneFlag && readSiblingEnd(bytes, at) > readValueStart(bytes, at))
      return 'a tombstone with a value'
    const actor = readActor(bytes, at)
    const counter = readCounter(bytes, at)
    if (counter === 0 || findCounter(bytes, historyAt, historyEntriesOf(bytes), actor) < counter)
      return 'a dot outside the vector clock'
    if ((actor - actorBefore || counter - counterBefore) <= 0) return 'siblings out of order'
    actorBefore = actor
    counterBefore = counter
    at = readSiblingEnd(bytes, at)
  }
  return at === bytes.length ? undefined : 'bytes after the last sibling'
}

/**
 * Throws CASKADE_BAD_CONTEXT if a new write's dot counter or version vector would not fit the record format. Only
 * forged causal contexts can cause that.
 */
export function checkMintable(counter: number, historyEntries: number): void {
  if (counter > counterMax || historyEntries > mintedEntriesMax)
    throw new RecordError(
      'CASKADE_BAD_CONTEXT',
      'the vector clock of this key is too long, because a client has sent an invalid causal context',
    )
}
