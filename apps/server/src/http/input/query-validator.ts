import { describeValue } from '@caskade/engine/internal'
import type { FastifySchemaCompiler, FastifyServerOptions } from 'fastify'
import type { TSchema } from 'typebox'
import { parseQuery } from '../../keyspace/percent-bytes.js'
import { RequestError } from '../../keyspace/request-error.js'
import { unknownName } from './input-errors.js'

type Converted = string | number | boolean

/** The subset of JSON Schema that query parameters use. */
export interface Property {
  readonly type?: string
  readonly anyOf?: readonly { readonly const: string }[]
  readonly minimum?: number
  readonly maximum?: number
  readonly exclusiveMinimum?: number
}

/** Whether the value satisfies the property's schema. */
export function isAllowed(value: unknown, { type, anyOf, ...limits }: Property): boolean {
  if (anyOf !== undefined) return anyOf.some((each) => each.const === value)
  if (type !== 'integer' && type !== 'number') return typeof value === type
  if (typeof value !== 'number') return false
  const { minimum = -Infinity, maximum = Infinity, exclusiveMinimum = -Infinity } = limits
  const isNumber = type === 'integer' ? Number.isInteger(value) : Number.isFinite(value)
  return isNumber && value >= minimum && value <= maximum && value > exclusiveMinimum
}

/** Describes a property's allowed values in words, for error messages. */
export function describeAllowed({ type, anyOf, minimum, maximum, exclusiveMinimum }: Property): string {
  if (anyOf !== undefined)
    return anyOf
      .map((each) => `"${each.const}"`)
      .join(', ')
      .replace(/, (?=[^,]*$)/, ' or ')
  if (type === 'boolean') return 'true or false'
  if (type === 'string') return 'a string'
  const from = minimum === undefined ? '' : ` ${maximum === undefined ? 'of at least' : 'from'} ${minimum}`
  const to = maximum === undefined ? '' : ` to ${maximum}`
  const above = exclusiveMinimum === undefined ? '' : ` greater than ${exclusiveMinimum}`
  return `a ${type === 'integer' ? 'whole ' : ''}number${from}${to}${above}`
}

/**
 * Converts a query parameter to its schema type. Text that is not a valid number or boolean is returned unchanged, and
 * then fails validation.
 */
function convert(text: string, type: unknown): Converted {
  if ((type === 'integer' || type === 'number') && /^-?\d+(?:\.\d+)?$/.test(text)) return Number(text)
  if (type === 'boolean' && (text === 'true' || text === 'false')) return text === 'true'
  return text
}

/**
 * Returns a function that parses and validates a query string. The schema's properties must be strings, numbers or
 * booleans, and all are treated as optional.
 */
export function queryValidator(schema: TSchema): (query: { text: string }) => { value: unknown } | { error: Error } {
  const { properties = {}, additionalProperties } = schema as {
    properties?: Record<string, Property>
    additionalProperties?: boolean
  }
  const names = Object.keys(properties)
  const withoutUnknown = (text: string): string =>
    text
      .split('&')
      .filter((pair) => names.includes(pair.split('=')[0]!))
      .join('&')
  return ({ text }) => {
    try {
      const parsed: Record<string, Converted> = {}
      for (const [name, value] of Object.entries(
        parseQuery(additionalProperties === true ? withoutUnknown(text) : text),
      )) {
        if (!names.includes(name)) throw unknownName('query parameter', name, 'this path', names)
        const property = properties[name]!
        const converted = convert(value, property.type)
        if (!isAllowed(converted, property))
          throw new RequestError(
            'CASKADE_BAD_REQUEST',
            `query parameter "${name}" must be ${describeAllowed(property)}, got ${describeValue(value)}`,
          )
        parsed[name] = converted
      }
      return { value: parsed }
    } catch (error) {
      return { error: Error.isError(error) ? error : new Error(String(error)) }
    }
  }
}

const compileValidator: FastifySchemaCompiler<TSchema> = ({ schema, httpPart }) =>
  httpPart === 'querystring' ? queryValidator(schema) : (value) => ({ value })

/**
 * Replaces Fastify's schema compilers, which would load about a hundred modules. Only queries are validated against
 * schemas, and responses need no schema-based serialiser. The cast is needed because Fastify's types describe only its
 * own compilers.
 */
export const schemaController = {
  compilersFactory: { buildValidator: () => compileValidator, buildSerializer: () => () => JSON.stringify },
} as unknown as NonNullable<FastifyServerOptions['schemaController']>
