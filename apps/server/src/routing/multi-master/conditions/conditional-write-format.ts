import type { RestoredRecord, ValueResult } from '@caskade/cluster/internal'
import { commandKind, readerOf, sharedWriter, takeBytes } from '../../../keyspace/forwarded-command-format.js'
import { RequestError, type RequestErrorCode } from '../../../keyspace/request-error.js'

// Encodes conditional writes and the reservations of their timestamps: docs/internals/cluster/conditions.md#conditional-write-format

/** The first byte of a peer request that carries a conditional write. */
export const conditionalWriteKind = 2

export interface KeyCommand {
  /** An encoded Redis command, EXEC, list of operations or pipeline, which uses only one key. */
  readonly command: Uint8Array
  /** Whether the command computes its value from the old one, and so must refuse a key with siblings. */
  readonly modifies: boolean
  /** Whether the command only deletes, and so needs no value. */
  readonly isHeadOnly?: boolean | undefined
}

export interface ConditionalWrite extends KeyCommand {
  readonly key: Uint8Array
  /** The write quorum that the client has asked for, or 0. */
  readonly w: number
  /** The siblings that the write replaces. By default, it replaces all. */
  readonly context?: Uint8Array | undefined
  /** Siblings to write instead of the command's value. */
  readonly siblings?: RestoredRecord['values'] | undefined
}

export interface ConditionalResult {
  /** The command's reply. */
  readonly reply: Uint8Array
  /** The new state of the key, or `undefined` if the command wrote nothing or was not the last of its batch. */
  readonly written: ValueResult | undefined
}

export interface ForwardedWrite {
  readonly write: ConditionalWrite
  readonly remainingMs: number
  /** The client's deadline, on the wall clock of the node that received the request. */
  readonly endsAtMs: number
}

const noBytes = new Uint8Array()
/** What a request needs of the key's values. Release 0.6.0 takes `none` for `latest`. */
const valueUse = { latest: 0, modifies: 1, none: 2 } as const

export function encodeRequest({ write, remainingMs, endsAtMs }: ForwardedWrite): Uint8Array {
  const writer = sharedWriter()
  writer.u8(conditionalWriteKind)
  writer.varint(Math.floor(remainingMs))
  writer.varint(Math.ceil(endsAtMs))
  writer.u8(write.w)
  writer.u8(write.modifies ? valueUse.modifies : write.isHeadOnly ? valueUse.none : valueUse.latest)
  writer.shortBytes(write.key)
  writer.longBytes(write.context ?? noBytes)
  writer.longBytes(write.command)
  for (const { expiresAt, value } of write.siblings ?? []) {
    writer.varint(expiresAt)
    writer.longBytes(value)
  }
  return takeBytes(writer)
}

/** Decodes a request. The result points into `bytes`. */
export function decodeRequest(bytes: Uint8Array): ForwardedWrite {
  const reader = readerOf(bytes)
  const [remainingMs, endsAtMs, w, use] = [reader.varint(), reader.varint(), reader.u8(), reader.u8()]
  const [key, context, command] = [reader.shortBytes(), reader.longBytes(), reader.longBytes()]
  const siblings = []
  while (reader.remaining > 0) siblings.push({ expiresAt: reader.varint(), value: reader.longBytes() })
  const write = {
    key,
    command,
    modifies: use === valueUse.modifies,
    isHeadOnly: use === valueUse.none || undefined,
    w,
    context: context.length === 0 ? undefined : context,
    siblings: siblings.length === 0 ? undefined : siblings,
  }
  return { write, remainingMs, endsAtMs }
}

/** Combines Redis commands and EXECs that may share a write. The reply has the replies of those that have run. */
export function encodePipeline(commands: readonly KeyCommand[]): KeyCommand {
  const writer = sharedWriter()
  writer.u8(commandKind.pipeline)
  for (const { command, modifies } of commands) {
    writer.u8(Number(modifies))
    writer.longBytes(command)
  }
  return { command: takeBytes(writer), modifies: commands.some(({ modifies }) => modifies) }
}

export const isPipeline = (command: Uint8Array): boolean => command[0] === commandKind.pipeline

export function decodePipeline(bytes: Uint8Array): KeyCommand[] {
  const reader = readerOf(bytes)
  const commands: KeyCommand[] = []
  while (reader.remaining > 0) commands.push({ modifies: reader.u8() === 1, command: reader.longBytes() })
  return commands
}

/** The first byte of a response. An empty response means that the write has not run, and may be sent again. */
const responseKind = { unwritten: 0, written: 1, failed: 2 } as const

export function encodeResponse(result: ConditionalResult | undefined): Uint8Array {
  if (result === undefined) return noBytes
  const { reply, written } = result
  const writer = sharedWriter()
  writer.u8(written === undefined ? responseKind.unwritten : responseKind.written)
  writer.longBytes(reply)
  if (written === undefined) return takeBytes(writer)
  writer.varint(written.version)
  writer.varint(written.timestampMs)
  writer.longBytes(written.context)
  for (const { timestampMs, expiresAt, value } of written.values) {
    writer.varint(timestampMs)
    writer.varint(expiresAt)
    writer.longBytes(value)
  }
  return takeBytes(writer)
}

export const encodeFailedResponse = ({ code, message }: Pick<RequestError, 'code' | 'message'>): Uint8Array =>
  Buffer.concat([Uint8Array.of(responseKind.failed), Buffer.from(JSON.stringify({ code, message }))])

/** Returns `undefined` if the write has not run, and throws the leader's error if it has failed. */
export function decodeResponse(bytes: Uint8Array): ConditionalResult | undefined {
  if (bytes.length === 0) return undefined
  if (bytes[0] === responseKind.failed) {
    const failure: { code: RequestErrorCode; message: string } = JSON.parse(Buffer.from(bytes).toString('utf8', 1))
    throw new RequestError(failure.code, failure.message)
  }
  const reader = readerOf(bytes)
  const reply = reader.longBytes()
  if (bytes[0] === responseKind.unwritten) return { reply, written: undefined }
  const [version, timestampMs, context] = [reader.varint(), reader.varint(), reader.longBytes()]
  const values = []
  while (reader.remaining > 0)
    values.push({ timestampMs: reader.varint(), expiresAt: reader.varint(), value: reader.longBytes() })
  return { reply, written: { status: 'ok', version, timestampMs, context, values } }
}

/** What the leaders of a partition have reserved for conditional writes. */
export interface Reservation {
  /** The term in which the leadership that made the latest reservation began. */
  readonly term: number
  /** By how many logical ticks a write's timestamp exceeds those of its record, at least. */
  readonly step: number
  /** The latest millisecond that the leaders may use for keys whose timestamps are not later already. */
  readonly ceilingMs: number
}

/** Encodes the value of a reservation record. The same bytes are the strong command that asks for that reservation. */
export function encodeReservation({ term, step, ceilingMs }: Reservation): Uint8Array {
  const writer = sharedWriter()
  writer.u8(commandKind.reservation)
  writer.varint(term)
  writer.varint(step)
  writer.varint(ceilingMs)
  return takeBytes(writer)
}

export function decodeReservation(bytes: Uint8Array): Reservation {
  const reader = readerOf(bytes)
  return { term: reader.varint(), step: reader.varint(), ceilingMs: reader.varint() }
}
