import { expect, test } from 'vitest'
import { type ParsedRequest, requestParser } from './llhttp.js'

const socket = { remoteAddress: '127.0.0.1' } as never
const head = (start: string, ...fields: string[]) => `${[start, ...fields].join('\r\n')}\r\n\r\n`
const get = (...fields: string[]) => head('GET /a HTTP/1.1', ...fields)
const put = (length: number) => head('PUT /a HTTP/1.1', `content-length: ${length}`)
const headers = (count: number) => Array.from({ length: count }, (_, i) => `h${i}: v`)

function parse(text: string) {
  const parser = requestParser()
  const result = parser.parse(parser.input.write(text, 'latin1'), socket)
  // The next read overwrites the input.
  parser.input.fill(0xdb)
  return result
}

test('a request is returned whole, as a copy of the input', () => {
  const fields = ['Host: x', 'Empty:', 'Padded: \t a b \t', 'Blank: \t', 'Content-Length: 3']
  expect(parse(`\r\n${head('POST /a%20b?c=d HTTP/1.1', ...fields)}x\r\n`)).toEqual({
    method: 'POST',
    url: '/a%20b?c=d',
    httpVersion: '1.1',
    headers: { host: 'x', empty: '', padded: 'a b', blank: '', 'content-length': '3' },
    rawHeaders: ['Host', 'x', 'Empty', '', 'Padded', 'a b', 'Blank', '', 'Content-Length', '3'],
    socket,
    keepsAlive: true,
    body: Buffer.from('x\r\n'),
  })
})

test.each<[string, string, Partial<ParsedRequest>]>([
  ['GET', get('a: b'), { method: 'GET', body: Buffer.alloc(0) }],
  ['DELETE', head('DELETE /a HTTP/1.1', 'a: b'), { method: 'DELETE' }],
  ['a body that has not begun', put(2), { method: 'PUT', body: undefined }],
  ['half of a body', `${put(2)}x`, { body: undefined }],
  ['a body of 64 KiB', put(65_536) + 'x'.repeat(65_536), { body: Buffer.alloc(65_536, 'x') }],
  ['connection: close', get('connection: close'), { httpVersion: '1.1', keepsAlive: false }],
  ['HTTP/1.0', head('GET /a HTTP/1.0', 'a: b'), { httpVersion: '1.0', keepsAlive: false }],
  ['an offer to upgrade', get('connection: upgrade', 'upgrade: h2c'), { keepsAlive: true }],
  ['64 headers', get(...headers(64)), { url: '/a' }],
  ['a head of 8 KiB', get(`a: ${'b'.repeat(8172)}`), { method: 'GET' }],
  ['bytes above 127', get('name: \xe9'), { headers: { name: '\xe9' } }],
])('the parser accepts %s', (_, text, expected) => {
  expect(parse(text)).toMatchObject(expected)
})

test.each([
  ['line breaks', '\r\n\r\n', 'blank'],
  ['half of a method', 'GE', 'partial'],
  ['headers without their end', get('a: b').slice(0, -1), 'partial'],
  ['an unfinished head of 8 KiB', `GET /${'a'.repeat(8187)}`, 'partial'],
  ['a longer unfinished head', `GET /${'a'.repeat(8188)}`, 'size'],
  ['a longer head', get(`a: ${'b'.repeat(8173)}`), 'size'],
  ['a longer body', put(65_537), 'size'],
  ['two requests', get() + get(), 'pipelined'],
  ['a byte behind the body', `${put(1)}xG`, 'pipelined'],
  ['HEAD', head('HEAD /a HTTP/1.1'), 'route'],
  ['PATCH', head('PATCH /a HTTP/1.1'), 'route'],
  ['garbage', '\x16\x03\x01', 'syntax'],
  ['a response', head('HTTP/1.1 200 OK'), 'syntax'],
  ['HTTP/1.0 with keep-alive', head('GET /a HTTP/1.0', 'connection: keep-alive'), 'syntax'],
  ['HTTP/2.0', head('GET /a HTTP/2.0', 'a: b'), 'syntax'],
  ['RTSP', head('GET /a RTSP/1.0', 'a: b'), 'syntax'],
  ['no headers', get(), 'syntax'],
  ['65 headers', get(...headers(65)), 'syntax'],
  ['a folded header', get('a: b', ' c'), 'syntax'],
  ['a repeated header', get('a: b', 'A: c'), 'syntax'],
  ['a header named __proto__', get('__proto__: b'), 'syntax'],
  ['a chunked body', head('PUT /a HTTP/1.1', 'transfer-encoding: chunked'), 'syntax'],
])('for %s the parser returns no request, and keeps no state', (_, text, reason) => {
  expect(parse(text)).toBe(reason)
  expect(parse(get('a: b'))).toMatchObject({ url: '/a', rawHeaders: ['a', 'b'], body: Buffer.alloc(0) })
  expect([parse('\n'), parse('G')]).toEqual(['blank', 'partial'])
})

test('all connections share one parser', () => {
  expect(requestParser()).toBe(requestParser())
})
