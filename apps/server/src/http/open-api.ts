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
  // A path parameter of OpenAPI cannot be empty, so the default bucket gets a path of its own.
  const paths = document.paths as Record<string, Record<string, { summary: string; parameters?: unknown }>>
  const bucket = Object.entries(paths['/api/v1/buckets/{prefix}'] ?? {}).map(([method, { parameters: _, ...rest }]) => [
    method,
    { ...rest, summary: rest.summary.replace('a bucket', 'the default bucket') },
  ])
  if (bucket.length > 0) paths['/api/v1/buckets/'] = Object.fromEntries(bucket)
  return JSON.stringify(document)
}
