import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { CompactionResponse, DiskUsageResponse } from '../admin/compaction/compaction-schema.js'
import type { DiskUsage } from '../admin/compaction/disk-usage.js'
import type { ManualCompaction } from '../admin/compaction/manual-compaction.js'
import { RequestError } from '../keyspace/request-error.js'
import { Type } from '../schema-type.js'
import { responseSchemas } from './kv-schema.js'

const path = '/api/v1/cluster/compaction'

const NodeQuery = Type.Object(
  { node: Type.Integer({ minimum: 1, description: 'The number of the node. A standalone node has the number 1.' }) },
  { additionalProperties: false },
)

const OptionalNodeQuery = Type.Object(
  { node: Type.Optional(Type.Integer({ minimum: 1, description: 'Measure only the node with this number.' })) },
  { additionalProperties: false },
)

/** Returns the required parameter `node`. The query validator treats every parameter as optional. */
function nodeOf({ node }: { node?: number }): number {
  if (node === undefined) throw new RequestError('CASKADE_BAD_REQUEST', 'give the number of a node: ?node=…')
  return node
}

/** Registers the route for the disk usage, and those that `caskade compact` uses. */
export function compactionRoutes(
  compaction: Pick<ManualCompaction, 'request'>,
  diskUsage: Pick<DiskUsage, 'measure'>,
): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.get(
      '/api/v1/cluster/disk-usage',
      {
        schema: {
          summary: 'The disk space and the live data of all nodes',
          description: 'A record counts once for each replica. It fails if one of the nodes does not answer.',
          querystring: OptionalNodeQuery,
          response: responseSchemas(DiskUsageResponse, [400, 409, 503]),
        },
      },
      ({ query }) => diskUsage.measure(query.node),
    )

    app.post(
      path,
      {
        schema: {
          summary: 'Rewrite the files of one node without overwritten, deleted and expired records',
          description: 'It answers at once, and the compaction goes on. If one is running, it reports that one.',
          querystring: NodeQuery,
          response: responseSchemas(CompactionResponse, [400, 503]),
        },
      },
      ({ query }) => compaction.request(nodeOf(query), true),
    )

    app.get(
      path,
      {
        schema: {
          summary: 'The progress or the result of the last compaction that was requested for a node',
          querystring: NodeQuery,
          response: responseSchemas(CompactionResponse, [400, 404, 503]),
        },
      },
      ({ query }) => compaction.request(nodeOf(query), false),
    )
  }
}
