import { describe, expect, test } from 'vitest'
import type { Node } from '../../node.js'
import { metric, pollMetric, untilClosing } from '../../testing/port-waits.js'
import { RawHttpClient } from '../../testing/raw-http-client.js'
import { testCertificates } from '../../testing/test-certificates.js'
import { rawExchange, testNode } from '../../testing/test-node.js'

const head = (start: string, ...fields: string[]) =>
  `${start} HTTP/1.1\r\n${['host: localhost', ...fields].join('\r\n')}\r\n\r\n`
const get = head('GET /api/v1/kv/a')
const octets = 'content-type: application/octet-stream'
const putHead = (length: number) => head('PUT /api/v1/kv/a', octets, `content-length: ${length}`)
const put = (length: number) => putHead(length) + 'x'.repeat(length)
const offeringUpgrade = (text: string) => text.replace('\r\n', '\r\nconnection: upgrade\r\nupgrade: h2c\r\n')
const longTimeouts = { checkIntervalMs: 600_000 }

/**
 * Returns how many requests were served straight from the socket, and how many were left to node:http for each reason.
 * The reason `route` is omitted, because this function's own `/metrics` request adds to its count.
 */
async function counts({ http }: Node): Promise<Record<string, number>> {
  const text = await rawExchange(http.port, head('GET /metrics', 'connection: close'))
  const found = text.matchAll(/^caskade_http_(?:(direct)_requests_total|handovers_total\{reason="(\w+)"\}) (\d+)$/gm)
  const all = [...found].map(([, direct, reason, count]) => [direct ?? reason, Number(count)])
  return Object.fromEntries(all.filter(([name, count]) => count !== 0 && name !== 'route'))
}

describe.each([false, true])('with TLS: %s', (isTls) => {
  test.each<[string, string[], number[], Record<string, number>]>([
    ['a request in pieces', ['PU', putHead(2).slice(2), 'x', 'x'], [200], { direct: 3 }],
    ['a body of 64 KiB', [put(64 << 10)], [200], { direct: 3 }],
    ['a read that offers an upgrade', [offeringUpgrade(get)], [200], { direct: 3 }],
    ['a write that offers an upgrade', [offeringUpgrade(putHead(1)), 'x'], [200], { direct: 3 }],
    ['line breaks between requests', ['\r\n', '\r', '\n'], [], { direct: 2 }],
    ['another route', [head('GET /api/v1/kv?prefix=a')], [200], { direct: 2 }],
    ['a failed check', [head('GET /api/v1/kv/a?x=1')], [400], { direct: 2, checks: 1 }],
    ['a long body', [put(1 << 20)], [200], { direct: 2, size: 1 }],
    ['a long key', [head(`GET /api/v1/kv/${'k'.repeat(9000)}`)], [404], { direct: 2, size: 1 }],
    ['single bytes', [...put(1)], [200], { direct: 2, slow: 1 }],
    ['pipelined requests', [get + get + get.slice(0, 1), get.slice(1)], [200, 200, 200], { direct: 2, pipelined: 3 }],
    [
      'a chunked body',
      [head('PUT /api/v1/kv/a', octets, 'transfer-encoding: chunked'), '1\r\nx\r\n', '0\r\n\r\n'],
      [200],
      { direct: 2, syntax: 1 },
    ],
  ])('a connection is on the socket path after %s', async (_, pieces, statuses, expected) => {
    const certificates = isTls ? await testCertificates() : undefined
    const { node } = await testNode({ tls: certificates?.files, httpLimits: longTimeouts })
    const client = await RawHttpClient.connect(node.tlsPorts?.http ?? node.http.port, { ca: certificates?.ca })
    await client.send(put(1))
    await client.responses(1)
    await client.send(...pieces)
    await client.responses(1 + statuses.length)
    // Fetch a metric over a second connection, only to give node:http time to finish the first connection's request.
    expect(await metric(node.http.port, 'caskade_http_body_bytes')).toBe(0)
    await client.send(get)
    expect(await client.responses(2 + statuses.length)).toEqual([200, ...statuses, 200])
    expect(await counts(node)).toEqual(expected)
  })
})

test('a connection changes between the paths any number of times, and a stop finishes its request', async () => {
  const { node } = await testNode({ drainMs: 3_600_000, httpLimits: longTimeouts })
  const client = await RawHttpClient.connect(node.http.port)
  for (const [index, request] of [put(1), get + get, put(100_000), get, head('GET /livez'), get].entries()) {
    await client.send(request)
    await client.responses(index + (index === 0 ? 1 : 2))
    await metric(node.http.port, 'caskade_http_body_bytes')
  }
  expect(await counts(node)).toEqual({ direct: 3, pipelined: 2, size: 1 })
  await client.send(putHead(2), 'x')
  await pollMetric(node.http.port, 'caskade_http_body_bytes').toBeGreaterThan(0)
  const closed = node.close()
  await untilClosing(node.http.port)
  await client.send('x')
  expect(await client.responses(8)).toEqual(Array(8).fill(200))
  await closed
})

test('HTTP/1.0 without keep-alive is served from the socket', async () => {
  const { node } = await testNode()
  expect(await rawExchange(node.http.port, put(1).replace('1.1', '1.0'))).toMatch(/^HTTP\/1.1 200 .*Connection: close/s)
  expect(await counts(node)).toEqual({ direct: 1 })
})

test('the start of a request that came with the end of another stays with node:http', async () => {
  const { node } = await testNode({ httpLimits: longTimeouts })
  const client = await RawHttpClient.connect(node.http.port)
  // The trailing "X" turns the next request into the invalid "XDELETE". If the node lost that byte, it would run a
  // valid DELETE instead of replying 400.
  await client.send(`${put(1)}X`)
  await client.responses(1)
  await client.send(head('DELETE /api/v1/kv/a'))
  expect(await client.responses(2)).toEqual([200, 400])
})

describe.each([true, false])('an offer to upgrade that node:http serves, with the socket path: %s', (hasSocketPath) => {
  const list = head('GET /api/v1/kv?prefix=a')
  const chunked = `${head('PUT /api/v1/kv/b', octets, 'transfer-encoding: chunked')}1\r\nx\r\n0\r\n\r\n`
  const malformed = head('GET /api/v1/kv/a', 'bad name: 1')

  test.each([
    'connection: upgrade\r\nupgrade: h2c',
    'proxy-connection: upgrade\r\nupgrade: h2c',
    'upgrade: websocket\r\nconnection: keep-alive\r\nconnection: x, UPGRADE',
  ])('is the last request of its connection: %#', async (fields) => {
    const { node } = await testNode({ httpLimits: { hasSocketPath } })
    const offering = (text: string) => text.replace('\r\n\r\n', `\r\n${fields}\r\n\r\n`)
    for (const [statuses, ...pieces] of [
      [[200], offering(list), malformed],
      [[200], offering(list), put(1)],
      [[200], offering(chunked), malformed],
      [[200], offering(chunked) + put(1), get],
      [[404], offering(get) + put(1), get],
      [[404, 404], get + offering(get) + malformed, put(1)],
    ] as [number[], ...string[]][]) {
      const client = await RawHttpClient.connect(node.http.port)
      await client.send(...pieces)
      expect(await client.responses(statuses.length)).toEqual(statuses)
      expect(client.received).toMatch(/connection: close/i)
      await client.closed
      expect(client.statuses).toEqual(statuses)
    }
    expect(node.store.getEntry(Buffer.from('a'))).toBeUndefined()
  })

  test('needs both headers', async () => {
    const { node } = await testNode({ httpLimits: { hasSocketPath } })
    const requests = ['connection: upgrade', 'upgrade: h2c'].map((field) => head('GET /livez', field))
    const client = await RawHttpClient.connect(node.http.port)
    await client.send(requests.join('') + malformed)
    expect(await client.responses(3)).toEqual([200, 200, 400])
  })
})

describe.each([true, false])('with the socket path: %s', (hasSocketPath) => {
  const hour = 3_600_000
  const limits = { hasSocketPath, checkIntervalMs: 10, headersTimeoutMs: hour, requestTimeoutMs: hour }

  test.each([
    ['no request', { headersTimeoutMs: 100 }, []],
    ['half of the headers', { headersTimeoutMs: 100 }, [get.slice(0, 20)]],
    ['half of a body', { headersTimeoutMs: 100, requestTimeoutMs: 200 }, [putHead(2), 'x']],
  ])('%s gets 408', async (_, timeouts, pieces) => {
    const { node } = await testNode({ httpLimits: { ...limits, ...timeouts } })
    const client = await RawHttpClient.connect(node.http.port)
    await client.send(...pieces)
    await client.closed
    expect(client.received).toMatch(/^HTTP\/1.1 408 .*CASKADE_TIMEOUT[^\n]*$/s)
    const metrics = await rawExchange(node.http.port, head('GET /metrics', 'connection: close'))
    expect(metrics).toContain('\ncaskade_http_malformed_requests_total 1\n')
    expect(metrics.includes('route="/api/v1/kv/:key",status="408"')).toBe('requestTimeoutMs' in timeouts)
  })

  test('a connection reset does not count as a malformed request', async () => {
    const { node } = await testNode({ httpLimits: limits })
    const client = await RawHttpClient.connect(node.http.port)
    await client.send(get)
    await client.responses(1)
    client.socket.resetAndDestroy()
    await pollMetric(node.http.port, 'caskade_http_connections').toBe(1)
    expect(await metric(node.http.port, 'caskade_http_malformed_requests_total')).toBe(0)
  })

  test('a connection between requests is closed by the idle timeout, not by that of the headers', async () => {
    const { node } = await testNode({ httpLimits: { ...limits, headersTimeoutMs: 1000, idleTimeoutMs: 1500 } })
    const clients = await Promise.all([get, head('GET /livez')].map(() => RawHttpClient.connect(node.http.port)))
    await Promise.all([clients[0]!.send(get, '\r\n'), clients[1]!.send(head('GET /livez'))])
    await Promise.all(clients.map(({ closed }) => closed))
    expect(clients.map(({ statuses }) => statuses)).toEqual([[404], [200]])
  })

  test('a slow body is served', async () => {
    const { node } = await testNode({ httpLimits: limits })
    const client = await RawHttpClient.connect(node.http.port)
    await client.send(putHead(2), 'x')
    await expect.poll(() => counts(node), { timeout: 60_000 }).toEqual(hasSocketPath ? { slow: 1 } : {})
    await client.send('x')
    expect(await client.responses(1)).toEqual([200])
  })

  test('small bodies that stall count in the limit of bytes', async () => {
    const { node } = await testNode({
      valueBytesMax: 65_536,
      httpLimits: { ...longTimeouts, hasSocketPath, bytesInFlightMax: 1 },
    })
    // The node raises `bytesInFlightMax: 1` to its minimum, which is twice the maximum body size, or 2.3 MB.
    for (let i = 0; i < 50; i++) await (await RawHttpClient.connect(node.http.port)).send(put(60_000).slice(0, -1))
    await pollMetric(node.http.port, 'caskade_http_clients_evicted_total').toBeGreaterThan(5)
    expect(await metric(node.http.port, 'caskade_http_body_bytes')).toBeLessThan(2_400_000)
  })

  test('a stream whose request has a body ends with its client', async () => {
    const { node } = await testNode({ httpLimits: limits })
    const client = await RawHttpClient.connect(node.http.port)
    await client.send(`${head('GET /page/events', 'content-length: 2')}{}`)
    expect(await client.responses(1)).toEqual([200])
    client.socket.end()
    await pollMetric(node.http.port, 'caskade_http_connections').toBe(1)
  })

  test('a node that stops finishes an upload that it has admitted', async () => {
    const { node } = await testNode({ drainMs: hour, httpLimits: { ...longTimeouts, hasSocketPath } })
    const client = await RawHttpClient.connect(node.http.port)
    await client.send(putHead(2), 'x')
    await pollMetric(node.http.port, 'caskade_http_body_bytes').toBeGreaterThan(0)
    const closed = node.close()
    await untilClosing(node.http.port)
    await client.send('x')
    expect(await client.responses(1)).toEqual([200])
    await closed
  })

  test('a node that stops closes idle connections, and answers a request that has begun', async () => {
    const { node } = await testNode({ drainMs: hour, httpLimits: { ...longTimeouts, hasSocketPath } })
    const [silent, idle, begun] = await Promise.all([0, 1, 2].map(() => RawHttpClient.connect(node.http.port)))
    await idle!.send(get)
    await idle!.responses(1)
    await begun!.send(get.slice(0, 20))
    await pollMetric(node.http.port, 'caskade_http_connections').toBe(4)
    const closed = node.close()
    await Promise.all([untilClosing(node.http.port), silent!.closed, idle!.closed])
    await begun!.send(get.slice(20))
    expect(await begun!.responses(1)).toEqual([404])
    await closed
  })
})
