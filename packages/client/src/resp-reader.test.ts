import { expect, test } from 'vitest'
import { ProtocolError, RespReader } from './resp-reader.js'

function readAll(text: string): string[] {
  const bytes = Buffer.from(text)
  const reader = new RespReader()
  const seen: string[] = []
  for (let at = 0; at < bytes.length;) {
    at = reader.next(bytes, at, bytes.length)
    if (at < 0) return [...seen, 'incomplete']
    const type = String.fromCharCode(reader.type)
    if (':*~>%'.includes(type)) seen.push(`${type}${reader.integer}`)
    else seen.push(`${type}${reader.start < 0 ? 'null' : bytes.toString('utf8', reader.start, reader.end)}`)
  }
  return seen
}

test('values of both versions of the protocol', () => {
  const strings = '+OK\r\n-ERR no\r\n:-12\r\n$5\r\nhe\r\no\r\n$-1\r\n_\r\n'
  expect(readAll(strings)).toEqual(['+OK', '-ERR no', ':-12', '$he\r\no', '$null', '_null'])
  expect(readAll('*2\r\n$0\r\n\r\n$1\r\nx\r\n*-1\r\n')).toEqual(['*2', '$', '$x', '*-1'])
  const third = ',1.5\r\n#t\r\n(123\r\n=5\r\ntxt:a\r\n!2\r\nno\r\n%1\r\n+a\r\n~1\r\n:1\r\n>0\r\n'
  expect(readAll(third)).toEqual([',1.5', '#t', '(123', '=txt:a', '!no', '%1', '+a', '~1', ':1', '>0'])
})

const complete = ['+OK\r\n', '-ERR no\r\n', ':12\r\n', '$5\r\nhello\r\n', '$-1\r\n', '_\r\n', '*2\r\n']
test.each(complete)('%j is incomplete until its last byte', (text) => {
  for (let length = 1; length < text.length; length++) expect(readAll(text.slice(0, length))).toEqual(['incomplete'])
})

test.each(['+OK\r\n', '*0\r\n', '*-1\r\n', '*2\r\n*1\r\n:1\r\n$1\r\nx\r\n', '%2\r\n+a\r\n*1\r\n+b\r\n+c\r\n~0\r\n'])(
  '%j is skipped with all its elements, once they are there',
  (text) => {
    const bytes = Buffer.from(`${text}+next\r\n`)
    const reader = new RespReader()
    expect(reader.skip(bytes, 0, bytes.length)).toBe(text.length)
    for (let length = 0; length < text.length; length++) expect(reader.skip(bytes, 0, length)).toBe(-1)
  },
)

test('bytes that are no reply, and a reply that is too large, are refused', () => {
  expect(() => readAll('HTTP/1.1 400 Bad Request\r\n')).toThrow(ProtocolError)
  expect(() => readAll('$x\r\n')).toThrow(ProtocolError)
  expect(() => readAll('$99999999999\r\n')).toThrow(/bulk string length of 99999999999 bytes/)
})
