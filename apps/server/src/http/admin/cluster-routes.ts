import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { ClusterResponse, ExplainResponse, SlotsResponse } from '../../admin/cluster-schema.js'
import type { ClusterView } from '../../admin/cluster-view.js'
import { decodePathKey } from '../../keyspace/percent-bytes.js'
import { checkKey } from '../input/write-decoder.js'
import { jsonType } from '../kv-context.js'
import { KeyParams, NoQuery } from '../kv-schema.js'
import { jsonResult } from '../open-api/route-schema.js'

/** Registers `/api/v1/cluster`, `/api/v1/cluster/slots` and `/api/v1/explain/{key}`. */
export function clusterRoutes(cluster: ClusterView): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.get(
      '/api/v1/cluster',
      {
        schema: {
          operationId: 'getClusterStatus',
          tag: 'Cluster',
          summary: 'Get the membership and replication health of the cluster',
          description:
            'Returns the view of the node that receives the request. Other nodes may see the cluster differently.',
          responses: { 200: jsonResult('The status of the cluster and of each node.', ClusterResponse) },
        },
      },
      async ({ socket }, reply) => reply.type(jsonType).send(JSON.stringify(await cluster.report(socket.localAddress))),
    )

    app.get(
      '/api/v1/cluster/slots',
      {
        schema: {
          operationId: 'getSlotMap',
          tag: 'Cluster',
          summary: 'Get the slots that each node leads',
          description: 'A request is fastest at the leader of its key. Any other node forwards it.',
          responses: { 200: jsonResult('The addresses and slots of the live nodes.', SlotsResponse) },
        },
      },
      async ({ socket }, reply) => reply.type(jsonType).send(JSON.stringify(cluster.slots(socket.localAddress))),
    )

    app.get(
      '/api/v1/explain/:key',
      {
        schema: {
          operationId: 'explainKey',
          tag: 'Cluster',
          summary: 'Show the replicas of a key, and explain the result of a read',
          params: KeyParams,
          querystring: NoQuery,
          responses: {
            200: jsonResult('The state of the key on each replica, even if the key does not exist.', ExplainResponse),
          },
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
