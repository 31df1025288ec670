import { connect, isIP, type OnReadOpts, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'

export interface Target {
  host: string
  port: number
  /** The texts of PEM files. Absent: no TLS. */
  tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key'> | undefined
}

export function connectTo({ host, port, tls }: Target, onread?: OnReadOpts): Socket {
  const options = { host, port, onread }
  if (tls === undefined) return connect({ ...options, noDelay: true })
  return connectTls({
    ...options,
    ...tls,
    allowPartialTrustChain: true,
    servername: isIP(host) ? undefined : host,
  }).setNoDelay(true)
}

/** After it, a socket of `connectTo` is ready. */
export const connectEventOf = ({ tls }: Target): string => (tls === undefined ? 'connect' : 'secureConnect')
