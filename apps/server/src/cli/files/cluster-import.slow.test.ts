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
import { type HttpRequest, type HttpResponse, NodeClient } from '../client/node-client.js'

const linesOf = (count: number, value: number) =>
  Array.from({ length: count }, (_, i) => `{"key": "k${1000 + i}", "value": ${value}}\n`).join('')
const exported = async (url: string) => (await caskade(['export', '--records-only', '--url', url])).out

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

test('a delayed attempt cannot overwrite a later line', { timeout: 120_000 }, async () => {
  await using cluster = await createTestCluster({ nodes: 2, partitions: 4 })
  const attempts: (() => Promise<HttpResponse>)[] = []
  const url = await proxyTo(cluster.url, (send) => (attempts.push(send) === 1 ? 504 : undefined))
  const input = linesOf(1, 1) + linesOf(1, 2)
  expect((await caskade(['import', '-', '--batch-records', '1', '--url', url], { input })).code).toBe(0)
  expect((await attempts[0]!()).status).toBe(408)
  expect(await exported(cluster.url)).toBe(linesOf(1, 2))
})

test('conditions are not repeated', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4 })
  const onWrite = vi.fn(() => 504)
  const url = await proxyTo(cluster.url, onWrite)
  const input = '{"key": "a", "value": 1, "condition": "ifNotExists"}'
  expect((await caskade(['import', '-', '--url', url], { input })).code).toBe(1)
  expect(onWrite).toHaveBeenCalledTimes(1)
})

test('an import into a siblings bucket goes on when the node at --url dies', { timeout: 120_000 }, async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4 })
  const [seed, other] = cluster.nodes
  await caskade(['bucket', 'put', 's:', '--kind', 'multi-master', '--rule', 'siblings', '--url', seed!.url])
  const { writeLines } = NodeClient.prototype
  let killed: Promise<void> | undefined
  const failedBodies: string[] = []
  // The first request of each kind is applied, but its response is lost. The node dies after the one with siblings.
  const spy = vi.spyOn(NodeClient.prototype, 'writeLines').mockImplementation(async function (
    this: NodeClient,
    ...args
  ) {
    const response = await writeLines.apply(this, args)
    const hasSiblings = args[0].includes('siblings')
    if (failedBodies.some((body) => body.includes('siblings') === hasSiblings)) return response
    failedBodies.push(String(args[0]))
    if (hasSiblings) killed = cluster.kill(1)
    await killed
    return { ...response, status: 504 }
  })
  onTestFinished(() => spy.mockRestore())
  const input = `{"key": "s:", "value": 1, "siblings": [{"value": 1}, {"value": 2}]}\n${linesOf(9, 1).replaceAll('"k1', '"s:1')}`
  const flags = ['--batch-records', '5', '--url', seed!.url]
  expect(await caskade(['import', '-', ...flags], { input })).toMatchObject({ code: 0 })
  expect(failedBodies).toHaveLength(2)
  const records = (text: string) =>
    text
      .trim()
      .split('\n')
      .sort()
      .map((line) => JSON.parse(line))
  expect(records(await exported(other!.url))).toEqual(records(input))
})

test('a repeated put with replace=true leaves one value, even if its first attempt was hidden', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4 })
  await caskade(['bucket', 'put', 's:', '--kind', 'multi-master', '--rule', 'siblings', '--url', cluster.url])
  cluster.partition(3)
  for (const node of [3, 1]) {
    const url = `${cluster.node(node).url}/api/v1/kv/batch/write?atomic=false&replace=true&consistency=eventual&w=1`
    const body = `{"key": "s:same", "value": 1}\n{"key": "s:other", "value": ${node}}\n`
    const headers = { 'content-type': 'application/x-ndjson' }
    await expect.poll(async () => (await fetch(url, { method: 'POST', headers, body })).status).toBe(200)
  }
  cluster.heal()
  await cluster.ready()
  const valuesOf = async (key: string) => {
    const record = await (await fetch(`${cluster.url}/api/v1/kv/${key}?r=3`)).json()
    const { siblings = [record] } = record as { siblings?: unknown[] }
    return siblings.map((each) => (each as { value: number }).value).sort()
  }
  await expect.poll(() => valuesOf('s:other')).toEqual([1, 3])
  expect(await valuesOf('s:same')).toEqual([1])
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
