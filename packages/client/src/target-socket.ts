import { connect, isIP, type OnReadOpts, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'

export interface Target {
  host: string
  port: number
  /** The texts of PEM files. Absent: no TLS. */
  tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'servername'> | undefined
}

/** With TLS, what is written leaves only when the certificate of the other side has been checked. */
export function connectTo({ host, port, tls }: Target, onread?: OnReadOpts): Socket {
  const options = { host, port, onread }
  if (tls === undefined) return connect({ ...options, noDelay: true })
  return connectTls({
    ...tls,
    ...options,
    // An intermediate authority in `ca` is trusted without its root.
    allowPartialTrustChain: true,
    servername: tls.servername ?? (isIP(host) ? undefined : host),
  }).setNoDelay(true)
}

/** After it, a socket of `connectTo` is ready. */
export const connectEventOf = ({ tls }: Target): string => (tls === undefined ? 'connect' : 'secureConnect')
