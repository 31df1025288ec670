import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { ClusterResponse, ExplainResponse, SlotsResponse } from '../admin/cluster-schema.js'
import type { ClusterView } from '../admin/cluster-view.js'
import { decodePathKey } from '../keyspace/percent-bytes.js'
import { jsonType } from './kv-context.js'
import { KeyParams, NoQuery, responseSchemas } from './kv-schema.js'
import { checkKey } from './write-decoder.js'

/** Registers `/api/v1/cluster`, `/api/v1/cluster/slots` and `/api/v1/explain/{key}`. */
export function clusterRoutes(cluster: ClusterView): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.get(
      '/api/v1/cluster',
      {
        schema: {
          summary: 'The nodes, and how safe the data is',
          description: 'As this node sees it. It asks the others only for what they alone know.',
          response: responseSchemas(ClusterResponse, []),
        },
      },
      async ({ socket }, reply) => reply.type(jsonType).send(JSON.stringify(await cluster.report(socket.localAddress))),
    )

    app.get(
      '/api/v1/cluster/slots',
      {
        schema: {
          summary: 'Which node leads which keys',
          description: 'A request is faster at the leader of its key. Any other node passes it on.',
          response: responseSchemas(SlotsResponse, []),
        },
      },
      async ({ socket }, reply) => reply.type(jsonType).send(JSON.stringify(cluster.slots(socket.localAddress))),
    )

    app.get(
      '/api/v1/explain/:key',
      {
        schema: {
          summary: 'Which nodes have a record, and why a read answers as it does',
          params: KeyParams,
          querystring: NoQuery,
          response: responseSchemas(ExplainResponse, [400]),
        },
      },
      async (request, reply) => {
        const key = decodePathKey(request.params.key)
        checkKey(key)
        return reply.type(jsonType).send(JSON.stringify(await cluster.explain(key)))
      },
    )
  }
}
