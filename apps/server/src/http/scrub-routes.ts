import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { Scrub } from '../admin/scrub/scrub.js'
import { ScrubResponse } from '../admin/scrub/scrub-schema.js'
import { RequestError } from '../keyspace/request-error.js'
import { NoQuery, responseSchemas } from './kv-schema.js'

/** Registers the routes that `caskade check --cluster` uses. */
export function scrubRoutes(scrub: Pick<Scrub, 'request' | 'report'>): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/cluster/check',
      {
        schema: {
          summary: 'Verify the checksums on all nodes, and compare the copies of each strong partition',
          description:
            'It answers at once, and goes on. Damage that it finds heals. Only one such check runs at a node.',
          querystring: NoQuery,
          response: responseSchemas(ScrubResponse, [400]),
        },
      },
      () => scrub.request(),
    )

    app.get(
      '/api/v1/cluster/check',
      {
        schema: {
          summary: 'The progress or the result of the last check that was begun at this node',
          querystring: NoQuery,
          response: responseSchemas(ScrubResponse, [400, 404]),
        },
      },
      () => {
        const report = scrub.report
        if (report === undefined)
          throw new RequestError('CASKADE_NOT_FOUND', 'no check was begun at this node since its start')
        return report
      },
    )
  }
}
