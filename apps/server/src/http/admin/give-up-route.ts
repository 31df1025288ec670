import { describeValue } from '@caskade/engine/internal'
import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { GiveUpCoordinator } from '../../admin/members/give-up-coordinator.js'
import { GiveUpResponse } from '../../admin/members/member-schema.js'
import { RequestError } from '../../keyspace/request-error.js'
import { Type } from '../../schema-type.js'
import { jsonType } from '../kv-context.js'
import { jsonResult } from '../open-api/route-schema.js'

const GiveUpQuery = Type.Object(
  {
    nodes: Type.String({ description: 'The numbers of the lost nodes, separated by commas.' }),
    acceptLoss: Type.Optional(
      Type.Boolean({ description: 'Unless true, the request only reports what would be lost.' }),
    ),
  },
  { additionalProperties: false },
)

/** Registers `/api/v1/cluster/give-up`. `giveUpCoordinator` is `undefined` if the node cannot be part of a cluster. */
export function giveUpRoute(giveUpCoordinator: GiveUpCoordinator | undefined): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/cluster/give-up',
      {
        schema: {
          operationId: 'giveUpNodes',
          tag: 'Cluster',
          summary: 'Abandon permanently lost nodes, even if they were a majority',
          description:
            'Forces a reconfiguration to the surviving nodes. This may lose acknowledged writes, and cannot be undone.',
          querystring: GiveUpQuery,
          responses: { 200: jsonResult('What may have been lost, or would be.', GiveUpResponse) },
        },
      },
      async ({ query: { nodes, acceptLoss = false } }, reply) => {
        if (giveUpCoordinator === undefined)
          throw new RequestError('CASKADE_BAD_REQUEST', 'this node is not a member of a cluster')
        if (!/^\d+(,\d+)*$/.test(nodes))
          throw new RequestError(
            'CASKADE_BAD_REQUEST',
            `query parameter "nodes" must be node numbers separated by commas, got ${describeValue(nodes ?? '')}: "caskade status" lists them`,
          )
        const lost = [...new Set(nodes.split(',').map(Number))].sort((a, b) => a - b)
        return reply.type(jsonType).send(JSON.stringify(await giveUpCoordinator.run(lost, acceptLoss)))
      },
    )
  }
}
