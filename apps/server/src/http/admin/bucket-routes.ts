import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { decodePathKey } from '../../keyspace/percent-bytes.js'
import { BucketResponse, BucketSettings } from '../../routing/buckets/bucket-schema.js'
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

const BucketList = Type.Object({ buckets: Type.Array(BucketResponse) }, { title: 'BucketList' })

const hiddenKeysRule =
  'Unless both the bucket and the enclosing one are strong, it can be created or deleted only while it has no keys. ' +
  'Searching a multi-master bucket for such keys needs all nodes, and can take minutes.'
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
            'A new bucket requires `kind`. Later requests can change `n`, `r`, `w` and `ttlSeconds`, and omitted settings keep ' +
            `their values. Strong buckets have only \`ttlSeconds\` and \`maxBytes\`. ${hiddenKeysRule}`,
          ...itemSchema,
          requestBody: jsonBody(BucketSettings),
          responses: {
            200: jsonResult('The bucket after the change.', BucketResponse),
            409: 'The setting is immutable, the change would hide existing keys, or it needs a finished upgrade of the cluster.',
          },
        },
      },
      async (request, reply) => {
        const settings = readJsonBody(request, BucketSettings)
        // The search for keys may outlast the connection's idle timeout.
        request.socket.setTimeout(0)
        const bucket = await buckets.put(prefixOf(request.params.prefix), settings)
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
          description: `Its key range passes to the enclosing bucket. ${hiddenKeysRule}`,
          ...itemSchema,
          responses: {
            200: jsonResult('The bucket was deleted.', SuccessResult),
            404: notFound,
            409: 'The deletion would hide existing keys.',
          },
        },
      },
      async (request, reply) => {
        request.socket.setTimeout(0)
        await buckets.delete(prefixOf(request.params.prefix))
        return reply.type(jsonType).send('{"success":true}')
      },
    )
  }
}
