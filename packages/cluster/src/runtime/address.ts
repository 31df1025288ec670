/** A TCP endpoint: a host name or IP address, and a port. */
export interface Address {
  readonly host: string
  readonly port: number
}

export const addressText = ({ host, port }: Address): string => `${host.includes(':') ? `[${host}]` : host}:${port}`

/** Parses `HOST:PORT` or `[IPV6]:PORT`. Returns `undefined` if the text has neither form. */
export function addressFrom(text: string): Address | undefined {
  const match = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(text)
  return match === null ? undefined : { host: match[1] ?? match[2]!, port: Number(match[3]) }
}
