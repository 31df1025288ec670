import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { keyBytesMax } from '@caskade/engine'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../node.js'
import { Router } from '../routing/router.js'
import { clientOf } from '../testing/api-client.js'
import { pollMetric } from '../testing/port-waits.js'
import { deployments, rawExchange } from '../testing/test-node.js'

const put = (path: string, type: string, length: number) =>
  `PUT ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: ${type}\r\ncontent-length: ${length}\r\n\r\n`
const status = (response: string) => response.slice(0, 12)

async function expectNothingWritten({ http }: Node): Promise<void> {
  expect((await fetch(`http://127.0.0.1:${http.port}/api/v1/kv/a`)).status).toBe(404)
}

describe.each(deployments)('sizes $where', ({ testNode }) => {
  test('a body with too large a content-length is refused before it is sent', async () => {
    const { node } = await testNode({ valueBytesMax: 100_000 })
    const { port } = node.http
    for (const [type, length] of [
      ['application/octet-stream', 100_001],
      ['application/octet-stream', Number.MAX_SAFE_INTEGER],
      ['application/json', 10_000_000],
    ] as const) {
      const response = await rawExchange(port, put('/api/v1/kv/a', type, length))
      expect(response).toMatch(/^HTTP\/1.1 413 [\s\S]*connection: close[\s\S]*CASKADE_TOO_LARGE/i)
    }
  })

  test('a chunked body is refused when it exceeds the limit', async () => {
    const { node } = await testNode({ valueBytesMax: 100_000 })
    const chunk = `${(64 * 1024).toString(16)}\r\n${'x'.repeat(64 * 1024)}\r\n`
    const response = await rawExchange(
      node.http.port,
      'PUT /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/octet-stream\r\n' +
        'transfer-encoding: chunked\r\n\r\n',
      chunk.repeat(50),
    )
    expect(response).toMatch(/^HTTP\/1.1 413 [\s\S]*CASKADE_TOO_LARGE/)
    await expectNothingWritten(node)
  })

  test('the longest key and the longest value are accepted, one byte more is not', async () => {
    const { url } = await testNode({ valueBytesMax: 100_000 })
    const ask = async (path: string, method: string, body: string | Uint8Array, type: string) => {
      const response = await fetch(`${url}${path}`, { method, body, headers: { 'content-type': type } })
      return [response.status, ((await response.json()) as { error?: { code: string } }).error?.code]
    }
    const write = (key: string) =>
      ask('/api/v1/kv/batch/write', 'POST', JSON.stringify({ operations: [{ key, value: 1 }] }), 'application/json')
    expect(await write('k'.repeat(keyBytesMax))).toEqual([200, undefined])
    expect(await write('k'.repeat(keyBytesMax + 1))).toEqual([400, 'CASKADE_INVALID_KEY'])
    expect(await write('é'.repeat(keyBytesMax / 2 + 1))).toEqual([400, 'CASKADE_INVALID_KEY'])
    const octets = 'application/octet-stream'
    expect(await ask('/api/v1/kv/v', 'PUT', new Uint8Array(100_000), octets)).toEqual([200, undefined])
    expect(await ask('/api/v1/kv/v', 'PUT', new Uint8Array(100_001), octets)).toEqual([413, 'CASKADE_TOO_LARGE'])
    const value = (length: number) =>
      ask('/api/v1/kv/v', 'PUT', JSON.stringify({ value: 'x'.repeat(length) }), 'application/json')
    expect(await value(100_000)).toEqual([200, undefined])
    expect(await value(100_001)).toEqual([413, 'CASKADE_TOO_LARGE'])
    const base64 = (length: number) =>
      ask(
        '/api/v1/kv/v',
        'PUT',
        JSON.stringify({ value: Buffer.alloc(length).toString('base64'), encoding: 'base64' }),
        'application/json',
      )
    expect(await base64(100_000)).toEqual([200, undefined])
    expect(await base64(100_001)).toEqual([413, 'CASKADE_TOO_LARGE'])
  })

  test('too long headers are refused with advice for long keys', async () => {
    const { node } = await testNode()
    const response = await rawExchange(
      node.http.port,
      `GET /api/v1/kv/${'k'.repeat(20_000)} HTTP/1.1\r\nhost: localhost\r\n\r\n`,
    )
    expect(response).toMatch(/^HTTP\/1.1 431 [\s\S]*CASKADE_HEADERS_TOO_LARGE[\s\S]*api\/v1\/kv\/batch/)
    expect(
      await rawExchange(node.http.port, `GET /livez HTTP/1.1\r\nhost: localhost\r\nx: ${'y'.repeat(20_000)}\r\n\r\n`),
    ).toMatch(/^HTTP\/1.1 431/)
  })

  test('JSON with 200,000 levels is refused', async () => {
    const { url } = await testNode()
    for (const body of [
      `{"value": ${'['.repeat(200_000)}${']'.repeat(200_000)}}`,
      `{"value": ${'{"a":'.repeat(200_000)}1${'}'.repeat(200_000)}}`,
      `{"value": ${'['.repeat(65)}${']'.repeat(65)}}`,
    ]) {
      const response = await fetch(`${url}/api/v1/kv/deep`, {
        method: 'PUT',
        body,
        headers: { 'content-type': 'application/json' },
      })
      expect([response.status, ((await response.json()) as { error: { code: string } }).error.code]).toEqual([
        400,
        'CASKADE_JSON_TOO_DEEP',
      ])
    }
    for (const body of [
      '['.repeat(200_000),
      '{"condition":'.repeat(200_000),
      `{"condition": ${'['.repeat(200_000)}}`,
    ]) {
      const response = await fetch(`${url}/api/v1/kv/deep`, {
        method: 'PUT',
        body,
        headers: { 'content-type': 'application/json' },
      })
      expect(response.status).toBe(400)
    }
  })
})

describe.each(deployments)('time $where', ({ testNode }) => {
  const httpLimits = { headersTimeoutMs: 150, requestTimeoutMs: 300, checkIntervalMs: 20, idleTimeoutMs: 1000 }

  test('slow headers, slow bodies and silent connections time out', async () => {
    const { node } = await testNode({ httpLimits })
    const { port } = node.http
    const headers = await rawExchange(port, 'GET /livez HTTP/1.1\r\nhost: local')
    expect(headers).toMatch(/^HTTP\/1.1 408 [\s\S]*CASKADE_TIMEOUT/)
    const body = await rawExchange(port, put('/api/v1/kv/a', 'application/json', 100), '{"value":')
    expect(body).toMatch(/^HTTP\/1.1 408 [\s\S]*CASKADE_TIMEOUT/)
    expect(await rawExchange(port)).toMatch(/^$|^HTTP\/1.1 408/)
  })

  test('a body that arrives byte by byte times out, too', async () => {
    const { node } = await testNode({ httpLimits })
    const socket = connect(node.http.port, '127.0.0.1')
    socket.on('error', () => {})
    socket.write(put('/api/v1/kv/a', 'application/octet-stream', 1_000_000))
    const drip = setInterval(() => socket.write('x'), 20)
    await new Promise((resolve) => socket.once('close', resolve))
    clearInterval(drip)
    await expectNothingWritten(node)
  })

  test('a long batch/clear is not cut off, and reports progress only in a stream', async () => {
    // On a busy machine, the headers may take longer than `httpLimits` allows.
    const { idleTimeoutMs, checkIntervalMs } = httpLimits
    const patient = { headersTimeoutMs: 2 * idleTimeoutMs, requestTimeoutMs: 2 * idleTimeoutMs }
    const { ask } = clientOf((await testNode({ httpLimits: { ...patient, idleTimeoutMs, checkIntervalMs } })).node)
    const deletePrefix = Router.prototype.deletePrefix
    const spy = vi.spyOn(Router.prototype, 'deletePrefix')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(async function (this: Router, ...given) {
      await sleep(2.5 * httpLimits.idleTimeoutMs)
      await deletePrefix.call(this, ...given)
    })
    const clear = (accept: string) => ask('POST', '/api/v1/kv/batch/clear?prefix=a', undefined, { accept })
    const [json, stream] = await Promise.all([clear('application/json'), clear('*/*')])
    expect(json.body).toEqual({ deleted: 0, isDone: true })
    expect(stream.text).toMatch(/^({"deleted":0,"isDone":false}\n)+{"deleted":0,"isDone":true}\n$/)
  })

  test('a connection that ends inside a body writes nothing', async () => {
    const { node, url } = await testNode()
    const socket = connect(node.http.port, '127.0.0.1')
    socket.write(`${put('/api/v1/kv/a', 'application/json', 100)}{"value": 1}`)
    await pollMetric(node.http.port, 'caskade_http_body_bytes').toBeGreaterThan(0)
    socket.destroy()
    await pollMetric(node.http.port, 'caskade_http_body_bytes').toBe(0)
    expect((await fetch(`${url}/livez`)).status).toBe(200)
    await expectNothingWritten(node)
  })

  test('beyond max-clients, only health checks are served', async () => {
    const { node } = await testNode({ maxClients: 2 })
    const sockets = [0, 1].map(() => connect(node.http.port, '127.0.0.1'))
    await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.once('connect', resolve))))
    const get = (path: string) => rawExchange(node.http.port, `GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`)
    expect(await get('/api/v1/kv/a')).toMatch(/^HTTP\/1.1 503 .*CASKADE_OVERLOADED.*--max-clients/s)
    expect(await get('/livez')).toMatch(/^HTTP\/1.1 200 .*connection: close/s)
    await pollMetric(node.http.port, 'caskade_http_connections_dropped_total').toBe(1)
    for (const socket of sockets) socket.destroy()
  })
})

describe.each(deployments)('malformed requests are refused once $where', ({ testNode }) => {
  test.each([
    ['two lengths', 'PUT /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\nx'],
    [
      'length and chunks',
      'PUT /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\ncontent-length: 5\r\ntransfer-encoding: ' +
        'chunked\r\n\r\n0\r\n\r\n',
    ],
    [
      'unknown transfer encoding',
      'PUT /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked, identity\r\n\r\n0\r\n\r\n',
    ],
    ['a folded header', 'GET /livez HTTP/1.1\r\nhost: localhost\r\nx: a\r\n b\r\n\r\n'],
    ['a bare line feed', 'GET /livez HTTP/1.1\nhost: localhost\n\n'],
    ['no host', 'GET /livez HTTP/1.1\r\n\r\n'],
    ['a space before the colon', 'GET /livez HTTP/1.1\r\nhost : localhost\r\n\r\n'],
    [
      'a bad chunk size',
      'PUT /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n' +
        'transfer-encoding: chunked\r\n\r\nzz\r\n',
    ],
    ['Redis', '*1\r\n$4\r\nPING\r\n'],
  ])('%s', async (_what, request) => {
    const { node } = await testNode()
    const response = await rawExchange(node.http.port, request)
    expect(status(response)).toBe('HTTP/1.1 400')
    expect(response.match(/^HTTP\/1\.1 /gm)).toHaveLength(1)
    await expectNothingWritten(node)
  })
})
