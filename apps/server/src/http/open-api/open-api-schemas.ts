/** The subset of JSON Schema that routes use. */
export interface Schema {
  readonly title?: string
  readonly description?: string
  readonly type?: string
  readonly const?: unknown
  readonly anyOf?: readonly Schema[]
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly maximum?: number
  readonly exclusiveMinimum?: number
}

export const mapValues = <T, U>(object: Readonly<Record<string, T>>, map: (value: T) => U): Record<string, U> =>
  Object.fromEntries(Object.entries(object).map(([name, value]) => [name, map(value)]))

/**
 * Converts the JSON schemas of routes to OpenAPI 3.0 schemas that suit generators for typed languages. A schema with a
 * `title` becomes a component of that name, and so a named type.
 */
export class SchemaConverter {
  readonly components: Record<string, object> = {}

  convert({ title, ...schema }: Schema): object {
    const converted = this.#inline(schema)
    if (title === undefined) return converted
    this.components[title] ??= converted
    if (JSON.stringify(this.components[title]) !== JSON.stringify(converted))
      throw new Error(`two different schemas have the title ${title}`)
    return { $ref: `#/components/schemas/${title}` }
  }

  #inline({ const: constant, anyOf, items, properties, exclusiveMinimum, ...rest }: Schema): object {
    if (anyOf?.every((each) => typeof each.const === 'string'))
      return { type: 'string', enum: anyOf.map((each) => each.const), ...rest }
    return {
      ...rest,
      ...numberFormat(rest),
      // A constant boolean becomes a plain one, because generators would make an enum type for it.
      ...(typeof constant === 'string' && { enum: [constant] }),
      ...(exclusiveMinimum !== undefined && { minimum: exclusiveMinimum, exclusiveMinimum: true }),
      // The alternatives of each union are disjoint, and generators support `oneOf` better than `anyOf`.
      ...(anyOf && { oneOf: anyOf.map((each) => this.convert(each)) }),
      ...(items && { items: this.convert(items) }),
      ...(properties && { properties: mapValues(properties, (each) => this.convert(each)) }),
    }
  }
}

/** Without a format, generators choose 32-bit types, which cannot hold versions, times or sizes. */
function numberFormat({ type, maximum = Infinity }: Schema): { format: string } | undefined {
  if (type === 'number') return { format: 'double' }
  if (type === 'integer') return { format: maximum < 2 ** 31 ? 'int32' : 'int64' }
  return undefined
}
