import type { FastifySchema, RouteOptions } from 'fastify'
import { isMutation } from '../input/request-headers.js'
import { ErrorBody } from '../kv-schema.js'
import { type ResponseHeader, responseHeaders, sharedErrors, tags } from './open-api-components.js'
import { mapValues, type Schema, SchemaConverter } from './open-api-schemas.js'
import { type Content, jsonResult, type RouteResponse } from './route-schema.js'

export type Route = Pick<RouteOptions, 'method' | 'url' | 'schema' | 'config'>

const DeadlineHeader: Schema = {
  properties: {
    'caskade-deadline': {
      type: 'integer',
      description: "A time in Unix milliseconds, by the node's clock. A request that arrives later changes nothing.",
    },
  },
}

const securitySchemes = {
  bearer: { type: 'http', scheme: 'bearer', description: 'The password of the user `default`.' },
  basic: { type: 'http', scheme: 'basic', description: 'The name and password of a user.' },
}
const loginRequired = [{ bearer: [] }, { basic: [] }]
const loginOptional = [...loginRequired, {}]

/**
 * Generates the OpenAPI document for these routes, as JSON. It uses OpenAPI 3.0, because many generators for Go and
 * Java support 3.1 only in part.
 */
export function openApi(routes: readonly Route[], version: string, needsLogin: boolean): string {
  const schemas = new SchemaConverter()
  const paths: Record<string, Record<string, object>> = {}
  for (const route of routes.flatMap(withDefaultBucket)) {
    if (route.schema?.operationId === undefined || route.method === 'HEAD') continue
    const path = route.url.replace(/:(\w+)/g, '{$1}')
    paths[path] = { ...paths[path], [String(route.method).toLowerCase()]: operationOf(route, schemas) }
  }
  const responses = Object.values(sharedErrors).map(({ name, description, headers }) => [
    name,
    responseOf(jsonResult(description, ErrorBody), headers, schemas),
  ])
  return JSON.stringify({
    openapi: '3.0.3',
    info: {
      title: 'Caskade',
      version,
      description:
        'The HTTP API of the Caskade key-value store. The Redis port serves the same records. In a cluster, any node ' +
        'accepts any request. An error with a status that an operation does not list also has the body `ErrorResponse`.',
    },
    tags: Object.entries(tags).map(([name, description]) => ({ name, description })),
    security: needsLogin ? loginRequired : loginOptional,
    paths,
    components: {
      schemas: schemas.components,
      responses: Object.fromEntries(responses),
      headers: responseHeaders,
      securitySchemes,
    },
  })
}

/** A path parameter of OpenAPI cannot be empty, so the default bucket gets a path of its own. */
function withDefaultBucket(route: Route): Route[] {
  if (route.url !== '/api/v1/buckets/:prefix') return [route]
  const { params: _, operationId, summary, ...rest } = route.schema!
  const schema: FastifySchema = {
    ...rest,
    operationId: operationId!.replace('Bucket', 'DefaultBucket'),
    summary: summary!.replace('a bucket', 'the default bucket'),
  }
  return [route, { ...route, url: '/api/v1/buckets/', schema }]
}

function operationOf({ method, url, schema = {}, config = {} }: Route, schemas: SchemaConverter): object {
  const { operationId, tag, summary, description, responses = {}, responseHeaders: headers = [] } = schema
  const body = schema.requestBody
  const own = mapValues(responses, (each) => (typeof each === 'string' ? jsonResult(each, ErrorBody) : each))
  const traits = {
    isMutation: isMutation(String(method), url),
    hasBody: body !== undefined,
    negotiates: Object.keys(own[200]!.content!).length > 1,
  }
  const shared = Object.entries(sharedErrors)
    .filter(([, { onlyIf }]) => onlyIf === undefined || traits[onlyIf])
    .map(([status, { name }]) => [status, { $ref: `#/components/responses/${name}` }])
  return {
    operationId,
    tags: [tag],
    summary,
    description,
    ...('isProbe' in config && { security: loginOptional }),
    parameters: [
      ...parametersOf('path', schema.params, schemas),
      ...parametersOf('query', schema.querystring, schemas),
      ...parametersOf('header', schema.headers, schemas),
      ...(traits.isMutation ? parametersOf('header', DeadlineHeader, schemas) : []),
    ],
    requestBody: body && { required: schema.isBodyOptional !== true, content: contentOf(body, schemas) },
    responses: {
      ...Object.fromEntries(shared),
      ...mapValues(own, (each) => responseOf(each, [...(each.headers ?? []), ...headers], schemas)),
    },
  }
}

function parametersOf(place: 'path' | 'query' | 'header', object: unknown, schemas: SchemaConverter): object[] {
  const { properties = {}, required = [] } = (object ?? {}) as Schema
  return Object.entries(properties).map(([name, { description, ...schema }]) => ({
    name,
    in: place,
    description,
    required: required.includes(name),
    schema: schemas.convert(schema),
  }))
}

function responseOf(
  { description, content }: RouteResponse,
  headers: readonly ResponseHeader[] = [],
  schemas: SchemaConverter,
): object {
  const references = headers.map((name) => [name, { $ref: `#/components/headers/${name}` }])
  return {
    description,
    ...(references.length > 0 && { headers: Object.fromEntries(references) }),
    content: content && contentOf(content, schemas),
  }
}

const contentOf = (content: Content, schemas: SchemaConverter): object =>
  mapValues(content, (schema) => ({ schema: schemas.convert(schema) }))
