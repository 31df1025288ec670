import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { connect } from 'node:net'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import type { NodeConfig } from '../config/node-config.js'
import { type TestNode, testNode } from '../testing/test-node.js'

const password = 'open sesame'
const keys = ['a', 'b', 'm:a', 'm:b', 'a/b', '%61', 'caf%C3%A9', '%FF%00', 'batch', 'a%22%5C', 'a;b', 'a#b', '..']
const badKeys = ['', '%', '%zz', '%00caskade%00%7Bx', 'x'.repeat(9000)]
const queries = ['consistency=eventual', 'consistency=session', 'consistency=all', 'ttlSeconds=5000', 'r=1', 'w=1', '']
const badQueries = ['ttlSeconds=0', 'consistency=x', 'x=1', 'r=1&r=1', '%', 'r=1#x', '?', 'ttlSeconds=1;r=1']
const types = ['application/json', 'application/json; charset=utf-8', 'application/octet-stream']
const otherTypes = ['Application/JSON', 'application/json; charset=latin1', 'application/x-ndjson', 'text/plain', '']
const bodies = [
  '{"value":"text"}',
  '{"value":"\xc3\xa9 \\" \\u0001"}',
  '{"value":{"a": [1, 2.50]}}',
  '{"value":"/wA=","encoding":"base64"}',
  '{"value":1,"ttlSeconds":5000}',
  '{"value":1,"expiresAt":5}',
  '{"value":2,"condition":"ifNotExists"}',
  `{"value":"${'v'.repeat(5000)}"}`,
]
const badBodies = ['', '{', '[]', '{"value":"\xff"}', '{"value":1,"x":2}']
const headers = [
  ...['*/*', 'application/octet-stream', 'application/json', 'text/html'].map((type) => `Accept: ${type}`),
  ...['*', '"1"', '"2", "3", "4"', 'W/"5"', 'x'].flatMap((tag) => [`If-Match: ${tag}`, `If-None-Match: ${tag}`]),
  'Caskade-Session: x',
  'Caskade-Context: x',
  'Origin: http://localhost',
  'Sec-Fetch-Site: same-origin',
  'Connection: close',
]
const badHeaders = [
  'Host: localhost',
  'Origin: http://other.test',
  'Sec-Fetch-Site: cross-site',
  'Expect: 100-continue',
  'Expect: more',
  'Range: bytes=0-1',
  'Idempotency-Key: 1',
  'Content-Encoding: gzip',
  'If-Unmodified-Since: Sat, 29 Oct 1994 19:43:31 GMT',
  'Content-Type: application/octet-stream',
]

/** As latin1. Most parts are right. */
function randomRequest(random: SeededRandom): { method: string; text: string } {
  const mostly = (right: string[], wrong: string[]) => random.pick(random.chance(0.94) ? right : wrong)
  const method = mostly(['GET', 'PUT'], ['HEAD', 'DELETE', 'POST'])
  const query = random.chance(0.2) ? `?${random.pick(random.chance(0.7) ? queries : badQueries)}` : ''
  const lines = [
    `${method} /api/v1/kv/${mostly(keys, badKeys)}${query} HTTP/${mostly(['1.1'], ['1.0'])}`,
    mostly(['Host: localhost', 'host: 127.0.0.1:80', 'HOST: [::1]'], ['Host: other.test', 'X: no host']),
    // A wrong password is answered late.
    random.chance(0.005) ? 'Authorization: Bearer x' : mostly([`Authorization: Bearer ${password}`], ['X: none']),
  ]
  while (random.chance(0.35)) lines.push(random.pick(random.chance(0.8) ? headers : badHeaders))
  if (method !== 'PUT' && !random.chance(0.03)) return { method, text: `${lines.join('\r\n')}\r\n\r\n` }
  const body = mostly(bodies, badBodies)
  const isChunked = body !== '' && random.chance(0.03)
  lines.push(`Content-Type: ${mostly(types, otherTypes)}`)
  lines.push(isChunked ? 'Transfer-Encoding: chunked' : `Content-Length: ${body.length}`)
  const sent = isChunked ? `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n` : body
  return { method, text: `${lines.join('\r\n')}\r\n\r\n${sent}` }
}

/** The status line, the sorted headers and the body of the final answer. */
function answerTo({ node }: TestNode, { method, text }: { method: string; text: string }): Promise<string[]> {
  return new Promise((resolve, reject) => {
    let received = ''
    const socket = connect(node.http.port, '127.0.0.1', () => socket.write(text, 'latin1'))
    socket.on('error', reject).on('close', () => reject(new Error(`no whole answer: ${received}`)))
    socket.on('data', (chunk) => {
      received = (received + chunk.toString('latin1')).replace('HTTP/1.1 100 Continue\r\n\r\n', '')
      const headEnd = received.indexOf('\r\n\r\n')
      const [head, body] = [received.slice(0, headEnd), received.slice(headEnd + 4)]
      const length = method === 'HEAD' ? 0 : Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0)
      if (headEnd === -1 || body.length < length) return
      const [status, ...fields] = head.split('\r\n')
      const kept = fields.filter((field) => !/^date:/i.test(field))
      resolve([status!, ...kept.map((field) => field.toLowerCase()).sort(), body])
      socket.destroy()
    })
  })
}

/** Versions and contexts of two clusters differ, and so may their lengths. */
const withoutTimes = (answer: string[]) =>
  answer.map((part) =>
    part.replace(/\d{12,}|"context":"[^"]*"|^(caskade-session|caskade-context|content-length): .*/g, '$1'),
  )

async function requestCounts({ url }: TestNode): Promise<string[]> {
  const text = await (await fetch(`${url}/metrics`)).text()
  return text.split('\n').filter((line) => /^caskade_http_\w+_count.*\/api\/v1\/kv/.test(line))
}

test.each<[string, Partial<NodeConfig>]>([
  ['a node alone', {}],
  ['a node with a password', { password }],
  ['a cluster with siblings', { peerPort: 0, partitions: 8 }],
])('%s answers and counts requests for one key as Fastify does', async (_, config) => {
  const isCluster = config.peerPort !== undefined
  const common = { ...config, ...(!isCluster && { clock: () => 1_800_000_000_000 }) }
  const direct = await testNode(common)
  const fastify = await testNode({ ...common, httpLimits: { hasDirectRoute: false } })
  for (const { url } of isCluster ? [direct, fastify] : []) {
    const body = JSON.stringify({ kind: 'multi-master', n: 1, r: 1, w: 1, rule: 'siblings' })
    const options = { method: 'PUT', headers: { 'content-type': 'application/json' }, body }
    expect((await fetch(`${url}/api/v1/buckets/m:`, options)).ok).toBe(true)
  }
  const handled = new Map<number | undefined, number>()
  const count = (message: unknown) => {
    const { localPort } = (message as { request: { socket: { localPort?: number } } }).request.socket
    handled.set(localPort, (handled.get(localPort) ?? 0) + 1)
  }
  subscribe('tracing:fastify.request.handler:start', count)
  onTestFinished(() => void unsubscribe('tracing:fastify.request.handler:start', count))

  const random = new SeededRandom(Object.keys(config).length)
  const statuses = new Set<string>()
  for (let i = 0; i < rounds(3000, 400); i++) {
    const request = randomRequest(random)
    const answers = await Promise.all([answerTo(direct, request), answerTo(fastify, request)])
    const [ours, wanted] = isCluster ? answers.map(withoutTimes) : answers
    expect(ours, request.text.slice(0, 400)).toEqual(wanted)
    statuses.add(wanted![0]!.split(' ')[1]!)
  }
  expect([...statuses]).toEqual(expect.arrayContaining(['200', '400', '403', '404', '412', '415']))
  expect(statuses.has('300')).toBe(isCluster)
  expect(handled.get(direct.node.http.port)).toBeLessThan(handled.get(fastify.node.http.port)! / 4)
  const counts = await requestCounts(fastify)
  expect(counts.length).toBeGreaterThan(5)
  expect((await requestCounts(direct)).sort()).toEqual(counts.sort())
})

test('a client that closes its side after the request gets the answer', async () => {
  const { node } = await testNode()
  const socket = connect(node.http.port, '127.0.0.1').end('GET /api/v1/kv/a HTTP/1.0\r\nHost: localhost\r\n\r\n')
  expect(String(Buffer.concat(await socket.toArray()))).toMatch(/^HTTP\/1.1 404 .*CASKADE_NOT_FOUND/s)
})
