import type { Duplex, Readable } from 'node:stream'
import type { HttpLimits } from '../../config/http-limits.js'
import { isNode } from '../../node-flags.js'

type LingerLimits = Pick<HttpLimits, 'lingerMs' | 'lingerIdleMs' | 'lingerBytes'>

/**
 * Half-closes a connection whose client may still be sending, and discards its input until the client closes or a limit
 * is reached. Closing a socket with unread input would reset the connection, so the client would lose the response and
 * a proxy would mark the node as down.
 *
 * `request` is the rejected request, if node:http has parsed it.
 */
export function closeLingering(
  socket: Duplex,
  { lingerMs, lingerIdleMs, lingerBytes }: LingerLimits,
  request?: Readable,
): void {
  if (socket.destroyed) return
  const destroy = () => socket.destroy()
  const total = setTimeout(destroy, lingerMs).unref()
  let idle: NodeJS.Timeout | undefined
  let discarded = 0
  socket.once('close', () => {
    clearTimeout(total)
    clearTimeout(idle)
  })
  socket.end(() => {
    if (!socket.destroyed) idle = setTimeout(destroy, lingerIdleMs).unref()
  })
  const discard = (chunk: Buffer) => {
    discarded += chunk.length
    if (discarded > lingerBytes) destroy()
    else idle?.refresh()
  }
  // Bun and Deno deliver an HTTP connection's input only through the request object.
  if (!isNode) {
    request?.on('data', discard).resume()
    return
  }
  // Remove node:http's listeners, which would parse the input and pause the socket.
  socket.removeAllListeners('data').removeAllListeners('resume').on('data', discard)
  // node:http stops reading without updating the stream's state. An empty push makes the stream start a new read.
  socket.resume().push(Buffer.alloc(0))
}
