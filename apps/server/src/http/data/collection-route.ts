import type { CollectionType } from '@caskade/engine'
import { decodeMemberCursor, previewBytesMax, previewFieldsMax } from '@caskade/engine/internal'
import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { JsonScanner } from '../../keyspace/json-scanner.js'
import { RequestError } from '../../keyspace/request-error.js'
import { Type } from '../../schema-type.js'
import { rejectMember } from '../input/input-errors.js'
import { bodyOf } from '../input/json-body.js'
import { readKey } from '../input/write-decoder.js'
import { jsonType, type KvContext } from '../kv-context.js'
import { CollectionType as CollectionTypeSchema, Key, optionalFlag, optionalText } from '../kv-schema.js'
import { jsonBody, jsonResult } from '../open-api/route-schema.js'

const limitDefault = 50
const limitMax = 100

/** The Redis command that a user must be allowed to run in order to read each collection type. */
const readCommands: Readonly<Record<CollectionType, string>> = {
  hash: 'hscan',
  list: 'lrange',
  set: 'sscan',
  zset: 'zrange',
  stream: 'xrange',
}
/** Commands that reveal a key's existence and type. A user who may run none of them on a key must learn neither. */
const revealingCommands: readonly string[] = ['type', 'get', ...Object.values(readCommands)]

const Query = Type.Object(
  {
    cursor: optionalText('The `next` or `previous` of another page.'),
    limit: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: limitMax,
        description: `The maximum number of members in the page. Default: ${limitDefault}.`,
      }),
    ),
  },
  { additionalProperties: false },
)

const Bytes = Type.Object(
  {
    text: optionalText('The bytes as text, if they are UTF-8.'),
    base64: optionalText('The bytes in base64, if they are not UTF-8.'),
    totalBytes: Type.Optional(
      Type.Integer({ description: 'The full length. Present only if the bytes were truncated.' }),
    ),
  },
  { title: 'BytesPreview' },
)

const InfiniteScore = Type.Union([Type.Literal('inf'), Type.Literal('-inf')], {
  title: 'InfiniteScore',
  // Generators drop the sign, and would give both values the same constant.
  'x-enum-varnames': ['POSITIVE_INFINITY', 'NEGATIVE_INFINITY'],
})
const Score = Type.Union([Type.Number(), InfiniteScore], { title: 'Score' })

const Member = Type.Object(
  {
    field: Type.Optional(Bytes),
    value: Type.Optional(Bytes),
    score: Type.Optional(Score),
    id: optionalText('The id of a stream entry.'),
    fields: Type.Optional(Type.Array(Type.Object({ field: Bytes, value: Bytes }, { title: 'StreamField' }))),
    hasMoreFields: optionalFlag(`Whether the stream entry has more than ${previewFieldsMax} fields.`),
  },
  {
    title: 'CollectionMember',
    description:
      'A member of a hash has `field` and `value`, of a list or set `value`, of a sorted set `value` and `score`, and of a stream `id` and `fields`.',
  },
)

const Page = Type.Object(
  {
    type: CollectionTypeSchema,
    size: Type.Integer({ description: 'The number of members in the whole collection.' }),
    offset: Type.Optional(
      Type.Integer({ description: 'The rank of the first member of the page. Absent for sets and large hashes.' }),
    ),
    members: Type.Array(Member),
    previous: optionalText('The `cursor` for the previous page. Absent on the first page.'),
    next: optionalText('The `cursor` for the next page. Absent on the last page.'),
    restarted: optionalFlag('True if the type or the member order has changed, so that this is the first page.'),
  },
  { title: 'MemberPage' },
)

function keyInBody(body: Buffer): Buffer {
  const scanner = new JsonScanner(body)
  let key: Buffer | undefined
  scanner.object(
    (name) => {
      if (name !== 'key' || key !== undefined) rejectMember(name, 'the body', ['key'])
      key = readKey(scanner)
    },
    undefined,
    'the body',
  )
  scanner.finish()
  if (key === undefined) throw new RequestError('CASKADE_BAD_REQUEST', 'the body must be {"key": …}')
  return key
}

/**
 * Registers `POST /api/v1/collections/members`, which only reads. The key is in the body, because not every key fits in
 * a URL.
 */
export function collectionRoute({ router }: KvContext): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/collections/members',
      {
        schema: {
          operationId: 'listCollectionMembers',
          tag: 'Records',
          summary: 'Read a page of a hash, list, set, sorted set or stream',
          description:
            `Fields and values are truncated to ${previewBytesMax} bytes, and a page of long members has fewer than ` +
            '`limit`. Each page is a consistent read, and later pages reflect intervening writes.',
          querystring: Query,
          requestBody: jsonBody(Type.Object({ key: Key }, { additionalProperties: false, title: 'MemberPageRequest' })),
          responses: {
            200: jsonResult('A page of members.', Page),
            404: 'The key does not hold a collection.',
            409: 'The request needs a finished upgrade of the cluster.',
          },
        },
      },
      async ({ body, headers, query, caller }, reply) => {
        const key = keyInBody(bodyOf(body, headers['content-type'] ?? '', ['application/json']))
        caller!.checkRead(revealingCommands, key)
        const cursor = query.cursor === undefined ? undefined : decodeMemberCursor(query.cursor)
        const page = await router.readMemberPage({ key, cursor, limit: query.limit ?? limitDefault })
        if (page === undefined)
          throw new RequestError('CASKADE_NOT_FOUND', 'there is no hash, list, set, sorted set or stream with this key')
        // The required permission depends on the collection's type. Check it after the read, because the key could
        // change its type between an earlier check and the read.
        caller!.checkRead([readCommands[page.type]], key)
        return reply.type(jsonType).send(Buffer.from(JSON.stringify(page)))
      },
    )
  }
}
