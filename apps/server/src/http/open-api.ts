import swagger from '@fastify/swagger'
import fastify, { type FastifyPluginAsync } from 'fastify'
import { schemaController } from './query-validator.js'

/** Generates the OpenAPI document for these routes, as JSON. */
export async function openApi(
  routes: readonly FastifyPluginAsync[],
  version: string,
  needsPassword: boolean,
): Promise<string> {
  const app = fastify({ schemaController })
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Caskade',
        version,
        description: 'Key-value records over HTTP. The Redis port serves the same records.',
      },
      ...(needsPassword && {
        components: {
          securitySchemes: {
            bearer: { type: 'http', scheme: 'bearer' },
            basic: { type: 'http', scheme: 'basic' },
          },
        },
        security: [{ bearer: [] }, { basic: [] }],
      }),
    },
  })
  for (const plugin of routes) await app.register(plugin)
  await app.ready()
  const document = app.swagger()
  // The plugin marks every request body as required, but the body of a DELETE is optional.
  for (const path of Object.values(document.paths as Record<string, { delete?: { requestBody?: object } }>))
    if (path.delete?.requestBody !== undefined) Object.assign(path.delete.requestBody, { required: false })
  return JSON.stringify(document)
}
