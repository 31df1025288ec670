import { randomBytes, timingSafeEqual } from 'node:crypto'
import type { Socket } from 'node:net'
import type { NodeCard } from '../node/node-card.js'
import type { NodeId } from '../port/identity.js'
import {
  cardBytesMax,
  cardLengthBytes,
  decodeCard,
  decodeHello,
  encodeCard,
  encodeHello,
  type Hello,
  hasCards,
  hasCommonVersion,
  helloBytes,
  type Purpose,
  proofBytes,
  proofOf,
  type Verdict,
  verdicts,
} from './handshake-format.js'

/** What a node says of itself. */
export interface OwnHello {
  readonly clusterId: string | undefined
  readonly id: NodeId
  readonly run: number
  /** All nodes of a cluster have the same one. */
  readonly secret: string
  /** The protocol of its cluster, or the lowest of this program. */
  readonly lowest: number
}

const reasons: Record<Verdict, string> = {
  welcome: '',
  connected: 'the nodes are connected already',
  'other secret': 'the nodes do not have the same secret',
  'other cluster': 'the nodes are of different clusters',
  'no common version': 'the nodes speak different versions of the protocol: update one release after the other',
  'no member': 'the called node is not in a cluster yet',
  'other process': 'both processes are the same node: one of them runs on a copy of its data directory',
  'given up': 'the cluster has given up the calling node',
}

/** There will be no connection. */
export class HandshakeError extends Error {
  /** If the other node has answered. */
  readonly verdict: Verdict | undefined
  /** What the other node has said of itself. Without a verdict, anybody may have said it. */
  readonly hello: Hello | undefined

  constructor(reason: string, verdict?: Verdict, hello?: Hello) {
    super(reason)
    this.hello = hello
    this.verdict = verdict
  }
}

function notWelcome(verdict: Verdict, own: Pick<OwnHello, 'lowest'>, other: Hello): HandshakeError {
  const isOutdated = verdict === 'no common version' && other.highest < own.lowest
  const outdated = `the cluster has protocol ${own.lowest}, and the other node speaks at most ${other.highest}: run a newer release there`
  return new HandshakeError(isOutdated ? outdated : reasons[verdict], verdict, other)
}

/** Takes the next bytes from a connection, and no more. */
export function take(socket: Socket, count: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const look = () => {
      const bytes: Buffer | null = socket.read(count)
      if (bytes?.length === count) end(() => resolve(bytes))
    }
    const closed = () => end(() => reject(new HandshakeError('the other side has closed the connection')))
    const end = (settle: () => void) => {
      socket.off('readable', look).off('close', closed).off('end', closed)
      settle()
    }
    socket.on('readable', look).on('close', closed).on('end', closed)
    look()
    if (socket.destroyed) closed()
  })
}

async function takeHello(socket: Socket): Promise<{ readonly received: Buffer; readonly hello: Hello }> {
  const received = await take(socket, helloBytes)
  const hello = decodeHello(received)
  if (hello === undefined) throw new HandshakeError('the other side is no node of a cluster')
  return { received, hello }
}

/** The first part of the node that has opened the connection. It ends with a proven verdict. */
async function introduce(socket: Socket, own: OwnHello, purpose: Purpose, wanted: NodeId | undefined) {
  const sent = encodeHello({ ...own, purpose }, randomBytes(16))
  socket.write(sent)
  const { received, hello } = await takeHello(socket)
  // Before the proof: whoever listens at the address could pass it on to another member, and then speak in this node's name.
  if (purpose !== 'question' && purpose !== 'visit' && hello.id !== wanted)
    throw new HandshakeError(`node ${hello.id} is at its address`, undefined, hello)
  socket.write(proofOf(own.secret, 'caller', sent, received))
  const end = await take(socket, 1 + proofBytes)
  const verdict = verdicts[end[0]!]
  // Another version may have another proof.
  if (verdict === undefined || verdict === 'no common version') throw notWelcome('no common version', own, hello)
  const proof = proofOf(own.secret, 'called', sent, received, end.subarray(0, 1))
  if (!timingSafeEqual(end.subarray(1), proof)) throw notWelcome('other secret', own, hello)
  return { hello, verdict, hellos: Buffer.concat([sent, received]) }
}

/** The part of the node that has opened the connection, to the node `wanted`. Returns what the other one says of itself. */
export async function call(socket: Socket, own: OwnHello, purpose: Purpose, wanted?: NodeId): Promise<Hello> {
  const { hello, verdict } = await introduce(socket, own, purpose, wanted)
  if (verdict !== 'welcome') throw notWelcome(verdict, own, hello)
  return hello
}

export interface Visit extends Hello {
  readonly card: NodeCard
}

/** Exchanges cards with any node that knows the secret, whichever cluster it is in. */
export async function visit(socket: Socket, own: OwnHello, card: NodeCard): Promise<Visit> {
  const { hello, verdict, hellos } = await introduce(socket, own, 'visit', undefined)
  if (verdict === 'given up' || (!hasCards(hello) && verdict !== 'welcome')) throw notWelcome(verdict, own, hello)
  if (!hasCards(hello)) {
    const unknown = { address: '', epoch: 0, members: [], hasMajority: true }
    return { ...hello, card: { state: 'member', clusterId: hello.clusterId!, ...unknown } }
  }
  giveCard(socket, card, (json) => proofOf(own.secret, 'card of caller', hellos, json))
  return { ...hello, card: await takeCard(socket, (json) => proofOf(own.secret, 'card of called', hellos, json)) }
}

function giveCard(socket: Socket, card: NodeCard, prove: (json: Uint8Array) => Uint8Array): void {
  const bytes = encodeCard(card)
  socket.write(Buffer.concat([bytes, prove(bytes.subarray(cardLengthBytes))]))
}

async function takeCard(socket: Socket, prove: (json: Uint8Array) => Uint8Array): Promise<NodeCard> {
  const length = (await take(socket, cardLengthBytes)).readUInt32LE()
  if (length > cardBytesMax) throw new HandshakeError(`a card has at most ${cardBytesMax} bytes, not ${length}`)
  const bytes = await take(socket, length + proofBytes)
  const json = bytes.subarray(0, length)
  const card = timingSafeEqual(bytes.subarray(length), prove(json)) ? decodeCard(json) : undefined
  if (card === undefined) throw new HandshakeError('the card of the other node was changed on its way')
  return card
}

/** What the called node decides. It is asked only about callers that know the secret. */
export interface Host {
  judge(hello: Hello): Verdict
  /** Returns its own card. */
  visited(card: NodeCard): NodeCard
}

/** The part of the node that was called. It proves nothing to a node that knows none of the secrets. */
export async function answer(
  socket: Socket,
  own: Omit<OwnHello, 'secret'>,
  secretsFor: (caller: Hello) => readonly string[],
  host: Host,
): Promise<Hello> {
  const { received, hello } = await takeHello(socket)
  const sent = encodeHello(own, randomBytes(16))
  socket.write(sent)
  const shown = await take(socket, proofBytes).catch(({ message }: Error) => {
    throw new HandshakeError(message, undefined, hello)
  })
  const secret = secretsFor(hello).find((each) => timingSafeEqual(shown, proofOf(each, 'caller', received, sent)))
  if (secret === undefined) {
    socket.write(Buffer.concat([Buffer.of(verdicts.indexOf('other secret')), Buffer.alloc(proofBytes)]))
    throw notWelcome('other secret', own, hello)
  }
  const verdict = verdictOf(own, hello) ?? host.judge(hello)
  const said = Buffer.of(verdicts.indexOf(verdict))
  socket.write(Buffer.concat([said, proofOf(secret, 'called', received, sent, said)]))
  if (hello.purpose === 'visit' && !['no common version', 'given up'].includes(verdict)) {
    const card = await takeCard(socket, (json) => proofOf(secret, 'card of caller', received, sent, json))
    giveCard(socket, host.visited(card), (json) => proofOf(secret, 'card of called', received, sent, json))
  } else if (verdict !== 'welcome') throw notWelcome(verdict, own, hello)
  return hello
}

function verdictOf(own: Omit<OwnHello, 'secret'>, hello: Hello): Verdict | undefined {
  if (!hasCommonVersion(hello, own.lowest)) return 'no common version'
  if (own.clusterId === undefined) return 'no member'
  return hello.clusterId === undefined || hello.clusterId === own.clusterId ? undefined : 'other cluster'
}
