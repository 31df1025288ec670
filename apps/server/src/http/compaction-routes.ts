import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { CompactionResponse } from '../admin/compaction/compaction-schema.js'
import type { ManualCompaction } from '../admin/compaction/manual-compaction.js'
import { RequestError } from '../keyspace/request-error.js'
import { Type } from '../schema-type.js'
import { responseSchemas } from './kv-schema.js'

const path = '/api/v1/cluster/compaction'

const NodeQuery = Type.Object(
  { node: Type.Integer({ minimum: 1, description: 'The number of the node. A standalone node has the number 1.' }) },
  { additionalProperties: false },
)

/** Returns the required parameter `node`. The query validator treats every parameter as optional. */
function nodeOf({ node }: { node?: number }): number {
  if (node === undefined) throw new RequestError('CASKADE_BAD_REQUEST', 'give the number of a node: ?node=…')
  return node
}

/** Registers the routes that `caskade compact` uses. */
export function compactionRoutes(compaction: Pick<ManualCompaction, 'request'>): FastifyPluginAsyncTypebox {
  return async (app) => {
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
