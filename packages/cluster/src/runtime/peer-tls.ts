import { constants, hkdfSync } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { connect, createSecureContext, type SecureContext, TLSSocket, type TLSSocketOptions } from 'node:tls'
import { HandshakeError, readBytes } from './handshake.js'

/*
 * TLS 1.3 between nodes, with a pre-shared key instead of certificates. The peer handshake runs inside the TLS
 * connection. See docs/internals/cluster/peer-formats.md#tls.
 */

/** A secret with which nodes connect, and whether they do so over TLS. */
export interface PeerCredential {
  readonly secret: string
  readonly isTls: boolean
}

/**
 * The secrets that authenticate nodes. A node accepts any of the credentials, and tries them in order when it connects.
 * A string is a single secret without TLS.
 */
export type PeerSecret = string | readonly PeerCredential[]

export const credentialsOf = (secret: PeerSecret): readonly PeerCredential[] =>
  typeof secret === 'string' ? [{ secret, isTls: false }] : secret

/** The two nodes disagree on whether to use TLS, or on its key. */
export class PeerTlsError extends HandshakeError {}

/** The first byte of a TLS handshake. A plaintext hello begins with "C". */
const firstTlsByte = 0x16

const derive = (secret: string, purpose: string, bytes: number) =>
  Buffer.from(hkdfSync('sha256', secret, '', `caskade peer tls ${purpose}`, bytes))
const keyOf = (secret: string) => derive(secret, 'key', 32)
/**
 * Derives the TLS pre-shared key identity from a secret. The accepting node uses the identity to find out which of its
 * secrets the connecting node has.
 */
const identityOf = (secret: string) => derive(secret, 'identity', 8).toString('hex')

let context: SecureContext | undefined

/**
 * Returns the shared TLS context, which trusts no certificate. A pre-shared key requires a cipher suite with SHA-256.
 */
function sharedContext(): SecureContext {
  context ??= createSecureContext({
    minVersion: 'TLSv1.3',
    ciphers: 'TLS_AES_128_GCM_SHA256',
    ca: [],
    secureOptions: constants.SSL_OP_NO_TICKET,
  })
  return context
}

/** Peeks at the caller's first byte, and returns whether it starts a TLS handshake. */
export async function beginsWithTls(socket: Socket): Promise<boolean> {
  const first = await readBytes(socket, 1)
  socket.unshift(first)
  return first[0] === firstTlsByte
}

/** Runs the caller's side of the TLS handshake. */
export function connectWithTls(socket: Duplex, secret: string): Promise<TLSSocket> {
  const secure = connect({
    socket,
    secureContext: sharedContext(),
    rejectUnauthorized: true,
    pskCallback: () => ({ psk: keyOf(secret), identity: identityOf(secret) }),
    // Reject certificates. This is called only if the peer presents one instead of proving the pre-shared key.
    checkServerIdentity: () => new Error('the peer presented a TLS certificate, so it is not a Caskade node'),
  })
  // The cause of a failure is unknown, because a node without TLS just closes the connection.
  return secured(secure, 'secureConnect').catch(() => {
    throw new PeerTlsError('no TLS connection: the peer has a different cluster secret, or uses no TLS')
  })
}

/**
 * Whether this JavaScript runtime supports TLS with a pre-shared key. Bun and Deno accept the option but ignore it, so
 * this checks that a trial ClientHello contains the key's identity.
 */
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

/** Runs the callee's side of the TLS handshake. */
export async function acceptWithTls(socket: Socket, secrets: readonly string[]): Promise<TLSSocket> {
  if (secrets.length === 0) throw new PeerTlsError('the connecting node uses TLS, but this node does not')
  const pskCallback = (_: TLSSocket, identity: string) => {
    const secret = secrets.find((each) => identityOf(each) === identity)
    return secret === undefined ? null : keyOf(secret)
  }
  const options = { isServer: true, secureContext: sharedContext(), pskCallback }
  const secure = new TLSSocket(socket, options as TLSSocketOptions)
  return secured(secure, 'secure').catch(({ code }: NodeJS.ErrnoException) => {
    throw code?.startsWith('ERR_SSL_')
      ? new PeerTlsError('the connecting node uses TLS, but not with the cluster secret of this node')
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
