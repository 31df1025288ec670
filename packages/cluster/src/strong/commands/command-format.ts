import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import type { MemberNumber } from '../../port/identity.js'
import { ByteRange, sliceOf } from '../../wire/byte-range.js'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { messageTypeBase } from '../../wire/message-type.js'

/*
 * Encodes the commands that nodes forward to partition leaders, and the responses. See
 * docs/internals/cluster/strong-formats.md#command-format.
 */

export const strongType = {
  /** Replication messages, encoded by `writeStrong`. */
  partitions: messageTypeBase.strong,
  commands: messageTypeBase.strong + 1,
  commandResponses: messageTypeBase.strong + 2,
  configSteps: messageTypeBase.strong + 3,
  /** A request for information that only the receiving node has. See `StrongPartitions.ask`. */
  nodeRequest: messageTypeBase.strong + 4,
  nodeResponse: messageTypeBase.strong + 5,
  /** A request for one page of results of a range scan. See page-format.ts. */
  pageRequest: messageTypeBase.strong + 6,
  pageResponse: messageTypeBase.strong + 7,
  /** Keepalive of a long-running transaction, encoded by `writeKeepalive`. */
  keepalive: messageTypeBase.strong + 8,
  /**
   * Reports that the leader is still working on a range scan request, so that the requester extends its timeout. The
   * body is the request's id.
   */
  pagePending: messageTypeBase.strong + 9,
} as const

/** Maximum size of a forwarded command or its reply. Anything larger does not fit into a message. */
export const forwardedBytesMax = 12 << 20
/**
 * Maximum size of a key plus its value in a cluster. The remaining bytes are for the framing of commands, replies and
 * entries.
 */
export const clusterRecordBytesMax: number = forwardedBytesMax - 256

/** A command that is forwarded to the leader of its partition. */
export class ForwardedCommand {
  /** Request id, assigned by the forwarding node. */
  id = 0
  partition = 0
  /** Whether the command is a step: one leader's part of a cross-partition transaction. See transaction-format.ts. */
  isStep = false
  /**
   * Whether the forwarding node has no earlier command in flight for this partition. Client commands and the requests
   * of cross-partition transactions (`isStep`) are queued separately, so only commands of the same kind count.
   */
  isFirst = false
  /** Id of the client whose commands must stay in order, or 0 for none. See `Asker.client`. */
  client = 0
  /** Time left until the client's deadline, in milliseconds. */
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
 * The statuses of a command response, in the order of their numbers in the format.
 *
 * - `elsewhere`: the command has not run at this leader and never will, so it can be resent.
 * - `refused`: the command has written nothing, because the leader's disk is full.
 * - `too long`: the command has had no effect, because its reply or its writes exceed 12 MiB.
 * - `locked`: the command has not run, because a transaction has locked a key for too long.
 * - `large`: the command has had no effect, and the forwarding node must run it in a worker thread.
 */
const statuses = ['ok', 'elsewhere', 'uncertain', 'refused', 'too long', 'locked', 'large'] as const
/**
 * `exhausted` is like `refused`, but the leader is out of file descriptors or threads. It is sent as `refused` with
 * `exhaustedReply` as the reply, which older releases ignore.
 */
export type CommandStatus = (typeof statuses)[number] | 'exhausted'
const exhaustedReply = new ByteRange().set(Uint8Array.of(1))

/** The leader's response to a forwarded command. */
export class CommandResponse {
  id = 0
  partition = 0
  status: CommandStatus = 'ok'
  /**
   * The partition's version (a hybrid time) up to which the client has now seen all writes. The client's later reads at
   * `session` consistency must see at least this version. 0 if the command has not run.
   */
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

/** Decodes a forwarded command into `into`. The command's bytes are not copied, and point into the frame. */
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

export function writeResponse(writer: ByteWriter, response: CommandResponse): void {
  const { id, partition, status, version } = response
  const reply = status === 'exhausted' ? exhaustedReply : response.reply
  writer.varint(id)
  writer.varint(partition)
  writer.u8(status === 'ok' ? 0 : statuses.indexOf(status === 'exhausted' ? 'refused' : status))
  writer.varint(version)
  writer.varint(reply.length)
  writer.slice(reply.bytes, reply.start, reply.end)
}

export function readResponse(reader: ByteReader, into: CommandResponse): CommandResponse {
  into.id = reader.varint()
  into.partition = reader.varint()
  const status = statuses[reader.u8()]
  if (status === undefined) throw new MalformedFrameError(reader.position, 'a command has an unknown status')
  into.status = status
  into.version = reader.varint()
  const reply = into.reply.set(reader.source, reader.skip(reader.varint()), reader.position)
  if (status === 'refused' && reply.length > 0) {
    if (reply.bytes[reply.start] === exhaustedReply.bytes[0]) into.status = 'exhausted'
    reply.end = reply.start
  }
  return into
}

/** Encodes a partition configuration change that the sender wants to have proposed. */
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
