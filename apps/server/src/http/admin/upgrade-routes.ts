import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { UpgradeResponse } from '../../admin/members/member-schema.js'
import type { Upgrade } from '../../admin/members/upgrade.js'
import { NoQuery } from '../kv-schema.js'
import { jsonResult } from '../open-api/route-schema.js'

/** Registers the routes that `caskade upgrade` uses. */
export function upgradeRoutes(upgrade: Upgrade): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.get(
      '/api/v1/cluster/upgrade',
      {
        schema: {
          operationId: 'getUpgradeStatus',
          tag: 'Cluster',
          summary: 'Get the protocol of the cluster and of each node',
          querystring: NoQuery,
          responses: {
            200: jsonResult('The protocols, and the features that wait for a higher one.', UpgradeResponse),
          },
        },
      },
      () => upgrade.status(),
    )

    app.post(
      '/api/v1/cluster/upgrade/finish',
      {
        schema: {
          operationId: 'finishUpgrade',
          tag: 'Cluster',
          summary: 'Finish a rolling upgrade',
          description:
            'Raises the protocol of the cluster. Afterwards, no node can return to the old release. The request is idempotent.',
          querystring: NoQuery,
          responses: {
            200: jsonResult('The protocols after the change.', UpgradeResponse),
            409: 'A node is not ready for the new protocol.',
          },
        },
      },
      () => upgrade.finish(),
    )
  }
}
