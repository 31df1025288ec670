import type { MemberNumber } from '../port/identity.js'
import { ByteReader } from '../wire/byte-reader.js'
import { type ByteWriter, written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageType, messageTypeBase } from '../wire/message-type.js'
import { type Ballot, noBallot } from './ballot.js'
import { topologyLimits } from './topology-limits.js'

/*
 * Encoding of the consensus register's messages, the messages that distribute topologies, and the voter's state on
 * disk. See docs/internals/cluster/peer-formats.md.
 */

const etcdBytesMax = 255
const base = messageTypeBase.coordination

export const coordinationType = {
  prepare: base,
  promise: messageType.promise,
  accept: base + 2,
  accepted: messageType.accepted,
  fetch: base + 4,
  topology: base + 5,
  join: base + 6,
  joinRefused: base + 7,
  hello: base + 8,
  keyLost: base + 9,
  keyLostToo: base + 10,
} as const

/**
 * Paxos prepare request. The receiver ignores it unless its own member number is `voter`, because a node that lost its
 * data has a new member number and has forgotten its promises.
 */
export interface PrepareMessage {
  readonly voter: MemberNumber
  readonly ballot: Ballot
}

export interface AcceptMessage extends PrepareMessage {
  /** An encoded topology. */
  readonly value: Uint8Array
}

export interface AcceptedMessage {
  readonly voter: MemberNumber
  /** The ballot of the request. */
  readonly ballot: Ballot
  /**
   * The highest ballot that the voter has promised. It equals `ballot` if the voter grants the request, and is higher
   * if the voter rejects it.
   */
  readonly promised: Ballot
}

export interface PromiseMessage extends AcceptedMessage {
  /** The ballot at which the voter last accepted a value, and that value. `value` is empty if it has accepted none. */
  readonly acceptedAt: Ballot
  readonly value: Uint8Array
}

export interface JoinMessage {
  /** Id of the joining node's data directory (see `Member.life`). */
  readonly life: string
  /**
   * The joining node's latest incarnation number in the cluster, according to that node. 0 if it knows of no earlier
   * incarnation.
   */
  readonly after: number
  /** Name of the etcd that the joining node is configured to use, or empty if none. */
  readonly etcd: string
  readonly host: string
  readonly zone: string
  readonly address: string
  /** The member that the joining node replaces. */
  readonly replaces?: number | undefined
}

/**
 * Rejects a join request. The code CASKADE_OTHER_LIFE means that the request's `after` is not the node's latest
 * incarnation number in the topology. The joining node then adopts `incarnation` and retries immediately, unless it
 * already used that number. See `JoiningNode` for the other codes.
 */
export interface JoinRefusedMessage {
  readonly code: string
  readonly message: string
  /** The highest incarnation number that the topology records for the joining node. */
  readonly incarnation: number
}

/**
 * Reports that the sender found no usable topology in the etcd named `etcd`, and knows no topology newer than `epoch`.
 * A receiver that is in the same situation confirms by echoing the message.
 */
export interface KeyLostMessage {
  readonly round: number
  readonly epoch: number
  readonly etcd: string
}

export const encodeKeyLost = ({ round, epoch, etcd }: KeyLostMessage): Uint8Array =>
  written((writer) => {
    writer.u32(round)
    writer.u53(epoch)
    writer.shortBytes(Buffer.from(etcd, 'utf8'))
  })

export const decodeKeyLost = (body: Uint8Array): KeyLostMessage =>
  read(body, (reader) => ({ round: reader.u32(), epoch: reader.u53(), etcd: readText(reader, etcdBytesMax) }))

export const encodePrepare = ({ voter, ballot }: PrepareMessage): Uint8Array =>
  written((writer) => {
    writer.u32(voter)
    writeBallot(writer, ballot)
  })

export const decodePrepare = (body: Uint8Array): PrepareMessage =>
  read(body, (reader) => ({ voter: reader.u32(), ballot: readBallot(reader) }))

export const encodeAccept = ({ voter, ballot, value }: AcceptMessage): Uint8Array =>
  written((writer) => {
    writer.u32(voter)
    writeBallot(writer, ballot)
    writer.longBytes(value)
  })

export const decodeAccept = (body: Uint8Array): AcceptMessage =>
  read(body, (reader) => ({ voter: reader.u32(), ballot: readBallot(reader), value: reader.longBytes() }))

export const encodeAccepted = ({ voter, ballot, promised }: AcceptedMessage): Uint8Array =>
  written((writer) => {
    writer.u32(voter)
    writeBallot(writer, ballot)
    writeBallot(writer, promised)
  })

export const decodeAccepted = (body: Uint8Array): AcceptedMessage =>
  read(body, (reader) => ({ voter: reader.u32(), ballot: readBallot(reader), promised: readBallot(reader) }))

export const encodePromise = ({ voter, ballot, promised, acceptedAt, value }: PromiseMessage): Uint8Array =>
  written((writer) => {
    writer.u32(voter)
    writeBallot(writer, ballot)
    writeBallot(writer, promised)
    writeBallot(writer, acceptedAt)
    writer.longBytes(value)
  })

export const decodePromise = (body: Uint8Array): PromiseMessage =>
  read(body, (reader) => ({
    voter: reader.u32(),
    ballot: readBallot(reader),
    promised: readBallot(reader),
    acceptedAt: readBallot(reader),
    value: reader.longBytes(),
  }))

/** Encodes a request for a topology newer than `epoch`, which is the sender's. */
export const encodeFetch = (epoch: number): Uint8Array => written((writer) => writer.u53(epoch))
export const decodeFetch = (body: Uint8Array): number => read(body, (reader) => reader.u53())

export const encodeJoin = ({ life, after, etcd, host, zone, address, replaces }: JoinMessage): Uint8Array =>
  written((writer) => {
    writer.bytes(Buffer.from(life, 'hex'))
    writer.u32(after)
    for (const text of [etcd, host, zone, address]) writer.shortBytes(Buffer.from(text, 'utf8'))
    if (replaces !== undefined) writer.u32(replaces)
  })

export const decodeJoin = (body: Uint8Array): JoinMessage =>
  read(body, (reader) => ({
    life: reader.bytes(8).toHex(),
    after: reader.u32(),
    etcd: readText(reader, etcdBytesMax),
    host: readText(reader, topologyLimits.name),
    zone: readText(reader, topologyLimits.name),
    address: readText(reader, topologyLimits.name),
    ...(reader.remaining > 0 && { replaces: reader.u32() }),
  }))

export const encodeJoinRefused = ({ code, message, incarnation }: JoinRefusedMessage): Uint8Array =>
  written((writer) => {
    for (const text of [code, message]) writer.shortBytes(Buffer.from(text, 'utf8').subarray(0, 1000))
    writer.u32(incarnation)
  })

export const decodeJoinRefused = (body: Uint8Array): JoinRefusedMessage =>
  read(body, (reader) => ({
    code: readText(reader, 1000),
    message: readText(reader, 1000),
    incarnation: reader.u32(),
  }))

/**
 * Magic numbers of the voter's state on disk. An acceptance is `CPA1`, the ballot and the value. A promise is `CPP1`
 * and the ballot.
 */
const acceptedMagic = 0x31415043
const promisedMagic = 0x31505043

export const encodePromised = (ballot: Ballot): Uint8Array =>
  written((writer) => {
    writer.u32(promisedMagic)
    writeBallot(writer, ballot)
  })

export const decodePromised = (bytes: Uint8Array | undefined): Ballot =>
  bytes === undefined ? noBallot : read(bytes, (reader) => readBallot(afterMagic(promisedMagic, reader)))

export const encodeAcceptance = (ballot: Ballot, value: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.u32(acceptedMagic)
    writeBallot(writer, ballot)
    writer.longBytes(value)
  })

export const decodeAcceptance = (bytes: Uint8Array | undefined): { ballot: Ballot; value: Uint8Array } =>
  bytes === undefined
    ? { ballot: noBallot, value: new Uint8Array(0) }
    : read(bytes, (reader) => ({ ballot: readBallot(afterMagic(acceptedMagic, reader)), value: reader.longBytes() }))

function read<T>(body: Uint8Array, decode: (reader: ByteReader) => T): T {
  const reader = new ByteReader()
  reader.reset(body)
  const message = decode(reader)
  reader.expectEnd()
  return message
}

function writeBallot(writer: ByteWriter, { counter, member, boot }: Ballot): void {
  writer.u53(counter)
  writer.u32(member)
  writer.u32(boot)
}

const readBallot = (reader: ByteReader): Ballot => ({
  counter: reader.u53(),
  member: reader.u32(),
  boot: reader.u32(),
})

function readText(reader: ByteReader, bytesMax: number): string {
  const bytes = reader.shortBytes()
  if (bytes.length > bytesMax)
    throw new MalformedFrameError(
      reader.position,
      `a string field has ${bytes.length} bytes, but at most ${bytesMax} are allowed`,
    )
  return Buffer.from(bytes).toString('utf8')
}

function afterMagic(magic: number, reader: ByteReader): ByteReader {
  if (reader.u32() !== magic) throw new MalformedFrameError(0, 'the voter state has an unknown format version')
  return reader
}
