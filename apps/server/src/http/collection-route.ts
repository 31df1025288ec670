import type { CollectionType } from '@caskade/engine'
import { decodeMemberCursor, previewBytesMax, previewFieldsMax } from '@caskade/engine/internal'
import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { JsonScanner } from '../keyspace/json-scanner.js'
import { RequestError } from '../keyspace/request-error.js'
import { Type } from '../schema-type.js'
import { bodyOf, jsonBody } from './json-body.js'
import { jsonType, type KvContext } from './kv-context.js'
import { Key, responseSchemas } from './kv-schema.js'
import { readKey, unknownMember } from './write-decoder.js'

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
    cursor: Type.Optional(Type.String({ description: '"next" or "previous" of another page.' })),
    limit: Type.Optional(
      Type.Integer({ minimum: 1, maximum: limitMax, description: `Members in a page, default ${limitDefault}.` }),
    ),
  },
  { additionalProperties: false },
)

const Bytes = Type.Object({
  text: Type.Optional(Type.String()),
  base64: Type.Optional(Type.String({ description: 'In place of "text", for bytes that are not UTF-8.' })),
  totalBytes: Type.Optional(Type.Integer({ description: 'The full length. Present only if it was shortened.' })),
})

const Member = Type.Object(
  {
    field: Type.Optional(Bytes),
    value: Type.Optional(Bytes),
    score: Type.Optional(Type.Union([Type.Number(), Type.Literal('inf'), Type.Literal('-inf')])),
    id: Type.Optional(Type.String()),
    fields: Type.Optional(Type.Array(Type.Object({ field: Bytes, value: Bytes }))),
    hasMoreFields: Type.Optional(Type.Boolean({ description: `The entry has more than ${previewFieldsMax} fields.` })),
  },
  { description: 'Hash: field and value. List and set: value. Sorted set: value and score. Stream: id and fields.' },
)

const Page = Type.Object({
  type: Type.Union(Object.keys(readCommands).map((type) => Type.Literal(type))),
  size: Type.Integer({ description: 'Members in the whole collection.' }),
  offset: Type.Optional(
    Type.Integer({ description: 'The rank of the first member. Absent for sets and large hashes.' }),
  ),
  members: Type.Array(Member),
  previous: Type.Optional(Type.String({ description: 'A cursor. Absent on the first page.' })),
  next: Type.Optional(Type.String({ description: 'A cursor. Absent on the last page.' })),
  restarted: Type.Optional(
    Type.Boolean({ description: 'The type or the member order has changed, so this is the first page.' }),
  ),
})

function keyInBody(body: Buffer): Buffer {
  const scanner = new JsonScanner(body)
  let key: Buffer | undefined
  scanner.object((name) => {
    if (name !== 'key' || key !== undefined) unknownMember(name, 'the body', ['key'])
    key = readKey(scanner)
  })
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
          summary: 'Read a page of a hash, list, set, sorted set or stream',
          description:
            `Fields and values are shortened to ${previewBytesMax} bytes. A page of long members has fewer than ` +
            '"limit". Each page is a consistent read, and writes between two pages are visible.',
          querystring: Query,
          body: jsonBody(Type.Object({ key: Key }, { additionalProperties: false })),
          response: responseSchemas(Page, [400, 403, 404, 409, 415, 503]),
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
