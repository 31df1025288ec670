import { keyBytesMax } from '@caskade/engine'
import type { TSchema } from 'typebox'
import { transactionKeysMax } from '../routing/partitions.js'
import { Type } from '../schema-type.js'

/**
 * Schemas for the OpenAPI document and for query validation. Bodies are validated by `write-decoder.ts` instead, which
 * preserves JSON values byte for byte.
 */

/** Maximum number of keys in a `batch` request. */
export const batchKeysMax = 1000
/** Maximum number of operations in a `batch/write` request. */
export const batchOperationsMax = 10_000
export const tokenBytesMax = 128
/** Maximum number of records in one page of `GET /api/v1/kv` or of an index query. */
export const listLimitMax = 1000
export const listLimitDefault = 100
export const Key = Type.Union(
  [
    Type.String({ minLength: 1 }),
    Type.Object({ base64: Type.String({ description: 'The bytes of the key' }) }, { additionalProperties: false }),
  ],
  { description: `A key of 1 to ${keyBytesMax} bytes: a string, or {"base64": "…"} for bytes that are not UTF-8.` },
)

const Value = Type.Unknown({
  description:
    'Any JSON value. A string is stored as UTF-8, any other value as its JSON text, byte for byte. With ' +
    '"encoding": "base64" it is bytes in base64.',
})

const Encoding = Type.Union([Type.Literal('base64'), Type.Literal('base64-text')], {
  description: 'The value is in base64: bytes, or the UTF-8 of a string.',
})
const warning = Type.Optional(Type.String({ description: 'The write was done, but an expiry in it is long past.' }))
const Version = Type.Integer({
  minimum: 0,
  description:
    'Number of the write that made the record. Newer writes have greater numbers, except in multi-master buckets.',
})
const ExpiresAt = Type.Integer({ minimum: 0, description: 'When the record expires, in milliseconds since the epoch.' })

const Condition = Type.Union(
  [
    Type.Literal('ifExists'),
    Type.Literal('ifNotExists'),
    Type.Object(
      { ifVersion: Type.Integer({ minimum: 0, description: '0: there must be no such record' }) },
      { additionalProperties: false },
    ),
  ],
  {
    description:
      'Checked atomically with the operation. In a multi-master bucket, it needs the leader and a majority of the ' +
      'owners, and a concurrent write without a condition is an ordinary conflict.',
  },
)

const context = Type.Optional(
  Type.String({
    description: 'In a multi-master bucket: stands for the values of an answer. A write with it replaces them.',
  }),
)

const putMembers = {
  value: Value,
  encoding: Type.Optional(Encoding),
  condition: Type.Optional(Condition),
  ttlSeconds: Type.Optional(Type.Number({ exclusiveMinimum: 0, description: 'Seconds from now, to the millisecond.' })),
  expiresAt: Type.Optional(ExpiresAt),
}

export const PutBody = Type.Object({ ...putMembers, context }, { additionalProperties: false })
export const DeleteBody = Type.Object({ condition: Type.Optional(Condition), context }, { additionalProperties: false })
const Sibling = Type.Object(putMembers, { additionalProperties: false })

const PutOperation = Type.Object(
  {
    type: Type.Optional(Type.Literal('put')),
    key: Key,
    ...putMembers,
    context,
    siblings: Type.Optional(
      Type.Array(Sibling, { description: 'As an export has them. They are written instead of value.' }),
    ),
  },
  { additionalProperties: false },
)
const DeleteOperation = Type.Object(
  { type: Type.Literal('delete'), key: Key, condition: Type.Optional(Condition), context },
  { additionalProperties: false },
)
export const Operation = Type.Union([PutOperation, DeleteOperation])
export const WriteBody = Type.Object(
  { operations: Type.Array(Operation, { maxItems: batchOperationsMax }) },
  { additionalProperties: false },
)
const GetOperation = Type.Object(
  { type: Type.Literal('get'), key: Key, condition: Type.Optional(Condition) },
  { additionalProperties: false },
)
const CheckOperation = Type.Object(
  { type: Type.Literal('check'), key: Key, condition: Condition },
  { additionalProperties: false },
)
export const TransactionOperation = Type.Union([PutOperation, DeleteOperation, GetOperation, CheckOperation])
export const TransactionBody = Type.Object(
  {
    operations: Type.Array(TransactionOperation, {
      maxItems: transactionKeysMax,
      description: 'Each has another key.',
    }),
    token: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: tokenBytesMax,
        description:
          'If the same request comes again within 10 minutes after it has written something, it gets the same answer, and ' +
          'writes nothing.',
      }),
    ),
  },
  { additionalProperties: false },
)
export const BatchBody = Type.Object(
  { keys: Type.Array(Key, { maxItems: batchKeysMax }) },
  { additionalProperties: false },
)

const multiMasterMembers = {
  context,
  siblings: Type.Optional(
    Type.Array(
      Type.Object({
        value: Value,
        encoding: Type.Optional(Encoding),
        timestamp: Type.Integer(),
        expiresAt: Type.Optional(ExpiresAt),
      }),
      { description: 'If there were concurrent writes: all values of the key, the latest first.' },
    ),
  ),
}
const recordMembers = {
  key: Key,
  value: Type.Optional(Value),
  encoding: Type.Optional(Encoding),
  type: Type.Optional(
    Type.String({ description: 'Only of a collection, in place of the value: hash, list, set, zset or stream.' }),
  ),
  size: Type.Optional(Type.Integer({ description: 'How many members a collection has.' })),
  members: Type.Optional(
    Type.Array(Type.Unknown(), { description: 'Of a collection that is read by itself, if they have up to 1 MiB.' }),
  ),
  version: Version,
  timestamp: Type.Optional(
    Type.Integer({
      description:
        'When the record was last written, in milliseconds since the epoch. Absent if a program that ' +
        'embeds the engine wrote it without a time.',
    }),
  ),
  expiresAt: Type.Optional(ExpiresAt),
  ...multiMasterMembers,
}
export const RecordResponse = Type.Object(recordMembers)
const Items = Type.Array(
  Type.Union([
    Type.Object({ found: Type.Literal(true), ...recordMembers }),
    Type.Object({ found: Type.Literal(false), key: Key }),
  ]),
  { description: 'One per key that was to be read, in the order of the request.' },
)
export const BatchReadResponse = Type.Object({ items: Items })
export const ListResponse = Type.Object({
  items: Type.Array(Type.Object(recordMembers), {
    description: 'In bytewise order of the keys, except within a multi-master bucket.',
  }),
  cursor: Type.Optional(Type.String({ description: 'Pass it to get the next page. Absent on the last page.' })),
})
export const PutResponse = Type.Object({
  success: Type.Literal(true),
  version: Version,
  warning,
  timestamp: recordMembers.timestamp,
  ...multiMasterMembers,
})
const LastVersion = Type.Optional(
  Type.Integer({
    minimum: 0,
    description: 'Of the last write. Absent if the keys, or the token, are in several partitions of a cluster.',
  }),
)
export const BatchWriteResponse = Type.Object({
  success: Type.Literal(true),
  count: Type.Integer(),
  version: LastVersion,
  warning,
})
export const TransactionResponse = Type.Object({
  success: Type.Literal(true),
  items: Items,
  version: LastVersion,
  warning,
})
export const DeleteResponse = Type.Object({
  success: Type.Literal(true),
  version: Type.Optional(Version),
  timestamp: recordMembers.timestamp,
  ...multiMasterMembers,
})
export const ErrorBody = Type.Object({
  error: Type.Object({ code: Type.String({ description: 'Stable, CASKADE_…' }), message: Type.String() }),
  version: Type.Optional(
    Type.Integer({ description: 'With status 412: the present version of the record, or 0 if there is none.' }),
  ),
  failed: Type.Optional(
    Type.Array(Type.Object({ operation: Type.Integer(), version: Type.Integer() }), {
      description:
        'With status 412 for a list of operations: those whose conditions do not hold, by index, and the present versions ' +
        'of their records.',
    }),
  ),
})

export const KeyParams = Type.Object({
  key: Type.String({ description: 'The bytes of the key, percent-encoded. "/" need not be encoded.' }),
})
const sessionHeader = {
  'caskade-session': Type.Optional(
    Type.String({ description: 'From an earlier answer of the cluster. Answers have it with what they have shown.' }),
  ),
}
export const SessionHeader = Type.Object(sessionHeader)
const deadlineHeader = {
  'caskade-deadline': Type.Optional(
    Type.Integer({ description: 'In milliseconds since the epoch. A request that arrives later changes nothing.' }),
  ),
}
export const WriteHeaders = Type.Object({ ...sessionHeader, ...deadlineHeader })
export const ConditionHeaders = Type.Object({
  ...sessionHeader,
  'caskade-context': Type.Optional(
    Type.String({
      description: 'The context of an earlier answer. For a session read: several, with commas between them.',
    }),
  ),
  'if-match': Type.Optional(Type.String({ description: '"*", or versions as entity tags: "17"' })),
  'if-none-match': Type.Optional(Type.String({ description: '"*", or versions as entity tags: "17"' })),
})
export const RecordWriteHeaders = Type.Object({ ...ConditionHeaders.properties, ...deadlineHeader })
const consistency = Type.Optional(
  Type.Union(
    [
      Type.Literal('strong'),
      Type.Literal('session'),
      Type.Literal('eventual'),
      Type.Literal('one'),
      Type.Literal('quorum'),
      Type.Literal('all'),
    ],
    {
      description:
        'A read in a strong bucket: strong (default) sees every write that was answered before; session all that the client ' +
        'has seen, by its caskade-session; eventual may miss the latest writes. In a multi-master bucket: one, quorum ' +
        '(default) or all of the owners take part; with eventual a write goes on wherever an owner is; a session read ' +
        'finds all that its caskade-context has seen.',
    },
  ),
)
const replicaCount = Type.Optional(
  Type.Integer({
    minimum: 1,
    description:
      'So many replicas must answer. A strong key accepts an r up to its number of replicas, and is then read ' +
      'linearizably. It accepts a w up to a majority of them.',
  }),
)
export const ReadQuery = Type.Object({ consistency, r: replicaCount }, { additionalProperties: false })
export const BatchReadQuery = Type.Object(
  {
    ...ReadQuery.properties,
    atomic: Type.Optional(
      Type.Boolean({
        description:
          'false: in a cluster, each partition is read on its own, without a transaction. This is faster, but may show a part of a concurrent transaction. Default true.',
      }),
    ),
  },
  { additionalProperties: false },
)
export const DeleteQuery = Type.Object({ consistency, w: replicaCount }, { additionalProperties: false })
export const PutQuery = Type.Object(
  {
    ...DeleteQuery.properties,
    ttlSeconds: Type.Optional(
      Type.Number({ exclusiveMinimum: 0, description: 'Seconds from now. For a body of application/octet-stream.' }),
    ),
  },
  { additionalProperties: false },
)
export const ListQuery = Type.Object(
  {
    prefix: Type.Optional(Type.String({ description: 'Only keys that start with these bytes, percent-encoded.' })),
    limit: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: listLimitMax,
        description: `Records in a page, default ${listLimitDefault}.`,
      }),
    ),
    cursor: Type.Optional(Type.String({ description: 'From the previous page.' })),
    slots: Type.Optional(
      Type.String({
        description:
          'FIRST-LAST, from 0 to 16383: only the partitions whose first slot is in this range, to list a multi-master bucket in ' +
          'parallel. "prefix" must lie in that bucket, and may be omitted for the default bucket.',
      }),
    ),
    nested: Type.Optional(
      Type.Boolean({
        description:
          'With "slots", false: only the keys of that bucket, without those of nested buckets and other databases. Default true.',
      }),
    ),
    values: Type.Optional(Type.Boolean({ description: 'false: keys without values. Default true.' })),
    databases: Type.Optional(
      Type.Boolean({
        description: 'true: also the keys of Redis databases 1 to 15, with their prefixes. Default false.',
      }),
    ),
  },
  { additionalProperties: false },
)
export const WriteQuery = Type.Object(
  {
    ...DeleteQuery.properties,
    atomic: Type.Optional(
      Type.Boolean({
        description:
          'false: in a cluster, each partition, and each multi-master key with a condition, does all its operations or none. This is faster, and needed for multi-master buckets. Default true.',
      }),
    ),
    replace: Type.Optional(
      Type.Boolean({
        description:
          'true: in a bucket with the rule siblings, a put without a context replaces the values of its key. Default false.',
      }),
    ),
  },
  { additionalProperties: false },
)
export const NoQuery = Type.Object({}, { additionalProperties: false })

/** Builds a route's response schemas: `ok` for status 200, and the error body for each of `statuses`. */
export function responseSchemas(
  ok: TSchema,
  statuses: readonly number[],
  more: Record<number, TSchema> = {},
): Record<number, TSchema> {
  return { 200: ok, ...more, ...Object.fromEntries([...statuses, 500, 'default'].map((status) => [status, ErrorBody])) }
}
