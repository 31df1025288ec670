import type { MemberNumber } from '../port/identity.js'
import { ByteReader } from '../wire/byte-reader.js'
import { type ByteWriter, written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'

/*
 * The message and the stored state of `GenerationExchange`: docs/internals/cluster/peer-formats.md#generation-format.
 */

const version = 1

/** The numbers of a member that only ever rise, unless its disk is replaced by an old copy. */
export interface MemberCounters {
  /** Rises every few seconds. A member keeps a separate generation for each peer. */
  readonly generation: number
  readonly boot: number
  readonly mintingEpoch: number
}

/** Says that a process has stored writes from this timestamp on, without knowing the fence of some peer. */
export interface UnfencedWrite {
  /** The id of the process. See `GenerationMessage.run`. */
  readonly run: number
  readonly stampMs: number
}

export interface GenerationMessage {
  /** The receiver's member number, because its node may have joined again as another member. */
  readonly to: MemberNumber
  /** The sender's topology epoch. */
  readonly epoch: number
  /** Random id of the sender's process, which is never 0. */
  readonly run: number
  /** The id of the receiver's process that the sender has last heard from, or 0. */
  readonly receiverRun: number
  readonly own: MemberCounters
  /** The highest counters of the receiver that the sender has seen. */
  readonly seen: MemberCounters
  /** The highest fence that the sender knows of. See `FenceClock`. */
  readonly fenceMs: number
  /** The sender's unfenced writes that the receiver has yet to acknowledge. */
  readonly unfenced: readonly UnfencedWrite[]
  /** The `digestOf` the receiver's unfenced writes that the sender has last received and taken into account. */
  readonly unfencedDigest: number
  readonly requestsReply: boolean
  /** Whether the sender has lost power, and the receiver has not been seen to fsync since. */
  readonly hadPowerLoss: boolean
}

/** What a member stores about one peer. */
export interface PeerGenerations {
  /** This member's generation for the peer. It is fsynced before it is sent. */
  generation: number
  /** The highest counters that the peer has sent. */
  seen: MemberCounters
  /** How many of this member's latest unfenced writes the peer has yet to acknowledge. */
  unacknowledged: number
  /** The peer's latest unfenced writes that this member has taken into account. An old copy may send them again. */
  handled: readonly UnfencedWrite[]
}

export interface StoredGenerations {
  readonly fenceMs: number
  /** See `Handshake.isolatedFromMs`. 0 if there is none. */
  readonly isolatedFromMs: number
  readonly unfenced: readonly UnfencedWrite[]
  readonly peers: ReadonlyMap<MemberNumber, PeerGenerations>
}

/** Metadata key of `StoredGenerations`. */
export const generationsName = 'generations'

export const encodeGeneration = (message: GenerationMessage): Uint8Array =>
  written((writer) => {
    writer.u8(version)
    writer.u8(Number(message.requestsReply) | (Number(message.hadPowerLoss) << 1))
    for (const value of [message.to, message.epoch, message.run, message.receiverRun]) writer.u32(value)
    for (const counters of [message.own, message.seen]) writeCounters(writer, counters)
    writer.u53(message.fenceMs)
    writeUnfenced(writer, message.unfenced)
    writer.u32(message.unfencedDigest)
  })

export const decodeGeneration = (body: Uint8Array): GenerationMessage =>
  decodeExactly(body, (reader) => {
    const flags = reader.u8()
    return {
      requestsReply: (flags & 1) !== 0,
      hadPowerLoss: (flags & 2) !== 0,
      to: reader.u32(),
      epoch: reader.u32(),
      run: reader.u32(),
      receiverRun: reader.u32(),
      own: readCounters(reader),
      seen: readCounters(reader),
      fenceMs: reader.u53(),
      unfenced: readUnfenced(reader),
      unfencedDigest: reader.u32(),
    }
  })

export const encodeStoredGenerations = ({ fenceMs, isolatedFromMs, unfenced, peers }: StoredGenerations): Uint8Array =>
  written((writer) => {
    writer.u8(version)
    writer.u53(fenceMs)
    writer.u53(isolatedFromMs)
    writeUnfenced(writer, unfenced)
    writer.u16(peers.size)
    for (const [member, { generation, seen, unacknowledged, handled }] of peers) {
      writer.u32(member)
      writer.u53(generation)
      writeCounters(writer, seen)
      writer.u8(unacknowledged)
      writeUnfenced(writer, handled)
    }
  })

export const decodeStoredGenerations = (bytes: Uint8Array): StoredGenerations =>
  decodeExactly(bytes, (reader) => ({
    fenceMs: reader.u53(),
    isolatedFromMs: reader.u53(),
    unfenced: readUnfenced(reader),
    peers: new Map(
      Array.from({ length: reader.u16() }, () => [
        reader.u32(),
        {
          generation: reader.u53(),
          seen: readCounters(reader),
          unacknowledged: reader.u8(),
          handled: readUnfenced(reader),
        },
      ]),
    ),
  }))

export const digestOf = (writes: readonly UnfencedWrite[]): number =>
  writes.reduce((digest, { run, stampMs }) => (31 * digest + run + stampMs) % 2 ** 32, 0)

function writeUnfenced(writer: ByteWriter, writes: readonly UnfencedWrite[]): void {
  writer.u8(writes.length)
  for (const { run, stampMs } of writes) {
    writer.u32(run)
    writer.u53(stampMs)
  }
}

const readUnfenced = (reader: ByteReader): UnfencedWrite[] =>
  Array.from({ length: reader.u8() }, () => ({ run: reader.u32(), stampMs: reader.u53() }))

function writeCounters(writer: ByteWriter, { generation, boot, mintingEpoch }: MemberCounters): void {
  writer.u53(generation)
  writer.u32(boot)
  writer.u32(mintingEpoch)
}

const readCounters = (reader: ByteReader): MemberCounters => ({
  generation: reader.u53(),
  boot: reader.u32(),
  mintingEpoch: reader.u32(),
})

function decodeExactly<T>(bytes: Uint8Array, read: (reader: ByteReader) => T): T {
  const reader = new ByteReader()
  reader.reset(bytes)
  if (reader.u8() !== version)
    throw new MalformedFrameError(0, "the message that checks a restarted node's disk has an unknown version")
  const decoded = read(reader)
  reader.expectEnd()
  return decoded
}
