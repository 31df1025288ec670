import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { metric, pollMetric } from '../../testing/port-waits.js'
import { RawHttpClient } from '../../testing/raw-http-client.js'
import { testNode } from '../../testing/test-node.js'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')
function heapBytes(): number {
  collect()
  return process.memoryUsage().heapUsed
}

const put =
  'PUT /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/octet-stream\r\ntransfer-encoding: chunked\r\n\r\n'
const endless = 'GET /page/events HTTP/1.1\r\nhost: localhost\r\n\r\n'
const text = (length: number) => '0123456789'.repeat(length / 10)
const inSingleBytes = (length: number) =>
  text(10)
    .replace(/./g, '1\r\n$&\r\n')
    .repeat(length / 10)
const stored = async (url: string) =>
  (await fetch(`${url}/api/v1/kv/a`, { headers: { accept: 'application/octet-stream' } })).text()

test('pipelined requests that wait take memory by their size', async () => {
  const { node } = await testNode()
  const client = await RawHttpClient.connect(node.http.port)
  await client.send(endless + 'GET / HTTP/1.1\r\n\r\n'.repeat(4000))
  await client.responses(1)
  // The metric counts 4 KiB for each parsed request that waits. Fewer than 120 should be parsed, and the rest should
  // remain raw bytes.
  expect((await metric(node.http.port, 'caskade_http_answer_bytes')) / 4096).toBeLessThan(120)
})

// A Buffer takes about 100 bytes of heap, so one for each chunk would take 30 MB or more.
describe.each([true, false])('chunks of one byte, with the socket path: %s', (hasSocketPath) => {
  test('take no heap while the body is read', async () => {
    const { node, url } = await testNode({ httpLimits: { hasSocketPath, requestTimeoutMs: 600_000 } })
    const client = await RawHttpClient.connect(node.http.port)
    const before = heapBytes()
    await client.send(put, inSingleBytes(300_000))
    await pollMetric(node.http.port, 'caskade_http_body_bytes').toBe(300_000)
    expect(heapBytes() - before).toBeLessThan(12e6)
    await client.send('0\r\n\r\n')
    expect(await client.responses(1)).toEqual([200])
    expect(await stored(url)).toBe(text(300_000))
  })

  test('take no heap while the body waits unread', async () => {
    const { node } = await testNode({ httpLimits: { hasSocketPath, requestTimeoutMs: 600_000 } })
    const before = heapBytes()
    for (let i = 0; i < 30; i++)
      await (await RawHttpClient.connect(node.http.port)).send(endless + put + inSingleBytes(10_000))
    await pollMetric(node.http.port, 'caskade_http_answer_bytes').toBe(30 * 4096)
    expect(heapBytes() - before).toBeLessThan(12e6)
  })

  test('that waited for a login are stored in order', async () => {
    const { node, url } = await testNode({ httpLimits: { hasSocketPath, requestTimeoutMs: 600_000 } })
    const body = JSON.stringify({ rules: '~* +@all', password: 'secret' })
    await fetch(`${url}/api/v1/users/app`, { method: 'PUT', headers: { 'content-type': 'application/json' }, body })
    const client = await RawHttpClient.connect(node.http.port)
    const login = put.replace('\r\n', `\r\nauthorization: Basic ${btoa('app:secret')}\r\n`)
    await client.send(login + inSingleBytes(1000), inSingleBytes(50_000), '0\r\n\r\n')
    expect(await client.responses(1)).toEqual([200])
    expect(await stored(url)).toBe(text(51_000))
  })
})
