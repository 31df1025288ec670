import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../../node.js'
import { freshMs } from '../../routing/request/response-limits.js'
import { fastPollOptions, metric, pollMetric, untilClosing } from '../../testing/port-waits.js'
import { redisClient } from '../../testing/redis-client.js'
import { deployments, rawExchange, temporaryDirectory } from '../../testing/test-node.js'
import { ByteBudget } from './byte-budget.js'

const value = Buffer.alloc(1024 * 1024, 'x')
const getBig = 'GET /api/v1/kv/big HTTP/1.1\r\nhost: localhost\r\naccept: application/octet-stream\r\n\r\n'
const put = (key: string, length: number, more = '') =>
  `PUT /api/v1/kv/${key} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/octet-stream\r\n` +
  `${more}content-length: ${length}\r\n\r\n`
const livez = 'GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n'
const close = 'GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n'
/** Returns the status codes of all responses in the received text. */
const statuses = (received: string) =>
  [...received.matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, status]) => Number(status))

/** Sends `text` and never reads the responses. */
function stuckClient(port: number, text: string): Socket {
  const socket = connect(port, '127.0.0.1')
  socket.on('error', () => {})
  socket.pause()
  socket.write(text)
  onTestFinished(() => void socket.destroy())
  return socket
}

async function putBig({ resp }: Node, length: number): Promise<void> {
  const { last } = await redisClient({ resp })
  let reply: string
  // Retry on timeout. A write this large takes about 20 event loop turns, which can be too slow on a very busy machine.
  // It is idempotent.
  do reply = await last(`SETRANGE big ${length - 1} x`)
  while (/^-(UNCERTAIN|TRYAGAIN) /.test(reply))
  expect(reply).toBe(`:${length}`)
}

describe.each(deployments)('$where', ({ testNode }) => {
  describe('a client that does not read its answers', () => {
    test('has one answer in memory, however many it asked for, and others can write', async () => {
      const { node, url } = await testNode({ valueBytesMax: value.length, httpLimits: { bytesInFlightMax: 8_000_000 } })
      await putBig(node, value.length)
      stuckClient(node.http.port, getBig.repeat(500))
      const inMemory = () => metric(node.http.port, 'caskade_http_answer_bytes')
      // Wait for the metric to stabilise, which happens once the first responses have filled the kernel's socket
      // buffers.
      await vi.waitFor(async () => {
        const bytes = await inMemory()
        expect(bytes).toBeGreaterThan(value.length)
        expect(await inMemory()).toBe(bytes)
      }, fastPollOptions)
      expect(await inMemory()).toBeLessThan(4 * value.length)
      const body = new Uint8Array(value.length)
      const written = await fetch(`${url}/api/v1/kv/other`, {
        method: 'PUT',
        body,
        headers: { 'content-type': 'application/octet-stream' },
      })
      expect(written.status).toBe(200)
      expect(await inMemory()).toBeLessThan(4 * value.length)
    })

    test('is disconnected after the idle timeout', async () => {
      const idleTimeoutMs = 2000
      const { node } = await testNode({ httpLimits: { idleTimeoutMs } })
      const length = 8 * 1024 * 1024
      await putBig(node, length)
      let client: Socket | undefined
      // Retry with a new connection, because on a busy machine a connection can reach its idle timeout before another
      // node has sent the value.
      for (
        let askAtMs = 0;
        !client || (await metric(node.http.port, 'caskade_http_answer_bytes')) === 0;
        await sleep(5)
      ) {
        if (performance.now() < askAtMs) continue
        client = stuckClient(node.http.port, getBig)
        askAtMs = performance.now() + 2 * idleTimeoutMs
      }
      const inMemory = () => metric(node.http.port, 'caskade_http_answer_bytes')
      await expect.poll(inMemory, { timeout: 30_000 }).toBe(0)
      // The client receives only what the kernel had buffered, and then the connection closes.
      let received = 0
      client.on('data', (chunk: Buffer) => (received += chunk.length)).resume()
      await expect.poll(() => client.closed, { timeout: 30_000 }).toBe(true)
      expect(received).toBeLessThan(length)
      expect(await metric(node.http.port, 'caskade_http_clients_evicted_total')).toBe(0)
    })

    test('is disconnected when the answers in memory reach the limit', async () => {
      const { node, url } = await testNode({ valueBytesMax: 6 * 1024 * 1024, httpLimits: { bytesInFlightMax: 1 } })
      // Use a value that is larger than the kernel's socket buffers.
      await putBig(node, 6 * 1024 * 1024)
      // Judge at a time when the stuck clients count as slow. Before that, the node refuses further reads instead.
      const { hasRoomFor } = ByteBudget.prototype
      using _ = vi.spyOn(ByteBudget.prototype, 'hasRoomFor').mockImplementation(function (this: ByteBudget, bytes) {
        const laterMs = performance.now() + freshMs
        using _ = vi.spyOn(performance, 'now').mockReturnValue(laterMs)
        return hasRoomFor.call(this, bytes)
      })
      const evicted = () => metric(node.http.port, 'caskade_http_clients_evicted_total')
      for (let i = 0; i < 10 && (await evicted()) === 0; i++) {
        stuckClient(node.http.port, getBig)
        const inMemory = () => metric(node.http.port, 'caskade_http_answer_bytes')
        await vi.waitUntil(
          async () => (await inMemory()) >= (i + 1) * 6 * 1024 * 1024 || (await evicted()) > 0,
          fastPollOptions,
        )
        const response = await fetch(`${url}/api/v1/kv/big`, { headers: { accept: 'application/octet-stream' } })
        expect((await response.arrayBuffer()).byteLength).toBe(6 * 1024 * 1024)
      }
      expect(await evicted()).toBeGreaterThan(0)
    })
  })

  test('a node that stops finishes the answers it has begun, and closes the connection with the next one', async () => {
    const { node } = await testNode({ drainMs: 20_000 })
    const length = 8 * 1024 * 1024
    await putBig(node, length)
    const slow = stuckClient(node.http.port, getBig.repeat(3))
    await pollMetric(node.http.port, 'caskade_http_answer_bytes').toBeGreaterThanOrEqual(length)
    const closed = node.close()
    await untilClosing(node.http.port)
    let received = 0
    slow.on('data', (chunk) => {
      received += chunk.length
    })
    slow.resume()
    await once(slow, 'close')
    await closed
    expect(received).toBeGreaterThan(2 * length)
    expect(received).toBeLessThan(2 * length + 1000)
  })

  test('when the bodies in memory reach the limit, slow ones are refused, not fast ones', async () => {
    const { node, url } = await testNode({ valueBytesMax: value.length, httpLimits: { bytesInFlightMax: 1 } })
    // The node raises `bytesInFlightMax: 1` to its minimum, which is twice the maximum body size: 2 × 2.4 MB.
    const slow = Array.from({ length: 6 }, (_, i) => {
      const socket = stuckClient(node.http.port, put(`slow${i}`, value.length))
      socket.write(value.subarray(1))
      return socket
    })
    const arrivedOrRefused = async () =>
      (await metric(node.http.port, 'caskade_http_clients_evicted_total')) * value.length +
      (await metric(node.http.port, 'caskade_http_body_bytes'))
    await expect.poll(arrivedOrRefused, fastPollOptions).toBeGreaterThanOrEqual(slow.length * (value.length - 1))
    for (let i = 0; i < 3; i++) {
      const written = await fetch(`${url}/api/v1/kv/fast${i}`, {
        method: 'PUT',
        body: value,
        headers: { 'content-type': 'application/octet-stream' },
      })
      expect(written.status).toBe(200)
    }
    const responses = slow.map((socket) => {
      let received = ''
      socket.on('data', (chunk) => {
        received += chunk
      })
      socket.resume()
      return () => received
    })
    while (responses.every((response) => response() === '')) await sleep(5)
    for (const response of responses.map((received) => received()).filter((received) => received !== ''))
      expect(response).toMatch(/^HTTP\/1.1 503 [\s\S]*retry-after: 1[\s\S]*CASKADE_OVERLOADED/)
  })

  describe('pipelined requests', () => {
    test('run one after another and are answered in order', async () => {
      const { node } = await testNode()
      const write = (text: string) => `${put('a', text.length)}${text}`
      const read = 'GET /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\naccept: application/octet-stream\r\n\r\n'
      const received = await rawExchange(
        node.http.port,
        write('first') + read + write('second') + read + read.repeat(300) + close,
      )
      expect(statuses(received)).toEqual(Array.from({ length: 305 }, () => 200))
      expect(received.match(/first|second/g)).toEqual(['first', ...Array.from({ length: 301 }, () => 'second')])
    })

    test('are answered before a malformed one', async () => {
      const { node } = await testNode()
      expect(statuses(await rawExchange(node.http.port, `${livez}${livez}garbage\r\n\r\n`))).toEqual([200, 200, 400])
    })
  })

  describe('the host of a request', () => {
    test.each([
      ['two hosts', 'GET /livez HTTP/1.1\r\nhost: localhost\r\nhost: localhost\r\n\r\n', 400],
      ['an unknown transfer encoding without a host', 'GET /livez HTTP/1.1\r\ntransfer-encoding: pigeons\r\n\r\n', 400],
      ['an absolute URL of another host', 'GET http://evil.example/livez HTTP/1.1\r\nhost: localhost\r\n\r\n', 403],
      ['an absolute URL of this host', 'GET http://localhost:1/livez HTTP/1.1\r\nhost: evil.example\r\n\r\n', 200],
    ])('%s: %#', async (_what, request, status) => {
      const { node } = await testNode()
      const received = await rawExchange(node.http.port, request.replace(/\r\n\r\n$/, '\r\nconnection: close\r\n\r\n'))
      expect(statuses(received)).toEqual([status])
    })
  })

  describe('"Expect: 100-continue"', () => {
    const expecting = 'expect: 100-continue\r\nconnection: close\r\n'
    test('is answered if the body will be read', async () => {
      const { node } = await testNode()
      const received = await rawExchange(node.http.port, put('a', 1, expecting), '1')
      expect(statuses(received)).toEqual([100, 200])
    })

    test.each([
      ['too large a body', put('a', 1_000_000_000, expecting), {}, 413],
      ['a missing password', put('a', 1, expecting), { password: 'secret' }, 401],
      ['another expectation', put('a', 1, 'expect: pigeons\r\nconnection: close\r\n'), {}, 417],
    ])('is not answered with %s', async (_what, request, config, status) => {
      const { node } = await testNode(config)
      const received = await rawExchange(node.http.port, request)
      expect(statuses(received)).toEqual([status])
      expect(received).toContain('"error":{"code":"CASKADE_')
    })
  })

  test('unknown methods are refused after authentication and not logged', async () => {
    const logFile = join(await temporaryDirectory(), 'log')
    const { node } = await testNode({ password: 'secret', logFile, logLevel: 'info' })
    const ask = async (method: string, protocol: string, more: string) =>
      statuses(
        await rawExchange(
          node.http.port,
          `${method} /api/v1/kv/a ${protocol}\r\nhost: localhost\r\n${more}connection: close\r\n\r\n`,
        ),
      )
    const before = await readFile(logFile, 'utf8')
    for (const method of ['QUERY', 'PROPFIND', 'TRACE', 'POST']) {
      expect([method, await ask(method, 'HTTP/1.1', '')]).toEqual([method, [401]])
      expect([method, await ask(method, 'HTTP/1.1', 'authorization: Bearer secret\r\n')]).toEqual([method, [405]])
    }
    expect(await ask('ANNOUNCE', 'RTSP/1.0', '')).toEqual([400])
    expect(await readFile(logFile, 'utf8')).toBe(before)
  })
})
