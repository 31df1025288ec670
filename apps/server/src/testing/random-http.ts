// Generates random HTTP requests as latin1 text. Each part of a request is usually valid, and occasionally malformed.
import type { SeededRandom } from '@caskade/engine/testing'

export const password = 'open sesame'
/** A user who may access only the keys that begin with `a`. */
export const limitedUser = { name: 'app', password: 'app secret', rules: '~a* +@all' }

const keys = ['a', 'b', 'm:a', 'm:b', 'a/b', '%61', 'caf%C3%A9', '%FF%00', 'batch', 'a%22%5C', 'a;b', 'a#b', '..']
const badKeys = [
  '',
  '%',
  '%zz',
  '%00caskade%00%7Bx',
  'x'.repeat(9000),
  'x'.repeat(17_000),
  'caf\xc3\xa9',
  'batch/write',
]
const queries = ['consistency=eventual', 'consistency=session', 'ttlSeconds=5000', 'r=1', 'w=1', 'atomic=false', '']
const badQueries = ['ttlSeconds=0', 'consistency=x', 'x=1', 'r=1&r=1', '%', 'r=1#x', '?', 'ttlSeconds=1;r=1']
const json = ['application/json', 'application/json; charset=utf-8', 'application/json;charset=UTF-8']
const otherTypes = ['Application/JSON', 'application/json; charset=latin1', 'application/x-ndjson', 'text/plain', '']
const putBodies = [
  '{"value":"text"}',
  '{"value":"\xc3\xa9 \\" \\u0001"}',
  '{"value":{"a": [1, 2.50]}}',
  '{"value":"/wA=","encoding":"base64"}',
  '{"value":1,"ttlSeconds":5000}',
  '{"value":1,"expiresAt":5}',
  '{"value":2,"condition":"ifNotExists"}',
  `{"value":"${'v'.repeat(5000)}"}`,
  `{"value":"${'v'.repeat(30_000)}"}`,
  'DELETE /api/v1/kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n',
]
const deleteBodies = ['', '{}', '{"condition":"ifExists"}', '{"condition":{"ifVersion":3}}', '{"context":""}']
const posts: readonly (readonly [path: string, body: string, type?: string])[] = [
  ['kv/batch', '{"keys":["a","b",{"base64":"/wA="}]}'],
  ['kv/batch', '{"keys":["a/b","a"]}'],
  ['kv/batch', '{"keys":["m:a","m:b"]}'],
  ['kv/batch/write', '{"operations":[{"key":"a","value":1},{"type":"delete","key":"a/b"}]}'],
  ['kv/batch/write', '{"operations":[{"key":"b","value":2,"condition":"ifNotExists"}]}'],
  ['kv/batch/write', '{"key":"a","value":"line"}\n', 'application/x-ndjson'],
  ['transactions', '{"operations":[{"type":"get","key":"a"},{"type":"put","key":"b","value":3}]}'],
]
const otherPosts = ['kv/a', 'kv/batch/', 'kv/%62atch', 'kv//batch', 'kv/batch#x'].map((path) => [path, '{}'] as const)
const badBodies = ['', '{', '[]', '{"value":"\xff"}', '{"value":1,"x":2}', `{"value":"${'v'.repeat(70_000)}"}`]
const headers = [
  ...['*/*', 'application/octet-stream', 'application/json', 'text/html'].map((type) => `Accept: ${type}`),
  ...['*', '"1"', '"2", "3", "4"', 'W/"5"', 'x'].flatMap((tag) => [`If-Match: ${tag}`, `If-None-Match: ${tag}`]),
  'Accept: \t application/octet-stream \t',
  'Accept:text/\xe9',
  'If-Match:',
  'If-None-Match:  ',
  'Caskade-Session: x',
  'Caskade-Context: x',
  'Caskade-Deadline: 1',
  'Origin: http://localhost',
  'Sec-Fetch-Site: same-origin',
  'Connection: close',
  'Connection: keep-alive',
  'Connection: Keep-Alive, Close',
  'Proxy-Connection: close',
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
  'Content-Length: 0',
  'Transfer-Encoding: identity',
  'Transfer-Encoding:',
  'Upgrade: h2c',
  'X: folded\r\n line',
  'X:\r\n\tfolded',
  'X : space',
  ': no name',
  '__proto__: x',
  'Constructor: x',
  `X: ${'y'.repeat(9000)}`,
  Array.from({ length: 70 }, (_, i) => `X${i}: y`).join('\r\n'),
]
const logins = [
  ...Array.from({ length: 3 }, () => `Authorization: Bearer ${password}`),
  `Authorization: Basic ${btoa(`${limitedUser.name}:${limitedUser.password}`)}`,
]
const strayBytes = [...'\0\t\n\r :,;"%\x7f\x80\xffxX1', '\r\n', '']

export interface RandomRequest {
  text: string
  /** Whether the request declares its length correctly, so that the server responds without waiting for more bytes. */
  isComplete: boolean
}

export function randomRequest(random: SeededRandom): RandomRequest {
  const mostly = <T>(valid: readonly T[], invalid: readonly T[]): T =>
    random.pick(random.chance(0.95) ? valid : invalid)
  const method = mostly(['GET', 'GET', 'PUT', 'PUT', 'DELETE', 'POST'], ['HEAD', 'PATCH', 'OPTIONS', 'get', 'PLAY'])
  const post = method === 'POST' ? mostly(posts, otherPosts) : undefined
  const path = `/api/v1/${post?.[0] ?? `kv/${mostly(keys, badKeys)}`}`
  const query = random.chance(0.2) ? `?${random.pick(random.chance(0.7) ? queries : badQueries)}` : ''
  const target = random.chance(0.01) ? `http://localhost${path}` : path + query
  const lines = [
    `${random.chance(0.02) ? '\r\n' : ''}${method} ${target} ${mostly(['HTTP/1.1'], ['HTTP/1.0', 'HTTP/1.0', 'HTTP/2.0', 'RTSP/1.0'])}`,
    mostly(['Host: localhost', 'host: 127.0.0.1:80', 'HOST: [::1]'], ['Host: other.test', 'X: no host', 'Host:']),
    // Wrong passwords are kept rare, because the server delays its response to them.
    random.chance(0.003) ? 'Authorization: Bearer x' : mostly(logins, ['X: none']),
  ]
  while (random.chance(0.35)) lines.push(random.pick(random.chance(0.8) ? headers : badHeaders))
  const hasBody = post !== undefined || random.chance(method === 'PUT' ? 0.98 : method === 'DELETE' ? 0.5 : 0.03)
  const body = hasBody ? mostly(post ? [post[1]] : method === 'DELETE' ? deleteBodies : putBodies, badBodies) : ''
  const validTypes = post?.[2] ? [post[2]] : method === 'PUT' ? [...json, 'application/octet-stream'] : json
  if (hasBody || random.chance(0.05)) lines.push(`Content-Type: ${mostly(validTypes, otherTypes)}`)

  const isDamaged = random.chance(0.08)
  const head = isDamaged ? withStrayByte(lines.join('\r\n'), random) : lines.join('\r\n')
  const isComplete = !isDamaged
  if (!hasBody) return { text: `${head}${random.chance(0.1) ? '\r\nContent-Length: 0' : ''}\r\n\r\n`, isComplete }
  if (random.chance(0.04) && isComplete) {
    const chunks = cutAtRandom(body, random).map((chunk) => `${chunk.length.toString(16)}\r\n${chunk}\r\n`)
    return { text: `${head}\r\nTransfer-Encoding: chunked\r\n\r\n${chunks.join('')}0\r\n\r\n`, isComplete }
  }
  const { length } = body
  const wrongLengths = [
    length + 1,
    length + 7,
    length - 1,
    `+${length}`,
    `0${length}`,
    `${length} `,
    `${length}, 1`,
    '',
  ]
  const declared = mostly<number | string>([length], wrongLengths)
  return {
    text: `${head}\r\nContent-Length: ${declared}\r\n\r\n${body}`,
    isComplete: isComplete && declared === length,
  }
}

/** Inserts, replaces or removes one byte at a random offset. */
function withStrayByte(text: string, random: SeededRandom): string {
  const at = random.below(text.length)
  return text.slice(0, at) + random.pick(strayBytes) + text.slice(at + random.below(2))
}

/** Splits `text` into non-empty pieces at random offsets, which are more likely near either end. */
export function cutAtRandom(text: string, random: SeededRandom): string[] {
  const cuts = new Set([0, text.length])
  while (text !== '' && random.chance(0.45)) {
    const distance = random.below(Math.min(text.length, random.pick([5, 200, Infinity])))
    cuts.add(random.chance(0.5) ? distance : text.length - distance)
  }
  const offsets = [...cuts].sort((a, b) => a - b)
  return offsets.slice(1).map((end, i) => text.slice(offsets[i], end))
}
