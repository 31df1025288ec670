import { Type as TypeBox } from 'typebox'
import { describe, expect, test } from 'vitest'
import { isLoopback } from '../config/loopback.js'
import { RequestError } from '../keyspace/request-error.js'
import { Type } from '../schema-type.js'
import { passwordChecker } from './auth/authorization.js'
import { decodeCursor, encodeCursor } from './data/list-cursor.js'
import { errorResponse } from './http-error.js'
import { preferredType, typeChooser } from './input/accept.js'
import { queryValidator } from './input/query-validator.js'
import { ListQuery, PutQuery, ReadQuery } from './kv-schema.js'

describe('Accept', () => {
  const offered = ['application/json', 'application/octet-stream'] as const
  test.each([
    [undefined, 'application/json'],
    ['', 'application/json'],
    ['*/*', 'application/json'],
    ['application/*', 'application/json'],
    ['application/octet-stream', 'application/octet-stream'],
    ['Application/Octet-Stream; q=0.9, application/json;q=0.5', 'application/octet-stream'],
    ['text/html, application/xhtml+xml, */*;q=0.8', 'application/json'],
  ])('%j gives %s', (accept, type) => {
    expect(preferredType(accept, offered)).toBe(type)
  })

  test('a chooser gives the same for headers that it has seen, or has forgotten', () => {
    const choose = typeChooser(offered)
    for (let i = 0; i < 600; i++) {
      const type = offered[i % 2]!
      expect(choose(`${type}, x/${i < 100 ? 0 : i % 200}`)).toBe(type)
      expect(() => choose('text/html')).toThrow(RequestError)
    }
  })

  test('an error if no type is acceptable', () => {
    expect(() => preferredType('text/html', offered)).toThrow('application/json or application/octet-stream')
    expect(() => preferredType('application/json;q=0', offered)).toThrow(RequestError)
  })
})

describe('authorization', () => {
  test('accepts the password as Bearer and Basic', () => {
    const check = passwordChecker('pässword: 1')
    const basic = (text: string) => `Basic ${Buffer.from(text).toString('base64')}`
    expect(passwordChecker('secret')('Bearer secret')).toBe(true)
    expect(passwordChecker('secret')('bearer secret ')).toBe(true)
    expect(check(basic('default:pässword: 1'))).toBe(true)
    expect(check(basic(':pässword: 1'))).toBe(true)
    for (const header of [
      undefined,
      '',
      'Bearer',
      'Bearer ',
      'Bearer no',
      'Digest secret',
      basic('pässword: 1'),
      basic('a:b'),
      'Basic ?',
    ])
      expect(check(header), String(header)).toBe(false)
    expect(passwordChecker('')(undefined)).toBe(false)
  })

  test('loopback names and addresses', () => {
    for (const host of ['127.0.0.1', '127.9.9.9', '::1', '[::1]', '::ffff:127.0.0.1', 'localhost', 'LOCALHOST'])
      expect(isLoopback(host), host).toBe(true)
    for (const host of ['0.0.0.0', '::', '10.0.0.1', '127.0.0.1.evil.org', 'localhost.evil.org', '', '1127.0.0.1'])
      expect(isLoopback(host), host).toBe(false)
  })
})

describe('errors', () => {
  test('have known codes; messages of unexpected ones are hidden', () => {
    expect(errorResponse(new RequestError('CASKADE_NOT_FOUND', 'no'))).toMatchObject({ status: 404, message: 'no' })
    for (const code of ['EMFILE', 'ENFILE'])
      expect(errorResponse(Object.assign(new Error('open'), { code }))).toMatchObject({
        status: 503,
        code: 'CASKADE_EXHAUSTED',
      })
    expect(errorResponse(Object.assign(new Error('full'), { code: 'CASKADE_DISK_FULL' }))).toMatchObject({
      status: 507,
    })
    expect(errorResponse(Object.assign(new Error('x'), { code: 'FST_ERR_CTP_INVALID_MEDIA_TYPE' }))).toMatchObject({
      status: 415,
    })
    expect(errorResponse(new TypeError('secret inside'))).toMatchObject({ status: 500, code: 'CASKADE_INTERNAL' })
    expect(JSON.stringify(errorResponse(new TypeError('secret inside')))).not.toContain('secret')
    expect(errorResponse(Object.assign(new Error('x'), { code: 'toString' }))).toMatchObject({ status: 500 })
  })
})

describe('cursors', () => {
  test('decode to the same key; other texts are refused', () => {
    for (const key of [Buffer.from('a'), Buffer.from([0, 255]), Buffer.alloc(65_535, 7)])
      expect(decodeCursor(encodeCursor(key))).toEqual(key)
    for (const cursor of ['', 'a', 'b', 'aYQ==', 'a!!', 'bYQ', 'aYR'])
      expect(() => decodeCursor(cursor), cursor).toThrow('cursor')
  })
})

describe('the query of a listing', () => {
  const validate = queryValidator(ListQuery)
  test('is converted to the types of the schema', () => {
    expect(validate({ text: 'limit=5&values=false&prefix=7' })).toEqual({
      value: { limit: 5, values: false, prefix: '7' },
    })
    expect(validate({ text: '' })).toEqual({ value: {} })
  })
  test.each([
    'limit=0',
    'limit=1001',
    'limit=1.5',
    'limit=x',
    'limit=',
    'values=1',
    'prefx=a',
    'a',
    'limit=%zz',
    'limit=1&limit=2',
    '__proto__=1',
  ])('refuses %j', (text) => {
    expect(validate({ text })).toMatchObject({ error: { code: 'CASKADE_BAD_REQUEST' } })
  })
})

test.each([
  [
    ReadQuery,
    'consistency=wrong',
    '"consistency" must be "strong", "session", "eventual", "one", "quorum" or "all", got "wrong"',
  ],
  [ListQuery, 'limit=0', '"limit" must be a whole number from 1 to 1000, got "0"'],
  [ListQuery, 'values=1', '"values" must be true or false, got "1"'],
  [PutQuery, 'ttlSeconds=x', '"ttlSeconds" must be a number greater than 0, got "x"'],
  [ReadQuery, 'r=0', '"r" must be a whole number of at least 1, got "0"'],
])('a wrong value in a query: the error says what is allowed (%#)', (schema, text, message) => {
  expect(queryValidator(schema)({ text })).toMatchObject({ error: { message: `query parameter ${message}` } })
})

test('schemas are those that TypeBox builds', () => {
  const build = (type: typeof Type) => {
    const text = type.String({ description: 'text' })
    const members = { text, none: type.Optional(text), any: type.Unknown(), count: type.Integer({ minimum: 1 }) }
    const choice = type.Union([type.Literal('a'), type.Literal(true), type.Boolean(), type.Number()])
    const object = type.Object(members, { additionalProperties: false })
    return [object, type.Object({ none: members.none }), type.Array(choice, { maxItems: 3 }), type.Optional(choice)]
  }
  expect(JSON.stringify(build(Type))).toBe(JSON.stringify(build(TypeBox)))
})
