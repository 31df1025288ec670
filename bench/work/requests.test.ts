import { expect, test } from 'vitest'
import { get, httpGet, httpPut, set, valueOfKey } from './requests.js'

const bulkOf = (key: string): string => `$100\r\n${valueOfKey(key)}\r\n`
const response = (status: number, json: object, body = JSON.stringify(json)): string =>
  `HTTP/1.1 ${status} X\r\ncontent-length: ${body.length}\r\n\r\n${body}`
const [a, b] = [{ value: valueOfKey('a') }, { value: valueOfKey('b') }]

test.each([
  ['GET', get(['a', 'b']), bulkOf('a') + bulkOf('b'), bulkOf('b') + bulkOf('a')],
  ['SET', set(['a', 'b']), '+OK\r\n+OK\r\n', '+OK\r\n-ERR\r\n'],
  ['an HTTP read', httpGet(['a']), response(200, a), response(200, b)],
  ['an HTTP batch', httpGet(['a', 'b']), response(200, [a, b]), response(200, [a, { found: false }])],
  ['an HTTP write', httpPut(['a']), response(200, { success: true }), response(503, { success: true })],
])('%s waits for its whole reply, and rejects a wrong one', (_, { isAnswered }, right, wrong) => {
  expect(isAnswered(Buffer.from(right.slice(0, -1)))).toBe(false)
  expect(isAnswered(Buffer.from(right))).toBe(true)
  expect(() => isAnswered(Buffer.from(wrong))).toThrow(/^expected .* got /)
})
