import { valueTag } from '@caskade/engine'
import { Compile } from 'typebox/compile'
import { describe, expect, test } from 'vitest'
import { JsonScanner, JsonSyntaxError } from '../../keyspace/json-scanner.js'
import { RequestError } from '../../keyspace/request-error.js'
import { Operation, PutBody } from '../kv-schema.js'
import { readOperation } from './write-decoder.js'

function read(text: string, key?: string) {
  const scanner = new JsonScanner(Buffer.from(text))
  const write = readOperation(scanner, 100, ['put', 'delete'], key === undefined ? undefined : Buffer.from(key))
  scanner.finish()
  return { ...write, key: write.key.toString('latin1'), value: write.value.toString('latin1') }
}

describe('an operation', () => {
  test('keeps the text of a value, and its type as a tag', () => {
    const put = { type: 'put', key: 'k', expiresAt: 0, ttlMs: 0, conditions: [] }
    expect(read('{"key":"k","value":"a\\nb"}')).toEqual({ ...put, value: 'a\nb', tag: valueTag.text })
    expect(read('{"value": {"n": 1e400, "n": 1} , "key":"k"}')).toEqual({
      ...put,
      value: '{"n": 1e400, "n": 1}',
      tag: valueTag.json,
    })
    expect(read('{"key":"k","value":null}')).toEqual({ ...put, value: 'null', tag: valueTag.json })
    expect(read('{"key":"k","value":"AP8=","encoding":"base64"}')).toEqual({
      ...put,
      value: '\0\xff',
      tag: valueTag.binary,
    })
    expect(read('{"key":{"base64":"/w=="},"value":""}')).toEqual({ ...put, key: '\xff', value: '', tag: valueTag.text })
  })

  test('expiry and condition', () => {
    expect(read('{"value":1,"ttlSeconds":0.5}', 'k')).toMatchObject({ expiresAt: 0, ttlMs: 500 })
    expect(read('{"value":1,"expiresAt":2e12}', 'k')).toMatchObject({ expiresAt: 2e12 })
    expect(read('{"value":1,"condition":"ifNotExists"}', 'k').conditions).toEqual([{ kind: 'equals', versions: [0] }])
    expect(read('{"value":1,"condition":{"ifVersion":7}}', 'k').conditions).toEqual([{ kind: 'equals', versions: [7] }])
    expect(read('{"type":"delete","key":"k"}')).toMatchObject({ type: 'delete', key: 'k' })
  })

  test.each([
    ['{"key":"k"}', 'must have "value"'],
    ['{"value":1}', 'must have "key"'],
    ['{"key":"","value":1}', 'a key must have 1 to 65535 bytes, got 0'],
    [`{"key":"${'k'.repeat(65_536)}","value":1}`, 'got 65536'],
    ['{"key":7,"value":1}', 'a key must be a string or {"base64": "…"}, got a number'],
    ['{"key":{},"value":1}', 'a key must be a string or {"base64": "…"}, got an empty object'],
    ['{"key":{"base64":"!"},"value":1}', 'must be valid base64'],
    ['{"key":{"base64":"YQ==","x":1},"value":1}', 'unknown member "x"'],
    ['{"key":"\\ud800","value":1}', 'lone surrogate'],
    ['{"key":"k","value":"\\ud800"}', 'lone surrogate'],
    ['{"key":"k","value":1,"value":2}', 'must not have "value" twice'],
    ['{"key":"k","value":1,"ttl":2}', 'unknown member "ttl"'],
    ['{"key":"k","value":1,"__proto__":2}', 'unknown member "__proto__"'],
    ['{"key":"k","value":1,"ttlSeconds":0}', 'greater than 0'],
    ['{"key":"k","value":1,"ttlSeconds":-1}', 'greater than 0'],
    ['{"key":"k","value":1,"ttlSeconds":1e300}', 'greater than 0'],
    ['{"key":"k","value":1,"ttlSeconds":"5"}', '"ttlSeconds" must be a number, got a string'],
    ['{"key":"k","value":1,"ttlSeconds":5,"expiresAt":7}', 'must not be given together'],
    ['{"key":"k","value":1,"expiresAt":1.5}', 'whole milliseconds'],
    ['{"key":"k","value":1,"encoding":"base64"}', '"value" must be a string'],
    ['{"key":"k","value":"YQ","encoding":"base64"}', 'must be valid base64'],
    ['{"key":"k","value":"a","encoding":"hex"}', '"encoding" must be "base64"'],
    ['{"key":"k","value":1,"condition":"always"}', '"condition" must be'],
    ['{"key":"k","value":1,"condition":{}}', 'ifVersion'],
    ['{"key":"k","value":1,"condition":{"ifVersion":-1}}', 'ifVersion'],
    ['{"key":"k","value":1,"condition":{"ifVersion":1.5}}', 'ifVersion'],
    ['{"type":"get","key":"k"}', '"put", "delete", got "get"'],
    ['{"type":"delete","key":"k","value":1}', 'must not have a value'],
    [`{"key":"k","value":"${'x'.repeat(101)}"}`, 'at most 100 bytes'],
    ['[1]', 'an operation must be an object'],
    ['{"key":"k","value":1} x', 'the end'],
  ])('refuses %s', (text, message) => {
    expect(() => read(text)).toThrow(message)
    try {
      read(text)
    } catch (error) {
      expect(error instanceof RequestError || error instanceof JsonSyntaxError).toBe(true)
    }
  })

  test('the schemas in OpenAPI accept the same operations', () => {
    const operation = Compile(Operation)
    const putBody = Compile(PutBody)
    const texts = [
      '{"key":"k","value":1}',
      '{"key":"k","value":"x","encoding":"base64"}',
      '{"key":{"base64":"YQ=="},"value":[]}',
      '{"type":"put","key":"k","value":{},"ttlSeconds":1}',
      '{"key":"k","value":1,"expiresAt":2e12}',
      '{"key":"k","value":1,"condition":"ifNotExists"}',
      '{"key":"k","value":1,"condition":{"ifVersion":0}}',
      '{"type":"delete","key":"k"}',
      '{"type":"delete","key":"k","condition":{"ifVersion":3}}',
      '{"key":"k"}',
      '{"value":1}',
      '{"key":"","value":1}',
      '{"key":1,"value":1}',
      '{"key":"k","value":1,"more":1}',
      '{"key":"k","value":1,"ttlSeconds":0}',
      '{"key":"k","value":1,"condition":"x"}',
      '{"key":"k","value":1,"condition":{"ifVersion":-1}}',
      '{"type":"delete","key":"k","value":1}',
      '{"type":"x","key":"k","value":1}',
      '{"key":"k","value":"x","encoding":"hex"}',
    ]
    const reads = (text: string, key?: string) => {
      try {
        read(text, key)
        return true
      } catch {
        return false
      }
    }
    // The schema does not check base64.
    const open = '{"key":"k","value":"x","encoding":"base64"}'
    for (const text of texts) {
      if (text !== open) expect(operation.Check(JSON.parse(text)), text).toBe(reads(text))
      const body = JSON.stringify({ ...(JSON.parse(text) as object), key: undefined })
      if (text !== open) expect(putBody.Check(JSON.parse(body)), body).toBe(reads(body, 'k'))
    }
  })
})
