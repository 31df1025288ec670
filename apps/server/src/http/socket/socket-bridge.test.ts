import { EventEmitter, once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { SocketBridge } from './socket-bridge.js'

/** A bridge on a real socket. The test takes the place of node:http: `parser.onSlice` sees each slice first. */
async function bridged() {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const client = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {})
  const [socket] = (await once(server, 'connection')) as [Socket]
  onTestFinished(() => {
    for (const each of [client, socket]) each.destroy()
    server.close()
  })
  const onIdle = vi.fn()
  const bridge = new SocketBridge(socket, onIdle)
  const slices: string[] = []
  const parser = { onSlice(_index: number) {} }
  bridge.attach((stream) => stream.on('data', (slice) => parser.onSlice(slices.push(String(slice)) - 1)))
  await nextTurn()
  const begin = (headers = {}) => {
    const request = { headers, complete: false }
    const response = new EventEmitter()
    bridge.track(request as IncomingMessage, response as unknown as ServerResponse)
    return { request, response }
  }
  /** Feeds `input`, whose request ends with the slice at the index `last`. */
  const feedRequest = (input: string, last: number) => {
    const exchange = begin()
    const index = slices.length + last
    parser.onSlice = (each) => Object.assign(exchange.request, each === index && { complete: true })
    bridge.feed(Buffer.from(input))
    return exchange
  }
  const lengths = () => slices.splice(0).map(({ length }) => length)
  return { bridge, socket, client, port, onIdle, slices, parser, begin, feedRequest, lengths }
}

describe('input', () => {
  test('is passed on in slices of 2 KiB, and its last byte alone', async () => {
    const { bridge, lengths } = await bridged()
    bridge.feed(Buffer.alloc(5000))
    bridge.feed(Buffer.alloc(1))
    expect([lengths(), bridge.bytesRead]).toEqual([[2048, 2048, 903, 1, 1], 5001])
  })

  test('within a body of known length is passed on at once, and within any other in slices of 8 KiB', async () => {
    const { bridge, begin, lengths } = await bridged()
    bridge.feed(Buffer.alloc(100))
    const { request } = begin({ 'content-length': '30000' })
    bridge.feed(Buffer.alloc(10_000))
    bridge.feed(Buffer.alloc(30_000))
    expect(lengths()).toEqual([99, 1, 9999, 1, 20_000, 8192, 1807, 1])
    request.complete = true
    bridge.feed(Buffer.alloc(3000))
    begin()
    bridge.feed(Buffer.alloc(9000))
    expect(lengths()).toEqual([2048, 951, 1, 8192, 807, 1])
  })

  test('is copied and queued in order while node:http has paused, which pauses the socket', async () => {
    const { bridge, socket, slices, parser } = await bridged()
    expect([socket.isPaused(), bridge.readableHighWaterMark]).toEqual([false, socket.readableHighWaterMark])
    parser.onSlice = (index) => index === 0 && bridge.pause()
    for (const input of ['abc', 'de']) {
      const bytes = Buffer.from(input)
      bridge.feed(bytes)
      bytes.fill('!')
    }
    expect([slices, socket.isPaused()]).toEqual([['ab'], true])
    bridge.resume()
    bridge.feed(Buffer.from('f'))
    await nextTurn()
    expect([slices.join(''), socket.isPaused()]).toEqual(['abcdef', false])
  })

  test('does not reach node:http once the bridge is destroyed', async () => {
    const { bridge, slices, parser } = await bridged()
    parser.onSlice = () => bridge.destroy()
    bridge.feed(Buffer.from('abc'))
    expect(slices).toEqual(['ab'])
  })
})

describe('the bridge becomes idle', () => {
  test('when a request has ended with the last byte and its response has closed, in either order', async () => {
    const { bridge, onIdle, parser, begin, feedRequest } = await bridged()
    const { request, response } = feedRequest('abc', 1)
    expect([onIdle.mock.calls.length, bridge.hasCompleteRequest, bridge.request]).toEqual([0, true, request])
    response.emit('close')
    expect(onIdle).toHaveBeenCalledTimes(1)
    bridge.reuse()
    expect([bridge.hasCompleteRequest, bridge.request]).toEqual([false, undefined])
    const early = begin()
    early.response.emit('close')
    expect([onIdle.mock.calls.length, bridge.hasCompleteRequest]).toEqual([1, false])
    parser.onSlice = () => Object.assign(early.request, { complete: true })
    bridge.feed(Buffer.from('x'))
    expect(onIdle).toHaveBeenCalledTimes(2)
  })

  test('only after the last of two responses', async () => {
    const { bridge, onIdle, begin, feedRequest } = await bridged()
    const first = begin()
    const second = begin()
    expect(bridge.hasCompleteRequest).toBe(true)
    const third = feedRequest('abc', 1)
    for (const { response } of [first, second]) response.emit('close')
    expect(onIdle).not.toHaveBeenCalled()
    third.response.emit('close')
    expect(onIdle).toHaveBeenCalledTimes(1)
  })

  type Bridged = Awaited<ReturnType<typeof bridged>>
  test.each<[string, number, (each: Bridged) => unknown]>([
    ['a byte follows the request', 0, () => {}],
    ['a byte follows in a later read', 1, ({ bridge }) => bridge.feed(Buffer.from('G'))],
    ['later input is still queued', 1, ({ bridge }) => bridge.pause().feed(Buffer.from('G'))],
    ['node:http has ended the connection', 1, ({ bridge }) => bridge.end()],
    ['the bridge has no more input', 1, ({ bridge }) => bridge.push(null) || once(bridge, 'end')],
    ['the client has half-closed', 1, ({ client, socket }) => client.end() && once(socket.resume(), 'end')],
  ])('not if %s', async (_, last, then) => {
    const each = await bridged()
    const { response } = each.feedRequest('abc', last)
    await then(each)
    response.emit('close')
    expect(each.onIdle).not.toHaveBeenCalled()
  })

  test('and then leaves the socket alone', async () => {
    const { bridge, socket, feedRequest } = await bridged()
    feedRequest('abc', 1).response.emit('close')
    socket.pause()
    bridge._read()
    bridge.destroy()
    expect([socket.isPaused(), socket.destroyed]).toEqual([true, false])
  })
})

test('writes reach the client in order, and destroySoon closes the socket after them', async () => {
  const { bridge, socket, client } = await bridged()
  const written = vi.fn()
  bridge.cork()
  bridge.write('61', 'hex', written)
  bridge.write(Buffer.from('b'), written)
  bridge.write('é', written)
  bridge.destroySoon()
  const [received] = await Promise.all([text(client), once(bridge, 'close')])
  expect([received, written.mock.calls.length, socket.destroyed]).toEqual(['abé', 3, true])
})

test('the bridge has the addresses and the timeout of its socket', async () => {
  const { bridge, socket, client, port, feedRequest } = await bridged()
  const { remoteAddress, remotePort, localAddress, localPort } = bridge
  expect([remoteAddress, remotePort, localAddress, localPort]).toEqual([
    '127.0.0.1',
    client.localPort,
    '127.0.0.1',
    port,
  ])
  expect(bridge.setTimeout(5000)).toBe(bridge)
  feedRequest('abc', 1).response.emit('close')
  bridge.destroy().setTimeout(1)
  expect(socket.timeout).toBe(5000)
})
