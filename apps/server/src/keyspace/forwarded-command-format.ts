import { Buffer } from 'node:buffer'
import { hash } from 'node:crypto'
import {
  ByteReader,
  ByteWriter,
  type EncodedCommand,
  sharedVersionOf,
  WriteCursor,
  WriteListBuilder,
} from '@caskade/cluster/internal'
import {
  CaskadeError,
  type Entry,
  type IndexWork,
  type IndexWorkDone,
  OwnedMemory,
  ownedTogetherMax,
  SliceCopier,
  viewOf,
  writtenAtOf,
} from '@caskade/engine'
import { decodeMemberCursor, encodeMemberCursor, type MemberCursor, type MemberPage } from '@caskade/engine/internal'
import type { CommandArguments } from './command-arguments.js'
import type { Condition } from './condition.js'
import type { FailedCondition, OperationsOutcome, RecordOperation, WatchedKey } from './operations.js'
import { RequestError } from './request-error.js'

/*
 * Encodes and decodes the commands that a node forwards to a partition's leader, and their replies:
 * docs/internals/server.md#forwarded-command-format
 */

/** The first byte of a command. */
export const commandKind = {
  versions: 0,
  transaction: 1,
  redis2: 2,
  redis3: 3,
  reads: 4,
  operations: 5,
  fence: 16,
  indexWork: 17,
  garbageStep: 18,
  members: 19,
  inLane: 20,
  evictionStep: 21,
  leased: 22,
  deletions: 23,
  memberPage: 24,
  reservation: 25,
  pipeline: 26,
  moveWrite: 27,
  postponement: 28,
} as const

/** Flag in the database byte of a forwarded script: the last argument is the name of the user who runs the script. */
export const hasUserFlag = 0x80

const headerBytes = 6
const lengthBytes = 4

const shared = new ByteWriter()

/**
 * Empties and returns the writer that the encoders of peer requests share. Sharing avoids allocating an ArrayBuffer, which
 * takes longer than reading a record. Call `takeBytes` before encoding anything else.
 */
export function sharedWriter(): ByteWriter {
  shared.clear()
  return shared
}

/**
 * Returns a copy of the written bytes and clears the writer, which releases its buffer if the buffer has grown large.
 */
export function takeBytes(writer: ByteWriter): Uint8Array {
  const bytes = writer.copy()
  writer.clear()
  return bytes
}

/**
 * Encodes a Redis command whose reply must use RESP version `protocol`. If `indexes` is given, only those arguments are
 * included.
 */
export function encodeRedisCommand(
  protocol: 2 | 3,
  database: number,
  args: CommandArguments,
  indexes?: readonly number[],
): Buffer {
  const { bytes, start, end } = encodeArguments(protocol, database, args, indexes)
  return (bytes === commandMemory.bytes ? commandMemory.take(start, end - start) : bytes) as Buffer
}

const encoded = { bytes: new Uint8Array() as Uint8Array, start: 0, end: 0 }
const commandMemory = new OwnedMemory(120 << 10)
const copier = new SliceCopier()

/**
 * Encodes like `encodeRedisCommand`, but returns offsets to avoid allocating a view. The returned object is reused by
 * the next call.
 */
export function encodeArguments(
  kind: 2 | 3,
  database: number,
  args: CommandArguments,
  indexes?: readonly number[],
): EncodedCommand {
  const count = indexes?.length ?? args.count
  let size = headerBytes + lengthBytes * count
  for (let i = 0; i < count; i++) size += args.length(indexes?.[i] ?? i)
  const isShort = size <= ownedTogetherMax
  const start = isShort ? commandMemory.reserve(size) : 0
  const bytes = isShort ? commandMemory.bytes : Buffer.allocUnsafeSlow(size)
  const view = isShort ? commandMemory.view : viewOf(bytes)
  bytes[start] = kind
  bytes[start + 1] = database
  view.setUint32(start + 2, count, true)
  let at = start + headerBytes + lengthBytes * count
  for (let i = 0; i < count; i++) {
    const index = indexes?.[i] ?? i
    view.setUint32(start + headerBytes + lengthBytes * i, args.length(index), true)
    copier.copy(args.bytes, args.start(index), args.end(index), bytes, view, at)
    at += args.length(index)
  }
  encoded.bytes = bytes
  encoded.start = start
  encoded.end = at
  return encoded
}

export const isRedisCommand = ({ bytes, start, end }: EncodedCommand): boolean =>
  start < end && (bytes[start] === commandKind.redis2 || bytes[start] === commandKind.redis3)

/**
 * The byte array that `readRedisCommand` decoded last, and a Buffer over its entire ArrayBuffer. They are cached so
 * that the next command in the same memory needs no new Buffer.
 */
let source: Uint8Array | undefined
let sourceOffset = 0
let memory: ArrayBufferLike | undefined
let memoryBuffer = Buffer.alloc(0) as Buffer

/**
 * Points `args` at the arguments of the encoded command that begins at `at`, without copying them. Returns the
 * command's database byte.
 */
export function readRedisCommand(bytes: Uint8Array, args: CommandArguments, at = 0): number {
  // Commands that arrive in one peer message share an ArrayBuffer. Reuse one Buffer for all of them, which also lets
  // the store prefetch their keys together.
  if (bytes !== source) {
    const { buffer } = bytes
    if (buffer !== memory) memoryBuffer = Buffer.from(buffer)
    memory = buffer
    source = bytes
    sourceOffset = bytes.byteOffset
  }
  args.bytes = memoryBuffer
  args.count = 0
  const count = readU32(bytes, at + 2)
  let start = sourceOffset + at + headerBytes + lengthBytes * count
  for (let i = 0; i < count; i++) {
    const end = start + readU32(bytes, at + headerBytes + lengthBytes * i)
    args.add(start, end)
    start = end
  }
  return bytes[at + 1]!
}

const readU32 = (bytes: Uint8Array, at: number): number =>
  (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0

// Formats for WATCH (fetching key versions) and EXEC (running queued commands)

/** Encodes a request for the versions of these stored keys, which already include any database prefix. */
export function encodeStoredVersionsRequest(keys: readonly Uint8Array[]): Uint8Array {
  const writer = sharedWriter()
  writer.u8(commandKind.versions)
  writer.u8(0)
  writer.u32(keys.length)
  for (const { length } of keys) writer.u32(length)
  for (const key of keys) writer.bytes(key)
  return takeBytes(writer)
}

export function encodeVersions(versions: readonly number[]): Uint8Array {
  const writer = sharedWriter()
  writer.u8(replyKind.done)
  for (const version of versions) writer.varint(version)
  return takeBytes(writer)
}

export function decodeVersions(reply: Uint8Array): number[] {
  const reader = successReader(reply)
  const versions: number[] = []
  while (reader.remaining > 0) versions.push(reader.varint())
  return versions
}

/**
 * Encodes commands that run atomically unless a watched key has changed. `watched` maps latin1 keys to their expected
 * versions.
 */
export function encodeTransaction(watched: ReadonlyMap<string, number>, commands: readonly Uint8Array[]): Uint8Array {
  const writer = new ByteWriter()
  writer.u8(commandKind.transaction)
  writer.varint(watched.size)
  for (const [key, version] of watched) {
    writer.varint(version)
    writer.shortBytes(Buffer.from(key, 'latin1'))
  }
  for (const command of commands) writer.longBytes(command)
  return writer.buffer.subarray(0, writer.length)
}

const groupWriter = new ByteWriter()

/** Encodes `count` commands, starting at index `first`, in the format of `encodeTransaction` without watched keys. */
export function encodeCommands(
  protocol: 2 | 3,
  database: number,
  commands: readonly CommandArguments[],
  first: number,
  count: number,
): EncodedCommand {
  groupWriter.clear()
  groupWriter.u8(commandKind.transaction)
  groupWriter.varint(0)
  for (let i = first; i < first + count; i++) {
    const { bytes, start, end } = encodeArguments(protocol, database, commands[i]!)
    groupWriter.u32(end - start)
    groupWriter.slice(bytes, start, end)
  }
  return { bytes: commandMemory.copy(groupWriter.buffer, 0, groupWriter.length), start: 0, end: groupWriter.length }
}

export interface ForwardedTransaction {
  readonly watched: readonly WatchedKey[]
  readonly commands: readonly Uint8Array[]
}

export function decodeTransaction(command: Uint8Array): ForwardedTransaction {
  const reader = readerOf(command)
  const watched: WatchedKey[] = []
  for (let count = reader.varint(); count > 0; count--)
    watched.push({ version: reader.varint(), key: reader.shortBytes() })
  const commands: Uint8Array[] = []
  while (reader.remaining > 0) commands.push(reader.longBytes())
  return { watched, commands }
}

/** Encodes the replies to a transaction's commands. Pass `undefined` if a watched key has changed. */
export function encodeReplies(replies: readonly Uint8Array[] | undefined): Uint8Array {
  const writer = new ByteWriter((replies ?? []).reduce((sum, { length }) => sum + 4 + length, 2))
  writer.u8(replyKind.done)
  writer.u8(replies === undefined ? 0 : 1)
  for (const reply of replies ?? []) writer.longBytes(reply)
  return writer.buffer.subarray(0, writer.length)
}

export function decodeReplies(reply: Uint8Array): Uint8Array[] | undefined {
  const reader = successReader(reply)
  if (reader.u8() === 0) return undefined
  const replies: Uint8Array[] = []
  while (reader.remaining > 0) replies.push(reader.longBytes())
  return replies
}

// Format of commands with an idempotency token. A token is an id that a client reuses (`lane`), plus a counter that
// distinguishes the commands sent under that id (`serial`).

export interface LaneToken {
  readonly lane: Uint8Array
  readonly serial: number
}

/**
 * Wraps a command in its idempotency token. With an empty `command`, the request queries the outcome of the earlier
 * command with this token.
 */
export function encodeLaneCommand({ lane, serial }: LaneToken, command: Uint8Array): Uint8Array {
  const head = new ByteWriter(64)
  head.u8(commandKind.inLane)
  head.shortBytes(lane)
  head.varint(serial)
  return Buffer.concat([head.buffer.subarray(0, head.length), command])
}

export function decodeLaneCommand(bytes: Uint8Array): LaneToken & { readonly command: Uint8Array } {
  const reader = readerOf(bytes)
  return { lane: reader.shortBytes(), serial: reader.varint(), command: reader.bytes(reader.remaining) }
}

// Format of the barrier command, which asks whether a leader has adopted a new topology, such as one with changed
// buckets

/**
 * Encodes a barrier command, which changes no record. The reply is one byte: 1 if the leader's topology has reached
 * `epoch`, otherwise 0.
 */
export function encodeFence(epoch: number): Uint8Array {
  const writer = sharedWriter()
  writer.u8(commandKind.fence)
  writer.varint(epoch)
  return takeBytes(writer)
}

export const decodeFence = (command: Uint8Array): number => readerOf(command).varint()

// Formats for bulk deletions (as in FLUSHALL) and for index maintenance

function writeKeys(writer: ByteWriter, keys: readonly Uint8Array[]): Uint8Array {
  for (const key of keys) writer.shortBytes(key)
  return takeBytes(writer)
}

function readKeys(reader: ByteReader): Uint8Array[] {
  const keys: Uint8Array[] = []
  while (reader.remaining > 0) keys.push(reader.shortBytes())
  return keys
}

/** Encodes the deletion of these keys. The reply is an empty list of versions. */
export function encodeDeletions(keys: readonly Uint8Array[]): Uint8Array {
  const writer = sharedWriter()
  writer.u8(commandKind.deletions)
  return writeKeys(writer, keys)
}

export const decodeDeletions = (command: Uint8Array): Uint8Array[] => readKeys(readerOf(command))

/** Encodes the addition of `leadMs` to the expiries of these keys. The reply is an empty list of versions. */
export function encodePostponement(leadMs: number, keys: readonly Uint8Array[]): Uint8Array {
  const writer = sharedWriter()
  writer.u8(commandKind.postponement)
  writer.u53(leadMs)
  return writeKeys(writer, keys)
}

export function decodePostponement(command: Uint8Array): { leadMs: number; keys: Uint8Array[] } {
  const reader = readerOf(command)
  return { leadMs: reader.u53(), keys: readKeys(reader) }
}

export interface ForwardedIndexWork extends Pick<IndexWork, 'action' | 'keys'> {
  readonly index?: { readonly number: number } | undefined
}

/**
 * Encodes a command that adds, removes or checks index entries. It includes only the first keys, up to about 1 MiB of
 * them. The index is identified by its number.
 */
export function encodeIndexWork({ action, index, keys }: ForwardedIndexWork): Uint8Array {
  const writer = sharedWriter()
  writer.u8(commandKind.indexWork)
  writer.u8(indexActions.indexOf(action))
  writer.varint(index?.number ?? 0)
  let count = 0
  for (let bytes = 0; count < keys.length && bytes < 1 << 20; count++) bytes += keys[count]!.length
  return writeKeys(writer, keys.slice(0, count))
}

const indexActions = ['add', 'find-missing', 'find-extra', 'remove'] as const

export function decodeIndexWork(command: Uint8Array): Omit<IndexWork, 'index'> & { number: number } {
  const reader = readerOf(command)
  return { action: indexActions[reader.u8()]!, number: reader.varint(), keys: readKeys(reader) }
}

export function encodeIndexWorkDone({ count, found }: IndexWorkDone): Uint8Array {
  const writer = sharedWriter()
  writer.u8(replyKind.done)
  writer.varint(count)
  return writeKeys(writer, found)
}

export function decodeIndexWorkDone(reply: Uint8Array): IndexWorkDone {
  const reader = successReader(reply)
  return { count: reader.varint(), found: readKeys(reader) }
}

// Formats for batch reads, and for lists of get, put, delete and check operations

const operationTypes: readonly RecordOperation['type'][] = ['put', 'delete', 'get', 'check']
const conditionKinds = ['equals', 'differs', 'exists'] as const
const fingerprintBytes = 32
const noFingerprint = new Uint8Array()

/** Encodes a read of these keys. The reply stops before the record that would take its values over `bytesMax` bytes. */
export function encodeReads(keys: readonly Uint8Array[], bytesMax: number): Uint8Array {
  const writer = sharedWriter()
  writer.u8(commandKind.reads)
  writer.varint(bytesMax)
  for (const key of keys) writer.shortBytes(key)
  return takeBytes(writer)
}

export function decodeReads(command: Uint8Array): { keys: Uint8Array[]; bytesMax: number } {
  const reader = readerOf(command)
  const bytesMax = reader.varint()
  const keys: Uint8Array[] = []
  while (reader.remaining > 0) keys.push(reader.shortBytes())
  return { keys, bytesMax }
}

/**
 * Encodes a list of operations. Set `hasToken` for a transaction with an idempotency token, which adds a SHA-256 hash
 * of the operations.
 */
export function encodeOperations(operations: readonly RecordOperation[], hasToken = false): Uint8Array {
  const writer = sharedWriter()
  const fingerprint = hasToken ? new Uint8Array(fingerprintBytes) : noFingerprint
  writer.u8(commandKind.operations)
  writer.u8(fingerprint.length)
  writer.bytes(fingerprint)
  const start = writer.length
  for (const { type, key, value, tag, expiresAt, ttlMs, conditions } of operations) {
    writer.u8(operationTypes.indexOf(type) | (tag << 4))
    writer.varint(expiresAt)
    writer.varint(ttlMs)
    writer.varint(conditions.length)
    for (const condition of conditions) {
      const versions = condition.kind === 'exists' ? [] : condition.versions
      writer.u8(conditionKinds.indexOf(condition.kind))
      writer.varint(versions.length)
      for (const version of versions) writer.varint(version)
    }
    writer.shortBytes(key)
    writer.longBytes(value)
  }
  const command = takeBytes(writer)
  if (hasToken) command.set(hash('sha256', command.subarray(start), 'buffer'), start - fingerprintBytes)
  return command
}

/**
 * Returns the hash of the operations from an `operations` command or its reply. It is empty if there is no idempotency
 * token. Comparing the two hashes shows whether the reply stored for a token belongs to this command.
 */
export const fingerprintOf = (bytes: Uint8Array): Uint8Array =>
  bytes[1] === 0 ? noFingerprint : bytes.subarray(2, 2 + bytes[1]!)

export function decodeOperations(command: Uint8Array): RecordOperation[] {
  const reader = readerOf(command)
  reader.skip(reader.u8())
  const operations: RecordOperation[] = []
  while (reader.remaining > 0) {
    const flags = reader.u8()
    const expiresAt = reader.varint()
    const ttlMs = reader.varint()
    const conditions: Condition[] = []
    for (let count = reader.varint(); count > 0; count--) {
      const kind = conditionKinds[reader.u8()]!
      const versions: number[] = []
      for (let left = reader.varint(); left > 0; left--) versions.push(reader.varint())
      conditions.push(kind === 'exists' ? { kind } : { kind, versions })
    }
    const type = operationTypes[flags & 15]!
    const key = reader.shortBytes()
    operations.push({ type, key, value: reader.longBytes(), tag: flags >>> 4, expiresAt, ttlMs, conditions })
  }
  return operations
}

/** Returns a reader positioned after the kind byte. */
export function readerOf(bytes: Uint8Array): ByteReader {
  const reader = new ByteReader()
  reader.reset(bytes, 1)
  return reader
}

// Formats of the leader's replies

/** The first byte of a reply. */
const replyKind = { done: 0, failed: 1 } as const

/** Encodes the reply for a command that failed at the leader, for example with a store error. */
export function encodeFailure({ code, message }: { readonly code: string; readonly message: string }): Uint8Array {
  return Buffer.concat([Uint8Array.of(replyKind.failed), Buffer.from(JSON.stringify({ code, message }))])
}

function successReader(reply: Uint8Array): ByteReader {
  throwIfFailed(reply)
  return readerOf(reply)
}

/** Throws the leader's error if the reply reports a failure. */
function throwIfFailed(reply: Uint8Array): void {
  if (reply[0] === replyKind.done) return
  const { code, message } = JSON.parse(Buffer.from(reply.subarray(1)).toString()) as CaskadeError
  throw new CaskadeError(code, message)
}

const list = new WriteListBuilder()

export type AddEntry = (key: Uint8Array, entry: Entry | undefined) => void

const addEntry: AddEntry = (key, entry) => {
  if (entry === undefined) return list.delete(key, 0, key.length)
  const { value, expiresAt, tag, writtenAt, version } = entry
  list.put(key, 0, key.length, value, 0, value.length, expiresAt, tag, writtenAt === 0 ? 0 : version)
}

/**
 * Encodes the reply to a `reads` command in the format of a write batch: a put for each record found, and a deletion
 * for each missing one. `read` passes them one at a time, so that large values are not all held twice.
 */
export function encodeEntries(read: (add: AddEntry) => void): Uint8Array {
  list.beginMessage(replyKind.done)
  read(addEntry)
  return list.takeMessage()
}

export function decodeEntries(reply: Uint8Array): (Entry | undefined)[] {
  const entries: (Entry | undefined)[] = []
  throwIfFailed(reply)
  for (const cursor = new WriteCursor().begin(reply, 1); cursor.next();)
    entries.push(cursor.isDelete ? undefined : entryAt(cursor))
  return entries
}

export function entryAt(cursor: WriteCursor): Entry {
  const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag } = cursor
  const key = bytes.subarray(keyStart, keyEnd)
  const value = bytes.subarray(valueStart, valueEnd)
  return { key, value, sequence: 0, expiresAt, tag, writtenAt: writtenAtOf(cursor), version: sharedVersionOf(cursor) }
}

/** Encodes the reply to an `operations` command. */
export function encodeOutcome({ failed, version, records }: OperationsOutcome, fingerprint: Uint8Array): Uint8Array {
  const writer = sharedWriter()
  writer.u8(replyKind.done)
  writer.u8(fingerprint.length)
  writer.bytes(fingerprint)
  writer.varint(version)
  writer.varint(failed.length)
  for (const { operation, version: found } of failed) {
    writer.varint(operation)
    writer.varint(found)
  }
  for (const record of records) {
    writer.varint(record?.version ?? 0)
    if (record === undefined) continue
    writer.varint(record.writtenAt)
    writer.varint(record.expiresAt)
    writer.u8(record.tag)
    writer.shortBytes(record.key)
    writer.longBytes(record.value)
  }
  return takeBytes(writer)
}

export function decodeOutcome(reply: Uint8Array, command: Uint8Array): OperationsOutcome {
  const reader = successReader(reply)
  const hasFingerprint = reply[1] !== 0 || command[1] !== 0
  if (hasFingerprint && Buffer.compare(fingerprintOf(reply), fingerprintOf(command)) !== 0)
    throw new RequestError(
      'CASKADE_TOKEN_REUSED',
      'another transaction used this idempotency token in the last 10 minutes: give each transaction a new token',
    )
  reader.skip(reader.u8())
  const version = reader.varint()
  const failed: FailedCondition[] = []
  for (let count = reader.varint(); count > 0; count--)
    failed.push({ operation: reader.varint(), version: reader.varint() })
  const records: (Entry | undefined)[] = []
  while (reader.remaining > 0) {
    const found = reader.varint()
    records.push(found === 0 ? undefined : readRecord(reader, found))
  }
  return { failed, version, records }
}

function readRecord(reader: ByteReader, version: number): Entry {
  const [writtenAt, expiresAt, tag] = [reader.varint(), reader.varint(), reader.u8()]
  return { key: reader.shortBytes(), value: reader.longBytes(), sequence: 0, expiresAt, tag, writtenAt, version }
}

export interface MemberPageRead {
  readonly key: Buffer
  readonly cursor: MemberCursor | undefined
  readonly limit: number
}

const memberPageHeaderBytes = 5

export function encodeMemberPageRead({ key, cursor, limit }: MemberPageRead): Uint8Array {
  const header = Buffer.alloc(memberPageHeaderBytes)
  const text = cursor === undefined ? '' : encodeMemberCursor(cursor)
  header[0] = commandKind.memberPage
  header.writeUInt16LE(limit, 1)
  header.writeUInt16LE(text.length, 3)
  return Buffer.concat([header, Buffer.from(text), key])
}

export function decodeMemberPageRead(command: Uint8Array): MemberPageRead {
  const bytes = Buffer.from(command)
  const keyStart = memberPageHeaderBytes + bytes.readUInt16LE(3)
  const text = bytes.toString('latin1', memberPageHeaderBytes, keyStart)
  const cursor = text === '' ? undefined : decodeMemberCursor(text)
  return { key: bytes.subarray(keyStart), cursor, limit: bytes.readUInt16LE(1) }
}

/** Encodes the reply to a `memberPage` command. Pass `undefined` if the key holds no collection. */
export const encodeMemberPage = (page: MemberPage | undefined): Uint8Array =>
  Buffer.concat([Uint8Array.of(replyKind.done), Buffer.from(JSON.stringify(page ?? null))])

export const decodeMemberPage = (reply: Uint8Array): MemberPage | undefined =>
  JSON.parse(Buffer.from(reply).toString('utf8', successReader(reply).position)) ?? undefined
