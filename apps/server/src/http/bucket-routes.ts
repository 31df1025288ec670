import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { decodePathKey } from '../keyspace/percent-bytes.js'
import { RequestError } from '../keyspace/request-error.js'
import { noSuchBucket } from '../routing/buckets/bucket-changes.js'
import { BucketResponse, BucketSettings } from '../routing/buckets/bucket-schema.js'
import { checkPrefix, describeBucket } from '../routing/buckets/bucket-settings.js'
import type { Partitions } from '../routing/partitions.js'
import { Type } from '../schema-type.js'
import { jsonBody, readJsonBody } from './json-body.js'
import { jsonType } from './kv-context.js'
import { NoQuery, responseSchemas } from './kv-schema.js'

const path = '/api/v1/buckets/:prefix'
const itemSchema = {
  params: Type.Object({
    prefix: Type.String({
      description:
        'What the keys begin with, percent-encoded. Empty for the default bucket, whose path is /api/v1/buckets/.',
    }),
  }),
  querystring: NoQuery,
}

const hiddenKeysRule =
  'Unless both the bucket and the enclosing one are strong, it can be created or deleted only while it has no keys. ' +
  'Searching a multi-master bucket for them needs all nodes, and can take minutes.'

const prefixOf = (segment: string): string => checkPrefix(decodePathKey(segment))

/**
 * Registers the routes under `/api/v1/buckets`. `partitions` is `undefined` if the node cannot be part of a cluster.
 */
export function bucketRoutes(partitions: Partitions | undefined): FastifyPluginAsyncTypebox {
  function changes() {
    if (partitions !== undefined) return partitions.bucketChanges
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      'buckets need a node that can be part of a cluster: start it with --store lsm and a free --peer-port',
    )
  }

  return async (app) => {
    app.get(
      '/api/v1/buckets',
      {
        schema: {
          summary: 'List the buckets',
          description:
            'Prefixes may nest, and the longest one decides the bucket of a key. The empty prefix is the default bucket. If it is not listed, all other keys are strong.',
          querystring: NoQuery,
          response: responseSchemas(Type.Object({ buckets: Type.Array(BucketResponse) }), []),
        },
      },
      async (_request, reply) =>
        reply.type(jsonType).send(JSON.stringify({ buckets: partitions?.buckets?.all.map(describeBucket) ?? [] })),
    )

    app.get(
      path,
      {
        schema: {
          ...itemSchema,
          summary: 'The settings of a bucket',
          description: 'The default bucket gets 404 too until it is created. Keys without a bucket are strong.',
          response: responseSchemas(BucketResponse, [400, 404]),
        },
      },
      async (request, reply) => {
        const prefix = prefixOf(request.params.prefix)
        const bucket = partitions?.buckets?.named(prefix)
        if (bucket === undefined) throw noSuchBucket(prefix)
        return reply.type(jsonType).send(JSON.stringify(describeBucket(bucket)))
      },
    )

    app.put(
      path,
      {
        schema: {
          ...itemSchema,
          summary: 'Create a bucket, or change its settings',
          description:
            'A new bucket needs "kind". Later, n, r, w and ttlSeconds can change; what the body does not name stays. ' +
            `Strong buckets have only ttlSeconds. ${hiddenKeysRule}`,
          body: jsonBody(BucketSettings),
          response: responseSchemas(BucketResponse, [400, 409, 415, 503]),
        },
      },
      async (request, reply) => {
        const settings = readJsonBody(request, BucketSettings)
        // The search for keys may outlast the connection's idle timeout.
        request.socket.setTimeout(0)
        const bucket = await changes().put(prefixOf(request.params.prefix), settings)
        return reply.type(jsonType).send(JSON.stringify(describeBucket(bucket)))
      },
    )

    app.delete(
      path,
      {
        schema: {
          ...itemSchema,
          summary: 'Delete a bucket',
          description: `The keys pass to the enclosing bucket. ${hiddenKeysRule}`,
          response: responseSchemas(Type.Object({ success: Type.Literal(true) }), [400, 404, 409, 503]),
        },
      },
      async (request, reply) => {
        request.socket.setTimeout(0)
        await changes().delete(prefixOf(request.params.prefix))
        return reply.type(jsonType).send('{"success":true}')
      },
    )
  }
}
