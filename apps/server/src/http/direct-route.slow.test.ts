import { connect } from 'node:net'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import type { NodeConfig } from '../config/node-config.js'
import { cutAtRandom, limitedUser, password, randomRequest } from '../testing/random-http.js'
import { RawHttpClient } from '../testing/raw-http-client.js'
import { testCertificates } from '../testing/test-certificates.js'
import { type TestNode, testNode } from '../testing/test-node.js'

/**
 * Settings for the three ways to serve a request: node:http with Fastify, node:http with the Fastify-free
 * `DirectRoute`, and parsing straight from the socket without node:http.
 */
const paths = [{ hasDirectRoute: false }, { hasSocketPath: false }, {}]
const authorization = `Bearer ${password}`
const last = `GET /api/v1/kv/last HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${authorization}\r\nConnection: close\r\n\r\n`

/** The chunks to send on a connection. Each group is sent once `after` responses have arrived. */
type Script = { after: number; pieces: string[] }[]

/**
 * Generates the requests of one connection. The final request reveals where the node considers the previous one to end.
 */
function randomScript(random: SeededRandom): Script {
  const requests = [randomRequest(random)]
  while (requests.at(-1)!.isComplete && random.chance(0.6)) {
    const request = randomRequest(random)
    // Allow a bad `Transfer-Encoding` only in the first request, to keep the per-route metrics comparable. Node detects
    // the error after the headers, so those metrics count such a request only if it did not wait behind another one.
    if (!/Transfer-Encoding:(?! chunked)/.test(request.text)) requests.push(request)
  }
  const texts = [...requests.map(({ text }) => text), last]
  if (random.chance(0.15)) return [{ after: 0, pieces: cutAtRandom(texts.join(''), random) }]
  return texts.map((text, i) => ({ after: requests[i - 1]?.isComplete ? i : 0, pieces: cutAtRandom(text, random) }))
}

async function play({ node }: TestNode, script: Script, ca: string | undefined): Promise<RawHttpClient> {
  const client = await RawHttpClient.connect(node.tlsPorts?.http ?? node.http.port, { ca })
  for (const { after, pieces } of script) {
    await client.responses(after)
    await client.send(...pieces)
  }
  await client.closed
  return client
}

async function ask({ url }: TestNode, path: string, body?: object): Promise<string> {
  const headers = { authorization, 'content-type': 'application/json' }
  const response = await fetch(`${url}${path}`, { method: body ? 'PUT' : 'GET', headers, body: JSON.stringify(body) })
  expect(response.ok).toBe(true)
  return response.text()
}

/** Removes versions, contexts and content lengths, which differ between two clusters. */
const withoutTimes = (text: string) =>
  text.replace(/\d{12,}|"context":"[^"]*"|^(caskade-session|caskade-context|caskade-epoch|content-length): .*/gm, '$1')

const requestCounts = (metrics: string) => metrics.match(/^caskade_http_\w+_count.*/gm)!.sort()
const directRequests = (metrics: string) => Number(/^caskade_http_direct_requests_total (\d+)/m.exec(metrics)![1])

test.each<[string, number, Partial<NodeConfig> & { isTls?: boolean }]>([
  ['a node alone', 1, {}],
  ['a node with users and the lowest value limit', 2, { password, valueBytesMax: 65_536 }],
  ['a node with TLS', 3, { password, isTls: true }],
  ['a cluster with siblings', 4, { peerPort: 0, partitions: 8 }],
])('%s answers, stores and counts the same on all paths', async (_, seed, { isTls, ...config }) => {
  const isCluster = config.peerPort !== undefined
  const certificates = isTls ? await testCertificates() : undefined
  const nowMs = Date.now()
  const common = { ...config, tls: certificates?.files, ...(!isCluster && { clock: () => nowMs }) }
  const nodes = await Promise.all(paths.map((httpLimits) => testNode({ ...common, httpLimits })))
  for (const node of nodes) {
    const { name, ...user } = limitedUser
    if (config.password !== undefined) await ask(node, `/api/v1/users/${name}`, user)
    if (isCluster) await ask(node, '/api/v1/buckets/m:', { kind: 'multi-master', n: 1, r: 1, w: 1, rule: 'siblings' })
  }
  const expectEqual = (texts: string[], what: string) => {
    const [expected, ...others] = isCluster ? texts.map(withoutTimes) : texts
    for (const [index, text] of others.entries()) expect(text, `path ${index + 1}: ${what}`).toBe(expected)
  }

  const random = new SeededRandom(seed)
  const statuses: number[] = []
  for (let i = 0; i < rounds(2000, 300); i++) {
    const script = randomScript(random)
    const clients = await Promise.all(nodes.map((node) => play(node, script, certificates?.ca)))
    const sent = JSON.stringify(script).replace(/(.)\1{50,}/g, '$1…')
    expectEqual(
      clients.map((client) => client.normalized),
      sent,
    )
    statuses.push(...clients[0]!.statuses)
    if (i % 10 === 0)
      expectEqual(await Promise.all(nodes.map((node) => ask(node, '/api/v1/kv'))), `stored after ${sent}`)
  }
  expectEqual(await Promise.all(nodes.map((node) => ask(node, '/api/v1/kv'))), 'stored')
  expect(statuses).toEqual(expect.arrayContaining([200, 400, 403, 404, 412, 415]))
  expect(statuses.includes(300)).toBe(isCluster)

  const metrics = await Promise.all(nodes.map((node) => ask(node, '/metrics')))
  for (const each of metrics) expect(requestCounts(each)).toEqual(requestCounts(metrics[0]!))
  expect(metrics.slice(0, 2).map(directRequests)).toEqual([0, 0])
  expect(Number(/^caskade_http_repeated_heads_total (\d+)/m.exec(metrics[2]!)![1])).toBeGreaterThan(
    statuses.length / 30,
  )
  expect(directRequests(metrics[2]!)).toBeGreaterThan(statuses.length / 3)
})

test('a client that closes its side after the request gets the answer', async () => {
  const { node } = await testNode()
  for (const version of ['1.0', '1.0\r\nConnection: keep-alive', '1.1']) {
    const request = `GET /api/v1/kv/a HTTP/${version}\r\nHost: localhost\r\n\r\n`
    const socket = connect(node.http.port, '127.0.0.1').end(request)
    expect(String(Buffer.concat(await socket.toArray()))).toMatch(/^HTTP\/1.1 404 .*CASKADE_NOT_FOUND/s)
  }
})
