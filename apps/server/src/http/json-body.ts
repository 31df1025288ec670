import type { FastifyRequest } from 'fastify'
import type { Static, TSchema } from 'typebox'
import { JsonScanner } from '../keyspace/json-scanner.js'
import { RequestError } from '../keyspace/request-error.js'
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
    `this path takes a body of type ${types.join(' or ')}, not ${media || 'none'}`,
  )
}

const emptyObject = Buffer.from('{}')

/** Whether a body is effectively empty: it is absent, or contains only whitespace and an optional `{}`. */
export function isEmptyBody(body: Buffer | undefined): boolean {
  if (body === undefined) return true
  let matched = 0
  for (let i = 0; i < body.length; i++) {
    const byte = body[i]!
    if (byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d) continue
    if (byte !== emptyObject[matched++]) return false
  }
  return matched !== 1
}

/** Parses the small JSON body of an administrative request, and validates it against the schema. */
export function readJsonBody<S extends TSchema>(
  { body, headers }: Pick<FastifyRequest, 'body' | 'headers'>,
  schema: S,
): Static<S> {
  // Require a JSON body to prevent CSRF. Any web page can make a browser send an empty or plain-text POST to a node
  // that has no password.
  if (!Buffer.isBuffer(body) || headers['content-type']?.startsWith('application/json') !== true)
    throw new RequestError('CASKADE_UNSUPPORTED_MEDIA_TYPE', 'this takes a body of application/json, at least {}')
  if (body.length > bodyBytesMax)
    throw new RequestError('CASKADE_TOO_LARGE', `this takes at most ${bodyBytesMax} bytes`)
  let value: unknown
  try {
    value = JSON.parse(body.toString())
  } catch (error) {
    throw new RequestError('CASKADE_INVALID_JSON', (error as Error).message)
  }
  check(value, schema, 'the body')
  checkNamesOnce(new JsonScanner(body))
  return value as Static<S>
}

/**
 * Rejects duplicate member names. `JSON.parse` keeps only the last duplicate, which could silently override
 * `"dryRun": true`.
 */
function checkNamesOnce(scanner: JsonScanner): void {
  const seen = new Set<string>()
  scanner.object((name) => {
    if (seen.has(name)) throw new RequestError('CASKADE_BAD_REQUEST', `the body has "${name}" twice`)
    seen.add(name)
    scanner.value()
  })
}

function check(value: unknown, schema: Schema, name: string): void {
  const refusal = (what: string) => new RequestError('CASKADE_BAD_REQUEST', `${name} ${what}`)
  const { items, properties, required = [] } = schema
  if (items !== undefined) {
    if (!Array.isArray(value) || value.length > itemsMax) throw refusal(`must be a list of at most ${itemsMax}`)
    for (const item of value) check(item, items, `each of ${name}`)
  } else if (properties !== undefined) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw refusal('must be an object')
    for (const field of required) if (!(field in value)) throw refusal(`needs "${field}"`)
    for (const [field, each] of Object.entries(value)) {
      if (!Object.hasOwn(properties, field)) throw refusal(`may only have ${Object.keys(properties).join(', ')}`)
      check(each, properties[field]!, `"${field}"`)
    }
  } else if (!isAllowed(value, schema)) throw refusal(`must be ${describeAllowed(schema)}`)
}
