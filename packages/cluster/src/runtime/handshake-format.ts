import { createHmac } from 'node:crypto'
import type { NodeInfo } from '../node/node-info.js'
import type { NodeId } from '../port/identity.js'
import { highestProtocol, lowestProtocol } from '../port/protocol.js'

/*
 * Encoding of the peer handshake. See docs/internals/cluster/peer-formats.md#handshake-format.
 *
 * hello: u32 magic "CPH1" | u8 lowest version | u8 highest version | u8 purpose | u8 0 | 8 bytes cluster |
 * 8 bytes node | u32 run | 16 random bytes
 */
const magic = 0x31485043
export const helloBytes = 44
export const proofBytes = 32
const clusterAt = 8
const idAt = 16
const runAt = 24
const randomAt = 28

/**
 * The possible answers with which the called node accepts or rejects a handshake. The index is the byte on the wire.
 */
export const verdicts = [
  'welcome',
  'connected',
  'other secret',
  'other cluster',
  'no common version',
  'no member',
  'other process',
  'given up',
] as const
export type HandshakeVerdict = (typeof verdicts)[number]

/**
 * What the caller wants the connection for. A `question` (identity check) closes after the handshake, and a `visit`
 * after the node info exchange.
 */
const purposes = ['commands', 'bulk', 'question', 'visit'] as const
export type Purpose = (typeof purposes)[number]

export interface Hello {
  /** The range of protocols that the node accepts. `lowest` is its cluster's protocol. */
  readonly lowest: number
  readonly highest: number
  /** The cluster id, or `undefined` if the node is about to join and does not know it yet. */
  readonly clusterId: string | undefined
  readonly id: NodeId
  /** Random process id, chosen at startup. */
  readonly run: number
  readonly purpose?: Purpose
}

/** Encodes a hello. `random` is a 16-byte nonce that must never be reused. */
export function encodeHello(
  fields: Omit<Hello, 'lowest' | 'highest'> & { readonly lowest?: number },
  random: Uint8Array,
): Uint8Array {
  const { lowest = lowestProtocol, clusterId = '0'.repeat(16), id, run, purpose = 'commands' } = fields
  const hello = Buffer.alloc(helloBytes)
  hello.writeUInt32LE(magic, 0)
  hello[4] = lowest
  hello[5] = highestProtocol
  hello[6] = purposes.indexOf(purpose)
  hello.write(clusterId, clusterAt, 'hex')
  hello.write(id, idAt, 'hex')
  hello.writeUInt32LE(run, runAt)
  hello.set(random, randomAt)
  return hello
}

/** Decodes a hello. Returns `undefined` if the magic number is wrong, so the sender is not a cluster node. */
export function decodeHello(bytes: Buffer): Hello | undefined {
  if (bytes.readUInt32LE(0) !== magic) return undefined
  const clusterId = bytes.toString('hex', clusterAt, idAt)
  return {
    lowest: bytes[4]!,
    highest: bytes[5]!,
    purpose: purposes[bytes[6]!] ?? 'question',
    clusterId: /^0+$/.test(clusterId) ? undefined : clusterId,
    id: bytes.toString('hex', idAt, runAt),
    run: bytes.readUInt32LE(runAt),
  }
}

/**
 * Whether the peer and this release have a common protocol that is at least `ownLowest`. A peer that offers less than
 * `lowestProtocol` may use that in its own topology, whatever else it supports.
 */
export const hasCommonVersion = ({ lowest, highest }: Hello, ownLowest: number): boolean =>
  lowest >= lowestProtocol && Math.min(highest, highestProtocol) >= Math.max(lowest, ownLowest)

/**
 * Computes the HMAC that proves knowledge of the secret. `transcript` includes both hello messages, which prevents
 * replay on another connection. The callee's proof also covers its accept-or-reject byte, so that this answer cannot be
 * altered.
 */
export function proofOf(
  secret: string,
  by: 'caller' | 'called' | 'card of caller' | 'card of called',
  ...transcript: Uint8Array[]
): Uint8Array {
  return createHmac('sha256', secret).update(by).update(Buffer.concat(transcript)).digest()
}

export const nodeInfoLengthBytes = 4
export const nodeInfoBytesMax = 1 << 20

/** Encodes node info as `u32 length | JSON`. On the wire, its HMAC follows. */
export function encodeNodeInfo(nodeInfo: NodeInfo): Buffer {
  const json = Buffer.from(JSON.stringify(nodeInfo))
  const length = Buffer.alloc(nodeInfoLengthBytes)
  length.writeUInt32LE(json.length)
  return Buffer.concat([length, json])
}

/** Parses node info whose HMAC has already been verified. Returns `undefined` if the bytes are not valid node info. */
export function decodeNodeInfo(json: Buffer): NodeInfo | undefined {
  try {
    const nodeInfo = JSON.parse(json.toString())
    return ['new', 'member', 'joining', 'stranger'].includes(nodeInfo.state) ? nodeInfo : undefined
  } catch {
    return undefined
  }
}
