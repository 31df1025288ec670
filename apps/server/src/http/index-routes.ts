import type { IndexQuery, IndexValue, StoreIndexes } from '@caskade/engine'
import { explainQuery } from '@caskade/engine/internal'
import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { parseIndexValue } from '../keyspace/index-values.js'
import { RequestError } from '../keyspace/request-error.js'
import { Type } from '../schema-type.js'
import { preferredType } from './accept.js'
import { jsonBody, readJsonBody } from './json-body.js'
import { jsonType, ndjsonType } from './kv-context.js'
import { ListResponse, listLimitDefault, listLimitMax, NoQuery, responseSchemas } from './kv-schema.js'
import { keyJson, pageJson, pageLines } from './record-json.js'

const path = '/api/v1/indexes/:name'
const params = Type.Object({ name: Type.String({ description: 'Up to 64 letters, digits, "_", "-" and ".".' }) })
const text = (description: string) => Type.Optional(Type.String({ description }))
const count = (description: string) => Type.Integer({ description })

const Definition = Type.Object({
  prefix: text('Only records whose keys begin with this. Default: all.'),
  paths: Type.Array(Type.String(), { description: 'One to four, such as "customer.id".' }),
})

const Status = Type.Object({
  name: Type.String(),
  prefix: Type.String(),
  paths: Type.Array(Type.String()),
  isReady: Type.Boolean({ description: 'Until then, queries fail.' }),
  scanned: Type.Optional(count('While it is not ready: about so many records have been indexed.')),
  problem: Type.Optional(
    Type.Object({ code: Type.String(), message: Type.String() }, { description: 'Why it is not being built now.' }),
  ),
  skipped: Type.Object({
    longArrays: count('Records of whose array only the first 1000 different elements have entries.'),
    twoArrays: count('Records without entries, because they have arrays at two paths.'),
    longKeys: count('Records without entries, because their keys have more than 4096 bytes.'),
    unmatched: Type.Optional(count('Only with "hint": the records that it is about. At most 100 are looked at.')),
  }),
  hint: text('Why it has no entries, although there are records under its prefix.'),
})

const bound = (relation: string) => text(`As JSON: the value at the path after those of "eq" is ${relation} this.`)
const RecordsQuery = Type.Object({
  eq: text('As JSON: the value at the first path, or an array of those at the first paths.'),
  gt: bound('greater than'),
  gte: bound('at least'),
  lt: bound('less than'),
  lte: bound('at most'),
  startsWith: bound('a string that begins with'),
  reverse: Type.Optional(Type.Boolean({ description: 'From the last value to the first.' })),
  limit: Type.Optional(
    Type.Integer({ minimum: 1, maximum: listLimitMax, description: `Records in a page, default ${listLimitDefault}.` }),
  ),
  cursor: text('From the previous page of the same query.'),
  explain: Type.Optional(
    Type.Boolean({ description: 'Look for a "hint", which takes some more queries. Not for NDJSON.' }),
  ),
})
const RecordsResponse = Type.Object({
  ...ListResponse.properties,
  hint: text('With "explain": the index is empty, or has values of another type than the query.'),
})

const Keys = (description: string) => Type.Array(Type.Unknown(), { description })
const CheckResponse = Type.Object({
  records: count('Looked at in this step.'),
  entries: count('Looked at in this step.'),
  missing: Keys('Keys of records that lack an entry.'),
  extra: Keys('Keys of records that have an entry which their value does not give.'),
  cursor: text('Pass it for the next step. Absent after the last one.'),
})

function queryOf({
  reverse,
  limit = listLimitDefault,
  cursor,
  explain: _,
  ...texts
}: Static<typeof RecordsQuery>): IndexQuery {
  const parsed = Object.entries(texts).map(([name, json]) => [name, parseIndexValue(name, Buffer.from(json, 'latin1'))])
  const { eq = [], ...bounds }: { eq?: IndexValue | IndexValue[] } = Object.fromEntries(parsed)
  return { ...bounds, eq: Array.isArray(eq) ? eq : [eq], reverse, limit, cursor }
}

const nameOf = (request: { params: { name: string } }) => request.params.name
const unknownIndex = (name: string) =>
  new RequestError('CASKADE_UNKNOWN_INDEX', `there is no index ${name.slice(0, 80)}`)

/** Registers the routes under `/api/v1/indexes`. */
export function indexRoutes(indexes: StoreIndexes): FastifyPluginAsyncTypebox {
  async function statusJson(name: string): Promise<string> {
    const status = (await indexes.list()).find((index) => index.name === name)
    if (status === undefined) throw unknownIndex(name)
    return JSON.stringify(status)
  }

  return async (app) => {
    app.get(
      '/api/v1/indexes',
      {
        schema: {
          summary: 'List the indexes',
          querystring: NoQuery,
          response: responseSchemas(Type.Object({ indexes: Type.Array(Status) }), [409, 503]),
        },
      },
      async (_request, reply) => reply.type(jsonType).send(JSON.stringify({ indexes: await indexes.list() })),
    )

    app.get(
      path,
      {
        schema: {
          summary: 'The definition and the progress of an index',
          params,
          querystring: NoQuery,
          response: responseSchemas(Status, [404, 503]),
        },
      },
      async (request, reply) => reply.type(jsonType).send(await statusJson(nameOf(request))),
    )

    app.put(
      path,
      {
        schema: {
          summary: 'Create an index',
          description:
            'Existing records are indexed in the background, until "isReady". The same definition again does nothing.',
          params,
          querystring: NoQuery,
          body: jsonBody(Definition),
          response: responseSchemas(Status, [400, 409, 415, 503]),
        },
      },
      async (request, reply) => {
        await indexes.create(nameOf(request), readJsonBody(request, Definition))
        return reply.type(jsonType).send(await statusJson(nameOf(request)))
      },
    )

    app.delete(
      path,
      {
        schema: {
          summary: 'Drop an index',
          params,
          querystring: NoQuery,
          response: responseSchemas(Type.Object({ success: Type.Literal(true) }), [400, 404, 503]),
        },
      },
      async (request, reply) => {
        if (!(await indexes.drop(nameOf(request)))) throw unknownIndex(nameOf(request))
        return reply.type(jsonType).send('{"success":true}')
      },
    )

    app.get(
      `${path}/records`,
      {
        schema: {
          summary: 'Find records by their values',
          description:
            'In the order of the values. A page may be short although others follow. With "Accept: application/x-ndjson" it has ' +
            'one record per line, and the cursor is in the header caskade-cursor.',
          params,
          querystring: RecordsQuery,
          response: responseSchemas(RecordsResponse, [400, 404, 406, 409, 503]),
        },
      },
      async (request, reply) => {
        const type = preferredType(request.headers.accept, ['application/json', 'application/x-ndjson'])
        const query = queryOf(request.query)
        const { entries, cursor } = await indexes.query(nameOf(request), query)
        reply.header('vary', 'accept')
        if (type === 'application/x-ndjson') {
          if (cursor !== undefined) reply.header('caskade-cursor', cursor)
          return reply.type(ndjsonType).send(pageLines(entries, true))
        }
        const hint = request.query.explain ? await explainQuery(indexes, nameOf(request), query) : undefined
        return reply.type(jsonType).send(pageJson(entries, true, { cursor, hint }))
      },
    )

    app.get(
      `${path}/check`,
      {
        schema: {
          summary: 'Compare an index with the records, step by step',
          description: 'It changes nothing, and writes may go on meanwhile.',
          params,
          querystring: Type.Object({ cursor: text('From the previous step.') }),
          response: responseSchemas(CheckResponse, [400, 404, 409, 503]),
        },
      },
      async (request, reply) => {
        const { missing, extra, ...step } = await indexes.check(nameOf(request), request.query.cursor)
        const keysOf = (keys: Uint8Array[]) => keys.map((key) => JSON.parse(keyJson(key)))
        return reply.type(jsonType).send(JSON.stringify({ ...step, missing: keysOf(missing), extra: keysOf(extra) }))
      },
    )
  }
}
