import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { type HttpRequest, type HttpResponse, NodeClient } from '../node-client.js'

const linesOf = (count: number, value: number) =>
  Array.from({ length: count }, (_, i) => `{"key": "k${1000 + i}", "value": ${value}}\n`).join('')
const exported = async (url: string) => (await caskade(['export', '--url', url])).out

/**
 * Starts a proxy that hides the slot map, as a node does from a restricted user. `onWrite` may return a status to send
 * instead of the node's response.
 */
async function proxyTo(
  url: string,
  onWrite: (send: () => Promise<HttpResponse>) => number | undefined,
): Promise<string> {
  const node = new NodeClient({ url: new URL(url), password: undefined, timeoutMs: 30_000 })
  const proxy = createServer(async (request, response) => {
    const { method, url: path, headers } = request
    const body = await buffer(request)
    const send = () => node.ask({ method, path, headers, body, accept: [404, 408, 500, 503] } as HttpRequest)
    const status = method === 'POST' ? onWrite(send) : path!.endsWith('/slots') ? 403 : undefined
    const result = status === undefined ? await send() : { status, headers: {}, body: '' }
    response.writeHead(result.status, result.headers).end(result.body)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    proxy.close()
    node.close()
  })
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
}

test('each leader gets requests with few partitions, and the last line of a key wins', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 16 })
  const spies = cluster.nodes.map(({ server }) => vi.spyOn(server.partitions!, 'submit'))
  const input = linesOf(2000, 1) + linesOf(2000, 2)
  expect((await caskade(['import', '-', '--batch-records', '100', '--url', cluster.url], { input })).code).toBe(0)
  expect(await exported(cluster.url)).toBe(linesOf(2000, 2))
  const commands = spies.map(({ mock }) => mock.calls.filter(([, , , , writes]) => writes).length)
  expect(Math.min(...commands)).toBeGreaterThan(0)
  // Without regrouping by leader and partition, each of the 40 batches would write to all 16 partitions.
  expect(commands.reduce((sum, count) => sum + count)).toBeLessThan(100)
})

test.for([
  { format: 'ndjson', head: '', lineOf: (key: string, value: number) => `{"key": "${key}", "value": "${value}"}\n` },
  { format: 'csv', head: 'key,value\n', lineOf: (key: string, value: number) => `${key},${value}\n` },
])('the last line of a key wins in a siblings bucket: $format', async ({ format, head, lineOf }) => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4 })
  await caskade(['bucket', 'put', 's:', '--kind', 'multi-master', '--rule', 'siblings', '--url', cluster.url])
  const input = head + Array.from({ length: 60 }, (_, i) => lineOf(i < 59 ? 's:a' : 's:b', i)).join('')
  for (const batch of ['1000', '3']) {
    const flags = ['--format', format, '--batch-records', batch, '--url', cluster.url]
    expect((await caskade(['import', '-', ...flags], { input })).code).toBe(0)
    const lines = (await exported(cluster.url)).trim().split('\n').sort()
    expect(lines).toEqual(['{"key": "s:a", "value": "58"}', '{"key": "s:b", "value": "59"}'])
  }
})

test.for(['1', '1000'])('a condition sees the earlier lines, in batches of %s', async (batch) => {
  await using cluster = await createTestCluster()
  const input = [1, 2].map((value) => `{"key": "a", "value": ${value}, "condition": "ifNotExists"}\n`).join('')
  const run = await caskade(['import', '-', '--batch-records', batch, '--url', cluster.url], { input })
  expect(run).toMatchObject({ code: 1, err: expect.stringContaining('line 2') })
  expect(await exported(cluster.url)).toBe('{"key": "a", "value": 1}\n')
})

test('a node of 0.3.0 gets the lines without the parameter replace, with one warning', async () => {
  await using cluster = await createTestCluster()
  await caskade(['bucket', 'put', 's:', '--kind', 'multi-master', '--rule', 'siblings', '--url', cluster.url])
  const { writeLines } = NodeClient.prototype
  const message = 'unknown query parameter "replace": this path takes consistency, w, atomic'
  const refusal = { status: 400, headers: {}, body: Buffer.from(JSON.stringify({ error: { message } })) }
  const spy = vi.spyOn(NodeClient.prototype, 'writeLines').mockImplementation(async function (
    this: NodeClient,
    ...args
  ) {
    return args[2] === 'replace=true' ? refusal : writeLines.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  const { code, err } = await caskade(['import', '-', '--batch-records', '1', '--url', cluster.url], {
    input: linesOf(3, 1),
  })
  expect([code, err.match(/earlier release/g)?.length]).toEqual([0, 1])
  expect(await exported(cluster.url)).toBe(linesOf(3, 1))
})

test('a delayed attempt cannot overwrite a later line', { timeout: 120_000 }, async () => {
  await using cluster = await createTestCluster({ nodes: 2, partitions: 4 })
  const attempts: (() => Promise<HttpResponse>)[] = []
  const url = await proxyTo(cluster.url, (send) => (attempts.push(send) === 1 ? 504 : undefined))
  const input = linesOf(1, 1) + linesOf(1, 2)
  expect((await caskade(['import', '-', '--batch-records', '1', '--url', url], { input })).code).toBe(0)
  expect((await attempts[0]!()).status).toBe(408)
  expect(await exported(cluster.url)).toBe(linesOf(1, 2))
})

test('conditions and puts that add siblings are not repeated', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4 })
  await caskade(['bucket', 'put', 'é:', '--kind', 'multi-master', '--rule', 'siblings', '--url', cluster.url])
  const onWrite = vi.fn(() => 504)
  const url = await proxyTo(cluster.url, onWrite)
  for (const input of ['{"key": "é:1", "value": 1}', '{"key": "a", "value": 1, "condition": "ifNotExists"}'])
    expect((await caskade(['import', '-', '--url', url], { input })).code).toBe(1)
  expect(onWrite).toHaveBeenCalledTimes(2)
})

test('an import continues after its last complete round', async () => {
  await using cluster = await createTestCluster({ nodes: 2, partitions: 4 })
  const file = join(await temporaryDirectory(), 'in')
  await writeFile(file, linesOf(400, 1))
  let writes = 0
  const url = await proxyTo(cluster.url, () => (++writes === 80 ? 507 : undefined))
  const cut = await caskade(['import', file, '--batch-records', '2', '--jobs', '1', '--url', url])
  expect(cut.err).toContain('128 records are stored')
  expect((await caskade(['import', file, '--url', url])).err).toContain('after 128 lines')
  expect(await exported(cluster.url)).toBe(linesOf(400, 1))
})
