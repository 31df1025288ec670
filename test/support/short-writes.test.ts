import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { sendNow } from '@caskade/cluster/internal'
import { expect, test } from 'vitest'

const lines = Array.from({ length: 200 }, (_, i) => `line ${i}\n`)

/** Sends the lines through one buffer, as a node does, and returns what arrives. */
async function received(rest: (view: Buffer) => Buffer): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const arrived = text(connect((server.address() as AddressInfo).port, '127.0.0.1'))
  const [socket] = (await once(server, 'connection')) as [Socket]
  const buffer = Buffer.alloc(16)
  for (const line of lines) {
    const length = buffer.write(line)
    const sent = sendNow(socket, buffer, 0, length)
    if (sent < length) await new Promise((resolve) => socket.write(rest(buffer.subarray(sent, length)), resolve))
  }
  socket.end()
  server.close()
  return arrived
}

test('in tests, some socket writes are short, and a sender that queues a view of its buffer sends garbage', async () => {
  expect(await received((view) => Buffer.from(view))).toBe(lines.join(''))
  expect(await received((view) => view)).toContain('\ufffd')
})
