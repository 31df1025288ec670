import { constants, hkdfSync } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { connect, createSecureContext, type SecureContext, TLSSocket, type TLSSocketOptions } from 'node:tls'
import { HandshakeError, readBytes } from './handshake.js'

/*
 * TLS 1.3 between nodes, with a pre-shared key in place of certificates: docs/cluster/peer-formats.md#tls. The handshake of
 * the nodes runs inside.
 */

/** A secret with which nodes connect, and whether they do so over TLS. */
export interface PeerCredential {
  readonly secret: string
  readonly isTls: boolean
  /** For a rolling upgrade: it counts only between members of one cluster, if the other one speaks no later protocol. */
  readonly upToProtocol?: number
}

/** A node accepts each credential, and tries them in this order when it calls. A text is one secret, without TLS. */
export type PeerSecret = string | readonly PeerCredential[]

export const credentialsOf = (secret: PeerSecret): readonly PeerCredential[] =>
  typeof secret === 'string' ? [{ secret, isTls: false }] : secret

/** The two nodes do not agree on TLS, or on its key. */
export class PeerTlsError extends HandshakeError {}

/** Of a TLS handshake. A plain hello begins with "C". */
const firstTlsByte = 0x16

const derive = (secret: string, purpose: string, bytes: number) =>
  Buffer.from(hkdfSync('sha256', secret, '', `caskade peer tls ${purpose}`, bytes))
const keyOf = (secret: string) => derive(secret, 'key', 32)
/** Tells the called node which of its secrets the caller has. */
const identityOf = (secret: string) => derive(secret, 'identity', 8).toString('hex')

let context: SecureContext | undefined

/** It trusts no certificate. A pre-shared key needs a suite with SHA-256. */
function sharedContext(): SecureContext {
  context ??= createSecureContext({
    minVersion: 'TLSv1.3',
    ciphers: 'TLS_AES_128_GCM_SHA256',
    ca: [],
    secureOptions: constants.SSL_OP_NO_TICKET,
  })
  return context
}

/** Waits for the first byte of a caller, and leaves it in the socket. */
export async function beginsWithTls(socket: Socket): Promise<boolean> {
  const first = await readBytes(socket, 1)
  socket.unshift(first)
  return first[0] === firstTlsByte
}

/** The part of the node that has opened the connection. */
export function connectWithTls(socket: Duplex, secret: string): Promise<TLSSocket> {
  const secure = connect({
    socket,
    secureContext: sharedContext(),
    rejectUnauthorized: true,
    pskCallback: () => ({ psk: keyOf(secret), identity: identityOf(secret) }),
    // Called only if the other side shows a certificate instead of proving the key.
    checkServerIdentity: () => new Error('it shows a certificate'),
  })
  // A node without TLS just hangs up.
  return secured(secure, 'secureConnect').catch(() => {
    throw new PeerTlsError('no TLS connection: the node there has another cluster secret, or uses no TLS')
  })
}

/** Bun and Deno take a pre-shared key, and do not use it. That shows in the first message of a caller, which must name it. */
export async function hasPeerTls(): Promise<boolean> {
  let namesKey = false
  const wire = new Duplex({
    read() {},
    write(hello: Buffer, _, done) {
      namesKey ||= hello.includes(identityOf('trial'))
      done()
      queueMicrotask(() => wire.destroy())
    },
  })
  const closed = once(wire, 'close')
  await Promise.race([closed, connectWithTls(wire, 'trial')]).catch(() => {})
  return namesKey
}

/** The part of the node that was called. */
export async function acceptWithTls(socket: Socket, secrets: readonly string[]): Promise<TLSSocket> {
  if (secrets.length === 0) throw new PeerTlsError('the caller uses TLS, and this node does not')
  const pskCallback = (_: TLSSocket, identity: string) => {
    const secret = secrets.find((each) => identityOf(each) === identity)
    return secret === undefined ? null : keyOf(secret)
  }
  const options = { isServer: true, secureContext: sharedContext(), pskCallback }
  const secure = new TLSSocket(socket, options as TLSSocketOptions)
  return secured(secure, 'secure').catch(({ code }: NodeJS.ErrnoException) => {
    throw code?.startsWith('ERR_SSL_')
      ? new PeerTlsError('the caller uses TLS, but not with the cluster secret of this node')
      : new HandshakeError('the other side has closed the connection')
  })
}

async function secured(socket: TLSSocket, event: string): Promise<TLSSocket> {
  const closed = new AbortController()
  const abort = () => closed.abort()
  socket
    .on('error', () => {})
    .once('end', abort)
    .once('close', abort)
  try {
    await once(socket, event, { signal: closed.signal })
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  }
}
