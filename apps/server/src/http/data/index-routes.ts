import type { IndexQuery, IndexValue, StoreClock, StoreIndexes } from '@caskade/engine'
import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { allByClock } from '../../keyspace/clock-times.js'
import { parseIndexValue } from '../../keyspace/index-values.js'
import { RequestError } from '../../keyspace/request-error.js'
import { Type } from '../../schema-type.js'
import { preferredType } from '../input/accept.js'
import { readJsonBody } from '../input/json-body.js'
import { jsonType, ndjsonType } from '../kv-context.js'
import {
  ErrorDetail,
  Key,
  ListResponse,
  listLimitDefault,
  NoQuery,
  optionalFlag,
  optionalText,
  pageLimit,
  RecordLine,
} from '../kv-schema.js'
import { jsonBody, jsonResult, SuccessResult } from '../open-api/route-schema.js'
import { keyJson, pageJson, pageLines } from './record-json.js'

const path = '/api/v1/indexes/:name'
const params = Type.Object({
  name: Type.String({ description: 'The name of the index: up to 64 letters, digits, `_`, `-` and `.`.' }),
})
const count = (description: string) => Type.Integer({ description })

const Definition = Type.Object(
  {
    prefix: optionalText('Indexes only the records whose keys start with this prefix. Default: all records.'),
    paths: Type.Array(Type.String(), { description: 'One to four paths of JSON fields, such as `customer.id`.' }),
  },
  { additionalProperties: false, title: 'IndexDefinition' },
)

const Status = Type.Object(
  {
    name: Type.String(),
    prefix: Type.String({ description: 'The key prefix of the indexed records.' }),
    paths: Definition.properties.paths,
    isReady: Type.Boolean({ description: 'Whether the index is fully built. Until then, queries fail.' }),
    isOutdated: Type.Optional(
      Type.Boolean({
        description: 'True while an index of release 0.6.0 or older awaits its upgrade, and still misses some records.',
      }),
    ),
    scanned: Type.Optional(count('The approximate number of records indexed so far. Present only during the build.')),
    problem: Type.Optional(ErrorDetail),
    buildingNodes: Type.Optional(
      Type.Array(
        Type.Object(
          {
            node: count('The number of the node.'),
            scanned: count('The number of its records that it has indexed so far.'),
            problem: Type.Optional(ErrorDetail),
          },
          { title: 'NodeBuild' },
        ),
        { description: 'In a multi-master bucket, the nodes that are building their own entries. Absent if none is.' },
      ),
    ),
    skipped: Type.Object(
      {
        longArrays: count('Records with an array that has over 1,000 distinct elements or 256 KiB of entries.'),
        twoArrays: count('Records with several arrays, whose combinations exceed these limits.'),
        longKeys: count('Records whose keys exceed 4,096 bytes.'),
        unmatched: Type.Optional(count('Records that were sampled for `hint`, at most 100. None has an index entry.')),
      },
      {
        title: 'SkippedRecords',
        description: 'The numbers of records that have no entries, and that every query reads.',
      },
    ),
    hint: optionalText('Why the index is empty, although there are records with its prefix.'),
  },
  { title: 'IndexStatus', description: 'An index. `problem` is the error that currently blocks its build, if any.' },
)
const IndexList = Type.Object({ indexes: Type.Array(Status) }, { title: 'IndexList' })

const bound = (relation: string) =>
  optionalText(`A JSON value. The field at the first path that \`eq\` does not cover must ${relation} it.`)
const RecordsQuery = Type.Object({
  eq: optionalText(
    'A JSON value that the field at the first path must equal, or a JSON array of values for the leading paths.',
  ),
  gt: bound('be greater than'),
  gte: bound('be greater than or equal to'),
  lt: bound('be less than'),
  lte: bound('be less than or equal to'),
  startsWith: bound('be a string that starts with'),
  reverse: optionalFlag('If true, the records are in descending order. Default: false.'),
  limit: pageLimit,
  cursor: optionalText('The `cursor` of the previous page of the same query.'),
  explain: optionalFlag(
    'If true, a JSON response may include a `hint`, which takes additional queries. Default: false.',
  ),
})
const RecordsResponse = Type.Object(
  {
    ...ListResponse.properties,
    hint: optionalText(
      'With `explain`: a note that records have no entry, or that the index has values of a different type than the query.',
    ),
  },
  { title: 'IndexPage' },
)

const CheckResponse = Type.Object(
  {
    records: count('The number of records that this step has checked.'),
    entries: count('The number of index entries that this step has checked.'),
    missing: Type.Array(Key, { description: 'The keys of records that lack an index entry.' }),
    extra: Type.Array(Key, { description: 'The keys of records with an index entry that does not match their value.' }),
    unindexed: Type.Object(
      {},
      {
        title: 'UnindexedRecords',
        additionalProperties: Type.Integer({ format: 'int64' }),
        description: 'By reason, the number of records of this step that are not meant to have an entry.',
      },
    ),
    cursor: optionalText('The `cursor` for the next step. Absent after the last step.'),
  },
  { title: 'IndexCheck' },
)

const notFound = 'The index does not exist.'
const notReady = 'The index is still being built.'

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
  new RequestError('CASKADE_UNKNOWN_INDEX', `there is no index ${name.slice(0, 80)}: GET /api/v1/indexes lists them`)

/** Registers the routes under `/api/v1/indexes`. */
export function indexRoutes(indexes: StoreIndexes, clock: StoreClock): FastifyPluginAsyncTypebox {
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
          operationId: 'listIndexes',
          tag: 'Indexes',
          summary: 'List the indexes',
          querystring: NoQuery,
          responses: { 200: jsonResult('All indexes.', IndexList), 409: 'The store does not support indexes.' },
        },
      },
      async (_request, reply) => reply.type(jsonType).send(JSON.stringify({ indexes: await indexes.list() })),
    )

    app.get(
      path,
      {
        schema: {
          operationId: 'getIndex',
          tag: 'Indexes',
          summary: 'Get the definition and build progress of an index',
          params,
          querystring: NoQuery,
          responses: { 200: jsonResult('The index.', Status), 404: notFound },
        },
      },
      async (request, reply) => reply.type(jsonType).send(await statusJson(nameOf(request))),
    )

    app.put(
      path,
      {
        schema: {
          operationId: 'createIndex',
          tag: 'Indexes',
          summary: 'Create an index',
          description:
            'Existing records are indexed in the background, until `isReady` is true. Repeating the request has no effect.',
          params,
          querystring: NoQuery,
          requestBody: jsonBody(Definition),
          responses: {
            200: jsonResult('The index, which may not be ready yet.', Status),
            409: 'The index exists with a different definition, or the store does not support indexes.',
          },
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
          operationId: 'dropIndex',
          tag: 'Indexes',
          summary: 'Drop an index',
          params,
          querystring: NoQuery,
          responses: { 200: jsonResult('The index was dropped.', SuccessResult), 404: notFound },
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
          operationId: 'queryIndex',
          tag: 'Indexes',
          summary: 'Find records by their indexed fields',
          description:
            'Returns the records in the order of their indexed fields. A page may have fewer than `limit` records even if more follow.',
          params,
          querystring: RecordsQuery,
          responses: {
            200: {
              description: 'A page of records. As NDJSON, it has one record per line, and its cursor is in a header.',
              headers: ['caskade-cursor'],
              content: { 'application/json': RecordsResponse, 'application/x-ndjson': RecordLine },
            },
            404: notFound,
            409: notReady,
            413: 'The query would have to read too many skipped records, or sort too many long values.',
          },
        },
      },
      async (request, reply) => {
        const type = preferredType(request.headers.accept, ['application/json', 'application/x-ndjson'])
        const query = queryOf(request.query)
        const { entries, cursor } = await indexes.query(nameOf(request), query)
        reply.header('vary', 'accept')
        if (type === 'application/x-ndjson') {
          if (cursor !== undefined) reply.header('caskade-cursor', cursor)
          return reply.type(ndjsonType).send(pageLines(allByClock(clock.steps, entries), true))
        }
        const hint = request.query.explain ? await indexes.explain(nameOf(request), query) : undefined
        return reply.type(jsonType).send(pageJson(allByClock(clock.steps, entries), true, { cursor, hint }))
      },
    )

    app.get(
      `${path}/check`,
      {
        schema: {
          operationId: 'checkIndex',
          tag: 'Indexes',
          summary: 'Verify part of an index against the records',
          description:
            'The check changes nothing, and does not block writes. Repeat it with each `cursor` to verify the whole index.',
          params,
          querystring: Type.Object({ cursor: optionalText('The `cursor` of the previous step.') }),
          responses: { 200: jsonResult('The result of this step.', CheckResponse), 404: notFound, 409: notReady },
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
