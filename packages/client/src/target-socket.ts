import { connect, isIP, type OnReadOpts, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'

export interface Target {
  host: string
  port: number
  /** TLS settings, with the contents of PEM files. Without them, the connection is unencrypted. */
  tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'servername'> | undefined
}

/** Opens a TCP or TLS socket. With TLS, written data is buffered until the server's certificate has been verified. */
export function connectTo({ host, port, tls }: Target, onread?: OnReadOpts): Socket {
  const options = { host, port, onread }
  if (tls === undefined) return connect({ ...options, noDelay: true })
  return connectTls({
    ...tls,
    ...options,
    // Trust an intermediate CA in `ca` even without its root certificate.
    allowPartialTrustChain: true,
    servername: tls.servername ?? (isIP(host) ? undefined : host),
  }).setNoDelay(true)
}

/** Returns the event that a socket from `connectTo` emits when it is ready. */
export const connectEventOf = ({ tls }: Target): string => (tls === undefined ? 'connect' : 'secureConnect')
