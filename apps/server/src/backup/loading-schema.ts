import { evictionPolicies } from '@caskade/engine/internal'
import { Type } from '../schema-type.js'

/* The JSON arguments of CASKADE.LOADING. They go into the catalog, which every later start must be able to use. */

export const runIdPattern = /^[0-9a-f]{12}$/

export const LoadingMark = Type.Object({
  kind: Type.Union([Type.Literal('restore'), Type.Literal('import')]),
  id: Type.String({ pattern: runIdPattern.source }),
  isChecked: Type.Boolean(),
  plan: Type.Optional(Type.String({ maxLength: 4096 })),
})

const rules = Type.Array(Type.String())

const StoredUser = Type.Object({
  name: Type.String(),
  id: Type.String(),
  isOn: Type.Boolean(),
  passwords: Type.Array(Type.String({ pattern: '^scrypt:[\\w-]{22}:[\\w-]{43}$' })),
  selectors: Type.Array(Type.Object({ keys: rules, channels: rules, commands: rules }), { minItems: 1 }),
})

export const LoadedProtections = Type.Object({
  users: Type.Optional(Type.Array(StoredUser, { minItems: 1 })),
  awaitsLogin: Type.Optional(Type.Literal(true)),
  eviction: Type.Optional(
    Type.Object({
      maxmemory: Type.Integer({ minimum: 0 }),
      policy: Type.String({ pattern: `^(${evictionPolicies.join('|')})$` }),
    }),
  ),
  bucketLimits: Type.Optional(
    Type.Array(
      Type.Object({
        prefix: Type.String(),
        maxBytes: Type.Integer({ minimum: 1 }),
        nested: Type.Optional(Type.Array(Type.String({ minLength: 1 }))),
      }),
      { minItems: 1 },
    ),
  ),
})
