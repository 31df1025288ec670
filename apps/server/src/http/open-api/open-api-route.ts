import { lazyImport } from '@caskade/engine/internal'
import type { FastifyPluginAsync } from 'fastify'
import type { Users } from '../../redis/users/users.js'
import { Type } from '../../schema-type.js'
import { jsonType } from '../kv-context.js'
import type { Route } from './open-api.js'
import { jsonResult } from './route-schema.js'

/** The generator is loaded on first use, so that the node starts faster. */
const loadOpenApi = lazyImport(() => import('./open-api.js'))

/** Registers `GET /openapi.json`. `routes` must be complete by the first request. */
export function openApiRoute(routes: readonly Route[], version: string, users: Users): FastifyPluginAsync {
  let document: { needsLogin: boolean; text: string } | undefined
  return async (app) => {
    app.get(
      '/openapi.json',
      {
        schema: {
          operationId: 'getOpenApiDocument',
          tag: 'Node',
          summary: 'Get the OpenAPI document of this API',
          responses: { 200: jsonResult('The document.', Type.Unknown({ type: 'object', additionalProperties: true })) },
        },
      },
      async (_request, reply) => {
        const { openApi } = await loadOpenApi()
        const needsLogin = users.needsLogin || users.hasOthers
        if (document?.needsLogin !== needsLogin) document = { needsLogin, text: openApi(routes, version, needsLogin) }
        return reply.type(jsonType).send(document.text)
      },
    )
  }
}
