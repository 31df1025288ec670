import { Socket } from 'node:net'

/*
 * Nodes and their clients' connections read from all sockets into one buffer (`receiveInto`), so its bytes are valid only until
 * the callback returns. In tests they are overwritten right then, and not by some later read: code that keeps a view of them
 * fails at once. Simulated networks do the same with `deliver`.
 */
type OnRead = (length: number, bytes: Uint8Array) => unknown

const field = Object.getOwnPropertySymbols(new Socket()).find(({ description }) => description === 'kBufferCb')

const overwriting =
  (onRead: OnRead): OnRead =>
  (length, bytes) => {
    const result = onRead(length, bytes)
    bytes.fill(0xdb, 0, length)
    return result
  }

// Without the field, `receiveInto` uses the stream of the socket. Test files that share a process run this again.
if (field !== undefined && !Object.hasOwn(Socket.prototype, field))
  Object.defineProperty(Socket.prototype, field, {
    // The constructor sets the field. It must become one of the socket itself, where `receiveInto` looks for it.
    set(this: Socket, first: OnRead | null) {
      let callback: OnRead | null = null
      const set = (onRead: OnRead | null) => {
        callback = onRead && overwriting(onRead)
      }
      set(first)
      Object.defineProperty(this, field, { get: () => callback, set })
    },
  })
