import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { CompactionResponse, DiskUsageResponse } from '../../admin/compaction/compaction-schema.js'
import type { DiskUsage } from '../../admin/compaction/disk-usage.js'
import type { ManualCompaction } from '../../admin/compaction/manual-compaction.js'
import { RequestError } from '../../keyspace/request-error.js'
import { Type } from '../../schema-type.js'
import { jsonResult } from '../open-api/route-schema.js'

const path = '/api/v1/cluster/compaction'

const NodeQuery = Type.Object(
  { node: Type.Integer({ minimum: 1, description: 'The number of the node. A standalone node has number 1.' }) },
  { additionalProperties: false },
)

const OptionalNodeQuery = Type.Object(
  { node: Type.Optional(Type.Integer({ minimum: 1, description: 'Measures only the node with this number.' })) },
  { additionalProperties: false },
)

/** Returns the required parameter `node`. The query validator treats every parameter as optional. */
function nodeOf({ node }: { node?: number }): number {
  if (node === undefined)
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      'query parameter "node" is required: "caskade status" lists the node numbers',
    )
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
          operationId: 'getDiskUsage',
          tag: 'Storage',
          summary: 'Get the disk space and live data of all nodes',
          description: 'A record counts once for each replica. The request fails if a node does not respond.',
          querystring: OptionalNodeQuery,
          responses: {
            200: jsonResult('The usage of each node, and the sums.', DiskUsageResponse),
            409: 'A node runs a release that cannot report its disk usage.',
          },
        },
      },
      ({ query }) => diskUsage.measure(query.node),
    )

    app.post(
      path,
      {
        schema: {
          operationId: 'startCompaction',
          tag: 'Storage',
          summary: 'Start a full compaction of a node',
          description:
            "Rewrites the node's files in the background, without overwritten, deleted and expired records. If a compaction is already running, no other is started.",
          querystring: NodeQuery,
          responses: { 200: jsonResult('The progress of the running compaction.', CompactionResponse) },
        },
      },
      ({ query }) => compaction.request(nodeOf(query), true),
    )

    app.get(
      path,
      {
        schema: {
          operationId: 'getCompaction',
          tag: 'Storage',
          summary: "Get the progress or result of a node's last full compaction",
          querystring: NodeQuery,
          responses: {
            200: jsonResult('The progress or result.', CompactionResponse),
            404: 'No compaction has been requested since the node started.',
          },
        },
      },
      ({ query }) => compaction.request(nodeOf(query), false),
    )
  }
}
