import type { Type as TypeBox } from 'typebox'

type Schema = Readonly<Record<string, unknown>>
type Properties = Readonly<Record<string, Schema>>

const isOptional = Symbol('optional')
const typed = (type: string) => (options?: Schema) => ({ type, ...options })
const optional = (schema: Schema) => ({ ...schema, [isOptional]: true })

const builders = {
  Boolean: typed('boolean'),
  Integer: typed('integer'),
  Number: typed('number'),
  String: typed('string'),
  Unknown: (options?: Schema) => ({ ...options }),
  Literal: (value: unknown, options?: Schema) => ({ type: typeof value, const: value, ...options }),
  Array: (items: Schema, options?: Schema) => ({ type: 'array', items, ...options }),
  Union: (anyOf: readonly Schema[], options?: Schema) => ({ anyOf, ...options }),
  Optional: optional,
  Object(properties: Properties, options?: Schema) {
    const required = Object.keys(properties).filter((name) => !(isOptional in properties[name]!))
    return { type: 'object', ...(required.length > 0 && { required }), properties, ...options }
  },
}

/**
 * A small replacement for TypeBox's `Type` that builds the same JSON schemas, with the same static types. Loading
 * TypeBox's 700 modules would make a node's startup 50 % slower.
 */
export const Type = builders as unknown as Pick<typeof TypeBox, keyof typeof builders>
