import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { encodeCommand, RespClient, stringsIn } from './resp-client.js'

test('a command is an array of bulk strings, its lengths in bytes', () => {
  expect(encodeCommand(['SET', 'é', Buffer.from([0, 255])])).toEqual(
    Buffer.from('*3\r\n$3\r\nSET\r\n$2\r\n\xc3\xa9\r\n$2\r\n\x00\xff\r\n', 'latin1'),
  )
})

test('the strings of a reply', () => {
  expect(stringsIn('*3\r\n$1\r\n0\r\n*2\r\n$4\r\na\r\nb\r\n$0\r\n\r\n$-1\r\n')).toEqual(['0', 'a\r\nb', '', null])
  expect(() => stringsIn('*2\r\n$5\r\nab')).toThrow('incomplete RESP reply')
})

test.each([1, 7, 1000])('values that come in pieces of %i bytes, and not a reply that is cut off', async (size) => {
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const accepted = once(server, 'connection')
  const client = await RespClient.connect((server.address() as AddressInfo).port)
  const [socket] = await accepted
  const values = client.values(4, (error) => ({ error }))
  const sent = Buffer.from(
    '+OK\r\n*4\r\n*2\r\n$4\r\na\r\nb\r\n$-1\r\n*0\r\n-ERR é\r\n*1\r\n:-12\r\n*-1\r\n*2\r\n:1\r\n',
  )
  for (let at = 0; at < sent.length; at += size) {
    socket.write(sent.subarray(at, at + size))
    await once(client.socket, 'data')
  }
  socket.end()
  expect(await values).toEqual([
    Buffer.from('OK'),
    [[Buffer.from('a\r\nb'), null], [], { error: 'ERR é' }, [-12]],
    null,
  ])
})
