import type { NodeId } from '../port/identity.js'
import type { Verdict } from '../port/liveness.js'
import { ByteReader } from '../wire/byte-reader.js'
import { type ByteWriter, written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'
import type { GossipUpdate } from './gossip-update.js'
import { nodesMax } from './membership-config.js'

/*
 * Encoding of membership messages: docs/internals/cluster/peer-formats.md#membership-format. Every message ends with a
 * 2-byte count and that many gossip updates.
 */

const base = messageTypeBase.membership

export const membershipType = {
  ping: base,
  pingRequest: base + 1,
  ack: base + 2,
  nack: base + 3,
  gossip: base + 4,
  pushPull: base + 5,
  pushPullReply: base + 6,
} as const

export interface MembershipMessage {
  /** Sequence number of the probe, chosen by the probing node, or 0 if the message is not part of a probe. */
  readonly sequence: number
  /** The node to ping, in a ping request. Otherwise `noNodeId`. */
  readonly target: NodeId
  readonly updates: readonly GossipUpdate[]
}

const verdicts: readonly Verdict[] = ['alive', 'suspect', 'dead', 'left']
const addressBytesMax = 255
const updateFixedBytes = 8 + 1 + 4 * 4 + 8 + 2

export const updateBytes = ({ address }: GossipUpdate): number => updateFixedBytes + Buffer.byteLength(address)

export function encodeMembership({ sequence, target, updates }: MembershipMessage): Uint8Array {
  return written((writer) => {
    writer.u32(sequence)
    writer.bytes(Buffer.from(target, 'hex'))
    writer.u16(updates.length)
    for (const update of updates) writeUpdate(writer, update)
  })
}

function writeUpdate(writer: ByteWriter, update: GossipUpdate): void {
  writer.bytes(Buffer.from(update.id, 'hex'))
  writer.u8(verdicts.indexOf(update.verdict))
  writer.u32(update.incarnation)
  writer.u32(update.boot)
  writer.u32(update.run)
  writer.u32(update.refutation)
  writer.bytes(Buffer.from(update.accuser, 'hex'))
  writer.shortBytes(Buffer.from(update.address, 'utf8'))
}

/** @throws MalformedFrameError */
export function decodeMembership(body: Uint8Array): MembershipMessage {
  const reader = new ByteReader()
  reader.reset(body)
  const sequence = reader.u32()
  const target = readId(reader)
  const count = reader.u16()
  if (count > nodesMax)
    throw new MalformedFrameError(
      reader.position,
      `a gossip message must have at most ${nodesMax} rumours, got ${count}`,
    )
  const updates: GossipUpdate[] = []
  for (let i = 0; i < count; i++) updates.push(readUpdate(reader))
  reader.expectEnd()
  return { sequence, target, updates }
}

function readUpdate(reader: ByteReader): GossipUpdate {
  const id = readId(reader)
  const verdict = verdicts[reader.u8()]
  if (verdict === undefined)
    throw new MalformedFrameError(reader.position, 'a gossip message has an unknown node state')
  const [incarnation, boot, run, refutation] = [reader.u32(), reader.u32(), reader.u32(), reader.u32()]
  const accuser = readId(reader)
  const address = reader.shortBytes()
  if (address.length > addressBytesMax)
    throw new MalformedFrameError(reader.position, `an address has the invalid length of ${address.length} bytes`)
  return { id, verdict, incarnation, boot, run, refutation, accuser, address: Buffer.from(address).toString('utf8') }
}

const readId = (reader: ByteReader) => reader.bytes(8).toHex()
