import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DirectCall } from '../direct-route.js'
import { ResponseWriter } from './response-writer.js'

const date = 'Date: Fri, 01 Jan 2027 00:00:00 GMT\r\n'
const keepAlive = 'Connection: keep-alive\r\nKeep-Alive: timeout=60\r\n\r\n'
const okHead = `HTTP/1.1 200 OK\r\n${date}${keepAlive}`

function reply(body: DirectCall['body'], status = 200, headers: Record<string, string | number> = {}) {
  const call = new DirectCall(undefined!, { headers: {} } as never, undefined!, undefined!, undefined!)
  for (const [name, value] of Object.entries(headers)) call.header(name, value)
  return Object.assign(call, { body, status })
}

/** Returns all bytes that the client receives. The clock advances by 600 ms after each reply. */
async function written(replies: DirectCall[], keepsAlive = true): Promise<string> {
  vi.setSystemTime(Date.UTC(2027, 0, 1, 0, 0, 0, 1))
  onTestFinished(() => void vi.useRealTimers())
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const received = buffer(connect((server.address() as AddressInfo).port, '127.0.0.1'))
  const [socket] = (await once(server, 'connection')) as [Socket]
  const writer = new ResponseWriter(60_999)
  for (const each of replies) {
    const rest = writer.send(socket, each, keepsAlive)
    if (rest !== undefined) await new Promise((resolve) => writer.queue(socket, rest, resolve))
    vi.setSystemTime(Date.now() + 600)
  }
  socket.end()
  server.close()
  return (await received).toString()
}

test.each<[string, DirectCall, boolean, string]>([
  ['no body', reply(undefined, 204), true, `HTTP/1.1 204 No Content\r\n${date}${keepAlive}`],
  [
    'headers',
    reply('é', 404, { a: 'b', c: 2 }),
    true,
    `HTTP/1.1 404 Not Found\r\na: b\r\nc: 2\r\n${date}${keepAlive}é`,
  ],
  ['bytes', reply(Buffer.from('é')), true, `${okHead}é`],
  ['a client that closes', reply('x'), false, `HTTP/1.1 200 OK\r\n${date}Connection: close\r\n\r\nx`],
  [
    'a handler that closes',
    reply('x', 200, { connection: 'close' }),
    true,
    `HTTP/1.1 200 OK\r\nconnection: close\r\n${date}\r\nx`,
  ],
])('a response with %s has the headers of node:http', async (_, call, keepsAlive, expected) => {
  expect(await written([call], keepsAlive)).toBe(expected)
})

test('the date changes with each second', async () => {
  const later = okHead.replace('00 GMT', '01 GMT')
  expect(await written([reply('a'), reply('b'), reply('c')])).toBe(`${okHead}a${okHead}b${later}c`)
})

const free = 65_536 - okHead.length

test.each([
  ['bytes that fill the shared buffer', Buffer.alloc(free, 'x')],
  ['one byte more', Buffer.alloc(free + 1, 'x')],
  ['text that fills it', '€'.repeat(Math.floor(free / 3))],
  ['one character more', '€'.repeat(Math.floor(free / 3) + 1)],
])('a body of %s arrives whole', async (_, body) => {
  expect((await written([reply(body)])) === okHead + body).toBe(true)
})

test('what a socket does not accept is a copy, which another client’s response cannot change', () => {
  const writer = new ResponseWriter(60_000)
  // Nothing can be written directly to a TLS socket.
  const socket = { encrypted: true } as unknown as Socket
  const rests = ['for the first', 'for another'].map((body) => writer.send(socket, reply(body), true))
  expect(rests.map((rest) => rest!.join('').split('\r\n\r\n')[1])).toEqual(['for the first', 'for another'])
})
