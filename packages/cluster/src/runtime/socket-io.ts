import { writeSync } from 'node:fs'
import type { Socket } from 'node:net'

/*
 * Socket reads and writes that bypass Node's streams, whose overhead exceeds that of the system calls for small
 * messages. See docs/internals/design.md#sockets-bypass-nodes-streams. Both directions use private Node fields, and
 * fall back to the stream if a Node version does not have them.
 */

/** Maximum size of a single socket read, in bytes. */
export const receiveBytes = 64 * 1024

/**
 * Calls `onBytes(bytes, length)` with all data that arrives on the socket. All sockets read into `shared`, so the bytes
 * are valid only until the callback returns. Node offers this only for outgoing sockets (`onread`, nodejs/node#53792),
 * and this function enables it for accepted ones too.
 */
export function receiveInto(socket: Socket, shared: Buffer, onBytes: (bytes: Buffer, length: number) => void): void {
  const inner = socket as unknown as Record<symbol, unknown> & {
    _handle?: { useUserBuffer?: (buffer: Buffer) => void }
  }
  const symbols = Object.getOwnPropertySymbols(socket)
  const named = (name: string) => symbols.find(({ description }) => description === name)
  const bufferField = named('kBuffer')
  const callbackField = named('kBufferCb')
  const handle = inner._handle
  // The `data` listener is the fallback in case this Node version lacks the private fields used below. Otherwise it
  // receives only the bytes that the stream has already buffered. Node emits those before it reads from the socket
  // again, so the order is kept.
  socket.on('data', (chunk: Buffer) => onBytes(chunk, chunk.length))
  if (bufferField === undefined || callbackField === undefined || typeof handle?.useUserBuffer !== 'function') return
  inner[bufferField] = shared
  inner[callbackField] = (length: number, bytes: Buffer) => onBytes(bytes, length)
  handle.useUserBuffer(shared)
}

export const isTls = (socket: Socket): boolean => (socket as { encrypted?: boolean }).encrypted === true

/**
 * Returns the socket's file descriptor, or -1 on Windows or if the socket is closed. Do not cache it, because another
 * socket may reuse the number.
 */
export function descriptorOf(socket: Socket): number {
  return (socket as unknown as { _handle?: { fd?: number } | null })._handle?.fd ?? -1
}

interface Queue {
  writeQueueSize?: number
}

/**
 * Returns how many bytes of the write in flight the kernel has not accepted yet. In contrast, `writableLength` drops
 * only when the entire write is accepted.
 */
export function queuedBytes(socket: Socket): number {
  const handle = (socket as unknown as { _handle?: Queue & { _parent?: Queue } })._handle
  // A TLS socket passes its encrypted records to the underlying TCP handle a few at a time, so add the bytes that are
  // queued in that handle.
  return (handle?.writeQueueSize ?? 0) + (handle?._parent?.writeQueueSize ?? 0)
}

/**
 * Writes `bytes[start, end)` directly to the socket's descriptor, and returns how many bytes the kernel accepted. No
 * write may be queued on the socket. Returns 0 if the socket uses TLS, has no descriptor, or the write fails. In that
 * case use the socket's own `write`, which reports any error.
 */
export function sendNow(socket: Socket, bytes: Uint8Array, start: number, end: number): number {
  // Writing to the descriptor of a TLS socket would bypass the encryption.
  if (isTls(socket)) return 0
  const fd = descriptorOf(socket)
  if (fd < 0) return 0
  try {
    return writeSync(fd, bytes, start, end - start)
  } catch {
    return 0
  }
}
