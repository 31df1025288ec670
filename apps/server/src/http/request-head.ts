import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'

/** What checks and logins read of a request, whether node:http or the socket path has parsed it. */
export interface RequestHead
  extends Pick<IncomingMessage, 'method' | 'url' | 'httpVersion' | 'headers' | 'rawHeaders'> {
  readonly socket: Pick<Socket, 'remoteAddress' | 'remotePort'>
}
