import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { decodePathKey, encodePathKey, parseQuery, percentDecode, percentEncode } from './percent-bytes.js'
import { RequestError } from './request-error.js'

const keyOf = (url: string) => decodePathKey(encodePathKey(url).slice('/api/v1/kv/'.length)).toString('latin1')

describe('percent-encoded bytes', () => {
  test('decode to the bytes that were encoded', async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), (bytes) => {
        expect([...percentDecode(percentEncode(bytes))]).toEqual([...bytes])
      }),
    )
  })

  test.each(['%', '%4', '%zz', 'a%g0'])('refuses %j', (text) => {
    expect(() => percentDecode(text)).toThrow(RequestError)
  })
})

describe('keys in paths', () => {
  test.each([
    ['/api/v1/kv/a', 'a'],
    ['/api/v1/kv/debian/0ad', 'debian/0ad'],
    ['/api/v1/kv/debian%2F0ad', 'debian/0ad'],
    ['/api/v1/kv/a%00%ff', 'a\0\xff'],
    ['/api/v1/kv/../x', '../x'],
    ['/api/v1/kv//x//', '/x//'],
    ['/api/v1/kv/%2e%2e%2f', '../'],
    ['/api/v1/kv/a+b', 'a+b'],
    ['/api/v1/kv/batch', 'batch'],
    ['/api/v1/kv/', ''],
  ])('%s is the key %j', (url, key) => {
    expect(keyOf(url)).toBe(key)
  })

  test('the query, other paths and invalid encodings are not changed', () => {
    expect(encodePathKey('/api/v1/kv/a?ttlSeconds=5')).toBe('/api/v1/kv/~YQ?ttlSeconds=5')
    for (const url of ['/api/v1/kv?prefix=a', '/metrics', '/API/v1/kv/a', '//api/v1/kv/a', '/api/v1/kv/%zz'])
      expect(encodePathKey(url)).toBe(url)
    expect(encodePathKey('/api/v1/explain/a/b')).toBe('/api/v1/explain/~YS9i')
    expect(encodePathKey('/api/v1/kv/batch', false)).toBe('/api/v1/kv/batch')
    for (const url of ['/api/v1/%6bv/a', '/%6detrics', '/..%2fmetrics?a=%41']) expect(encodePathKey(url)).toBe('/-')
    expect(encodePathKey('/api/v1/kv/%62atch', false)).toBe('/-')
  })
})

describe('queries', () => {
  test('values are bytes, plus is a space', () => {
    expect({ ...parseQuery('prefix=a%ff+b&limit=3&values=&flag') }).toEqual({
      prefix: 'a\xff b',
      limit: '3',
      values: '',
      flag: '',
    })
  })

  test('a repeated name is refused, __proto__ is a normal name', () => {
    expect(() => parseQuery('a=1&a=2')).toThrow('"a" must not be given twice')
    expect(Object.keys(parseQuery('__proto__=1'))).toEqual(['__proto__'])
  })
})
