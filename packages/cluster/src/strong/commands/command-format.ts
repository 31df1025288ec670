import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import type { MemberNumber } from '../../port/identity.js'
import { ByteRange, sliceOf } from '../../wire/byte-range.js'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { messageTypeBase } from '../../wire/message-type.js'

/* docs/cluster/strong-formats.md#command-format */

export const strongType = {
  /** Messages of strong partitions: `writeStrong`. */
  partitions: messageTypeBase.strong,
  commands: messageTypeBase.strong + 1,
  commandResponses: messageTypeBase.strong + 2,
  configSteps: messageTypeBase.strong + 3,
  /** What only the other node itself can tell. */
  nodeRequest: messageTypeBase.strong + 4,
  nodeResponse: messageTypeBase.strong + 5,
  /** Of a listing: page-format.ts. */
  pageRequest: messageTypeBase.strong + 6,
  pageResponse: messageTypeBase.strong + 7,
  /** `writeKeepalive`. */
  keepalive: messageTypeBase.strong + 8,
  /** The id of a page request whose leader is still sorting. */
  pagePending: messageTypeBase.strong + 9,
} as const

/** A longer command or reply fits into no message. */
export const forwardedBytesMax = 12 << 20
/** Of a key with its value. The rest is for what commands, replies and entries put around them. */
export const clusterRecordBytesMax: number = forwardedBytesMax - 256

/** A command on its way to the leader of its partition. */
export class ForwardedCommand {
  /** Given by the node that passes it on. */
  id = 0
  partition = 0
  /** It is a step of a transaction: see transaction-format.ts. */
  isStep = false
  /** No earlier command of this node for the partition is under way. Steps and other commands count separately. */
  isFirst = false
  /** See `Asker.client`. */
  client = 0
  /** So long the client still waits. */
  remainingMs = 0
  /** The command is `bytes[start, end)`. */
  bytes: Uint8Array = new Uint8Array()
  start = 0
  end = 0

  get command(): Uint8Array {
    return sliceOf(this)
  }
}

/**
 * - `elsewhere`: the command has not run, and will not.
 * - `refused`: it has written nothing, because the disk of the leader is full.
 * - `too long`: it has no effect, because its reply or its writes have more than 12 MiB.
 * - `locked`: it has not run, because a transaction has locked a key for too long.
 * - `large`: as `elsewhere`, but its node must run it as a large command.
 */
const statuses = ['ok', 'elsewhere', 'uncertain', 'refused', 'too long', 'locked', 'large'] as const
export type CommandStatus = (typeof statuses)[number]

/** What became of a command that was passed on. */
export class CommandResponse {
  id = 0
  partition = 0
  status: CommandStatus = 'ok'
  /** The client has seen the partition up to this version. 0 if the command has not run. */
  version = 0
  reply: ByteRange = new ByteRange()
}

export function writeCommand(
  writer: ByteWriter,
  { id, partition, isStep, isFirst, client, remainingMs, bytes, start, end }: ForwardedCommand,
): void {
  writer.varint(id)
  writer.varint(partition)
  writer.u8(Number(isFirst) | (Number(isStep) << 1))
  writer.varint(client)
  writer.varint(remainingMs)
  writer.varint(end - start)
  writer.slice(bytes, start, end)
}

/** The command is a part of the frame. */
export function readCommand(reader: ByteReader, into: ForwardedCommand): ForwardedCommand {
  into.id = reader.varint()
  into.partition = reader.varint()
  const flags = reader.u8()
  into.isFirst = (flags & 1) !== 0
  into.isStep = (flags & 2) !== 0
  into.client = reader.varint()
  into.remainingMs = reader.varint()
  into.bytes = reader.source
  into.start = reader.skip(reader.varint())
  into.end = reader.position
  return into
}

export function writeResponse(writer: ByteWriter, { id, partition, status, version, reply }: CommandResponse): void {
  writer.varint(id)
  writer.varint(partition)
  writer.u8(status === 'ok' ? 0 : statuses.indexOf(status))
  writer.varint(version)
  writer.varint(reply.length)
  writer.slice(reply.bytes, reply.start, reply.end)
}

export function readResponse(reader: ByteReader, into: CommandResponse): CommandResponse {
  into.id = reader.varint()
  into.partition = reader.varint()
  const status = statuses[reader.u8()]
  if (status === undefined) throw new MalformedFrameError(reader.position, 'an unknown status of a command')
  into.status = status
  into.version = reader.varint()
  into.reply.set(reader.source, reader.skip(reader.varint()), reader.position)
  return into
}

/** A change of rows that the sender wishes. */
export function writeConfigStep(writer: ByteWriter, step: ConfigStep): void {
  writer.varint(step.partition)
  writer.varint(step.term)
  const { leader, owners = [] } = 'settled' in step ? { leader: 0 } : step
  writer.varint(leader)
  writer.varint(owners.length)
  for (const replica of owners) writer.varint(replica)
}

export function readConfigStep(reader: ByteReader): ConfigStep {
  const partition = reader.varint()
  const term = reader.varint()
  const leader = reader.varint()
  const owners: MemberNumber[] = []
  for (let count = reader.varint(); count > 0; count--) owners.push(reader.varint())
  if (leader === 0) return { partition, term, settled: true }
  return { partition, term, leader, ...(owners.length > 0 && { owners }) }
}
