import { Writable } from 'node:stream'
import { expect, test } from 'vitest'
import { SocketWriter } from './socket-writer.js'

/** Returns a socket whose writes complete only when `drain` is called. */
function slowSocket() {
  const written: Buffer[] = []
  const pending: (() => void)[] = []
  const socket = new Writable({
    write(chunk: Buffer, _encoding, done) {
      written.push(chunk)
      pending.push(done)
    },
  })
  const drain = () => {
    while (pending.length > 0) pending.shift()!()
  }
  return { socket, written, drain }
}

test('short writes to a busy socket are joined, and all bytes arrive in order', () => {
  const { socket, written, drain } = slowSocket()
  const writer = new SocketWriter(socket)
  const replies = Array.from({ length: 10_000 }, (_, i) => Buffer.from(i === 5000 ? 'x'.repeat(5000) : `:${i}\r\n`))
  for (const reply of replies) writer.write(reply)
  expect(writer.isIdle).toBe(false)
  drain()
  expect(writer.isIdle).toBe(true)
  expect(written.length).toBeLessThan(25)
  expect(Buffer.concat(written).equals(Buffer.concat(replies))).toBe(true)
})

test('flush hands the held bytes to a socket that is about to end', () => {
  const { socket, written, drain } = slowSocket()
  const writer = new SocketWriter(socket)
  for (const reply of ['a', 'b', 'c']) writer.write(Buffer.from(reply))
  writer.flush()
  socket.end()
  drain()
  expect(written.map(String)).toEqual(['a', 'bc'])
})
