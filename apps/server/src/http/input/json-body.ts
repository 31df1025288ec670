import { describeValue } from '@caskade/engine/internal'
import type { FastifyRequest } from 'fastify'
import type { Static, TSchema } from 'typebox'
import { JsonScanner, storedDepthMax } from '../../keyspace/json-scanner.js'
import { RequestError } from '../../keyspace/request-error.js'
import { repeatedMember, unknownName } from './input-errors.js'
import { describeAllowed, isAllowed, type Property } from './query-validator.js'

interface Schema extends Property {
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
}

const bodyBytesMax = 64 << 10
const itemsMax = 100

/** Returns the body's bytes. Throws unless the body has one of the given media types. */
export function bodyOf(body: unknown, media: string, types: readonly string[]): Buffer {
  if (Buffer.isBuffer(body) && types.some((type) => media.startsWith(type))) return body
  throw new RequestError(
    'CASKADE_UNSUPPORTED_MEDIA_TYPE',
    `Content-Type must be ${types.join(' or ')}, got ${media || 'no body'}`,
  )
}

const emptyBody = /^[ \t\r\n]*(?:(?:null|\{[ \t\r\n]*\})[ \t\r\n]*)?$/

/**
 * Whether a body is effectively empty: it is absent, or contains only whitespace and an optional `{}` or `null`.
 * Generated clients send `null` for an optional body that is not given.
 */
export const isEmptyBody = (body: Buffer | undefined): boolean =>
  body === undefined || emptyBody.test(body.toString('latin1'))

/** Parses the small JSON body of an administrative request, and validates it against the schema. */
export function readJsonBody<S extends TSchema>(
  { body, headers }: Pick<FastifyRequest, 'body' | 'headers'>,
  schema: S,
): Static<S> {
  // Require a JSON body to prevent CSRF. Any web page can make a browser send an empty or plain-text POST to a node
  // that has no password.
  if (!Buffer.isBuffer(body) || headers['content-type']?.startsWith('application/json') !== true)
    throw new RequestError(
      'CASKADE_UNSUPPORTED_MEDIA_TYPE',
      'the request must have a body with Content-Type application/json: send {} if there is nothing to set',
    )
  if (body.length > bodyBytesMax)
    throw new RequestError('CASKADE_TOO_LARGE', `the body must have at most ${bodyBytesMax} bytes, got ${body.length}`)
  let value: unknown
  try {
    value = JSON.parse(body.toString())
  } catch {
    throw new RequestError('CASKADE_INVALID_JSON', `the body is not valid JSON: ${syntaxProblem(body)}`)
  }
  check(value, schema, 'the body')
  checkNamesOnce(new JsonScanner(body))
  return value as Static<S>
}

/** Describes why a body is not JSON. The message of `JSON.parse` would quote the body, which may hold a password. */
function syntaxProblem(body: Buffer): string | undefined {
  const scanner = new JsonScanner(body)
  try {
    scanner.value(storedDepthMax)
    scanner.finish()
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}

/**
 * Rejects duplicate member names. `JSON.parse` keeps only the last duplicate, which could silently override
 * `"dryRun": true`.
 */
function checkNamesOnce(scanner: JsonScanner): void {
  const seen = new Set<string>()
  scanner.object((name) => {
    if (seen.has(name)) throw repeatedMember(name, 'the body')
    seen.add(name)
    scanner.value()
  })
}

/** Shows a rejected value. One of the wrong type may be a password, so only its type is shown. */
function shown(value: unknown, { type, anyOf }: Schema): string {
  if (typeof value === 'string' && anyOf !== undefined) return describeValue(value)
  if (typeof value === 'number' && (type === 'integer' || type === 'number')) return String(value)
  if (Array.isArray(value)) return `an array of length ${value.length}`
  return value === null ? 'null' : typeof value === 'object' ? 'an object' : `a ${typeof value}`
}

function check(value: unknown, schema: Schema, name: string): void {
  const mismatch = (expected: string) =>
    new RequestError('CASKADE_BAD_REQUEST', `${name} must be ${expected}, got ${shown(value, schema)}`)
  const { items, properties, required = [] } = schema
  if (items !== undefined) {
    if (!Array.isArray(value) || value.length > itemsMax) throw mismatch(`an array of at most ${itemsMax} items`)
    for (const item of value) check(item, items, `each item of ${name}`)
  } else if (properties !== undefined) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw mismatch('an object')
    for (const [field, each] of Object.entries(value)) {
      if (!Object.hasOwn(properties, field)) throw unknownName('member', field, name, Object.keys(properties))
      check(each, properties[field]!, `"${field}"`)
    }
    const missing = required.find((field) => !(field in value))
    if (missing !== undefined) throw new RequestError('CASKADE_BAD_REQUEST', `${name} must have "${missing}"`)
  } else if (!isAllowed(value, schema)) throw mismatch(describeAllowed(schema))
}
