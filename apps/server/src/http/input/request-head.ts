import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'

/**
 * The request fields that checks and authentication read. Both node:http and the faster parser of `SocketPath` provide
 * them.
 */
export interface RequestHead
  extends Pick<IncomingMessage, 'method' | 'url' | 'httpVersion' | 'headers' | 'rawHeaders'> {
  readonly socket: Pick<Socket, 'remoteAddress' | 'remotePort'>
}
