import { randomBytes, timingSafeEqual } from 'node:crypto'
import type { Socket } from 'node:net'
import type { NodeInfo } from '../node/node-info.js'
import type { NodeId } from '../port/identity.js'
import { lowestProtocol } from '../port/protocol.js'
import {
  decodeHello,
  decodeNodeInfo,
  encodeHello,
  encodeNodeInfo,
  type HandshakeVerdict,
  type Hello,
  hasCommonVersion,
  helloBytes,
  nodeInfoBytesMax,
  nodeInfoLengthBytes,
  type Purpose,
  proofBytes,
  proofOf,
  verdicts,
} from './handshake-format.js'

/** The local node's identity and secret in a handshake. */
export interface OwnHello {
  readonly clusterId: string | undefined
  readonly id: NodeId
  readonly run: number
  /** The secret that all nodes of a cluster share. */
  readonly secret: string
  /**
   * The lowest protocol version to accept: the cluster's if it is known, and otherwise the lowest that this release
   * supports.
   */
  readonly lowest: number
}

const reasons: Record<HandshakeVerdict, string> = {
  welcome: '',
  connected: 'the nodes are already connected',
  'other secret': 'the nodes do not have the same secret',
  'other cluster': 'the nodes belong to different clusters',
  'no common version': 'the nodes have no protocol version in common: upgrade one release at a time',
  'no member': 'the other node is not in a cluster yet',
  'other process': 'both processes are the same node: one of them runs on a copy of its data directory',
  'given up': 'the cluster has given up the connecting node',
}

const oldReleaseAdvice = 'start that node with this release. Its data directory is then migrated, and cannot go back'

/** The handshake failed, so there is no connection. */
export class HandshakeError extends Error {
  /** The callee's reason for rejecting the connection, if the handshake got that far. */
  readonly verdict: HandshakeVerdict | undefined
  /** The peer's hello message. If `verdict` is `undefined`, the message was not authenticated. */
  readonly hello: Hello | undefined

  constructor(reason: string, verdict?: HandshakeVerdict, hello?: Hello) {
    super(reason)
    this.hello = hello
    this.verdict = verdict
  }
}

function rejectionError(verdict: HandshakeVerdict, own: Pick<OwnHello, 'lowest'>, other: Hello): HandshakeError {
  return new HandshakeError(
    verdict === 'no common version' ? versionReason(own, other) : reasons[verdict],
    verdict,
    other,
  )
}

function versionReason(own: Pick<OwnHello, 'lowest'>, other: Hello): string {
  if (other.lowest < lowestProtocol)
    return `the other node runs an older release, with protocol ${other.lowest}: ${oldReleaseAdvice}`
  if (other.highest >= own.lowest) return reasons['no common version']
  return `the cluster has protocol ${own.lowest}, and the other node speaks at most ${other.highest}: run a newer release there`
}

/** Reads exactly `count` bytes from the socket, leaving any further bytes unread. */
export function readBytes(socket: Socket, count: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const tryRead = () => {
      const bytes: Buffer | null = socket.read(count)
      if (bytes?.length === count) end(() => resolve(bytes))
    }
    const closed = () => end(() => reject(new HandshakeError('the other side has closed the connection')))
    const end = (settle: () => void) => {
      socket.off('readable', tryRead).off('close', closed).off('end', closed)
      settle()
    }
    socket.on('readable', tryRead).on('close', closed).on('end', closed)
    tryRead()
    if (socket.destroyed) closed()
  })
}

async function readHello(socket: Socket): Promise<{ readonly received: Buffer; readonly hello: Hello }> {
  const received = await readBytes(socket, helloBytes)
  const hello = decodeHello(received)
  if (hello === undefined) throw new HandshakeError('the other side is not a Caskade node: is this its peer port?')
  return { received, hello }
}

/**
 * Runs the caller's side of the challenge-response, and returns the callee's authenticated answer (`verdict`): whether
 * it accepts the connection.
 */
async function authenticate(socket: Socket, own: OwnHello, purpose: Purpose, expectedId: NodeId | undefined) {
  const sent = encodeHello({ ...own, purpose }, randomBytes(16))
  socket.write(sent)
  const { received, hello } = await readHello(socket)
  // Check the callee's id before sending the proof. Otherwise, whoever listens at the address could relay the proof to
  // another member and impersonate this node.
  if (purpose !== 'question' && purpose !== 'visit' && hello.id !== expectedId)
    throw new HandshakeError(`a different node (${hello.id}) answers at the peer's address`, undefined, hello)
  socket.write(proofOf(own.secret, 'caller', sent, received))
  const end = await readBytes(socket, 1 + proofBytes)
  const verdict = verdicts[end[0]!]
  // Check the version before the proof, because another version may compute the proof differently.
  if (verdict === undefined || verdict === 'no common version' || hello.lowest < lowestProtocol)
    throw rejectionError('no common version', own, hello)
  const proof = proofOf(own.secret, 'called', sent, received, end.subarray(0, 1))
  if (!timingSafeEqual(end.subarray(1), proof)) throw rejectionError('other secret', own, hello)
  return { hello, verdict, hellos: Buffer.concat([sent, received]) }
}

/** Runs the caller's side of a handshake with the node `expectedId`, and returns the callee's hello. */
export async function initiateHandshake(
  socket: Socket,
  own: OwnHello,
  purpose: Purpose,
  expectedId?: NodeId,
): Promise<Hello> {
  const { hello, verdict } = await authenticate(socket, own, purpose, expectedId)
  if (verdict !== 'welcome') throw rejectionError(verdict, own, hello)
  return hello
}

export interface PeerInfo extends Hello {
  readonly nodeInfo: NodeInfo
}

/** Exchanges node info with any node that knows the secret, regardless of its cluster. */
export async function exchangeNodeInfo(socket: Socket, own: OwnHello, nodeInfo: NodeInfo): Promise<PeerInfo> {
  const { hello, verdict, hellos } = await authenticate(socket, own, 'visit', undefined)
  if (verdict === 'given up') throw rejectionError(verdict, own, hello)
  sendNodeInfo(socket, nodeInfo, (json) => proofOf(own.secret, 'card of caller', hellos, json))
  return {
    ...hello,
    nodeInfo: await readNodeInfo(socket, (json) => proofOf(own.secret, 'card of called', hellos, json)),
  }
}

function sendNodeInfo(socket: Socket, nodeInfo: NodeInfo, prove: (json: Uint8Array) => Uint8Array): void {
  const bytes = encodeNodeInfo(nodeInfo)
  socket.write(Buffer.concat([bytes, prove(bytes.subarray(nodeInfoLengthBytes))]))
}

async function readNodeInfo(socket: Socket, prove: (json: Uint8Array) => Uint8Array): Promise<NodeInfo> {
  const length = (await readBytes(socket, nodeInfoLengthBytes)).readUInt32LE()
  if (length > nodeInfoBytesMax)
    throw new HandshakeError(
      `the node information in a handshake must have at most ${nodeInfoBytesMax} bytes, got ${length}`,
    )
  const bytes = await readBytes(socket, length + proofBytes)
  const json = bytes.subarray(0, length)
  const nodeInfo = timingSafeEqual(bytes.subarray(length), prove(json)) ? decodeNodeInfo(json) : undefined
  if (nodeInfo === undefined) throw new HandshakeError('the node information in the handshake was modified in transit')
  return nodeInfo
}

/** The callee's decisions in a handshake. The methods are called only for callers that know the secret. */
export interface HandshakeAcceptor {
  evaluate(hello: Hello): HandshakeVerdict
  /** Receives the caller's node info, and returns the callee's. */
  onNodeInfo(nodeInfo: NodeInfo): NodeInfo
}

/**
 * Runs the callee's side of a handshake, and returns the caller's hello message. The callee sends an HMAC of a secret
 * only after the caller has proved that it knows that secret.
 */
export async function acceptHandshake(
  socket: Socket,
  own: Omit<OwnHello, 'secret'>,
  secrets: readonly string[],
  acceptor: HandshakeAcceptor,
): Promise<Hello> {
  const { received, hello } = await readHello(socket)
  const sent = encodeHello(own, randomBytes(16))
  socket.write(sent)
  const callerProof = await readBytes(socket, proofBytes).catch(({ message }: Error) => {
    throw new HandshakeError(message, undefined, hello)
  })
  const secret = secrets.find((each) => timingSafeEqual(callerProof, proofOf(each, 'caller', received, sent)))
  if (secret === undefined) {
    socket.write(Buffer.concat([Buffer.of(verdicts.indexOf('other secret')), Buffer.alloc(proofBytes)]))
    throw rejectionError('other secret', own, hello)
  }
  const verdict = verdictOf(own, hello) ?? acceptor.evaluate(hello)
  const verdictByte = Buffer.of(verdicts.indexOf(verdict))
  socket.write(Buffer.concat([verdictByte, proofOf(secret, 'called', received, sent, verdictByte)]))
  if (hello.purpose === 'visit' && !['no common version', 'given up'].includes(verdict)) {
    const nodeInfo = await readNodeInfo(socket, (json) => proofOf(secret, 'card of caller', received, sent, json))
    sendNodeInfo(socket, acceptor.onNodeInfo(nodeInfo), (json) =>
      proofOf(secret, 'card of called', received, sent, json),
    )
  } else if (verdict !== 'welcome') throw rejectionError(verdict, own, hello)
  return hello
}

function verdictOf(own: Omit<OwnHello, 'secret'>, hello: Hello): HandshakeVerdict | undefined {
  if (!hasCommonVersion(hello, own.lowest)) return 'no common version'
  if (own.clusterId === undefined) return 'no member'
  return hello.clusterId === undefined || hello.clusterId === own.clusterId ? undefined : 'other cluster'
}
