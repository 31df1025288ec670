import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { Scrub } from '../../admin/scrub/scrub.js'
import { ScrubResponse } from '../../admin/scrub/scrub-schema.js'
import { RequestError } from '../../keyspace/request-error.js'
import { NoQuery } from '../kv-schema.js'
import { jsonResult } from '../open-api/route-schema.js'

/** Registers the routes that `caskade check --cluster` uses. */
export function scrubRoutes(scrub: Pick<Scrub, 'request' | 'report'>): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/cluster/check',
      {
        schema: {
          operationId: 'startScrub',
          tag: 'Storage',
          summary: 'Start a scrub of the cluster',
          description:
            'Verifies the checksums on all nodes and compares replicas, in the background. Corruption that it finds is repaired. A node runs only one scrub at a time.',
          querystring: NoQuery,
          responses: { 200: jsonResult('The progress of the running scrub.', ScrubResponse) },
        },
      },
      () => scrub.request(),
    )

    app.get(
      '/api/v1/cluster/check',
      {
        schema: {
          operationId: 'getScrub',
          tag: 'Storage',
          summary: 'Get the progress or result of the last scrub that this node started',
          querystring: NoQuery,
          responses: {
            200: jsonResult('The progress or result.', ScrubResponse),
            404: 'No scrub has been requested from this node since it started.',
          },
        },
      },
      () => {
        const report = scrub.report
        if (report === undefined)
          throw new RequestError(
            'CASKADE_NOT_FOUND',
            'no scrub has been requested from this node since it started: POST to this path to start one',
          )
        return report
      },
    )
  }
}
