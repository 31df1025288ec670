import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { freePort } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { resolveNodeConfig } from '../../config/node-config.js'
import { fastPollOptions, metric, pollMetric, untilClosing } from '../../testing/port-waits.js'
import { RawHttpClient } from '../../testing/raw-http-client.js'
import { testCertificates } from '../../testing/test-certificates.js'
import { rawExchange, testNode } from '../../testing/test-node.js'
import { StartProbes } from './start-probes.js'

/** Longer than any test may run, so a stop that waits for it fails the test. */
const hour = 3_600_000
const head = (start: string, ...fields: string[]) =>
  `${start} HTTP/1.1\r\n${['host: localhost', ...fields].join('\r\n')}\r\n\r\n`
const put = `${head('PUT /api/v1/kv/a', 'content-type: application/octet-stream', 'content-length: 1')}x`
const get = head('GET /api/v1/kv/a')
const list = head('GET /api/v1/kv?prefix=a')

describe.each([
  { path: 'the socket path', hasSocketPath: true, isTls: false },
  { path: 'the socket path with TLS', hasSocketPath: true, isTls: true },
  { path: 'node:http', hasSocketPath: false, isTls: false },
  { path: 'node:http with TLS', hasSocketPath: false, isTls: true },
])('a node that stops, on $path,', ({ hasSocketPath, isTls }) => {
  async function start(closeGraceMs: number, drainMs = 4 * hour) {
    const certificates = isTls ? await testCertificates() : undefined
    const httpLimits = {
      hasSocketPath,
      closeGraceMs,
      idleTimeoutMs: hour,
      headersTimeoutMs: hour,
      requestTimeoutMs: hour,
    }
    const { node } = await testNode({ tls: certificates?.files, drainMs, httpLimits })
    const port = node.tlsPorts?.http ?? node.http.port
    /** Opens a connection, which is idle after the given request. */
    async function idleAfter(request?: string): Promise<RawHttpClient> {
      const client = await RawHttpClient.connect(port, { ca: certificates?.ca })
      if (request !== undefined) await client.send(request).then(() => client.responses(1))
      return Object.assign(client, { received: '' })
    }
    return { node, port, idleAfter, ca: certificates?.ca }
  }

  test('serves one more request on each idle connection, and ends with the last one', async () => {
    const { node, idleAfter } = await start(hour)
    const cases: [RawHttpClient, string][] = []
    for (const before of [put, list, undefined])
      for (const request of [put, get, list, get + put]) cases.push([await idleAfter(before), request])
    const closed = node.close()
    await untilClosing(node.http.port)
    for (const [client, request] of cases) {
      await client.send(request)
      await client.closed
      expect([client.statuses, /connection: close/i.test(client.received)], request).toEqual([[200], true])
    }
    await closed
  })

  test('starts no request that it would have to end', async () => {
    const { node, idleAfter } = await start(hour)
    const lines = ['GET /api/v1/changes', 'GET /page/events', 'POST /api/v1/kv/batch/clear?prefix=a']
    const clients = await Promise.all(lines.map(() => idleAfter(put)))
    const closed = node.close()
    await untilClosing(node.http.port)
    for (const [i, client] of clients.entries()) {
      await client.send(head(lines[i]!))
      await client.closed
      expect(client.received).toMatch(/^HTTP\/1.1 503 .*CASKADE_CLOSED/s)
    }
    await closed
  })

  test('keeps a connection whose response began before the stop', async () => {
    const { node, idleAfter } = await start(hour)
    const client = await idleAfter(put)
    node.store.putSync(Buffer.from('big'), Buffer.alloc(8 << 20))
    client.socket.pause().removeAllListeners('data')
    await client.send(head('GET /api/v1/kv/big', 'accept: application/octet-stream'))
    await pollMetric(node.http.port, 'caskade_http_answer_bytes').toBeGreaterThan(0)
    const closed = node.close()
    await untilClosing(node.http.port)
    client.socket.resume()
    await expect.poll(() => client.socket.bytesRead, fastPollOptions).toBeGreaterThan(8 << 20)
    const rest = text(client.socket)
    client.socket.write(get)
    expect(await rest).toContain('HTTP/1.1 200 ')
    await closed
  })

  test.each([
    ['after the grace period', 100, 4 * hour],
    ['within drainMs', hour, 200],
    ['when told to hurry', hour, 4 * hour],
  ])('closes idle connections %s', async (_, closeGraceMs, drainMs) => {
    const { node, port, idleAfter } = await start(closeGraceMs, drainMs)
    const clients = [await RawHttpClient.connect(port), await idleAfter(), await idleAfter(put), await idleAfter(list)]
    const closed = node.close()
    await untilClosing(node.http.port)
    if (Math.min(closeGraceMs, drainMs) === hour) node.hurry()
    await Promise.all([closed, ...clients.map((client) => client.closed)])
  })

  if (isTls)
    test('finishes a handshake', async () => {
      const { node, port, ca } = await start(hour)
      const socket = connect(port, '127.0.0.1')
      await once(socket, 'connect')
      const closed = node.close()
      await untilClosing(node.http.port)
      const secure = connectTls({ socket, host: '127.0.0.1', ca })
      secure.write(put)
      expect(await text(secure)).toMatch(/^HTTP\/1.1 200 /)
      await closed
    })
})

/** Opens connections within one turn of the event loop, so that they wait in the listener's queue. */
const burst = (port: number, request: string) => Array.from({ length: 50 }, () => rawExchange(port, request))
const statusesOf = async (responses: Promise<string>[]) =>
  new Set((await Promise.all(responses)).map((response) => response.slice(9, 12)))

describe('a node that stops', () => {
  const config = { drainMs: 4 * hour, httpLimits: { closeGraceMs: hour } }

  test('does not wait if it has no connection', async () => {
    const { node } = await testNode(config)
    expect(await metric(node.http.port, 'caskade_ready')).toBe(1)
    await node.close()
  })

  test('serves the connections that it has not accepted yet', async () => {
    const { node } = await testNode(config)
    const responses = burst(node.http.port, head('GET /livez', 'connection: close'))
    await node.close()
    expect(await statusesOf(responses)).toEqual(new Set(['200']))
  })

  test.each(['NOLB', 'DOWN', 'hurry'])('listens while haproxy sends it connections, until %s', async (end) => {
    const { node } = await testNode(config)
    const check = (state: string) =>
      rawExchange(
        node.http.port,
        head('GET /readyz', `x-haproxy-server-state: ${state}; name=a/b`, 'connection: close'),
      )
    await check('UP')
    const closed = node.close()
    for (let i = 0; i < 20; i++) expect(await check('UP 2/3')).toContain('the node is draining')
    if (end === 'hurry') node.hurry()
    else await check(end)
    await closed
  })
})

describe('the probes of a starting node', () => {
  async function start(closeGraceMs: number) {
    const httpPort = await freePort()
    const config = { httpPort, join: ['127.0.0.1:1'], drainMs: 4 * hour, httpLimits: { closeGraceMs } }
    const probes = new StartProbes(resolveNodeConfig(config), () => {})
    onTestFinished(() => probes.close())
    const idle = await vi.waitFor(() => RawHttpClient.connect(httpPort), fastPollOptions)
    return { probes, httpPort, idle }
  }

  test('pass their queue on to the next server, and still answer on their own connections', async () => {
    const { probes, httpPort, idle } = await start(hour)
    await rawExchange(httpPort, get)
    const responses = burst(httpPort, head('GET /', 'connection: close'))
    await new Promise((resolve) => process.nextTick(resolve))
    const next = createServer((_, response) => response.end()).listen(await probes.release(httpPort))
    onTestFinished(() => void next.close())
    expect(await statusesOf(responses)).toEqual(new Set(['200']))
    await idle.send(put)
    expect(await idle.responses(1)).toEqual([503])
  })

  test('close idle connections after the grace period', async () => {
    const { probes, httpPort, idle } = await start(100)
    await rawExchange(httpPort, get)
    const next = createServer().listen(await probes.release(httpPort))
    onTestFinished(() => void next.close())
    await idle.closed
  })
})
