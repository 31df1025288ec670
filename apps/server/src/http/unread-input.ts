import type { FastifyRequest, RouteOptions } from 'fastify'
import { RequestError } from '../keyspace/request-error.js'
import type { Router } from '../routing/router.js'
import { isEmptyBody } from './json-body.js'
import { NoQuery } from './kv-schema.js'
import { checkDeadline, checkTrailers, isMutation, recordRoute } from './request-headers.js'

/*
 * A route that changes something gets only the input that its schema declares: a part of a request that nobody reads may
 * have been meant to limit the change. These hooks apply to every route of Fastify. Headers are in request-headers.ts.
 */

/** Their handlers check the deadline themselves, after they have parsed the body. */
const routesCheckingDeadline = new Set([recordRoute, '/api/v1/kv/batch/write', '/api/v1/transactions'])

/** A route without a schema for its query takes no parameters. */
export function forbidUndeclaredQuery(route: RouteOptions): void {
  if ([route.method].flat().some((method) => isMutation(method, route.url)))
    route.schema = { querystring: NoQuery, ...route.schema }
}

/** Call it when the body has arrived. A route without a schema for its body takes only an empty one. @throws RequestError */
export function checkUnreadInput(request: FastifyRequest, route: string, router: Router): void {
  if (!isMutation(request.method, route)) return
  checkTrailers(request.raw.rawTrailers)
  if (!routesCheckingDeadline.has(route)) checkDeadline(request.headers, router)
  const { body, querystring } = request.routeOptions.schema!
  if (body !== undefined || isEmptyBody(request.body as Buffer | undefined)) return
  const names = Object.keys((querystring as typeof NoQuery).properties)
  const advice = names.length === 0 ? '' : `: give ${names.join(', ')} in the query`
  throw new RequestError('CASKADE_BAD_REQUEST', `this request takes no body, and nothing was changed${advice}`)
}
