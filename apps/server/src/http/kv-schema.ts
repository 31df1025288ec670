import { keyBytesMax } from '@caskade/engine'
import { Type } from '../schema-type.js'

/**
 * Schemas for the OpenAPI document and for query validation. Bodies are validated by `write-decoder.ts` instead, which
 * preserves JSON values byte for byte. A `title` is the name of a type in generated clients.
 */

/** Maximum number of keys in a `batch` request. */
export const batchKeysMax = 1000
/** Maximum number of operations in a `batch/write` request. */
export const batchOperationsMax = 10_000
/** Maximum number of operations in a `transactions` request. */
export const transactionKeysMax = 100
export const tokenBytesMax = 128
/** Maximum number of records in one page of `GET /api/v1/kv` or of an index query. */
export const listLimitMax = 1000
export const listLimitDefault = 100

const closed = { additionalProperties: false }
export const optionalText = (description: string) => Type.Optional(Type.String({ description }))
export const optionalFlag = (description: string) => Type.Optional(Type.Boolean({ description }))

export const Key = Type.Union(
  [
    Type.String({ minLength: 1 }),
    Type.Object(
      { base64: Type.String({ description: 'The bytes of the key, in base64.' }) },
      { ...closed, title: 'BinaryKey' },
    ),
  ],
  {
    title: 'Key',
    description: `A key of 1 to ${keyBytesMax} bytes: a string, or an object for bytes that are not UTF-8.`,
  },
)

const Value = Type.Unknown({
  description:
    'Any JSON value. A string is stored as UTF-8, and any other value as its exact JSON text. With `encoding`, it is a string in base64.',
})

const encoding = Type.Optional(
  Type.Union([Type.Literal('base64'), Type.Literal('base64-text')], {
    title: 'ValueEncoding',
    description: 'Marks a `value` in base64. It decodes to bytes (`base64`) or to a UTF-8 string (`base64-text`).',
  }),
)
export const CollectionType = Type.Union(
  [Type.Literal('hash'), Type.Literal('list'), Type.Literal('set'), Type.Literal('zset'), Type.Literal('stream')],
  { title: 'CollectionType', description: 'The Redis type of a collection. A record that has it has no `value`.' },
)

const Version = Type.Integer({
  minimum: 0,
  description: 'The version of the record. It grows with every write, except in multi-master buckets.',
})
const timestamp = Type.Optional(
  Type.Integer({ description: 'The time of the last write, in Unix milliseconds. Absent if none was stored.' }),
)
const expiresAt = Type.Optional(
  Type.Integer({ minimum: 0, description: 'When the record expires, in Unix milliseconds.' }),
)

const Condition = Type.Union(
  [
    Type.Union([Type.Literal('ifExists'), Type.Literal('ifNotExists')], { title: 'ExistenceCondition' }),
    Type.Object(
      {
        ifVersion: Type.Integer({
          minimum: 0,
          description: 'The version that the record must have, or 0 if it must not exist.',
        }),
      },
      { ...closed, title: 'VersionCondition' },
    ),
  ],
  {
    title: 'Condition',
    description:
      'A condition that is checked atomically with the operation. In a multi-master bucket, it needs the leader and a ' +
      'majority of the replicas, and does not exclude a concurrent unconditional write.',
  },
)
const condition = Type.Optional(Condition)

const context = optionalText(
  'The causal context of a multi-master key. A write that includes the context of a response replaces the values of that response.',
)

const putMembers = {
  value: Value,
  encoding,
  condition,
  ttlSeconds: Type.Optional(
    Type.Number({ exclusiveMinimum: 0, description: 'The time to live in seconds, with millisecond precision.' }),
  ),
  expiresAt,
}

export const PutBody = Type.Object({ ...putMembers, context }, { ...closed, title: 'PutRequest' })
export const DeleteBody = Type.Object({ condition, context }, { ...closed, title: 'DeleteRequest' })

const PutOperation = Type.Object(
  {
    type: Type.Optional(Type.Literal('put')),
    key: Key,
    ...putMembers,
    context,
    siblings: Type.Optional(
      Type.Array(Type.Object(putMembers, { ...closed, title: 'SiblingInput' }), {
        description:
          'The concurrent values of a multi-master key, as in an export. They are written instead of `value`.',
      }),
    ),
  },
  { ...closed, title: 'PutOperation' },
)
const DeleteOperation = Type.Object(
  { type: Type.Literal('delete'), key: Key, condition, context },
  { ...closed, title: 'DeleteOperation' },
)
export const Operation = Type.Union([PutOperation, DeleteOperation], { title: 'WriteOperation' })
export const WriteBody = Type.Object(
  { operations: Type.Array(Operation, { maxItems: batchOperationsMax }) },
  { ...closed, title: 'BatchWriteRequest' },
)
const GetOperation = Type.Object(
  { type: Type.Literal('get'), key: Key, condition },
  { ...closed, title: 'GetOperation' },
)
const CheckOperation = Type.Object(
  { type: Type.Literal('check'), key: Key, condition: Condition },
  { ...closed, title: 'CheckOperation' },
)
export const TransactionOperation = Type.Union([PutOperation, DeleteOperation, GetOperation, CheckOperation], {
  title: 'TransactionOperation',
})
export const TransactionBody = Type.Object(
  {
    operations: Type.Array(TransactionOperation, {
      maxItems: transactionKeysMax,
      description: 'Each operation must use a different key.',
    }),
    token: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: tokenBytesMax,
        description:
          'An idempotency token. If the transaction wrote anything, a retry with the same token within 10 minutes only ' +
          'returns the stored response.',
      }),
    ),
  },
  { ...closed, title: 'TransactionRequest' },
)
export const BatchBody = Type.Object(
  { keys: Type.Array(Key, { maxItems: batchKeysMax }) },
  { ...closed, title: 'BatchGetRequest' },
)

const multiMasterMembers = {
  context,
  siblings: Type.Optional(
    Type.Array(Type.Object({ value: Value, encoding, timestamp, expiresAt }, { title: 'Sibling' }), {
      description: 'All values of a multi-master key after concurrent writes, the latest first.',
    }),
  ),
}
/** The members that a record has in reads and in the change stream, besides its key and version. */
export const valueMembers = { value: Type.Optional(Value), encoding, timestamp, expiresAt, ...multiMasterMembers }
const recordMembers = {
  key: Key,
  ...valueMembers,
  version: Version,
  type: Type.Optional(CollectionType),
  size: Type.Optional(Type.Integer({ description: 'The number of members of a collection.' })),
}
export const RecordResponse = Type.Object(
  {
    ...recordMembers,
    members: Type.Optional(
      Type.Array(Type.Unknown(), {
        description: 'The members of a collection, as in an export. Only in a single-key read, if they fit in 1 MiB.',
      }),
    ),
  },
  { title: 'KeyValueRecord' },
)
export const RecordLine = Type.Object(
  {
    key: Key,
    value: valueMembers.value,
    encoding,
    expiresAt,
    type: recordMembers.type,
    siblings: valueMembers.siblings,
  },
  { title: 'RecordLine', description: 'One line of an NDJSON response: a record in the export format.' },
)
const Items = Type.Array(
  Type.Object(
    {
      found: Type.Boolean({ description: 'Whether the key exists. If not, the item has only `found` and `key`.' }),
      ...recordMembers,
      version: Type.Optional(Version),
    },
    { title: 'ReadItem' },
  ),
  { description: 'One item for each key that was read, in the order of the request.' },
)
export const BatchReadResponse = Type.Object({ items: Items }, { title: 'BatchGetResult' })
export const nextCursor = optionalText('The `cursor` for the next page. Absent on the last page.')
export const ListResponse = Type.Object(
  { items: Type.Array(RecordResponse), cursor: nextCursor },
  { title: 'RecordPage' },
)
const success = Type.Literal(true)
export const PutResponse = Type.Object(
  { success, version: Version, timestamp, ...multiMasterMembers },
  { title: 'PutResult' },
)
const lastVersion = Type.Optional(
  Type.Integer({
    minimum: 0,
    description:
      'The version of the last write. Absent if the keys and the token span several partitions of a cluster.',
  }),
)
export const BatchWriteResponse = Type.Object(
  { success, count: Type.Integer({ description: 'The number of operations.' }), version: lastVersion },
  { title: 'BatchWriteResult' },
)
export const TransactionResponse = Type.Object(
  { success, items: Items, version: lastVersion },
  { title: 'TransactionResult' },
)
export const DeleteResponse = Type.Object(
  { success, version: Type.Optional(Version), timestamp, ...multiMasterMembers },
  { title: 'DeleteResult', description: 'For a strong key, it has only `success`.' },
)
export const ErrorDetail = Type.Object(
  {
    code: Type.String({ description: 'A stable code for programs, such as `CASKADE_NOT_FOUND`.' }),
    message: Type.String({ description: 'An explanation for people. It can change between releases.' }),
  },
  { title: 'ErrorDetail' },
)
const currentVersion = 'current version of the record, or 0 if it does not exist.'
export const ErrorBody = Type.Object(
  {
    error: ErrorDetail,
    version: Type.Optional(Type.Integer({ description: `With status 412 for a single key: the ${currentVersion}` })),
    deleted: Type.Optional(
      Type.Integer({
        description: 'For `clearPrefix`: the number of keys known to be deleted or counted before the error.',
      }),
    ),
    failed: Type.Optional(
      Type.Array(
        Type.Object(
          {
            operation: Type.Integer({ description: 'The index of the operation in the request, from 0.' }),
            version: Type.Integer({ description: `The ${currentVersion}` }),
          },
          { title: 'FailedCondition' },
        ),
        { description: 'With status 412 for a batch or transaction: the operations whose conditions failed.' },
      ),
    ),
  },
  { title: 'ErrorResponse' },
)

export const KeyParams = Type.Object({
  key: Type.String({ description: 'The key. In the URL its bytes are percent-encoded, which is optional for `/`.' }),
})
export const SessionHeader = Type.Object({
  'caskade-session': optionalText('The `caskade-session` header of the latest response, for `consistency=session`.'),
})
export const ConditionHeaders = Type.Object({
  ...SessionHeader.properties,
  'caskade-context': optionalText(
    'The causal context of a multi-master key, from an earlier response. A `session` read accepts several, separated by commas.',
  ),
  'If-Match': optionalText(
    'Requires one of these versions, as entity tags such as `"17"`. `*` requires that the key exists.',
  ),
  'If-None-Match': optionalText(
    'Requires a version other than these entity tags, such as `"17"`. `*` requires that the key does not exist.',
  ),
})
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
      title: 'Consistency',
      description:
        'The consistency level. For strong keys, a `strong` read (the default) sees every acknowledged write, a ' +
        '`session` read sees all that its `caskade-session` covers, and an `eventual` read may be stale. For multi-master ' +
        'keys, `one`, `quorum` (the default) or `all` replicas must respond, an `eventual` write uses a sloppy quorum, and ' +
        'a `session` read sees all that its `caskade-context` covers, or with only `caskade-session` is a `quorum` read.',
    },
  ),
)
const quorumSize = (description: string) => Type.Optional(Type.Integer({ minimum: 1, description }))
const r = quorumSize(
  'The read quorum: the number of replicas that must respond. A strong key accepts up to its number of replicas, and is then read linearizably.',
)
const w = quorumSize(
  'The write quorum: the number of replicas that must acknowledge. A strong key accepts up to a majority of its replicas.',
)
export const ReadQuery = Type.Object({ consistency, r }, closed)
export const BatchReadQuery = Type.Object(
  {
    ...ReadQuery.properties,
    atomic: optionalFlag(
      'If false, a cluster reads each partition independently. This is faster, but may see only part of a concurrent transaction. Default: true.',
    ),
  },
  closed,
)
export const DeleteQuery = Type.Object({ consistency, w }, closed)
export const PutQuery = Type.Object(
  {
    ...DeleteQuery.properties,
    ttlSeconds: Type.Optional(
      Type.Number({
        exclusiveMinimum: 0,
        description: 'The time to live in seconds, unless a JSON body has an expiry.',
      }),
    ),
  },
  closed,
)
export const pageLimit = Type.Optional(
  Type.Integer({
    minimum: 1,
    maximum: listLimitMax,
    description: `The maximum number of records in the page. Default: ${listLimitDefault}.`,
  }),
)
export const ListQuery = Type.Object(
  {
    prefix: optionalText('Lists only the keys that start with these bytes.'),
    gt: optionalText('Lists only the keys after these bytes.'),
    gte: optionalText('Lists only the keys from these bytes on.'),
    lt: optionalText('Lists only the keys before these bytes.'),
    lte: optionalText('Lists only the keys up to and including these bytes.'),
    reverse: optionalFlag('If true, the keys come in descending order. Default: false.'),
    unordered: optionalFlag(
      'If true, a whole multi-master bucket may come in any order, which is faster. Default: false, except with `slots`.',
    ),
    limit: pageLimit,
    cursor: optionalText(
      'The `cursor` of the previous page. The other parameters, except `limit`, must stay the same.',
    ),
    slots: optionalText(
      'A range `FIRST-LAST` within 0 to 16383, for listing a multi-master bucket in parallel. It selects the partitions ' +
        'whose first slot is in the range. `prefix` must be in that bucket, and may be omitted for the default bucket.',
    ),
    nested: optionalFlag(
      'If false, a listing with `slots` omits the keys of nested buckets and of other databases. Default: true.',
    ),
    values: optionalFlag('If false, values are omitted. Default: true.'),
    databases: optionalFlag(
      'If true, the keys of Redis databases 1 to 15 are included, with their prefixes. Default: false.',
    ),
  },
  closed,
)
export const WriteQuery = Type.Object(
  {
    ...DeleteQuery.properties,
    atomic: optionalFlag(
      'If false, a cluster commits each partition, and each multi-master key with a condition, independently. This is ' +
        'faster, and multi-master buckets require it. Default: true.',
    ),
    replace: optionalFlag(
      'If true, a put without a context replaces the siblings of its key instead of adding one. Default: false.',
    ),
  },
  closed,
)
export const NoQuery = Type.Object({}, closed)
