import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import { UpgradeResponse } from '../admin/members/member-schema.js'
import type { Upgrade } from '../admin/members/upgrade.js'
import { NoQuery, responseSchemas } from './kv-schema.js'

/** Registers the routes that `caskade upgrade` uses. */
export function upgradeRoutes(upgrade: Upgrade): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.get(
      '/api/v1/cluster/upgrade',
      {
        schema: {
          summary: 'The protocol of the cluster and of each node, and what waits for a higher one',
          querystring: NoQuery,
          response: responseSchemas(UpgradeResponse, [400, 503]),
        },
      },
      () => upgrade.status(),
    )

    app.post(
      '/api/v1/cluster/upgrade/finish',
      {
        schema: {
          summary: 'Raise the protocol of the cluster, if every node runs the new release',
          description: 'Afterwards no node can go back to the old release. It may be repeated.',
          querystring: NoQuery,
          response: responseSchemas(UpgradeResponse, [400, 409, 500, 503]),
        },
      },
      () => upgrade.finish(),
    )
  }
}
