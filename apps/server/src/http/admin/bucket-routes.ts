import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { decodePathKey } from '../../keyspace/percent-bytes.js'
import { BucketResponse, BucketSettings, MovePlan } from '../../routing/buckets/bucket-schema.js'
import { noSuchBucket } from '../../routing/buckets/bucket-settings.js'
import type { LimitedBuckets } from '../../routing/buckets/limited-buckets.js'
import { checkPrefix } from '../../routing/buckets/settings-rules.js'
import { Type } from '../../schema-type.js'
import { readJsonBody } from '../input/json-body.js'
import { jsonType } from '../kv-context.js'
import { NoQuery } from '../kv-schema.js'
import { jsonBody, jsonResult, SuccessResult } from '../open-api/route-schema.js'

const path = '/api/v1/buckets/:prefix'
const itemSchema = {
  params: Type.Object({
    prefix: Type.String({ description: 'The key prefix of the bucket.' }),
  }),
  querystring: NoQuery,
}

const BucketChange = Type.Object(
  { prefix: itemSchema.params.properties.prefix, settings: Type.Optional(BucketSettings) },
  { title: 'BucketChange', description: 'Without `settings`, the change is a deletion.', additionalProperties: false },
)

const BucketList = Type.Object({ buckets: Type.Array(BucketResponse) }, { title: 'BucketList' })

const moveRule =
  'Existing keys move to their new bucket in the background, while clients go on. That needs all nodes. The request ' +
  'first checks that the keys fit there, which can take minutes. Asking for the earlier settings reverses a move.'
const notFound = 'The bucket does not exist.'

const prefixOf = (segment: string): string => checkPrefix(decodePathKey(segment))

/** Registers the routes under `/api/v1/buckets`. */
export function bucketRoutes(buckets: LimitedBuckets): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.get(
      '/api/v1/buckets',
      {
        schema: {
          operationId: 'listBuckets',
          tag: 'Buckets',
          summary: 'List the buckets',
          description:
            'A key belongs to the bucket with the longest matching prefix. The default bucket has the empty prefix. If it is not listed, the keys outside all buckets are strong.',
          querystring: NoQuery,
          responses: { 200: jsonResult('All buckets.', BucketList) },
        },
      },
      async (_request, reply) => reply.type(jsonType).send(JSON.stringify({ buckets: buckets.all })),
    )

    app.get(
      path,
      {
        schema: {
          operationId: 'getBucket',
          tag: 'Buckets',
          summary: 'Get the settings of a bucket',
          description: 'The default bucket exists only once it is created. Keys without a bucket are strong.',
          ...itemSchema,
          responses: { 200: jsonResult('The bucket.', BucketResponse), 404: notFound },
        },
      },
      async (request, reply) => {
        const prefix = prefixOf(request.params.prefix)
        const bucket = buckets.named(prefix)
        if (bucket === undefined) throw noSuchBucket(prefix)
        return reply.type(jsonType).send(JSON.stringify(bucket))
      },
    )

    app.put(
      path,
      {
        schema: {
          operationId: 'putBucket',
          tag: 'Buckets',
          summary: 'Create a bucket, or change its settings',
          description:
            'A new bucket requires `kind`. Later requests can change any setting, and omitted ones keep ' +
            `their values. Strong buckets have only \`ttlSeconds\` and \`maxBytes\`. ${moveRule}`,
          ...itemSchema,
          requestBody: jsonBody(BucketSettings),
          responses: {
            200: jsonResult('The bucket after the change.', BucketResponse),
            409: 'A key does not fit the new settings, the keys are moving to other ones, or the change needs a finished upgrade of the cluster.',
          },
        },
      },
      async (request, reply) => {
        const settings = readJsonBody(request, BucketSettings)
        // The search for keys may outlast the connection's idle timeout.
        request.socket.setTimeout(0)
        const bucket = await buckets.put(prefixOf(request.params.prefix), settings, true)
        return reply.type(jsonType).send(JSON.stringify(bucket))
      },
    )

    app.delete(
      path,
      {
        schema: {
          operationId: 'deleteBucket',
          tag: 'Buckets',
          summary: 'Delete a bucket',
          description: `Its keys pass to the enclosing bucket. ${moveRule}`,
          ...itemSchema,
          responses: {
            200: jsonResult('The bucket was deleted.', SuccessResult),
            202: jsonResult('The keys are moving. The bucket disappears when they all have.', SuccessResult),
            404: notFound,
            409: 'A key does not fit into the enclosing bucket, or the keys are moving to other settings.',
          },
        },
      },
      async (request, reply) => {
        request.socket.setTimeout(0)
        const isMoving = await buckets.delete(prefixOf(request.params.prefix))
        return reply
          .code(isMoving ? 202 : 200)
          .type(jsonType)
          .send('{"success":true}')
      },
    )

    app.post(
      '/api/v1/bucket-plans',
      {
        schema: {
          operationId: 'planBucketChange',
          tag: 'Buckets',
          summary: 'Check a change of a bucket',
          description: 'Says which keys the change would move, and which prevent it. Nothing is changed.',
          querystring: NoQuery,
          requestBody: jsonBody(BucketChange),
          responses: {
            200: jsonResult('The result of the check.', MovePlan),
            404: 'The bucket to delete does not exist.',
            409: 'The keys are moving to other settings.',
          },
        },
      },
      async (request, reply) => {
        const { prefix, settings } = readJsonBody(request, BucketChange)
        request.socket.setTimeout(0)
        return reply.type(jsonType).send(JSON.stringify(await buckets.plan(checkPrefix(Buffer.from(prefix)), settings)))
      },
    )
  }
}
