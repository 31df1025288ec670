import { once } from 'node:events'
import { freePort } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { resolveNodeConfig } from '../../config/node-config.js'
import { fastPollOptions, metric, pollMetric } from '../../testing/port-waits.js'
import { RawHttpClient } from '../../testing/raw-http-client.js'
import { testCertificates } from '../../testing/test-certificates.js'
import { testNode } from '../../testing/test-node.js'
import { StartProbes } from './start-probes.js'

/** A body that is larger than the kernel's socket buffers. */
const upload = Buffer.alloc(24 << 20, 'x')
const login = 'authorization: Bearer secret'
const octets = 'content-type: application/octet-stream'
const sized = `content-length: ${upload.length}`
const head = (start: string, ...fields: string[]) => `${start} HTTP/1.1\r\nhost: a\r\n${fields.join('\r\n')}\r\n\r\n`
const put = (...fields: string[]) => head('PUT /api/v1/kv/a', ...fields)
const tooLarge = put(login, octets, `content-length: ${2 ** 40}`)
const longTimeouts = { lingerMs: 600_000, lingerIdleMs: 600_000 }

const refusals: [string, number, string][] = [
  ['too large a value', 413, put(login, octets, sized)],
  ['too large a chunk', 413, `${put(login, octets, 'transfer-encoding: chunked')}${upload.length.toString(16)}\r\n`],
  ['an unsupported type', 415, put(login, 'content-type: image/png', sized)],
  ['no password', 401, put(octets, sized)],
  ['a wrong password', 401, put('authorization: Bearer wrong', octets, sized)],
  ['an unknown path', 404, head('PUT /other', login, octets, sized)],
  ['a malformed key', 400, head('PUT /api/v1/kv/%zz', login, octets, sized)],
  ['an unsupported header', 400, put(login, 'range: bytes=0-', octets, sized)],
  ['a client that does not wait for 100 Continue', 413, put(login, octets, sized, 'expect: 100-continue')],
  ['a client that asks to close', 413, put(login, octets, sized, 'connection: close')],
  ['too long headers', 431, 'GET /'],
  ['a malformed header', 400, put(login, 'no colon', sized)],
  ['a malformed chunk', 400, `${put(login, octets, 'transfer-encoding: chunked')}zz\r\n`],
  [
    'a body that is not UTF-8, with more behind it',
    400,
    `${put(login, 'content-type: application/json', 'content-length: 1')}\xff`,
  ],
]

/** Sends the entire request before reading anything, as a blocking client does. Returns the response status. */
async function sendThenRead(client: RawHttpClient, text: string): Promise<number | undefined> {
  client.socket.pause()
  await client.send(text)
  const error = await new Promise((resolve) => client.socket.write(upload, resolve))
  expect(error ?? undefined).toBeUndefined()
  client.socket.resume()
  await once(client.socket, 'end')
  client.socket.end()
  return client.statuses[0]
}

describe.each([
  { path: 'the socket path', httpLimits: {}, isTls: false },
  { path: 'the socket path with TLS', httpLimits: {}, isTls: true },
  { path: 'node:http', httpLimits: { hasSocketPath: false }, isTls: false },
])('on $path', ({ httpLimits, isTls }) => {
  async function start(limits: object, drainMs = 500) {
    const certificates = isTls ? await testCertificates() : undefined
    const config = { password: 'secret', valueBytesMax: 1 << 20, tls: certificates?.files, drainMs }
    const { node } = await testNode({ ...config, httpLimits: { ...httpLimits, ...longTimeouts, ...limits } })
    const port = node.tlsPorts?.http ?? node.http.port
    return { node, connect: () => RawHttpClient.connect(port, { ca: certificates?.ca, allowHalfOpen: true }) }
  }

  test('a refusal reaches a client that is still sending', async () => {
    const { node, connect } = await start({})
    for (const [what, status, text] of refusals) expect(await sendThenRead(await connect(), text), what).toBe(status)
    await pollMetric(node.http.port, 'caskade_http_connections').toBe(1)
    expect(await metric(node.http.port, 'caskade_http_body_bytes')).toBe(0)
  })

  test('a refused upload is not counted as malformed when its client gives up', async () => {
    const { node, connect } = await start({})
    const client = await connect()
    await client.send(tooLarge, 'part')
    expect(await client.responses(1)).toEqual([413])
    client.socket.end()
    await pollMetric(node.http.port, 'caskade_http_connections').toBe(1)
    expect(await metric(node.http.port, 'caskade_http_malformed_requests_total')).toBe(0)
  })

  test('requests behind a refused body do not run', async () => {
    const { node, connect } = await start({})
    const client = await connect()
    const write = `${put(login, octets, 'content-length: 1')}x`
    await client.send(`${put(login, 'content-type: image/png', 'content-length: 1')}x${write}`, write, write)
    expect(await client.responses(1)).toEqual([415])
    client.socket.end()
    await client.closed
    const reader = await connect()
    await reader.send(head('GET /api/v1/kv/a', login))
    expect([client.statuses, await reader.responses(1)]).toEqual([[415], [404]])
    expect(await metric(node.http.port, 'caskade_http_direct_requests_total')).toBeLessThanOrEqual(1)
  })

  test('a client that goes on sending is cut at the limit of bytes', async () => {
    const { connect } = await start({ lingerBytes: 1 << 20 })
    const client = await connect()
    await client.send(tooLarge)
    expect(await new Promise((resolve) => client.socket.write(upload, resolve))).toBeInstanceOf(Error)
  })

  test.each([
    ['trickles', { lingerMs: 100 }, 'x'],
    ['is silent', { lingerIdleMs: 100 }, ''],
  ])('a client that %s is cut in time', async (_, limits, text) => {
    const { node, connect } = await start(limits)
    const client = await connect()
    await client.send(tooLarge)
    expect(await client.responses(1)).toEqual([413])
    const drip = setInterval(() => client.socket.write(text), 10)
    await pollMetric(node.http.port, 'caskade_http_connections').toBe(1)
    clearInterval(drip)
  })

  test('a node that stops does not wait for a refused client beyond its drain time', async () => {
    const { node, connect } = await start({}, 50)
    const client = await connect()
    await client.send(tooLarge)
    expect(await client.responses(1)).toEqual([413])
    await node.close()
  })
})

test('the refusal of a node that is starting reaches a client that is still sending', async () => {
  const httpPort = await freePort()
  const probes = new StartProbes(resolveNodeConfig({ httpPort, join: ['127.0.0.1:1'] }), () => {})
  onTestFinished(() => probes.close())
  const client = await vi.waitFor(() => RawHttpClient.connect(httpPort, { allowHalfOpen: true }), fastPollOptions)
  expect(await sendThenRead(client, put(octets, sized))).toBe(503)
})
