import { createHmac } from 'node:crypto'
import type { NodeInfo } from '../node/node-info.js'
import type { NodeId } from '../port/identity.js'
import { gates, highestProtocol, lowestProtocol } from '../port/protocol.js'

/*
 * docs/cluster/peer-formats.md#handshake-format
 *
 * hello: u32 magic "CPH1" | u8 lowest version | u8 highest version | u8 purpose | u8 0 | 8 bytes cluster | 8 bytes node |
 * u32 run | 16 random bytes
 */
const magic = 0x31485043
export const helloBytes = 44
export const proofBytes = 32
const clusterAt = 8
const idAt = 16
const runAt = 24
const randomAt = 28

/** What the called node says in the end. */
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

/** What the caller wants the connection for. After a question it ends with the handshake, after a visit with the cards. */
const purposes = ['commands', 'bulk', 'question', 'visit'] as const
export type Purpose = (typeof purposes)[number]

export interface Hello {
  /** The protocols that the node will speak. The lowest is that of its cluster. */
  readonly lowest: number
  readonly highest: number
  /** `undefined`: the node does not know it yet, and will join. */
  readonly clusterId: string | undefined
  readonly id: NodeId
  /** Chosen at random when the process starts. */
  readonly run: number
  readonly purpose?: Purpose
}

/** `random`: 16 bytes that were never used before. */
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

/** `undefined`: the sender is no node of a cluster. */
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

/** Whether the other node speaks a protocol from `ownLowest` on that this program speaks too. */
export const hasCommonVersion = ({ lowest, highest }: Hello, ownLowest: number): boolean =>
  Math.min(highest, highestProtocol) >= Math.max(lowest, ownLowest)

/**
 * Shows that a node knows the secret. `transcript`: both hellos, so that it is of no use for another connection, and the verdict
 * of the called node, so that nobody can change it.
 */
export function proofOf(
  secret: string,
  by: 'caller' | 'called' | 'card of caller' | 'card of called',
  ...transcript: Uint8Array[]
): Uint8Array {
  return createHmac('sha256', secret).update(by).update(Buffer.concat(transcript)).digest()
}

/** A node with protocol 5 takes a visit for a question. */
export const supportsNodeInfo = ({ highest }: Hello): boolean => highest >= gates.cards.protocol

export const nodeInfoLengthBytes = 4
export const nodeInfoBytesMax = 1 << 20

/** u32 length | JSON. Its proof follows. */
export function encodeNodeInfo(nodeInfo: NodeInfo): Buffer {
  const json = Buffer.from(JSON.stringify(nodeInfo))
  const length = Buffer.alloc(nodeInfoLengthBytes)
  length.writeUInt32LE(json.length)
  return Buffer.concat([length, json])
}

/** Only for bytes with a correct proof. `undefined`: they are no card. */
export function decodeNodeInfo(json: Buffer): NodeInfo | undefined {
  try {
    const nodeInfo = JSON.parse(json.toString())
    return ['new', 'member', 'joining', 'stranger'].includes(nodeInfo.state) ? nodeInfo : undefined
  } catch {
    return undefined
  }
}
