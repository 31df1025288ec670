import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { percentDecode } from '../../keyspace/percent-bytes.js'
import type { Admission } from '../direct-route.js'
import { KnownHeads, OwnHeads, type RepeatedRequest } from './known-heads.js'
import { type ParsedRequest, requestParser } from './llhttp.js'

const socket = { remoteAddress: '127.0.0.1' } as never
const parser = requestParser()
const { input } = parser

const request = (start: string, fields: string[], body = '') => `${[start, ...fields].join('\r\n')}\r\n\r\n${body}`
const get = (key: string, ...fields: string[]) => request(`GET /api/v1/kv/${key} HTTP/1.1`, ['Host: x', ...fields])
const put = (key: string, body: string, ...fields: string[]) =>
  request(`PUT /api/v1/kv/${key} HTTP/1.1`, ['Host: x', ...fields, `Content-Length: ${body.length}`], body)

/** A connection, which teaches `heads` every request that llhttp has to parse, as `SocketConnection` does. */
function connectionTo(heads = new KnownHeads(input)): (text: string) => RepeatedRequest | undefined {
  const own = new OwnHeads()
  return (text) => {
    const length = input.write(text, 'latin1')
    const repeated = heads.parse(own, length, socket)
    const parsed = repeated ?? parser.parse(length, socket)
    if (repeated !== undefined || typeof parsed === 'string' || parsed.body === undefined) return repeated
    const admission = { query: parsed.url!.split('?')[1], bodyType: parsed.method === 'GET' ? undefined : 'json' }
    heads.learn(own, length, parsed, admission as Admission)
    return undefined
  }
}

test('a repeated head gives the key, the body, the login and the headers that handlers read', () => {
  const send = connectionTo()
  const fields = (n: string) => [`Authorization: Bearer ${n}`, 'Accept: */*', `If-Match: "${n}"`, `X-Request-Id: ${n}`]
  expect(send(put('a?w=1', 'one', ...fields('1')))).toBeUndefined()
  const repeated = send(put('b%2F/c?w=1', 'a longer body', ...fields('22')))!
  const login = input.toString('latin1', repeated.loginStart, repeated.loginEnd)
  input.fill(0xdb)
  expect(repeated).toMatchObject({ method: 'PUT', keepsAlive: true, admission: { query: 'w=1' }, socket })
  expect([`${repeated.key}`, `${repeated.body}`, login]).toEqual(['b//c', 'a longer body', 'Bearer 22'])
  expect(repeated.headers).toEqual({ host: 'x', accept: '*/*', 'if-match': '"22"' })
})

test.each([0, 1, 9, 10, 2345, 6789, 65_536])('a repeated head may have a body of %i bytes', (bytes) => {
  const send = connectionTo()
  send(put('a', 'x'))
  expect(send(put('a', 'y'.repeat(bytes)))?.body).toHaveLength(bytes)
})

test.each<[string, string, string]>([
  ['another method', get('a'), get('a').replace('GET', 'DELETE')],
  ['another route', get('a'), get('a').replace('/kv/', '/kw/')],
  ['another query', get('a?r=1'), get('a?r=2')],
  ['another host', get('a'), get('a').replace('x', 'y')],
  ['an unknown header with another value', get('a', 'Origin: a'), get('a', 'Origin: b')],
  ['another value of a header that starts like a known one', get('a', 'Via-A: a'), get('a', 'Via-A: b')],
  ['one more header', get('a'), get('a', 'Via: b')],
  ['a bad escape', get('a'), get('%a')],
  ['a second request', get('a'), get('a') + get('a')],
  ['a missing byte', put('a', 'xy'), put('a', 'xy').slice(0, -1)],
  ['a byte behind the body', put('a', 'xy'), `${put('a', 'xy')}z`],
  ['a body behind a read', get('a', 'Content-Length: 0'), `${get('a', 'Content-Length: 1')}x`],
  ['a length of six digits', put('a', 'x'), put('a', 'x').replace(': 1', ': 000001')],
  ['a body over 64 KiB', put('a', 'x'), put('a', 'x'.repeat(65_537))],
  ['a head over 8 KiB', get('a'), get('a'.repeat(8192))],
  ['a head with over 1 KiB of fixed bytes', get('a', `A: ${'b'.repeat(1024)}`), get('a', `A: ${'b'.repeat(1024)}`)],
  ['the usual spelling of a padded header', get('a', 'Connection: close\t'), get('a', 'Connection: close')],
])('%s is left to llhttp', (_, first, second) => {
  const send = connectionTo()
  expect([send(first), send(second)]).toEqual([undefined, undefined])
})

test('connections share the newest heads, and each keeps its own latest one of each method', () => {
  const heads = new KnownHeads(input)
  const send = connectionTo(heads)
  const own = [get('a'), put('a', 'x'), get('a').replace('GET', 'DELETE')]
  for (const text of own) connectionTo(heads)(text)
  expect(own.map((text) => send(text)?.method)).toEqual(['GET', 'PUT', 'DELETE'])
  for (let i = 0; i < 16; i++) connectionTo(heads)(get('a', `A: ${i}`))
  expect(own.map((text) => send(text)?.method)).toEqual(['GET', 'PUT', 'DELETE'])
  expect([get('a', 'A: 0'), own[2]!].map((text) => connectionTo(heads)(text)?.method)).toEqual(['GET', undefined])
})

test('a client whose heads never repeat teaches only a few of them', () => {
  const heads = new KnownHeads(input)
  const send = connectionTo(heads)
  const texts = Array.from({ length: 130 }, (_, i) => get('a', `Nonce: ${i + 1}`))
  for (const text of texts) send(text)
  const isKnown = (text: string) => heads.parse(new OwnHeads(), input.write(text), socket) !== undefined
  expect(texts.flatMap((text, i) => (isKnown(text) ? i + 1 : []))).toEqual([1, 2, 3, 4, 64, 128])
})

const insertions = [
  ...'\0\t\n\r :,;"%?#/+-019aZ~\x7f\x80\xff',
  ...['', '', '\r\n', '\r\n\r\n', '\r\n ', ' HTTP/1.0', '%2f', '\r\nContent-Length: 1', '\r\nConnection: close'],
  '\r\nTransfer-Encoding: chunked',
]

/** Returns a function that makes the requests of one client, which differ as those behind a proxy do. */
function randomClient(random: SeededRandom): () => string {
  const method = random.pick(['GET', 'PUT', 'PUT', 'DELETE'])
  const end = `${random.pick(['', '', '?r=1'])} HTTP/${random.pick(['1.1', '1.1', '1.0'])}`
  const varying = ['Authorization', 'X-Forwarded-For', 'traceparent', 'caskade-session', 'If-Match', 'Cookie']
  const fixed = ['Accept: */*', random.pick(['Connection: close', 'connection: keep-alive']), 'Upgrade: h2c']
  const optional = [...varying, ...fixed].filter(() => random.chance(0.4))
  const fields = random.shuffled(['Host: x', ...optional, ...(method === 'GET' ? [] : ['Content-Length'])])
  return () => {
    const word = () => random.pick(['a', 'b c', '10.0.0.1, 10.0.0.22', '"7"', `${random.below(1e6)}`])
    const body = method === 'GET' ? '' : random.pick(['', 'x', '{"value":1}', get('smuggled'), '0\r\n\r\n'])
    const lines = fields.map((each) =>
      each.includes(':') ? each : `${each}: ${each === 'Content-Length' ? body.length : word()}`,
    )
    return request(`${method} /api/v1/kv/${random.pick(['', 'a', 'a/b%20c', 'user:123'])}${end}`, lines, body)
  }
}

test('every mutated request that repeats a head is the same request for llhttp', () => {
  const random = new SeededRandom(1)
  const counts = { intact: 0, mutated: 0 }
  const clients = rounds(3000, 300)
  for (let client = 0; client < clients; client++) {
    const next = randomClient(random)
    const heads = new KnownHeads(input)
    connectionTo(heads)(next())
    for (let i = 0; i < 200; i++) {
      let text = next()
      const mutations = random.pick([0, 1, 1, 1, 1, 2, 3])
      for (let left = mutations; left > 0; left--) {
        const at = random.below(text.length + 1)
        text = text.slice(0, at) + random.pick(insertions) + text.slice(at + random.below(2))
      }
      const length = input.write(text, 'latin1')
      const repeated = heads.parse(new OwnHeads(), length, socket)
      if (repeated === undefined) continue
      counts[mutations === 0 ? 'intact' : 'mutated']++
      const { method, httpVersion, keepsAlive, body, key, headers, loginStart, loginEnd, admission } = repeated
      const login = input.toString('latin1', loginStart, loginEnd)
      const ours = JSON.stringify([method, httpVersion, keepsAlive, body, key, admission.query, login, sorted(headers)])
      const parsed = parser.parse(length, socket)
      if (typeof parsed === 'string' || ours !== described(parsed))
        expect(ours, JSON.stringify(text)).toBe(typeof parsed === 'string' ? parsed : described(parsed))
    }
  }
  expect(counts.intact).toBeGreaterThan(20 * clients)
  expect(counts.mutated).toBeGreaterThan(10 * clients)
})

const sorted = (headers: object) => Object.entries(headers).sort()

function described({ method, httpVersion, keepsAlive, body, url, headers }: ParsedRequest): string {
  const [path, query] = url!.slice('/api/v1/kv/'.length).split('?')
  const { authorization = '', ...others } = headers
  for (const name of ['content-length', 'x-forwarded-for', 'traceparent', 'cookie']) delete others[name]
  return JSON.stringify([
    method,
    httpVersion,
    keepsAlive,
    body,
    percentDecode(path!),
    query,
    authorization,
    sorted(others),
  ])
}
