import type { Duplex, Readable } from 'node:stream'
import type { HttpLimits } from '../config/http-limits.js'
import { isNode } from '../node-flags.js'

type LingerLimits = Pick<HttpLimits, 'lingerMs' | 'lingerIdleMs' | 'lingerBytes'>

/**
 * Ends a connection whose client may still be sending, and discards its input until it closes its side or reaches a limit.
 * Closing a socket with unread input resets it: the client would lose the response, and a proxy would count the node as down.
 * `request`: the one that was refused, if node:http has parsed it.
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
  // Bun and Deno give the input of an HTTP connection only to its request.
  if (!isNode) {
    request?.on('data', discard).resume()
    return
  }
  // These are the listeners of node:http, which would parse the input and pause the socket.
  socket.removeAllListeners('data').removeAllListeners('resume').on('data', discard)
  // node:http stops reading without telling the stream. An empty push makes the stream start a new read.
  socket.resume().push(Buffer.alloc(0))
}
