import type { Socket, Server as TcpServer } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'

/** Reasons for failed handshakes, by OpenSSL or Node.js error code. The first match applies. */
const reasons: readonly (readonly [RegExp, string])[] = [
  [/ALERT_CERTIFICATE_EXPIRED/, 'the client says that the certificate of this node has expired'],
  [/ALERT_.*(UNKNOWN_CA|CERTIFICATE)/, 'the client does not trust the certificate of this node'],
  [/DID_NOT_RETURN_A_CERTIFICATE/, 'the client presented no certificate, but --tls-clients is required'],
  [/^CERT_HAS_EXPIRED/, 'the certificate of the client has expired'],
  [/^CERT_NOT_YET_VALID/, 'the certificate of the client is not valid yet'],
  [/^INVALID_PURPOSE/, 'the certificate of the client is not valid for client authentication'],
  // A Node.js server cannot trust an intermediate CA without its root.
  [/^UNABLE_TO_GET_ISSUER_CERT$/, 'the authority of the client is an intermediate one: add its root to --tls-ca-file'],
  [/^(?!ERR_).*(CERT|SIGNATURE|_CA)/, 'the certificate of the client is not from an authority of --tls-ca-file'],
  [/WRONG_VERSION_NUMBER|HTTPS?_(PROXY_)?REQUEST|PACKET_LENGTH_TOO_LONG/, 'the client sent plain text to a TLS port'],
  [/UNSUPPORTED_PROTOCOL/, 'the client does not speak TLS 1.2 or 1.3'],
  [/HANDSHAKE_TIMEOUT/, 'the client did not finish its TLS handshake in time'],
]

const reasonOf = (code: string) => reasons.find(([pattern]) => pattern.test(code))?.[1] ?? 'a TLS handshake failed'

/** Returns the underlying TCP socket, which the server's 'connection' event delivered. */
export const tcpOf = (socket: Socket): Socket => (socket as { _parent?: Socket })._parent ?? socket

const pendingOfServer = new WeakMap<TcpServer, ReadonlySet<Socket>>()

/** The TCP sockets of a server whose TLS handshakes are not complete. */
export const pendingHandshakes = (server: TcpServer): Iterable<Socket> => pendingOfServer.get(server) ?? []

/**
 * Manages the connections of a TLS port until their handshakes complete. It closes the oldest pending connection when
 * there are more than `handshakesMax`, closes all pending ones when the port closes, and reports failed handshakes to
 * `refused`. Other 'secureConnection' listeners must ignore the sockets that this function has destroyed.
 */
export function guardHandshakes(
  server: Server,
  handshakesMax: number,
  refused: (reason: string, fields: { address?: string; port?: number; code: string }) => void,
): void {
  const pending = new Set<Socket>()
  pendingOfServer.set(server, pending)
  const remoteAddresses = new WeakMap<Socket, { address?: string; port?: number }>()
  const refuse = (socket: TLSSocket, code: string) => {
    // Do not report resets, which health checks cause by connecting without a handshake.
    if (code !== 'ECONNRESET' && code !== 'EPIPE')
      refused(reasonOf(code), { ...remoteAddresses.get(tcpOf(socket)), code })
    socket.destroy()
  }
  server.prependListener('connection', (socket: Socket) => {
    const [oldest] = pending
    if (pending.size >= handshakesMax && pending.delete(oldest!)) oldest!.destroy()
    pending.add(socket)
    remoteAddresses.set(socket, { address: socket.remoteAddress, port: socket.localPort })
    socket.once('close', () => pending.delete(socket))
  })
  server.prependListener('secureConnection', (socket: TLSSocket) => {
    pending.delete(tcpOf(socket))
    // With `--tls-clients optional`, a client may present no certificate, but an untrusted one must still be rejected.
    if (!socket.authorized && socket.getPeerX509Certificate() !== undefined)
      refuse(socket, String(socket.authorizationError))
  })
  server.prependListener('tlsClientError', ({ code = '' }: NodeJS.ErrnoException, socket: TLSSocket) =>
    refuse(socket, code === 'ECONNRESET' && socket.authorizationError ? String(socket.authorizationError) : code),
  )
  // HTTP ports close their pending connections themselves, after a grace period.
  if ('closeIdleConnections' in server) return
  const close = server.close.bind(server)
  server.close = (callback) => {
    for (const socket of pending) socket.destroy()
    return close(callback)
  }
}
